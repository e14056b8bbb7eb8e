//! `metronome release`: shows the release that runs here, and the formats that it knows.

use clap::Parser;
use harness_client::NodeClient;
use harness_drive::control::{About, Question, Reply};
use std::process::ExitCode;

/// Show which release of Metronome the node on this machine runs, and the newest formats that it knows. After new
/// packages were installed, a node runs the old release until it is started again.
#[derive(Parser)]
#[command(name = "metronome release")]
pub struct Arguments {
    /// The node's socket; the default is `$METRONOME_SOCKET`.
    #[arg(long)]
    socket: Option<String>,
}

/// `release`: show which release runs here.
pub fn release(args: &[String]) -> ExitCode {
    harness_tool::options::run("release", args, |arguments: &Arguments| {
        match NodeClient::at(arguments.socket.as_deref()).inquire(Question::About) {
            Ok(Reply::About(about)) => {
                println!("{}", line(&about));
                for (host, release) in &about.hosts {
                    let product = if release == harness_node::pacemaker_remote::DAEMON { "" } else { "Metronome " };
                    println!("remote host {host} runs {product}{release}");
                }
                Ok(())
            }
            Ok(_) => Err("unexpected reply from the node".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    })
}

fn line(about: &About) -> String {
    let formats: Vec<String> = about.formats.iter().map(|(name, newest)| format!("{name} {newest}")).collect();
    let node = about.node.as_deref().unwrap_or("this machine");
    format!("{node} runs Metronome {}; newest formats: {}", about.release, formats.join(", "))
}
