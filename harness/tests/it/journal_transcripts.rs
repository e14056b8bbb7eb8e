//! The output of agents in journals as they are stored.

use harness::journal::Entry;
use harness::journal::incident::find_incidents;
use harness::journal::sentence::utc;

const FAILURE: &str = r#"{"time":60000,"node":"n1","severity":"error","kind":"resource","resource":"db",
    "operation":"monitor","target":"n2","result":{"code":1,"status":2,"took_ms":20003}}"#;
/// The clock of n2 is ahead.
const TRANSCRIPT: &str = r#"{"time":62000,"node":"n2","severity":"warning","kind":"resource","resource":"db",
    "target":"n2","transcript":{"program":"resource","name":"db","action":"monitor","level":"failure",
    "end":"timed out after 20s","lines":["connecting"],"cause":"psql was waiting for the disk",
    "diagnosis":["psql [7]: waiting for the disk (D)"],"later":1}}"#;

fn summaries(lines: &[&str]) -> Vec<(String, bool)> {
    let entries: Vec<Entry> = lines.iter().map(|line| Entry::read(line).unwrap()).collect();
    find_incidents(&entries)
        .iter()
        .map(|incident| (incident.sentence.english(&utc), incident.transcript.is_some()))
        .collect()
}

#[test]
fn a_failure_gets_its_transcript_from_another_journal() {
    let expected = "db failed its check on n2 at 00:01:00 UTC: timed out after 20 s: psql was waiting for the disk";
    assert_eq!(summaries(&[FAILURE, TRANSCRIPT]), [(expected.to_owned(), true)]);
}

#[test]
fn the_transcript_of_another_node_stands_alone() {
    let summaries = summaries(&[FAILURE, &TRANSCRIPT.replace("n2", "n3")]);
    assert_eq!(
        summaries[0],
        ("db failed its check on n2 at 00:01:00 UTC: it did not answer in time".to_owned(), false)
    );
    assert_eq!(summaries[1], ("n3: monitor of db timed out after 20s: psql was waiting for the disk".to_owned(), true));
}
