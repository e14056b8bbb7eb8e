//! The commands that reach the files of other members, over the ring: `push`, `pull`, `diff`, `copy`.

use std::path::{Path, PathBuf};

use crate::error::{Result, fail};
use crate::session::Session;
use harness_client::playground::current::ensure_outside;
use harness_drive::control::socket_path;
use harness_node::admin::{Content, Responses};
use harness_shell::internal::difference::unified;
use harness_shell::internal::{Members, conf_text};
use harness_tool::reading;

/// Connects to the members through the local node.
fn connect(session: &Session) -> Result<Members> {
    crate::live::require_node(session)?;
    Ok(Members::reach(&session.socket.as_ref().map_or_else(socket_path, PathBuf::from))?)
}

/// Whether an option is among the arguments, and the others.
fn option(arguments: &[String], name: &str) -> (bool, Vec<String>) {
    let (found, others): (Vec<_>, Vec<_>) = arguments.iter().cloned().partition(|word| word == name);
    (!found.is_empty(), others)
}

/// `push [--back] [NODE...]`.
pub(crate) fn push(session: &mut Session, arguments: &[String]) -> Result {
    let (back, rest) = option(arguments, "--back");
    let (forced, nodes) = option(&rest, "--force");
    let mut members = connect(session)?;
    let (_, own) = members.here()?;
    let path = match back {
        true => format!("{}.previous", own.display()).into(),
        false => reading::variable(super::OTHER_FILE).map_or(own, PathBuf::from),
    };
    let conf = reading::bytes(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    println!("{}", members.push_to(&conf, &nodes, session.force() || forced)?);
    Ok(())
}

/// `pull NODE`.
pub(crate) fn pull(session: &mut Session, arguments: &[String]) -> Result {
    let mut members = connect(session)?;
    let round = members.fetch(None, arguments)?;
    let here = [round.here.clone()];
    let (files, missing) = files(round);
    for (_, conf) in files {
        println!("{}", members.push_to(&conf.bytes, &here, session.force())?);
    }
    missing
}

/// `copy FILE [NODE...]`.
pub(crate) fn copy(session: &mut Session, arguments: &[String]) -> Result {
    let mut members = connect(session)?;
    ensure_outside()?;
    println!("{}", members.copy(Path::new(&arguments[0]), &arguments[1..], session.force())?);
    Ok(())
}

/// `crm corosync diff [--checksum] [NODE...]`.
pub(crate) fn diff(session: &mut Session, arguments: &[String]) -> Result {
    let (sums, nodes) = option(arguments, "--checksum");
    compare(connect(session)?, None, &nodes, sums)
}

/// `crm cluster diff [--checksum] FILE [NODE...]`.
pub(crate) fn diff_file(session: &mut Session, arguments: &[String]) -> Result {
    let (sums, words) = option(arguments, "--checksum");
    let Some((path, nodes)) = words.split_first() else { return fail("Expected a file") };
    compare(connect(session)?, Some(Path::new(path)), nodes, sums)
}

/// The files that have come, by node and this one's first; and why the others have not.
fn files(round: Responses) -> (Vec<(String, Content)>, Result) {
    let mut missing: Vec<String> = round.absent.iter().map(|node| format!("{node} is not in the ring")).collect();
    missing.extend(round.older.iter().map(|node| format!("{node} runs only a ring member")));
    let mut files = Vec::new();
    for (node, found) in round.by_name {
        match found {
            Ok(found) => files.extend(found.file.map(|file| (node, file.content))),
            Err(why) => missing.push(format!("{node}: {why}")),
        }
    }
    files.sort_by_key(|(node, _)| *node != round.here);
    (files, if missing.is_empty() { Ok(()) } else { Err(missing.join("\n").into()) })
}

/// Prints how the files differ from the first. A single node is compared with this one.
fn compare(mut members: Members, path: Option<&Path>, nodes: &[String], sums: bool) -> Result {
    let mut nodes = nodes.to_vec();
    if nodes.len() == 1 {
        nodes.push(members.here()?.0);
    }
    let (files, missing) = files(members.fetch(path, &nodes)?);
    let Some((first, base)) = files.first() else { return missing };
    for (node, content) in &files {
        if sums {
            println!("{}  {node}", content.digest());
        } else if content != base {
            let texts = conf_text(&base.bytes).ok().zip(conf_text(&content.bytes).ok());
            match texts.map(|(base, other)| unified(first, node, &base, &other)).filter(|lines| !lines.is_empty()) {
                Some(lines) => println!("{}", lines.trim_end()),
                None => println!("The files of {first} and {node} differ"),
            }
        }
    }
    missing
}
