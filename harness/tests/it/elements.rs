//! Compares the status of clusters, mostly as XML, with the output of Pacemaker's tools in `tests/elements` for the
//! same command line and CIB. Differences are allowed where later releases have other words for results, or more
//! attributes.

use cib_core::xml::{Document, XmlNode};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/elements")
}

fn metronome(words: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    command.args(words).current_dir(folder()).env("CIB_file", "cluster.xml").env("TZ", "UTC");
    command.env_remove("CIB_shadow").output().expect("the program runs")
}

/// The output, with `NOW` instead of the time in these attributes.
fn printed(words: &[&str], timed: &[&str]) -> String {
    let output = metronome(words);
    assert!(output.status.success(), "{words:?}: {output:?}");
    let mut text = String::from_utf8(output.stdout).expect("UTF-8");
    for start in timed {
        let at = text.find(start).unwrap_or_else(|| panic!("{start} is not in {text}")) + start.len();
        let end = at + text[at..].find('"').expect("the end of the attribute");
        text.replace_range(at..end, "NOW");
    }
    text
}

fn expected(file: &str) -> String {
    std::fs::read_to_string(folder().join(file)).expect("a file of the tests")
}

/// Checks that every element of Pacemaker's output is there, in its place and with its attributes; there may be more
/// attributes.
fn assert_holds(printed: &str, file: &str) {
    fn compare(ours: (&Document, XmlNode), theirs: (&Document, XmlNode)) {
        let name = theirs.0.name(theirs.1);
        assert_eq!(ours.0.name(ours.1), name);
        for (attribute, value) in theirs.0.attrs(theirs.1).filter(|(attribute, _)| *attribute != "api-version") {
            assert_eq!(ours.0.attr(ours.1, attribute), Some(value), "{attribute} of {name}");
        }
        let [ours_below, theirs_below] = [ours, theirs].map(|(doc, at)| doc.children(at).collect::<Vec<_>>());
        assert_eq!(ours_below.len(), theirs_below.len(), "below {name}");
        ours_below.into_iter().zip(theirs_below).for_each(|(o, t)| compare((ours.0, o), (theirs.0, t)));
    }
    let [ours, theirs] = [printed, &expected(file)].map(|text| Document::parse(text).expect("XML"));
    compare((&ours, ours.root()), (&theirs, theirs.root()));
}

#[test]
fn the_status_of_a_cluster() {
    assert_holds(&printed(&["crm_mon", "--output-as=xml"], &["<last_update time=\""]), "status.xml");
    let by_node =
        ["crm_mon", "--output-as=xml", "--group-by-node", "--exclude=all", "--include=nodes,resources,bans:not"];
    assert_holds(&printed(&by_node, &[]), "by-node.xml");
}

#[test]
fn operations_and_bans_as_text() {
    let words = ["crm_mon", "--exclude=all", "--include=bans,operations"];
    assert_eq!(printed(&words, &[]), expected("sections.txt"));
    // Running operations come last.
    let pending = tempfile::NamedTempFile::new().expect("a file");
    let cib = expected("cluster.xml").replace("call-id=\"11\"", "call-id=\"-1\"");
    std::fs::write(pending.path(), cib).expect("written");
    let text = printed(&["crm_mon", "-x", &pending.path().display().to_string(), "-o"], &[]);
    assert!(text.contains("      * (12) monitor: interval=\"10000ms\"\n      * (-1) start\n"), "{text}");
}

#[test]
fn a_simulation_with_injections() {
    let words = "crm_simulate -x cluster.xml -S -U --output-as=xml -q 1 -w 0 -u bob -d cleo -g site-a -b site-b \
                 -i server_monitor_0@ada=1 -F address_start_0@ada=1";
    let words: Vec<&str> = words.split_whitespace().collect();
    let timed = ["last-failure-server#monitor_0\" value=\"", "last-failure-address#start_0\" value=\""];
    assert_holds(&printed(&words, &timed), "simulation.xml");
}

#[test]
fn scores_and_complaints_of_a_simulation() {
    let words = ["crm_simulate", "-x", "cluster.xml", "-sQ", "--output-as=xml", "-i", "web"];
    let text = printed(&words, &[]);
    let score = r#"<node_weight function="pcmk__primitive_assign" node="bob" score="-INFINITY" id="address"/>"#;
    assert!(text.contains(&format!("\n    {score}\n")), "{text}");
    let end = "  <status code=\"0\" message=\"OK\">\n    <errors>\n      <error>Invalid operation spec: web.  Only \
        found 1 fields</error>\n    </errors>\n  </status>\n\
        </pacemaker-result>\n";
    assert!(text.ends_with(end), "{text}");
}

#[test]
fn the_older_frame_and_a_file() {
    let bare = printed(&["crm_mon", "-X", "--exclude=all", "-c"], &["<crm_mon version=\""]);
    let ticket = r#"<ticket id="site-a" status="granted" standby="false" last-granted="Mon Jan  5 05:13:20 2026"/>"#;
    assert_eq!(bare, format!("<crm_mon version=\"NOW\">\n  <tickets>\n    {ticket}\n  </tickets>\n</crm_mon>\n"));

    let file = tempfile::NamedTempFile::new().expect("a file");
    let to = format!("--output-to={}", file.path().display());
    assert_eq!(printed(&["crm_mon", "-X", "--exclude=all", "-c", &to], &[]), "");
    let written = std::fs::read_to_string(file.path()).expect("what was written");
    assert!(written.contains(ticket), "{written}");
}

#[test]
fn errors_have_a_place() {
    let output = metronome(&["crm_mon", "--output-as=xml", "--include=nonsense"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(64));
    assert!(text.contains("  <status code=\"64\" message=\"Incorrect usage\">\n    <errors>\n"), "{text}");
}
