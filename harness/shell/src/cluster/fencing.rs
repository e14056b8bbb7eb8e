//! `stonith_admin` on a running node: fence devices, the history of fencing, and fencing by hand.

use super::devices;
use crate::cib_tools::tool::{Arguments, Environment, Report as Output, STATUS_API, escape};
use crate::command_line::{Group, Opt, Tool, flag, valued};
use crate::failure::{Failure, TOO_LATE};
use agents::fencer::FenceResult;
use agents::standard::ExecutionStatus;
use cib_core::crmsh::node_name;
use cib_core::xml::Document;
use harness_client::clock::local_now;
use harness_client::{ClientError, NodeClient, fencing_history};
use harness_drive::cluster::{Answer, Request};
use harness_drive::control::{Question, Reply};
use harness_node::{FencingOrder, FencingQuestion, FencingReply};
use policy_core::display::report::{Fencing, FencingState, Report, Wording, latest_fencing, sort_fencing};
use std::process::ExitCode;
use std::time::Duration;

/// The action failed.
const FAILED: u8 = 1;
/// There is no such device or agent.
pub(super) const NO_DEVICE: u8 = 105;
/// The default of how long fencing may take, in seconds.
const TIMEOUT: u64 = 120;

const FENCING: &[Opt] = &[
    valued('F', "fence", "NODE", "power the node off"),
    valued('B', "reboot", "NODE", "reboot the node"),
    valued('U', "unfence", "NODE", "power the node on"),
    valued(
        'C',
        "confirm",
        "NODE",
        "confirm that NODE is down, so that its resources are started elsewhere. DANGEROUS: if it still \
         runs, services run twice and data is lost",
    ),
    valued('t', "timeout", "SECONDS", "how long a device may take (120)"),
    valued('y', "delay", "SECONDS", "wait first, in addition to the devices' own delays; -1: no delays at all"),
    valued(' ', "tolerance", "SECONDS", "do nothing if the same was done within this many seconds"),
    valued('T', "tag", "TAG", "a name for the history"),
];

const QUERIES: &[Opt] = &[
    flag('L', "list-registered", "the devices that this node may use"),
    valued('l', "list", "NODE", "only those that can fence NODE"),
    valued('s', "list-targets", "DEVICE", "the nodes that a device can fence, according to its agent"),
    valued('Q', "query", "DEVICE", "test whether a device answers: exit status 0 if it does"),
    flag('I', "list-installed", "the fence agents of this machine"),
    flag('M', "metadata", "the meta-data of the agent of --agent"),
    flag('K', "validate", "have the agent of --agent check parameters; with --device with its secrets"),
    valued(
        'H',
        "history",
        "NODE",
        "show the latest fencing of each kind for NODE, or for all nodes ('*'); -V shows all entries, -q \
         only the time in seconds since 1970",
    ),
    flag('c', "cleanup", "with --history: delete completed ones on all nodes"),
    flag('b', "broadcast", "with --history: use the history of all nodes (always the case)"),
    valued('h', "last", "NODE", "when NODE was fenced last"),
    flag('n', "as-node-id", "with --last: NODE is a node id"),
];

const TEMPORARY: &[Opt] = &[
    valued('R', "register", "DEVICE", "add a device, with --agent and its parameters"),
    valued('D', "deregister", "DEVICE", "remove a device"),
    valued(
        'r',
        "register-level",
        "TARGET",
        "add a fencing level, with --index and --device; TARGET is NAME, @PATTERN or ATTRIBUTE=VALUE",
    ),
    valued('d', "deregister-level", "TARGET", "remove a fencing level, with --index"),
    valued('a', "agent", "AGENT", "a fence agent"),
    valued('o', "option", "NAME=VALUE", "a parameter for the agent; can be given several times"),
    valued('e', "env-option", "NAME", "a parameter whose value is in $OCF_RESKEY_NAME"),
    valued('v', "device", "DEVICE", "a device of a level; can be given several times"),
    valued('i', "index", "N", "the number of a level"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "stonith_admin",
    about: "Fences nodes and shows fence devices, through the local node",
    groups: &[
        Group { key: "", title: "Fence a node", options: FENCING },
        Group { key: "", title: "Ask", options: QUERIES },
        Group { key: "", title: "Temporary Devices and Levels (until this node stops)", options: TEMPORARY },
        Group { key: "", title: "How", options: &[flag('q', "quiet", "print less output")] },
    ],
    ..Tool::EMPTY
};

/// Options that are commands. The last one given counts.
const ACTIONS: &[&str] = &[
    "register",
    "deregister",
    "register-level",
    "deregister-level",
    "list",
    "list-registered",
    "list-installed",
    "list-targets",
    "metadata",
    "query",
    "history",
    "last",
    "validate",
    "fence",
    "unfence",
    "reboot",
    "confirm",
];

/// `stonith_admin`.
pub fn stonith_admin(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    TOOL.run(args, &env, |args, output| {
        let mut output = Output::on(TOOL.name, output).of_api(STATUS_API);
        let result = carry_out(args, &mut output);
        output.end(result)
    })
    .exit()
}

/// The failure of an agent or operation. `what` says what could not be done.
fn failure_of(what: &str, result: &FenceResult) -> Failure {
    let (code, kind) = match result.status {
        ExecutionStatus::NoFenceDevice => (NO_DEVICE, "No such device"),
        ExecutionStatus::NotInstalled => (NO_DEVICE, "No such agent"),
        ExecutionStatus::Timeout => (TOO_LATE, "Timer expired"),
        _ => (FAILED, "it failed"),
    };
    let reason = result.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    Failure::new(format!("{what}: {kind}{reason}"), code)
}

fn carry_out(args: &Arguments, output: &mut Output) -> Result<(), Failure> {
    let Some((action, value)) = args.options.iter().rev().find(|(name, _)| ACTIONS.contains(name)) else {
        return Err(Failure::usage("no command given: `stonith_admin --help` lists them"));
    };
    let value = value.clone().unwrap_or_default();
    let live = NodeClient::at(args.value("socket"));
    let timeout_s = number(args, "timeout")?.unwrap_or(TIMEOUT);
    let ask = |question| ask(&live, question, timeout_s);
    match *action {
        "history" => return history_of(&live, args, &value, output),
        "last" => return last(&live, args, &value, output),
        "list-installed" => devices::installed(output),
        "metadata" => return devices::metadata(args, timeout_s, output),
        "validate" => return devices::validate(args, timeout_s, output),
        "list-registered" => devices::list(ask(FencingQuestion::Devices)?, output),
        "list" => devices::list(ask(FencingQuestion::DevicesFor { target: value })?, output),
        "list-targets" | "query" => {
            let listed = *action == "list-targets";
            let asked = if listed { "list" } else { "monitor" }.to_owned();
            return match ask(FencingQuestion::Ask { device: value, action: asked, timeout_s })? {
                FencingReply::Ended(result) if result.is_ok() && listed => {
                    devices::targets(&result.output, output);
                    Ok(())
                }
                FencingReply::Ended(result) if !result.is_ok() => {
                    let what = if listed { "Couldn't list targets" } else { "The device does not answer" };
                    Err(failure_of(what, &result))
                }
                _ => Ok(()),
            };
        }
        "register" => {
            let agent = devices::agent(args)?.to_owned();
            let parameters = devices::parameters(args)?;
            ask(FencingQuestion::Register { device: value, agent, parameters })?;
        }
        "deregister" => return deregister(&live, &value),
        "register-level" => {
            let index = u32::try_from(number(args, "index")?.unwrap_or(0)).unwrap_or(u32::MAX);
            let devices = args.options.iter().filter(|(name, _)| *name == "device").filter_map(|(_, v)| v.clone());
            ask(FencingQuestion::RegisterLevel { target: value, index, devices: devices.collect() })?;
        }
        "deregister-level" => {
            let index = number(args, "index")?.and_then(|index| u32::try_from(index).ok());
            ask(FencingQuestion::DeregisterLevel { target: value, index })?;
        }
        "confirm" => return confirm(&live, value, output),
        action => return fence(&live, args, action, &value, timeout_s),
    }
    Ok(())
}

fn deregister(live: &NodeClient, device: &str) -> Result<(), Failure> {
    ask(live, FencingQuestion::Deregister { device: device.to_owned() }, TIMEOUT)?;
    match ask(live, FencingQuestion::Devices, TIMEOUT)? {
        FencingReply::Devices(left) if left.iter().any(|id| id == device) => {
            Err(Failure::new(format!("{device} is in the configuration: stop or delete it there"), FAILED))
        }
        _ => Ok(()),
    }
}

/// Confirms that a node is down. Warns of a name that may be mistyped; it may also be of a node that never joined.
fn confirm(live: &NodeClient, target: String, output: &mut Output) -> Result<(), Failure> {
    let is_unknown = |cib: Document| {
        let is_name = |text: Option<&str>| text.is_some_and(|text| text.eq_ignore_ascii_case(&target));
        let is_meant = |node| cib.attr(node, "uname").is_some_and(|name| is_name(Some(name)) || is_name(cib.id(node)));
        node_name(&cib, &target).is_none() && !cib.descendants(cib.root()).any(is_meant)
    };
    if live.read().is_ok_and(is_unknown) {
        output.note(&format!("warning: the CIB has no node '{target}': check the name"));
    }
    match live.ask(Request::ConfirmDown { target })? {
        Answer::Fenced { ok: false, reason } => {
            Err(Failure::new(reason.unwrap_or_else(|| "it failed".to_owned()), FAILED))
        }
        _ => Ok(()),
    }
}

/// Asks the node, and waits for everything that the question starts.
fn ask(live: &NodeClient, question: FencingQuestion, timeout_s: u64) -> Result<FencingReply, Failure> {
    // Several devices may be tried one after another, each with its own delay and a second attempt.
    let timeout = Duration::from_secs(timeout_s.saturating_mul(10).clamp(120, 3600));
    match live.inquire_for(timeout, Question::Fencing(question))? {
        Reply::Fencing(reply) => Ok(reply),
        _ => Err(ClientError::unexpected_reply().into()),
    }
}

fn fence(live: &NodeClient, args: &Arguments, option: &str, target: &str, timeout_s: u64) -> Result<(), Failure> {
    let action = match option {
        "fence" => "off",
        "unfence" => "on",
        _ => "reboot",
    };
    let mut order = FencingOrder::new(target, action, timeout_s);
    // The name is the same for everybody, so that requests are merged: if two administrators reset a node at the same
    // time, it is reset once.
    let name = args.value("tag").map_or_else(|| "stonith_admin".to_owned(), |tag| format!("stonith_admin.{tag}"));
    order.client = format!("{name}.{}", crate::simulated::process_id());
    order.tolerance_s = duration(args, "tolerance")?;
    order.delay_s = match args.value("delay") {
        Some("-1") => None,
        _ => Some(number(args, "delay")?.unwrap_or(0)),
    };
    let result = match ask(live, FencingQuestion::Fence(order), timeout_s)? {
        FencingReply::Ended(result) => result,
        _ => return Err(ClientError::unexpected_reply().into()),
    };
    let verb = if option == "unfence" { "unfence" } else { "fence" };
    if result.is_ok() { Ok(()) } else { Err(failure_of(&format!("Couldn't {verb} {target}"), &result)) }
}

/// The value of an option as a whole number.
fn number(args: &Arguments, option: &str) -> Result<Option<u64>, Failure> {
    let parse = |text: &str| {
        text.trim().parse().map_err(|_| Failure::usage(format!("--{option} needs a whole number, not '{text}'")))
    };
    args.value(option).map(parse).transpose()
}

/// The value of an option in seconds. It may have a unit.
fn duration(args: &Arguments, option: &str) -> Result<u64, Failure> {
    let parse = |text: &str| {
        let ms = agents::standard::parse_interval_ms(text);
        ms.map(|ms| ms.div_ceil(1000)).ok_or_else(|| Failure::usage(format!("--{option} needs a time, not '{text}'")))
    };
    args.value(option).map_or(Ok(0), parse)
}

fn history_of(live: &NodeClient, args: &Arguments, target: &str, output: &mut Output) -> Result<(), Failure> {
    let target = Some(target).filter(|target| !matches!(*target, "*" | ""));
    if args.has("cleanup") {
        let target = target.map(str::to_owned);
        return Ok(live.submit(Request::ForgetFencing { target })?);
    }
    let history = fencing_history(live, target)?;
    if args.has("quiet") && !output.is_xml() {
        let shown = if args.has("verbose") { history } else { latest_fencing(&history) };
        let ends = shown.iter().filter_map(|fencing| fencing.completed);
        ends.for_each(|(seconds, _)| output.document("", &format!("{seconds}\n")));
        return Ok(());
    }
    tell(history, args.has("verbose"), local_now().offset(), output);
    Ok(())
}

/// Prints when a node was last fenced.
fn last(live: &NodeClient, args: &Arguments, target: &str, output: &mut Output) -> Result<(), Failure> {
    let name = if args.has("as-node-id") { name_of(live, target)? } else { target.to_owned() };
    let done = |fencing: &&Fencing| fencing.state == FencingState::Successful && fencing.action != "on";
    let ends = fencing_history(live, Some(&name))?;
    let latest = ends.iter().filter(done).filter_map(|fencing| fencing.completed).max();
    let moment = latest.and_then(|(seconds, _)| jiff::Timestamp::from_second(seconds).ok());
    match (moment, output.is_xml()) {
        (Some(moment), true) => {
            let when = moment.strftime("%Y-%m-%d %H:%M:%SZ").to_string();
            output.raw(&format!("  <last-fenced target=\"{}\" when=\"{when}\"/>\n", escape(target)));
        }
        (Some(moment), false) => {
            let when =
                moment.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%a %b %e %H:%M:%S %Y").to_string();
            output.document("", &format!("Node {target} last fenced at: {when}\n"));
        }
        (None, true) => {}
        (None, false) => output.document("", &format!("Node {target} has never been fenced\n")),
    }
    Ok(())
}

/// The name of the node with this number.
fn name_of(live: &NodeClient, id: &str) -> Result<String, Failure> {
    let cib = live.read()?;
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]);
    let node = nodes.and_then(|nodes| cib.children_named(nodes, "node").find(|&node| cib.id(node) == Some(id)));
    Ok(node.and_then(|node| cib.attr(node, "uname")).unwrap_or(id).to_owned())
}

fn tell(mut history: Vec<Fencing>, full: bool, utc_offset: i32, output: &mut Output) {
    sort_fencing(&mut history);
    let shown = if full { history.clone() } else { latest_fencing(&history) };
    let wording = Wording { last: !full, utc_offset, ..Wording::default() };
    if !output.is_xml() {
        shown.iter().for_each(|f| output.document("", &(f.line(&history, wording) + "\n")));
        let noun = if shown.len() == 1 { "event" } else { "events" };
        return output.document("", &format!("{} {noun} found\n", shown.len()));
    }
    let mut list = Report::of_elements("stonith_admin");
    list.open_as("list", "Fencing History").with("name", "fencing history").with("count", shown.len());
    shown.iter().for_each(|fencing| fencing.write_element(utc_offset, &mut list));
    if let Some(elements) = list.elements() {
        output.elements(elements);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_drive::cluster::FencingRow;

    #[test]
    fn rows_become_lines() {
        let row = |state: &str, completed| FencingRow {
            target: "n1".into(),
            action: "reboot".into(),
            origin: "n2".into(),
            delegate: Some("n3".into()),
            client: "pacemaker-controld.9".into(),
            state: state.into(),
            completed,
            nanoseconds: 5_000,
            reason: None,
        };
        let rows = [row("completed", Some(60)), row("completed", Some(30)), row("executing", None)];
        let history: Vec<Fencing> = rows.into_iter().map(harness_client::fencing_event).collect();
        let told = |full, form| {
            let mut output = Output::new("stonith_admin", &[], Some(form)).of_api(STATUS_API);
            tell(history.clone(), full, 0, &mut output);
            output.finish(0).stdout
        };
        assert_eq!(
            told(false, "text"),
            "reboot of n1 for pacemaker-controld.9@n2 pending\n\
             reboot of n1 by n3 for pacemaker-controld.9@n2 last successful at 1970-01-01 00:01:00.000005Z\n\
             2 events found\n"
        );
        assert_eq!(told(true, "text").lines().skip(3).collect::<Vec<_>>(), ["3 events found"]);
        let event = r#"<fence_event action="reboot" target="n1" client="pacemaker-controld.9" origin="n2" status="success" delegate="n3" completed="1970-01-01 00:01:00Z"/>"#;
        let xml = told(false, "xml");
        assert_eq!(xml.lines().nth(1), Some("  <list name=\"fencing history\" count=\"2\">"));
        assert_eq!(xml.lines().nth(3).map(str::trim), Some(event));
    }
}
