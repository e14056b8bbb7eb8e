//! The journals of all nodes of a running cluster, read through the one that runs here.

use super::{History, HistoryError, Input, Part, Period, Place};
use crate::{ClientError, NodeClient};
use bzip2::read::MultiBzDecoder;
use harness_drive::control::{Question, Reply};
use harness_drive::node::InputRow;
use harness_node::RecordQuestion;
use harness_node::journal::{Entry, Filter, Reader};
use std::io::Read;
use std::path::Path;
use std::time::Duration;

/// How long a node may take to answer with one part.
pub const RECORD_TIMEOUT: Duration = Duration::from_secs(15);
/// The usual directory of a node's journal, for reading it when the node does not run.
const JOURNAL: &str = "/var/lib/metronome/journal";

/// Reads a whole record from a node, such as `events`, `corosync.conf` or a scheduler input.
///
/// # Errors
/// The node does not answer, or refuses.
pub fn read(live: &NodeClient, node: &str, name: &str, period: Period) -> Result<Vec<u8>, HistoryError> {
    read_within(live, node, RecordQuestion::new(name).between(period.from, period.to), RECORD_TIMEOUT)
}

/// The entries of a node's journal that a question for `events` selects. `timeout` is how long the node may take for
/// each part.
///
/// # Errors
/// The node does not answer, or refuses.
pub fn entries(
    live: &NodeClient,
    node: &str,
    question: RecordQuestion,
    timeout: Duration,
) -> Result<Vec<Entry>, HistoryError> {
    Ok(lines(&read_within(live, node, question, timeout)?).filter_map(Entry::read).collect())
}

fn read_within(
    live: &NodeClient,
    node: &str,
    mut question: RecordQuestion,
    timeout: Duration,
) -> Result<Vec<u8>, HistoryError> {
    let mut content = Vec::new();
    loop {
        let asked = Question::Record { node: Some(node.to_owned()), question: question.clone() };
        let part = match live.inquire_for(timeout, asked) {
            Ok(Reply::Record(part)) => part,
            Ok(_) => return Err(HistoryError::UnexpectedRecord { node: node.to_owned() }),
            Err(ClientError::Connection(_)) => return Err(HistoryError::NoAnswer { node: node.to_owned() }),
            Err(error) => return Err(error.into()),
        };
        if part.packed {
            let read = MultiBzDecoder::new(&part.content[..]).read_to_end(&mut content);
            read.map_err(|error| HistoryError::Damaged { node: node.to_owned(), error })?;
        } else {
            content.extend(part.content);
        }
        match part.next {
            // The offset must increase, so that a faulty node cannot keep this loop running.
            Some(next) if next > question.after => question.after = next,
            _ => return Ok(content),
        }
    }
}

fn lines(content: &[u8]) -> impl Iterator<Item = &str> {
    content.split(|&byte| byte == b'\n').filter_map(|line| std::str::from_utf8(line).ok())
}

/// Collects the history of a period from all nodes. Nodes that cannot answer are listed as missing.
///
/// # Errors
/// There is no node that runs here, and no journal.
pub fn gather(live: &NodeClient, period: Period, only: &[String]) -> Result<History, HistoryError> {
    let mut history = History { source: "live".to_owned(), live: Some(live.clone()), ..History::default() };
    history.created = jiff::ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Z %Y").to_string();
    history.by = format!("Metronome {}", env!("CARGO_PKG_VERSION"));
    let names: Vec<String> = match live.inquire_for(RECORD_TIMEOUT, Question::Upgrade) {
        Ok(Reply::Upgrade(status)) => status.nodes.into_iter().map(|node| node.name).collect(),
        Ok(_) => return Err(HistoryError::UnexpectedReply),
        Err(error @ ClientError::NotRunning { .. }) => {
            return read_local_journal(history, period).ok_or_else(|| error.into());
        }
        Err(error) => return Err(error.into()),
    };
    for node in names.into_iter().filter(|name| only.is_empty() || only.contains(name)) {
        match read(live, &node, "events", period) {
            Ok(events) => {
                let entries = lines(&events).filter_map(Entry::read).collect();
                let rows = read(live, &node, "inputs", period);
                let rows = rows.unwrap_or_else(|missing| {
                    history.missing.push(missing.to_string());
                    Vec::new()
                });
                let input = |row: InputRow| Input { name: row.name, time: row.time, place: Place::Node(node.clone()) };
                let inputs = lines(&rows).filter_map(|row| serde_json::from_str(row).ok()).map(input).collect();
                history.parts.push(Part { node: node.clone(), entries, inputs });
            }
            Err(missing) => history.missing.push(format!("{missing}: its own journal is missing here")),
        }
    }
    history.cib = live.read().ok().map(|cib| cib.write());
    Ok(history)
}

/// Reads the journal of this machine's node if that does not run.
fn read_local_journal(mut history: History, period: Period) -> Option<History> {
    let filter = Filter::default().period(period.from, period.to);
    let entries = Reader::open(Path::new(JOURNAL)).read(&filter).ok()?;
    let node = entries.last()?.node.clone();
    history.missing.push(format!("no node is running here: this is the journal of {node} in {JOURNAL}"));
    history.live = None;
    history.parts.push(Part { node, entries, inputs: Vec::new() });
    Some(history)
}
