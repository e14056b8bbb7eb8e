//! Levels `corosync` and `cluster` [SH-15.3, SH-15.4]: this machine's `corosync.conf`, and the ring of the node that
//! runs here.

mod members;

pub(super) use members::{copy, diff, diff_file, pull, push};

use std::io::{BufRead, BufReader};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use super::error::{Result, exit_ok, fail, ok_if};
use super::session::Session;
use super::unsupported::absent;
use harness_shell::internal::conf_text;
use harness_shell::ring::{corosync_cfgtool, corosync_quorumtool};
use harness_tool::reading;

/// The variable that names another file than the usual one.
const OTHER_FILE: &str = "COROSYNC_MAIN_CONFIG_FILE";

/// Where `corosync.conf` is.
pub(super) fn path() -> String {
    reading::variable(OTHER_FILE).unwrap_or_else(|| "/etc/corosync/corosync.conf".to_owned())
}

fn read() -> Result<String> {
    let path = path();
    Ok(reading::bytes(&path).and_then(|bytes| conf_text(&bytes)).map_err(|error| format!("{path}: {error}"))?)
}

/// A line of the file.
enum Part<'t> {
    Open(&'t str),
    Close,
    Pair(&'t str, &'t str),
    Other,
}

/// A line up to the comment behind its value or brace.
fn statement(line: &str) -> &str {
    let end = [" #", "\t#", " //", "\t//"].iter().filter_map(|sign| line.find(sign)).min();
    line[..end.unwrap_or(line.len())].trim_end()
}

fn part(line: &str) -> Part<'_> {
    let line = statement(line).trim();
    if line.starts_with('#') {
        Part::Other
    } else if line == "}" {
        Part::Close
    } else if let Some(name) = line.strip_suffix('{') {
        Part::Open(name.trim())
    } else {
        line.split_once(':').map_or(Part::Other, |(key, value)| Part::Pair(key.trim(), value.trim()))
    }
}

/// All values of a key such as `nodelist.node.ring0_addr`, in the order of the file.
fn values<'t>(text: &'t str, key: &str) -> Vec<&'t str> {
    let (mut around, mut found) = (Vec::new(), Vec::new());
    for line in text.lines() {
        match part(line) {
            Part::Open(name) => around.push(name),
            Part::Close => drop(around.pop()),
            Part::Pair(name, value) => {
                if key.split('.').eq(around.iter().copied().chain([name])) {
                    found.push(value);
                }
            }
            Part::Other => {}
        }
    }
    found
}

/// The names of all nodes in the file, or the first address of nodes without a name.
pub(super) fn nodes_of_file(session: &mut Session) -> Vec<String> {
    let text = session.report(read()).unwrap_or_default();
    node_names(&text).into_iter().map(str::to_owned).collect()
}

fn node_names(text: &str) -> Vec<&str> {
    let (mut names, mut name) = (Vec::new(), None);
    let mut around = Vec::new();
    for line in text.lines() {
        let in_node = around == ["nodelist", "node"];
        match part(line) {
            Part::Open(section) => around.push(section),
            Part::Close => {
                names.extend(name.take_if(|_| in_node));
                around.pop();
            }
            Part::Pair("name", value) if in_node => name = Some(value),
            Part::Pair("ring0_addr", value) if in_node => name = name.or(Some(value)),
            _ => {}
        }
    }
    names
}

/// Changes the first value of a key in the text, or adds a line at the end of its section. Missing sections are added.
fn with_value(text: &str, key: &str, value: &str) -> String {
    let (section, name) = key.rsplit_once('.').unwrap_or(("", key));
    let mut around: Vec<&str> = Vec::new();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let mut end = None;
    for (at, line) in text.lines().enumerate() {
        let inside = section.split('.').eq(around.iter().copied()) || (section.is_empty() && around.is_empty());
        match part(line) {
            Part::Open(name) => around.push(name),
            Part::Close => {
                if inside {
                    end = end.or(Some(at));
                }
                around.pop();
            }
            Part::Pair(own, _) if inside && own == name => {
                let indent = &line[..line.len() - line.trim_start().len()];
                lines[at] = format!("{indent}{name}: {value}{}", &line[statement(line).len()..]);
                return lines.join("\n") + "\n";
            }
            _ => {}
        }
    }
    match end {
        Some(at) => {
            let indent = "    ".repeat(section.split('.').count());
            lines.insert(at, format!("{indent}{name}: {value}"));
        }
        None => {
            let sections: Vec<&str> = section.split('.').filter(|name| !name.is_empty()).collect();
            for (depth, section) in sections.iter().enumerate() {
                lines.push(format!("{}{section} {{", "    ".repeat(depth)));
            }
            lines.push(format!("{}{name}: {value}", "    ".repeat(sections.len())));
            lines.extend((0..sections.len()).rev().map(|depth| format!("{}}}", "    ".repeat(depth))));
        }
    }
    lines.join("\n") + "\n"
}

pub(super) fn show(_session: &mut Session, _arguments: &[String]) -> Result {
    harness_tool::print(&read()?);
    Ok(())
}

pub(super) fn get(_session: &mut Session, arguments: &[String]) -> Result {
    let text = read()?;
    values(&text, &arguments[0]).iter().for_each(|value| println!("{value}"));
    Ok(())
}

pub(super) fn set(_session: &mut Session, arguments: &[String]) -> Result {
    let (key, value) = (&arguments[0], &arguments[1]);
    if key.split('.').any(|part| part.is_empty() || part.contains(['{', '}', ':', '#', ' ']))
        || value.contains(['\n', '{', '}'])
    {
        return fail(format!("'{key}: {value}' is not valid in corosync.conf"));
    }
    let text = read()?;
    write(&with_value(&text, key, value))
}

/// The bytes of a text. Lines that have not changed keep those of the `old` file, whose comments may be in any code
/// page.
fn with_old_bytes(text: &str, old: &[u8]) -> Vec<u8> {
    let coded =
        old.split_inclusive(|byte| *byte == b'\n').filter(|line| str::from_utf8(line).is_err() && !line.contains(&0));
    let mut coded: Vec<(String, &[u8])> = coded.filter_map(|line| Some((conf_text(line).ok()?, line))).collect();
    let mut bytes = Vec::new();
    for line in text.split_inclusive('\n') {
        let known = coded.iter().position(|(shown, _)| shown == line);
        bytes.extend(known.map_or(line.as_bytes(), |at| coded.remove(at).1));
    }
    bytes
}

fn write(text: &str) -> Result {
    let path = path();
    let text = with_old_bytes(text, &std::fs::read(&path).unwrap_or_default());
    Ok(harness_tool::file::write(&path, text).map_err(|error| format!("{path}: {error}"))?)
}

pub(super) fn edit(session: &mut Session, _arguments: &[String]) -> Result {
    let text = read()?;
    let edited = super::load::in_editor(session, &text, ".conf")?;
    if edited == text { Ok(()) } else { write(&edited) }
}

pub(super) fn log(_session: &mut Session, _arguments: &[String]) -> Result {
    let text = read()?;
    let Some(path) = values(&text, "logging.logfile").first().map(|path| (*path).to_owned()) else {
        return fail("corosync.conf names no logfile: the node's log is that of its service, as `journalctl` shows it");
    };
    let file = std::fs::File::open(&path).map_err(|error| format!("{path}: {error}"))?;
    for line in BufReader::new(file).split(b'\n').map_while(Result::ok) {
        println!("{}", String::from_utf8_lossy(&line));
    }
    Ok(())
}

fn cfgtool(option: &str) -> Result {
    exit_ok(corosync_cfgtool(&[option.to_owned()]))
}

pub(super) fn reload(_session: &mut Session, _arguments: &[String]) -> Result {
    cfgtool("-R")
}

/// `status [ring|quorum|qdevice|qnetd]`.
pub(super) fn status(_session: &mut Session, arguments: &[String]) -> Result {
    match arguments.first().map(String::as_str) {
        None | Some("ring") => cfgtool("-s"),
        // Exit code 2 tells scripts that there is no quorum. The command itself has succeeded.
        Some("quorum") => ok_if([0, 2].map(ExitCode::from).contains(&corosync_quorumtool(&["-s".to_owned()]))),
        Some("qdevice" | "qnetd") => absent("`corosync-quorumtool` shows the votes of a quorum device"),
        Some(other) => fail(format!("Wrong type \"{other}\" to query status: ring, quorum, qdevice or qnetd")),
    }
}

/// Answers `add-node` and `del-node`.
pub(super) fn elsewhere(_session: &mut Session, _arguments: &[String]) -> Result {
    absent(
        "`metronome setup --add` and `--remove` change the list of nodes, and so does `crm corosync edit` with `crm \
         corosync push`",
    )
}

/// `crm cluster status`.
pub(super) fn cluster_status(session: &mut Session, _arguments: &[String]) -> Result {
    let live = super::live::require_node(session)?;
    let runs = live.status().is_ok();
    let name = read().ok();
    let name = name.as_deref().and_then(|text| values(text, "totem.cluster_name").first().copied()).unwrap_or_default();
    println!("Name: {name}\n\nServices:");
    for service in ["corosync", "pacemaker"] {
        println!("{service:<16} {}", if runs { "active" } else { "inactive" });
    }
    println!();
    ok_if(runs)?;
    cfgtool("-s")
}

/// `[SECONDS]`: waits until the local node answers.
pub(super) fn wait_for_startup(session: &mut Session, arguments: &[String]) -> Result {
    let seconds = arguments.first().map_or("10", String::as_str);
    let Ok(timeout) = seconds.parse().map(Duration::from_secs) else {
        return fail(format!("'{seconds}' is not a number of seconds"));
    };
    let live = super::live::require_node(session)?;
    let start = Instant::now();
    loop {
        match live.status() {
            Ok(_) => return Ok(()),
            Err(error) if start.elapsed() >= timeout => {
                return fail(format!("timed out after {seconds} s: {error}"));
            }
            Err(_) => std::thread::sleep(Duration::from_millis(250)),
        }
    }
}

/// `run COMMAND`, which is for all nodes. It can reach only this machine.
pub(super) fn run(session: &mut Session, arguments: &[String]) -> Result {
    let listed = read().map_or(0, |text| node_names(&text).len());
    let known = session.store.read_live().map_or(0, |cib| super::node::nodes(&cib).len());
    if arguments.len() > 1 || listed.max(known) > 1 {
        return absent("it runs no commands on other nodes, and has run nothing; use `ssh` for each node");
    }
    ok_if(Command::new("sh").arg("-c").arg(&arguments[0]).status()?.success())
}

pub(super) fn health(_session: &mut Session, _arguments: &[String]) -> Result {
    absent("`crm status` shows nodes and failures, `crm verify` checks the configuration")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "totem {\n    version: 2\n    interface {\n        mcastport: 5405\n    }\n\
        }\nnodelist {\n    node {\n        nodeid: 1\n    }\n    node {\n        nodeid: 2\n    }\n\
        }\n";

    #[test]
    fn values_are_found_by_their_path() {
        assert_eq!(values(FILE, "nodelist.node.nodeid"), ["1", "2"]);
        assert_eq!(values(FILE, "totem.interface.mcastport"), ["5405"]);
        assert_eq!(values(FILE, "totem.mcastport"), Vec::<&str>::new());
    }

    #[test]
    fn comments_stay_as_they_are() {
        let file = |token: &[u8]| [b"# \xD5\n# \xDA\ntotem { # \xC5\n  token: ", token, b"  # ms\n}\n"].concat();
        let text = conf_text(&file(b"1")).unwrap();
        assert_eq!(values(&text, "totem.token"), ["1"]);
        assert_eq!(with_old_bytes(&with_value(&text, "totem.token", "2"), &file(b"1")), file(b"2"));
    }

    #[test]
    fn a_value_is_changed_in_its_place() {
        assert_eq!(with_value(FILE, "totem.version", "3"), FILE.replace("version: 2", "version: 3"));
        let added = with_value(FILE, "totem.token", "5000");
        assert_eq!(added, FILE.replacen("    }\n}\n", "    }\n    token: 5000\n}\n", 1));
        let made = with_value(FILE, "quorum.device.model", "net");
        assert!(made.ends_with("quorum {\n    device {\n        model: net\n    }\n}\n"), "{made}");
        assert_eq!(values(&made, "quorum.device.model"), ["net"]);
    }
}
