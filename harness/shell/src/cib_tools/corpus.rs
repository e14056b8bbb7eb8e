//! Runs the corpus of operations, access control and schemas through the tools, and compares output, errors, exit codes
//! and files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use cib_core::schema;
use cib_core::xml::{Document, Limits};

use super::tool::{Environment, Finished};

fn run(program: &str, args: &[String], env: &Environment) -> Finished {
    match program {
        "cibadmin" => super::cibadmin::run(args, env),
        "crm_diff" => super::crm_diff::run(args, env),
        other => panic!("the corpus calls {other}"),
    }
}

/// The part of standard error to compare. After a usage error, the corpus has only the first line of the help. For an
/// input that cannot be read, these tools first print a line that says where, which Pacemaker's tools do not have.
fn comparable(stderr: &str) -> String {
    if stderr.contains("non-option ARGV-elements") {
        return stderr.lines().next().unwrap_or_default().to_owned();
    }
    stderr.split_inclusive('\n').filter(|line| !(line.contains(": line ") && line.contains(", column "))).collect()
}

/// Cases in which Pacemaker contradicts itself, and what this one does instead. They must differ: if one is equal after
/// all, or does not contradict itself, the test fails. (Release 2.1.5 ends this case with success and the same
/// document.)
const DIFFERENT: &[(&str, &str)] = &[(
    "w-delete-own",
    "Pacemaker stores the valid result, but says that it does not follow its schema; here it is a success",
)];

/// Cases with an ACL that cannot be understood, which Pacemaker skips. Here they must be denied [CB-13.6].
const DENIED: &[&str] = &["role-missing"];

/// Whether a case says both that the operation failed because its result is not valid, and that this result was stored,
/// which is valid. After a failure the document must be unchanged [CB-6.2], and a file is written only after success
/// [CB-12.6].
fn contradicts_itself(dir: &Path, name: &str) -> bool {
    let file = |suffix: &str| fs::read_to_string(dir.join(format!("{name}.{suffix}"))).ok();
    let (Some(err), Some(out)) = (file("err"), file("out.xml")) else { return false };
    let failed = err.lines().next().is_some_and(|code| code != "0");
    failed && Document::parse_with(&out, &Limits::file()).is_ok_and(|doc| schema::validate(&doc).is_ok())
}

struct Case {
    stdout: String,
    err: String,
    out: String,
}

fn expected(dir: &Path, name: &str, before: &str) -> Case {
    let file = |suffix: &str| fs::read_to_string(dir.join(format!("{name}.{suffix}"))).ok();
    Case {
        stdout: file("stdout").unwrap_or_default(),
        err: file("err").unwrap_or_default(),
        out: file("out.xml").unwrap_or_else(|| before.to_owned()),
    }
}

fn found(dir: &Path, name: &str, work: &Path, before: &str) -> Case {
    let line = fs::read_to_string(dir.join(format!("{name}.op"))).expect("an operation");
    let mut words = line.trim_end_matches('\n').split(' ').map(str::to_owned).peekable();
    let mut variables = BTreeMap::new();
    if !before.is_empty() {
        fs::write(work, before).expect("a work file");
        variables.insert("CIB_file".to_owned(), work.display().to_string());
    }
    while let Some((key, value)) = words.peek().and_then(|w| w.split_once('=')) {
        variables.insert(key.to_owned(), value.to_owned());
        words.next();
    }
    let program = words.next().expect("a program");
    let args: Vec<String> = words.collect();
    let env = Environment { variables, directory: dir.to_owned(), input: Some(String::new()) };
    let finished = run(&program, &args, &env);
    let out = if before.is_empty() { String::new() } else { fs::read_to_string(work).expect("the work file") };
    let plain = finished.code == 0 && finished.stderr.is_empty();
    let err = if plain { String::new() } else { format!("{}\n{}", finished.code, finished.stderr) };
    Case { stdout: finished.stdout, err, out }
}

fn group(group: &str) {
    let dir = testkit::corpus("cib").join(group);
    let temporary = tempfile::tempdir().expect("a temporary directory");
    let work = temporary.path().join("cib.xml");
    let names: BTreeSet<String> = fs::read_dir(&dir)
        .expect("a readable corpus")
        .filter_map(|e| e.ok()?.file_name().into_string().ok()?.strip_suffix(".op").map(str::to_owned))
        .collect();
    let mut failures = Vec::new();
    let mut equal = 0;
    for name in &names {
        let before = fs::read_to_string(dir.join(format!("{name}.in.xml"))).unwrap_or_default();
        let (expected, found) = (expected(&dir, name, &before), found(&dir, name, &work, &before));
        if DENIED.contains(&name.as_str()) {
            assert!(!cib_core::acl::unreadable(&Document::parse(&before).unwrap()).is_empty(), "{name}");
            assert!(found.stdout.is_empty() && found.err.contains("Permission denied"), "{name}: {}", found.err);
            continue;
        }
        let parts = [
            ("stdout", expected.stdout.clone(), found.stdout),
            ("err", comparable(&expected.err), comparable(&found.err)),
            ("out", expected.out.clone(), found.out),
        ];
        let different: Vec<String> = parts
            .iter()
            .filter(|(_, expected, found)| expected != found)
            .map(|(part, expected, found)| format!("--- {name}: {part}\nexpected:\n{expected}\nfound:\n{found}"))
            .collect();
        equal += usize::from(different.is_empty());
        match DIFFERENT.iter().find(|(known, _)| known == name) {
            None if contradicts_itself(&dir, name) => failures.push(format!("--- {name}: contradicts itself")),
            Some(_) if !contradicts_itself(&dir, name) => failures.push(format!("--- {name}: could be equal")),
            Some((_, why)) if !different.is_empty() => println!("differs: {group}/{name}: {why}"),
            Some(_) => failures.push(format!("--- {name}: no longer different")),
            None => failures.extend(different),
        }
    }
    println!("{group}: {equal}/{} equal", names.len());
    assert!(!names.is_empty());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[ignore = "needs corpus:cib"]
fn recorded_operations() {
    group("op");
}

#[test]
#[ignore = "needs corpus:cib"]
fn recorded_access_control() {
    group("acl");
}

#[test]
#[ignore = "needs corpus:cib"]
fn recorded_schemas() {
    group("schema");
}
