//! `corosync-notifyd`: prints cluster events as lines [QG-16].

use super::access::fail;
use std::process::ExitCode;

use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use crate::signals;
use harness_drive::control::{Answer, Event, MapName, QuorumReport, Request};

const TOOL: &str = "corosync-notifyd";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Prints a line whenever a node joins or leaves, a link fails or recovers, or quorum changes",
    parameters: "",
    options: &[
        flag('o', "", "print events"),
        flag('l', "", "also prints events"),
        flag('f', "", "stay in the foreground, as it always does"),
        valued('c', "", "NAME", ""),
        valued('m', "", "ADDRESS", ""),
        flag('n', "", ""),
        flag('s', "", ""),
        flag('d', "", ""),
        flag('h', "", "show this help"),
    ],
    notes: "\nSNMP traps (-s, -m, -c) and D-Bus signals (-d) are refused.\n",
};

/// The state between events.
pub(super) struct LocalNode {
    pub(super) name: String,
    pub(super) node: u32,
    pub(super) quorate: bool,
}

/// The line for an event; `None` if it has none. `address` looks up `runtime.members.<id>.ip`.
pub(super) fn line(local: &mut LocalNode, event: &Event, address: impl Fn(u32) -> Option<String>) -> Option<String> {
    match event {
        Event::Quorum { quorate } => {
            if std::mem::replace(&mut local.quorate, *quorate) == *quorate {
                return None;
            }
            let text = if *quorate { "is now quorate" } else { "has lost quorum" };
            Some(format!("{}[{}] {text}", local.name, local.node))
        }
        Event::Key { key, new: Some(value), .. } => {
            let id = key.strip_prefix("runtime.members.")?.strip_suffix(".status")?;
            let node: u32 = id.parse().ok()?;
            // The address is the text between the last opening and the next closing parenthesis [QG-7.4].
            let ip = address(node).unwrap_or_default();
            let ip = ip.rsplit('(').next().and_then(|rest| rest.split(')').next()).unwrap_or("").to_owned();
            Some(format!("{ip}[{node}] ip:{ip} {}", value.value))
        }
        Event::Key { .. } => None,
        Event::Link { node, link, connected } => {
            let text = if *connected { "operational" } else { "disconnected" };
            Some(format!("{}[{}] link {link} to node {node} is now {text}", local.name, local.node))
        }
    }
}

/// `corosync-notifyd`: print cluster events.
pub fn corosync_notifyd(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => {
            eprint!("{error}\n{}", OPTIONS.usage());
            return ExitCode::from(1);
        }
    };
    let mut log = false;
    for word in words {
        match word {
            Word::Option('l' | 'o') => log = true,
            Word::Option('s' | 'd') | Word::Valued('m', _) => {
                return fail(format!("{TOOL}: SNMP traps and D-Bus signals are not supported; use -l or -o"));
            }
            Word::Option('h') => {
                eprint!("{}", OPTIONS.usage());
                return ExitCode::from(1);
            }
            _ => {}
        }
    }
    if !log {
        return fail(format!("{TOOL}: no event type enabled, see corosync-notifyd -h, exiting."));
    }
    follow().map_or_else(fail, |()| ExitCode::SUCCESS)
}

fn follow() -> std::io::Result<()> {
    let connect = || {
        super::access::connect(|error| format!("[error] Failed to initialize the cmap API. Error {}", error.code()))
            .map_err(std::io::Error::other)
    };
    signals::end_at_once()?;
    let (mut client, mut watch) = (connect()?, connect()?);
    watch.ask(Request::Watch)?;
    let report = match client.ask(Request::Quorum)? {
        Answer::Quorum(report) => report,
        _ => QuorumReport::default(),
    };
    let own = report.members.iter().find(|row| row.node == report.node);
    let name = own.and_then(|row| row.name.clone().or_else(|| row.addresses.first().cloned())).unwrap_or_default();
    let mut local = LocalNode { name, node: report.node, quorate: false };
    let first = Event::Quorum { quorate: report.quorate };
    if let Some(text) = line(&mut local, &first, |_| None) {
        println!("{text}");
    }
    loop {
        if let Answer::Event(event) = watch.next_answer()? {
            let client = std::cell::RefCell::new(&mut client);
            let address = |node: u32| {
                let keys = vec![format!("runtime.members.{node}.ip")];
                match client.borrow_mut().ask(Request::Get { map: MapName::Icmap, keys }) {
                    Ok(Answer::Keys(found)) => found.into_iter().next().map(|(_, value)| value.value),
                    _ => None,
                }
            };
            if let Some(text) = line(&mut local, &event, address) {
                println!("{text}");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_drive::control::TypedValue;

    #[test]
    fn only_changes_are_printed() {
        let mut local = LocalNode { name: "a".into(), node: 1, quorate: false };
        let quorum = |quorate| Event::Quorum { quorate };
        let none = |_| None;
        assert_eq!(line(&mut local, &quorum(false), none), None);
        assert_eq!(line(&mut local, &quorum(true), none).unwrap(), "a[1] is now quorate");
        assert_eq!(line(&mut local, &quorum(true), none), None);
        assert_eq!(line(&mut local, &quorum(false), none).unwrap(), "a[1] has lost quorum");
        let link = Event::Link { node: 3, link: 1, connected: false };
        assert_eq!(line(&mut local, &link, none).unwrap(), "a[1] link 1 to node 3 is now disconnected");
        let value = TypedValue { kind: "str".into(), value: "left".into() };
        let event = Event::Key { key: "runtime.members.3.status".into(), old: None, new: Some(value) };
        let address = |_| Some("r(0) ip(10.0.0.3) ".to_owned());
        assert_eq!(line(&mut local, &event, address).unwrap(), "10.0.0.3[3] ip:10.0.0.3 left");
    }
}
