//! `metronome console`: the cluster in a browser.

use clap::Parser;
use harness_console::Console;
use harness_shell::internal::signals;
use harness_shell::internal::startup::Cause;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

/// Show the cluster in a browser: what runs where and why, what happened, and changes with their result before they are
/// made.
///
/// By default it is reachable only from this machine, with the URL that it prints. Changes are made with the
/// permissions of the user who starts it.
#[derive(Parser)]
#[command(name = "metronome console")]
pub(super) struct Arguments {
    /// Show what 'crm_report' has collected, an archive or its directory, instead of the cluster.
    #[arg(value_name = "REPORT", conflicts_with = "socket")]
    report: Option<PathBuf>,
    /// The address to listen on. An address that other machines reach needs a certificate, its key, and --accounts or
    /// --password-file.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7630")]
    listen: SocketAddr,
    /// The socket of the local node; $METRONOME_SOCKET if not given. With several nodes of one cluster, the first that
    /// answers is asked.
    #[arg(long, value_name = "PATH")]
    socket: Vec<PathBuf>,
    /// For people on other machines: the certificate of the console, PEM.
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// The private key of the certificate, PEM.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Who may log in: a line NAME:PASSWORD for each person. Only its owner may read the file.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Let the members of the group haclient log in with the passwords of their accounts. No token is printed then.
    #[arg(long)]
    accounts: bool,
    /// A user with read-only access: a name, or @GROUP. Can be given several times.
    #[arg(long, value_name = "NAME")]
    read_only: Vec<String>,
}

impl Arguments {
    fn console(self) -> Result<Console, &'static str> {
        let console = match self.report {
            Some(report) => Console::of_report(report),
            None => Console::of_nodes(self.socket),
        };
        let console = self.read_only.into_iter().fold(console.listen(self.listen), Console::read_only);
        match (self.certificate, self.key, self.password_file, self.accounts) {
            (None, None, None, false) => Ok(console),
            (Some(certificate), Some(key), None, true) => Ok(console.for_accounts(certificate, key)),
            (Some(certificate), Some(key), Some(passwords), accounts) => {
                let console = if accounts { console.for_accounts(&certificate, &key) } else { console };
                Ok(console.for_others(certificate, key, passwords))
            }
            _ => {
                Err("--certificate, --key and --password-file belong together; --accounts can replace --password-file")
            }
        }
    }
}

/// `console`: show the cluster in a browser.
pub(super) fn console(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let accounts = arguments.accounts;
    let console = match arguments.console() {
        Ok(console) => console,
        Err(text) => {
            eprintln!("console: {text}");
            return ExitCode::from(2);
        }
    };
    match signals::end_at_once().and_then(|()| console.start()) {
        Ok(running) => {
            // What a service prints is kept in a log that others read.
            let url = if accounts { format!("https://{}/", running.address()) } else { running.url() };
            harness_tool::print(&format!("The console is at {url}\nPress Ctrl-C to stop it.\n"));
            running.wait();
            ExitCode::SUCCESS
        }
        Err(error) => {
            let taken = error.kind() == std::io::ErrorKind::AddrInUse;
            let advice = if taken { "; --listen 127.0.0.1:0 takes a free port" } else { "" };
            eprintln!("console: {error}{advice}");
            Cause::of_io(&error).exit()
        }
    }
}
