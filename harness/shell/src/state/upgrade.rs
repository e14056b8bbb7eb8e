//! `metronome upgrade`: shows how far the upgrade of the cluster has come, and confirms it.

use clap::{Parser, Subcommand};
use harness_client::{ClientError, NodeClient};
use harness_drive::control::{Question, Reply};
use harness_node::upgrade::Status;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// How long it may take until the node that was asked has received the confirmation, which is sent to all nodes in the
/// same way.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(30);

/// Show which release each node runs, which message format the cluster uses, and which nodes still have to be upgraded.
///
/// Nodes are upgraded one at a time while the services run. Until the upgrade is confirmed, the cluster uses only what
/// the old release knows, and each node can go back to it.
#[derive(Parser)]
#[command(name = "metronome upgrade", args_conflicts_with_subcommands = false)]
pub struct Arguments {
    /// The node's socket; the default is $METRONOME_SOCKET or /run/metronome/control.sock.
    #[arg(long, value_name = "PATH", global = true)]
    socket: Option<String>,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand)]
enum Action {
    /// Let the cluster use the new features of the release. After that, releases with an older format cannot take part any
    /// more.
    Confirm {
        /// Nodes that are gone for good, or will be upgraded before they return.
        #[arg(long, value_name = "NODE", num_args = 1.., value_delimiter = ',')]
        without: Vec<String>,
    },
}

/// `upgrade`: see and confirm the upgrade of a cluster.
pub fn upgrade(args: &[String]) -> ExitCode {
    harness_tool::options::run("upgrade", args, |arguments: &Arguments| {
        let live = NodeClient::at(arguments.socket.as_deref());
        let told = match &arguments.action {
            None => ask(&live, Question::Upgrade),
            Some(Action::Confirm { without }) => confirm(&live, without.clone()),
        };
        told.map(|status| println!("{status}"))
    })
}

fn ask(live: &NodeClient, question: Question) -> Result<Status, ClientError> {
    match live.inquire(question)? {
        Reply::Upgrade(status) => Ok(status),
        _ => Err(ClientError::unexpected_reply()),
    }
}

/// Confirms the upgrade, and waits until the node that was asked has received it.
fn confirm(live: &NodeClient, without: Vec<String>) -> Result<Status, ClientError> {
    let wanted = ask(live, Question::ConfirmUpgrade { without })?.newest;
    let begin = Instant::now();
    loop {
        let status = ask(live, Question::Upgrade)?;
        if status.confirmed >= wanted {
            return Ok(status);
        }
        if begin.elapsed() > CONFIRM_TIMEOUT {
            let text = "the cluster has not accepted the confirmation yet: check with 'metronome upgrade', and confirm \
                again if necessary";
            return Err(ClientError::Refused(text.to_owned()));
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}
