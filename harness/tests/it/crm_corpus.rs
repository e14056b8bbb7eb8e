//! The corpus of the `crm` shell: runs the program for every case with commands, on a CIB in a file.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cib_core::xml::{Document, XmlNode};

fn equal(a: &Document, x: XmlNode, b: &Document, y: XmlNode) -> bool {
    let attributes = |doc: &Document, node| -> BTreeMap<String, String> {
        doc.attrs(node).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    let (left, right): (Vec<_>, Vec<_>) = (a.children(x).collect(), b.children(y).collect());
    a.name(x) == b.name(y)
        && attributes(a, x) == attributes(b, y)
        && left.len() == right.len()
        && left.into_iter().zip(right).all(|(x, y)| equal(a, x, b, y))
}

/// The text without the messages of the configuration checker, which do not come from the shell.
fn own_lines(text: &str) -> Vec<&str> {
    let checker = |line: &str| {
        ["WARNING: (", "ERROR: (", "ERROR: INFO: ", "ERROR: DEBUG: "].iter().any(|start| line.starts_with(start))
            || ["crm_verify", "Relax-NG", "Element ", "Invalid ", "got no meta-data, does this RA exist?"]
                .iter()
                .any(|part| line.contains(part))
    };
    text.lines().filter(|line| !checker(line)).collect()
}

/// crmsh stores curly quotes as part of a value. Here they are quotes [SH-2.5].
fn unquoted(mut doc: Document) -> Document {
    for node in doc.descendants(doc.root()).collect::<Vec<_>>() {
        let inner = doc.attr(node, "value").and_then(|value| value.strip_prefix(['“', '”'])?.strip_suffix('”'));
        if let Some(inner) = inner.map(str::to_owned) {
            doc.set_attr(node, "value", &inner);
        }
    }
    doc
}

const LOAD: [&str; 4] = ["configure", "load", "update", "in.crm"];

/// The outputs of a case that differ.
fn differences(corpus: &Path, name: &str, mode: &str, base: &str, exit: &str) -> Vec<&'static str> {
    let folder = tempfile::tempdir().expect("a folder");
    let cib = folder.path().join("cib.xml");
    let copy = |from: PathBuf, to: &str| fs::copy(from, folder.path().join(to)).expect("a copy");
    copy(corpus.join("base").join(format!("{base}.xml")), "cib.xml");
    copy(corpus.join(format!("{name}.crm")), "in.crm");
    for text in ["more.crm", "other.crm", "props.crm"] {
        copy(corpus.join("base").join(text), text);
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    command.arg("crm").current_dir(folder.path()).env("CIB_file", &cib).env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
    match mode {
        // crmsh stores characters outside ASCII as character references.
        "load" => command.args(["-F", "-D", "plain", "-o", "core.ascii_files=yes"]).args(LOAD),
        "script" => command.args(["-F", "-D", "plain", "-f", "in.crm"]),
        _ => command.args(["-D", "plain", "-f", "in.crm"]),
    };
    let output = command.output().expect("the program runs");
    let expected = |kind: &str| fs::read_to_string(corpus.join(format!("{name}.{kind}"))).expect("an expected output");
    let mut different = Vec::new();
    let result = Document::parse(&fs::read_to_string(&cib).expect("the CIB")).expect("the CIB is XML");
    let wanted = expected("cib.xml");
    // A time that depends on the clock is marked in the expected document.
    let wanted = unquoted(Document::parse(&wanted).expect("expected XML"));
    let clock = wanted.descendants(wanted.root()).any(|node| wanted.attrs(node).any(|(_, value)| value == "@END@"));
    let own = result.child(result.root(), "configuration").expect("a configuration");
    if !clock && !equal(&result, own, &wanted, wanted.root()) {
        different.push("cib");
    }
    if output.status.code() != exit.parse().ok() {
        different.push("exit");
    }
    for (kind, bytes) in [("out", &output.stdout), ("err", &output.stderr)] {
        if own_lines(&String::from_utf8_lossy(bytes)) != own_lines(&expected(kind)) {
            different.push(if kind == "out" { "out" } else { "err" });
        }
    }
    different
}

#[test]
#[ignore = "needs corpus:crmsh ocf:heartbeat:Dummy"]
fn the_shell_leaves_the_same_configuration_and_status() {
    let corpus = testkit::corpus("crmsh");
    let table = fs::read_to_string(corpus.join("cases.tsv")).expect("cases.tsv");
    let mut count = 0;
    let mut unequal: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for line in table.lines().skip(1) {
        let fields: Vec<&str> = line.split('\t').collect();
        let [name, mode, base, exit, ..] = fields[..] else { panic!("a short line: {line}") };
        if mode == "parse" {
            continue;
        }
        count += 1;
        for kind in differences(&corpus, name, mode, base, exit) {
            unequal.entry(kind).or_default().push(name.to_owned());
        }
    }
    for kind in ["cib", "exit", "out", "err"] {
        let names = unequal.get(kind).cloned().unwrap_or_default();
        println!("{kind}: {}/{count} equal; not: {}", count - names.len(), names.join(" "));
    }
    assert!(!unequal.contains_key("cib"), "configurations differ: {:?}", unequal["cib"]);
    assert!(!unequal.contains_key("exit"), "exit statuses differ: {:?}", unequal["exit"]);
}
