//! `metronome remote`: a host that runs agents for a cluster without being a member of it.

use super::node::{Problem, StartState, cause, listener, log};
use super::settings::{BadSetting, Settings};
use super::tools;
use crate::signals;
use agents::process::Places;
use clap::Parser;
use harness_drive::control::socket_path;
use harness_drive::keys;
use harness_drive::node::Clock;
use harness_drive::remote::{HostAdapters, Key, PORT, listen, serve};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::process::ExitCode;

/// Run resource agents on this machine for a cluster, without being a member.
///
/// In the cluster's configuration it is a resource of the agent ocf:pacemaker:remote, or the meta attribute remote-node
/// of the resource that contains it. The cluster's nodes (`metronome node`) must have the same key file. After SIGTERM
/// or SIGINT, its resources move away before it exits. A second signal stops it at once.
#[derive(Parser)]
#[command(name = "metronome remote")]
pub struct Arguments {
    /// The address that nodes connect to; the default is $PCMK_remote_address, or else all addresses of the machine.
    #[arg(long, value_name = "ADDRESS")]
    address: Option<IpAddr>,
    /// The port that nodes connect to; the default is $PCMK_remote_port or 3121.
    #[arg(long)]
    port: Option<u16>,
    /// The key file, which must be the same as on the cluster's nodes; the default is $PCMK_authkey_location or
    /// /etc/pacemaker/authkey.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// The directory for links to tools that agents use.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/metronome")]
    state_dir: PathBuf,
    /// The directory of OCF agents, which are in resource.d/PROVIDER/AGENT.
    #[arg(long, value_name = "DIR", default_value = "/usr/lib/ocf")]
    agents_root: PathBuf,
    /// Whether it is in standby or online each time the cluster begins to use it; the default is
    /// $PCMK_node_start_state, or else its last state.
    #[arg(long, value_enum)]
    start_state: Option<StartState>,
    /// The socket for tools; the default is $METRONOME_SOCKET or /run/metronome/control.sock.
    #[arg(long, value_name = "PATH")]
    socket: Option<PathBuf>,
}

/// `remote`: run agents for a cluster.
pub fn remote(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    match run(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("remote: {error}");
            cause(&error).exit()
        }
    }
}

fn run(arguments: &Arguments) -> Result<(), Problem> {
    let settings = Settings::of_environment();
    let key = arguments.key.clone().unwrap_or_else(|| settings.remote_key());
    Key::read(&key)?;
    keys::exposure(&key).into_iter().chain(settings.unused()).for_each(|warning| eprintln!("remote: {warning}"));
    let key = Key::in_file(&key);
    let port = arguments.port.map_or_else(|| Ok(settings.remote_port()?.unwrap_or(PORT)), Ok::<_, BadSetting>)?;
    let chosen = match (arguments.address, settings.remote_address()) {
        (None, Some(name)) => {
            (name, port).to_socket_addrs().map_err(|error| format!("PCMK_remote_address={name}: {error}"))?.next()
        }
        (address, _) => address.map(|address| SocketAddr::new(address, port)),
    };
    let address = chosen.unwrap_or(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port));
    // Without IPv6 on this machine, listens with IPv4.
    let socket = match listen(address) {
        Err(_) if chosen.is_none() => listen(SocketAddr::new([0, 0, 0, 0].into(), port)),
        socket => socket,
    };
    let socket = socket.map_err(|error| format!("{address}: {error}"))?;
    let control = arguments.socket.clone().unwrap_or_else(socket_path);
    let mut places = Places {
        ocf_root: arguments.agents_root.clone(),
        ocf_path: vec![arguments.agents_root.join("resource.d")],
        ..Places::default()
    };
    places.inherit(std::env::vars_os());
    tools::offer(&mut places, &arguments.state_dir.join("tools"), &control)?;
    let runtime = crate::runtime()?;
    let _inside = runtime.enter();
    signals::hold()?;
    let host = HostAdapters {
        clock: Clock::default(),
        listener: socket,
        key,
        places,
        start_state: arguments.start_state.or_else(StartState::of_environment).map(StartState::is_standby),
        control: Some(listener(control)?),
        log: log(false),
        stop: signals::ends(1)?,
        abandon: signals::ends(2)?,
    };
    Ok(runtime.block_on(serve(host))?)
}
