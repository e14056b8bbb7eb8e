//! `corosync-cfgtool`: links, nodes, reload, kill, shutdown [QG-15.1].

use std::fmt::Write as _;
use std::process::ExitCode;

use totem_core::config::CsError;
use totem_core::member::DIFFERENCES;

use super::access::{connect, error_text, fail};
use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use harness_drive::control::{Answer, Client, LinkReport, MapName, NodeRow, Request, TypedValue, socket_path};

const TOOL: &str = "corosync-cfgtool";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Shows the links of the ring, and controls the cluster's messaging layer",
    parameters: "",
    options: &[
        flag('s', "status", "the links of this node, and the nodes that each reaches"),
        valued('i', "if", "LINK", ""),
        flag('b', "brief", "with -s: one character for each node"),
        flag('n', "nodes", "the other nodes, and the links to each"),
        valued('a', "address", "ID", "the addresses of a node"),
        flag('R', "reload", "reload corosync.conf on all nodes"),
        flag('L', "reopen", "reopen the log files of this node"),
        valued('k', "kill", "ID", "kill a node"),
        flag('H', "shutdown", "shut this node down"),
        flag('F', "force", "with -H: even if programs object"),
        flag('h', "help", "show this help"),
    ],
    notes: "",
};

/// How often to ask for a reload while the file is being checked, and the time between attempts.
const TRIES: u32 = 600;
const AGAIN: std::time::Duration = std::time::Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq)]
enum Action {
    None,
    Links,
    Nodes,
    Reload,
    Reopen,
    Kill(u32),
    Addresses(u32),
    Shutdown,
}

fn head(report: &LinkReport) -> String {
    format!("Local node ID {}, transport {}\n", report.node, report.transport)
}

/// The output of `-s`. If the transport has no state for links, the address is that of the last other node in the list.
pub(super) fn links(report: &LinkReport, brief: bool) -> String {
    let mut out = head(report);
    for (number, word) in &report.links {
        let on_link = |node: &NodeRow| node.links.iter().find(|l| l.link == *number).cloned();
        let others: Vec<_> = report.nodes.iter().filter(|n| n.node != report.node).filter_map(on_link).collect();
        let address = others.last().map_or("", |link| link.from.as_str());
        writeln!(out, "LINK ID {number} {word}\n\taddr\t= {address}").expect("text");
        let states = report.nodes.iter().map(|node| (node.node, on_link(node)));
        if brief {
            let digit = |(id, link): (u32, Option<harness_drive::control::LinkRow>)| match link {
                _ if id == report.node => 'n',
                Some(l) => char::from(b'0' + u8::from(l.enabled) + 2 * u8::from(l.connected)),
                None => 'd',
            };
            let text: String = states.map(digit).collect();
            writeln!(out, "\tstatus\t= {text}").expect("text");
            continue;
        }
        out.push_str("\tstatus:\n");
        for (id, link) in states {
            let state = match link {
                _ if id == report.node => "localhost",
                Some(l) if l.connected => "connected",
                _ => "disconnected",
            };
            writeln!(out, "\t\tnodeid: {id:>10}:\t{state}").expect("text");
        }
    }
    out
}

/// Differences between the nodes' configurations, printed after the output of `-s`. Usually empty.
fn differences(found: &[(String, TypedValue)]) -> String {
    let texts = found.iter().flat_map(|(_, value)| value.value.split("; ")).filter(|text| !text.is_empty());
    let lines: String = texts.map(|text| format!("\t{text}\n")).collect();
    if lines.is_empty() { lines } else { format!("DIFFERENT CONFIGURATIONS\n{lines}") }
}

/// The output of `-n`.
pub(super) fn nodes(report: &LinkReport) -> String {
    let mut out = head(report);
    for node in report.nodes.iter().filter(|n| n.node != report.node && n.reachable) {
        writeln!(out, "nodeid: {} reachable", node.node).expect("text");
        for link in &node.links {
            let word = if report.transport == "knet" { "udp" } else { "" };
            let path = if link.to.is_empty() { link.from.clone() } else { format!("{}->{}", link.from, link.to) };
            write!(out, "   LINK: {} {word} ({path})", link.link).expect("text");
            if link.enabled {
                out.push_str(" enabled");
            }
            if link.connected {
                out.push_str(" connected");
            }
            writeln!(out, " mtu: {}", link.mtu).expect("text");
        }
        out.push('\n');
    }
    out
}

/// `corosync-cfgtool`: show ring and link state.
pub fn corosync_cfgtool(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => return fail(error),
    };
    let (mut action, mut brief, mut force) = (Action::None, false, false);
    for word in words {
        match word {
            Word::Option('s') => action = Action::Links,
            Word::Option('n') => action = Action::Nodes,
            Word::Option('b') => brief = true,
            Word::Option('R') => action = Action::Reload,
            Word::Option('L') => action = Action::Reopen,
            Word::Option('H') => action = Action::Shutdown,
            Word::Option('F') => force = true,
            Word::Valued(c @ ('k' | 'a'), text) => {
                let Ok(id @ 1..) = text.parse::<u32>() else {
                    return fail("The nodeid was not valid, try a positive number");
                };
                action = if c == 'k' { Action::Kill(id) } else { Action::Addresses(id) };
            }
            Word::Option('h') => return OPTIONS.help(),
            _ => {}
        }
    }
    match action {
        Action::None => return OPTIONS.help(),
        Action::Reload => println!("Reloading corosync.conf..."),
        Action::Kill(id) => println!("Killing node {id}"),
        _ => {}
    }
    let connected = connect(|error| {
        let in_words = matches!(action, Action::Reload | Action::Reopen);
        let error = if in_words { error.to_string() } else { error.code().to_string() };
        format!("Could not initialize corosync configuration API error {error}")
    });
    let Ok(mut client) = connected.inspect_err(|text| eprintln!("{text}")) else { return ExitCode::from(1) };
    if action == Action::Shutdown {
        println!("Shutting down corosync");
    }
    run(&mut client, action, brief, force).unwrap_or_else(|error| fail(format!("{TOOL}: {error}")))
}

/// Prints which settings the members have rejected, and why. If they cannot be asked, only their logs show it.
fn explain_reload(everywhere: bool) {
    let remarks = super::Members::reach(&socket_path()).and_then(|mut members| members.last_reload(everywhere));
    remarks.iter().flatten().for_each(|remark| eprintln!("{remark}"));
}

fn run(client: &mut Client, action: Action, brief: bool, force: bool) -> std::io::Result<ExitCode> {
    let request = match action {
        Action::Links | Action::Nodes | Action::None => Request::Links,
        Action::Reload => Request::Reload,
        Action::Reopen => Request::ReopenLogs,
        Action::Kill(node) => Request::Kill { node },
        Action::Addresses(node) => Request::Addresses { node },
        Action::Shutdown => Request::Shutdown { force },
    };
    let mut answer = client.ask(request.clone())?;
    // The node checks the file first, and looking up host names may take a while. Before it stops, it asks the programs
    // that use it.
    for _ in 0..TRIES {
        if !matches!(action, Action::Reload | Action::Shutdown) || answer != Answer::Error(CsError::TryAgain.code()) {
            break;
        }
        std::thread::sleep(AGAIN);
        answer = match client.ask(request.clone()) {
            // They have agreed.
            Err(_) if action == Action::Shutdown => Answer::Ok,
            asked => asked?,
        };
    }
    Ok(match (action, answer) {
        (Action::Links | Action::Nodes, Answer::Links(report)) if report.nodes.is_empty() => {
            println!("No nodes found in nodelist");
            ExitCode::from(1)
        }
        (Action::Links, Answer::Links(report)) => {
            print!("{}", links(&report, brief));
            let request = Request::Get { map: MapName::Icmap, keys: vec![DIFFERENCES.to_owned()] };
            if let Answer::Keys(found) = client.ask(request)? {
                print!("{}", differences(&found));
            }
            ExitCode::SUCCESS
        }
        (Action::Nodes, Answer::Links(report)) => {
            print!("{}", nodes(&report));
            ExitCode::SUCCESS
        }
        (Action::Addresses(_), Answer::Addresses(addresses)) => {
            println!("{}", addresses.join(" "));
            ExitCode::SUCCESS
        }
        (Action::Addresses(id), _) => fail(format!("Could not get node address for nodeid {id}")),
        (Action::Reload, Answer::Error(code)) => {
            eprintln!("Could not reload configuration. Error {}", error_text(code));
            explain_reload(false);
            ExitCode::from(code)
        }
        (Action::Reload, _) => {
            explain_reload(true);
            println!("Done");
            ExitCode::SUCCESS
        }
        (Action::Kill(_), Answer::Error(code)) => fail(format!("Could not kill node (error = {})", error_text(code))),
        (Action::Shutdown, Answer::Error(code)) => fail(format!("Could not shutdown (error = {code})")),
        (_, Answer::Error(code)) => fail(format!("{TOOL}: {}", error_text(code))),
        _ => ExitCode::SUCCESS,
    })
}
