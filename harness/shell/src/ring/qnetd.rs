//! `corosync-qnetd`: the arbiter for quorum devices, with the options of Corosync. It stays in the foreground.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::process::ExitCode;

use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use crate::signals;
use crate::startup::Cause;
use harness_drive::device::{ArbiterServer, ArbiterServerOptions, ArbiterTls};
use totem_core::config::parse_device_switch;

/// What is wrong with the command line.
#[derive(Debug, thiserror::Error)]
enum UsageError {
    #[error("{message}\n{usage}")]
    Syntax { message: String, usage: String },
    #[error("{TOOL}: host port must be in range 1-65535\n")]
    Port,
    #[error("{TOOL}: tls must be one of on, off, req\n")]
    Tls,
    #[error("{TOOL}: client_cert_required should be on/yes/1, off/no/0\n")]
    ClientCertificates,
    #[error("{TOOL}: max clients value {text} is invalid\n")]
    MaxClients { text: String },
    #[error("{TOOL}: Unknown option '{text}'\nOnly nss_db_dir can be set: leave the others out.\n")]
    UnknownSetting { text: String },
}

const TOOL: &str = "corosync-qnetd";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Runs an arbiter, which gives its vote to one side when a cluster is split. It stays in the foreground",
    parameters: "",
    options: &[
        valued('l', "", "ADDRESS", "the address to listen on; all addresses of the machine if not given"),
        valued('p', "", "PORT", "the port to listen on (5403)"),
        flag('4', "", "IPv4 only"),
        flag('6', "", "IPv6 only"),
        valued('m', "", "N", "how many nodes may be connected; 0: any number"),
        flag('f', "", ""),
        flag('d', "", ""),
        valued('s', "", "on|off|req", "whether nodes must use TLS (on); req is the same as on"),
        valued('c', "", "on|off", "whether nodes must show their cluster's certificate in TLS (on)"),
        valued('S', "", "nss_db_dir=DIR", "the directory of the certificates (/etc/corosync/qnetd)"),
        flag('v', "", "show the version and features"),
        flag('h', "", "show this help"),
    ],
    notes: "",
};
const VERSION: &str = "Corosync Qdevice Network Daemon, version '3.0.3'

Supported algorithms: Test (0), Fifty-Fifty split (1), 2 Node LMS (2), LMS (3)
Supported message types: Preinit (0), Preinit reply (1), StartTLS (2), Init (3), Init reply (4), Server error (5), Set option (6), Set option reply (7), Echo request (8), Echo reply (9), Node list (10), Node list reply (11), Ask for vote (12), Ask for vote reply (13), Vote info (14), Vote info reply (15), Heuristics change (16), Heuristics change reply (17)
";

/// The command line.
#[derive(Debug, PartialEq, Eq)]
enum Invocation {
    Serve(ArbiterServerOptions, Option<ArbiterTls>),
    Say(String),
    /// The name to listen on does not resolve: the text for standard error.
    Unresolved(String),
}

/// Reads the options. An error is the text for standard error.
fn read(args: &[String]) -> Result<Invocation, UsageError> {
    let words =
        getopt::words(&OPTIONS, args).map_err(|message| UsageError::Syntax { message, usage: OPTIONS.usage() })?;
    let (mut v4, mut v6, mut host, mut port, mut max_clients) = (true, true, None, 5403u16, 0);
    let (mut uses_tls, mut tls) = (true, ArbiterTls::default());
    for word in words {
        match word {
            Word::Option('4') => v6 = false,
            Word::Option('6') => v4 = false,
            Word::Option('h') => return Ok(Invocation::Say(OPTIONS.usage())),
            Word::Option('v') => return Ok(Invocation::Say(VERSION.to_owned())),
            Word::Valued('l', text) => host = Some(text),
            Word::Valued('p', text) => {
                port = text.parse().ok().filter(|p| *p != 0).ok_or(UsageError::Port)?;
            }
            Word::Valued('s', text) => match text.to_ascii_lowercase().as_str() {
                "off" => uses_tls = false,
                "on" | "req" | "required" => uses_tls = true,
                _ => return Err(UsageError::Tls),
            },
            Word::Valued('c', text) => {
                tls.client_certificates = parse_device_switch(&text).ok_or(UsageError::ClientCertificates)?;
            }
            Word::Valued('m', text) => {
                max_clients = text.parse().map_err(|_| UsageError::MaxClients { text: text.to_owned() })?;
            }
            Word::Valued('S', text) => {
                for setting in text.split(',') {
                    let unknown = || UsageError::UnknownSetting { text: setting.to_owned() };
                    tls.folder = setting.strip_prefix("nss_db_dir=").ok_or_else(unknown)?.into();
                }
            }
            _ => {}
        }
    }
    let listen = match host {
        Some(host) => {
            let found = match (host.as_str(), port).to_socket_addrs() {
                Ok(found) => found,
                Err(error) => return Ok(Invocation::Unresolved(format!("{TOOL}: {host}: {error}\n"))),
            };
            found.filter(|a| if a.is_ipv4() { v4 } else { v6 }).collect()
        }
        None => {
            let six = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
            let four = SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
            [(v6, six), (v4, four)].into_iter().filter_map(|(on, address)| on.then_some(address)).collect()
        }
    };
    Ok(Invocation::Serve(ArbiterServerOptions { listen, max_clients }, uses_tls.then_some(tls)))
}

/// `corosync-qnetd`: run an arbiter for quorum devices.
pub fn corosync_qnetd(args: &[String]) -> ExitCode {
    let (options, tls) = match read(args) {
        Ok(Invocation::Serve(options, tls)) => (options, tls),
        Ok(Invocation::Say(text)) => {
            print!("{text}");
            return ExitCode::SUCCESS;
        }
        Ok(Invocation::Unresolved(text)) => {
            eprint!("{text}");
            return Cause::Transient.exit();
        }
        Err(text) => {
            eprint!("{text}");
            return Cause::Configuration.exit();
        }
    };
    let run = |server: &mut ArbiterServer| {
        if let Some(tls) = &tls
            && let Err(error) = server.require_tls(tls)
        {
            return Err(std::io::Error::other(format!(
                "no TLS: {error}. `metronome certificates` creates the certificates. To vote in plain text, use `-s \
                off`, and `tls: off` on the nodes"
            )));
        }
        for address in server.addresses() {
            println!("listening on {address}");
        }
        server.run_with_log(|| false, |line| eprintln!("{TOOL}: {line}"))
    };
    let opened = signals::end_at_once().and_then(|()| ArbiterServer::open(&options));
    match opened.and_then(|mut server| run(&mut server)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{TOOL}: {error}");
            Cause::of_io(&error).exit()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(line: &str) -> Result<Invocation, UsageError> {
        read(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn options_and_refusals_are_those_of_the_original() {
        let Ok(Invocation::Serve(options, None)) = ask("-f -p 5500 -4 -s off -m 7") else { panic!() };
        assert_eq!(options, ArbiterServerOptions { listen: vec!["0.0.0.0:5500".parse().unwrap()], max_clients: 7 });
        let Ok(Invocation::Serve(options, Some(tls))) = ask("-l 127.0.0.1 -s req -c off -S nss_db_dir=/q") else {
            panic!()
        };
        assert_eq!((tls.client_certificates, tls.folder), (false, "/q".into()));
        for line in ["", "-s on"] {
            std::assert_matches!(ask(line), Ok(Invocation::Serve(_, Some(_))));
        }
        assert_eq!(options.listen, ["127.0.0.1:5403".parse().unwrap()]);
        for (line, text) in [
            ("-p 0", "corosync-qnetd: host port must be in range 1-65535\n"),
            ("-p abc", "corosync-qnetd: host port must be in range 1-65535\n"),
            ("-s maybe", "corosync-qnetd: tls must be one of on, off, req\n"),
            ("-m -1", "corosync-qnetd: max clients value -1 is invalid\n"),
            ("-c x", "corosync-qnetd: client_cert_required should be on/yes/1, off/no/0\n"),
            ("-S a", "corosync-qnetd: Unknown option 'a'\nOnly nss_db_dir can be set: leave the others out.\n"),
        ] {
            assert_eq!(ask(line).unwrap_err().to_string(), text);
        }
        assert!(
            ask("-x")
                .unwrap_err()
                .to_string()
                .starts_with("corosync-qnetd: invalid option -- 'x'\nusage: corosync-qnetd [OPTION]")
        );
        assert_eq!(ask("-h").unwrap(), Invocation::Say(OPTIONS.usage()));
    }
}
