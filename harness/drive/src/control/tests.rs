//! Lines of all formats, and both sides of the socket.

use super::line::{self, Lines};
use super::*;
use crate::cluster;
use harness_node::admin;
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::{UnixListener, UnixStream};

use std::collections::BTreeSet;

/// Reads a line of either side into the types that the code uses, and writes it again.
fn again(golden: &str) -> String {
    let line = format!("{golden}\n").into_bytes();
    let line = match golden.contains(r#","request":"#) {
        true => line::of_question(line::question(&line).unwrap()),
        false => line::of_reply(line::reply(&line).unwrap()),
    };
    line::text(line).trim_end().to_owned()
}

fn lines(file: &str) -> impl Iterator<Item = &str> {
    file.lines().filter(|line| line.starts_with('{'))
}

/// The kind of a line, such as `request cluster cib`.
fn kind(golden: &str) -> String {
    let words = golden.split(['{', '}', ':', ',', '"', '[']).filter(|word| !word.is_empty()).skip(2);
    let nested = words.clone().nth(1).is_some_and(|word| word == "cluster" || word == "event");
    words.take(if nested { 3 } else { 2 }).collect::<Vec<_>>().join(" ")
}

#[test]
fn every_request_and_answer_of_format_1_is_as_it_was_released() {
    let mut kinds = BTreeSet::new();
    for golden in lines(include_str!("format1.txt")) {
        assert_eq!(again(golden), golden);
        kinds.insert(kind(golden));
    }
    let count = |start: &str| kinds.iter().filter(|kind| kind.starts_with(start)).count();
    let counts = ["request ", "request cluster ", "answer ", "answer event ", "answer cluster "].map(count);
    assert_eq!(counts, [32, 15, 17, 3, 7], "{kinds:?}");
}

#[test]
fn what_came_later_is_as_it_was_released() {
    let value = |line: &str| line.parse::<serde_json::Value>().unwrap();
    for golden in lines(include_str!("later.txt")) {
        if golden.contains(r#""file":{"#) {
            // The fields of a file are written in alphabetical order, and read by name.
            assert_eq!(value(&again(golden)), value(golden));
        } else {
            assert_eq!(again(golden), golden);
        }
    }
}

#[test]
fn a_bad_request_gets_an_error_that_its_release_can_read() {
    let said = |asked: &str| line::text(line::of_reply(line::question(asked.as_bytes()).unwrap_err()));
    assert_eq!(said(r#"{"version":2,"request":"quorum"}"#), "{\"version\":1,\"answer\":{\"error\":3}}\n");
    for (asked, cause) in [
        (r#"{"version":1,"request":"weather"}"#, "unknown variant `weather`"),
        (r#"{"version":2,"request":"weather"}"#, "unknown variant `weather`"),
        (r#"{"version":1,"request":{"set_votes":{"node":2}}}"#, "missing field `votes`"),
        (r#"{"request":"quorum"}"#, "missing field `version`"),
        ("quorum?", "expected value"),
        ("", "EOF"),
    ] {
        let said = said(asked);
        assert!(said.starts_with(r#"{"version":1,"answer":{"cluster":{"refused":{"reason":"#), "{said}");
        assert!(said.contains(cause), "{said}");
    }
    let said = said(r#"{"version":2,"request":"quorum","question":{"weather":{"of":"tomorrow"}}}"#);
    assert!(said.starts_with(r#"{"version":2,"answer":{"unknown":{"reason":"unknown variant `weather`"#), "{said}");
}

#[test]
fn lines_come_in_pieces_and_one_too_long_is_passed_over() {
    let mut input = Lines::default();
    assert!(input.take(br#"{"version":1,"re"#).is_empty());
    let two = input.take(b"quest\":\"links\"}\n{\"version\":1,\"request\":\"watch\"}\n{");
    assert_eq!(two, [Ok(Question::Request(Request::Links)), Ok(Question::Request(Request::Watch))]);
    let much = vec![b' '; 1 << 20];
    for _ in 0..=line::LIMIT >> 20 {
        assert!(input.take(&much).is_empty());
    }
    let [Err(Reply::Answer(Answer::Cluster(cluster::Answer::Refused { reason })))] = &input.take(b"}\n")[..] else {
        panic!("not refused")
    };
    assert!(reason.contains("64 MiB"), "{reason}");
    assert_eq!(input.take(b"{\"version\":1,\"request\":\"links\"}\n"), [Ok(Question::Request(Request::Links))]);
}

#[test]
fn hexadecimal_digits_are_bytes() {
    assert_eq!(from_hex(&to_hex(b"gr\\\t")).unwrap(), b"gr\\\t");
    assert_eq!(from_hex("0g"), None);
}

/// A node that answers each line by a function of its text; `None` hangs up.
fn node_that(answers: impl Fn(&str) -> Option<String> + Send + 'static) -> (tempfile::TempDir, Client) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("control.sock");
    let listener = UnixListener::bind(&path).unwrap();
    std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let mut to: UnixStream = stream.try_clone().unwrap();
        for line in BufReader::new(stream).lines() {
            let Some(answer) = answers(&line.unwrap()) else { return };
            writeln!(to, "{answer}").unwrap();
        }
    });
    let client = Client::connect(&path).unwrap();
    (directory, client)
}

#[test]
fn a_node_that_knows_only_format_1_is_refused() {
    let (_directory, mut client) = node_that(|_| Some(r#"{"version":1,"answer":{"error":3}}"#.to_owned()));
    let text = "the node at this socket runs an old release of Metronome: upgrade it to 0.6.0 first";
    assert_eq!(client.inquire(Question::Upgrade).unwrap_err().to_string(), text);
    assert_eq!(client.about().unwrap_err().to_string(), text);
}

#[test]
fn a_node_that_does_not_know_a_question_is_named_with_its_release() {
    for (release, advice) in
        [("0.5.0", ": upgrade it to 0.6.0 first"), ("0.6.0", ", which cannot do this yet. Upgrade that node first")]
    {
        let (_directory, mut client) = node_that(move |line| {
            let answer = match line.contains("about") {
                true => json!({"about": {"node": "n2", "release": release, "formats": {"control": 2}, "moons": 2}}),
                false => json!({"unknown": {"reason": "unknown variant `weather`"}}),
            };
            Some(json!({"version": 2, "answer": answer}).to_string())
        });
        // As a later release would ask.
        client.send(b"{\"version\":2,\"request\":\"quorum\",\"question\":\"weather\"}\n").unwrap();
        assert_eq!(client.understood().unwrap_err().to_string(), format!("n2 runs Metronome {release}{advice}"));
    }
}

#[test]
fn a_path_that_is_not_utf_8_is_not_sent() {
    let (_directory, mut client) = node_that(|_| None);
    let path = Some(std::ffi::OsString::from_vec(vec![b'/', 0xff]).into());
    let error = client.admin(&[], admin::Request::Fetch { path }).unwrap_err();
    assert!(error.to_string().ends_with("invalid UTF-8 characters"), "{error}");
}

#[test]
fn others_cannot_take_the_socket_away() {
    use std::os::unix::fs::PermissionsExt;
    let outside = tempfile::tempdir().unwrap();
    let directory = outside.path().join("metronome");
    let mode = |path: &std::path::Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o7777;
    let listener = listen(&directory.join("control.sock")).unwrap();
    assert_eq!((mode(&directory), mode(&directory.join("control.sock"))), (0o755, 0o600));
    // Like a socket left by a node that ran with another umask.
    drop(listener);
    std::fs::set_permissions(&directory, PermissionsExt::from_mode(0o777)).unwrap();
    let _listener = listen(&directory.join("control.sock")).unwrap();
    assert_eq!(mode(&directory), 0o775);
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 1);
}

#[test]
fn a_tool_asks_and_watches() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("node/control.sock");
    let mut server = Server::open(path.clone()).unwrap();
    let tool = std::thread::spawn(move || {
        let mut client = Client::connect(&path).unwrap();
        assert_eq!(client.ask(Request::Reload).unwrap(), Answer::Ok);
        assert_eq!(client.ask(Request::Kill { node: 9 }).unwrap(), Answer::Error(12));
        assert_eq!(client.about().unwrap(), About::here(None));
        assert_eq!(client.ask(Request::Watch).unwrap(), Answer::Ok);
        client.next_answer().unwrap()
    });
    let mut told = false;
    while !tool.is_finished() {
        let answer = |request| if request == Request::Reload { Answer::Ok } else { Answer::Error(12) };
        server.serve(answer);
        if !told && server.tools.iter().any(|tool| tool.watching) {
            told = true;
            server.publish(&Event::Quorum { quorate: true });
        }
        std::thread::yield_now();
    }
    assert_eq!(tool.join().unwrap(), Answer::Event(Event::Quorum { quorate: true }));
}
