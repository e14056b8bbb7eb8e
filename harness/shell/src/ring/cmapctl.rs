//! `corosync-cmapctl`: keys of a running node [QG-15.4].

use std::collections::BTreeMap;
use std::io::{BufRead, Read, Write};
use std::process::ExitCode;

use totem_core::config::{Value, ValueError};
use totem_core::groups::escape;

use super::access::{connect, error_text, fail};
use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use harness_drive::control::{Answer, Client, Event, MapName, Request, TypedValue, from_hex, socket_path, to_hex};

/// Why a text is not a value of the given type.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidValue {
    #[error("Unknown type {kind}")]
    UnknownType { kind: String },
    #[error("{text} is not valid {kind} type value")]
    Malformed { text: String, kind: String },
    #[error("{text} is not valid {kind} integer")]
    OutOfRange { text: String, kind: String },
}

const TOOL: &str = "corosync-cmapctl";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Shows and changes the keys of a running node: its configuration, its counters, and its state.\nWithout an \
        option it lists all keys, or those that begin with the given prefixes",
    parameters: "[WORD]...",
    options: &[
        flag('g', "", "the values of these keys"),
        flag('s', "", "set a key: its name, its type, its value"),
        flag('d', "", "delete these keys"),
        flag('D', "", "delete all keys with this prefix"),
        flag('t', "", "show each change of a key"),
        flag('T', "", "show each change of the keys with this prefix"),
        valued(
            'p',
            "",
            "FILE",
            "set and delete keys from a file: lines of name, type and value; ^NAME deletes a key, ^^NAME all with \
             this prefix",
        ),
        valued('C', "", "WHAT", "reset counters: knet, ipc, totem, schedmiss or all"),
        valued('m', "", "MAP", "icmap (default), or stats: counters of links and programs"),
        flag('b', "", "show binary values"),
        flag('q', "", "with -g: print only the values"),
        flag('h', "", "show this help"),
    ],
    notes: "\nTypes: i8, u8, i16, u16, i32, u32, i64, u64, flt, dbl, str, and bin, whose value is the name of a file \
        (- is standard input)\n",
};

#[derive(Clone, Copy, Default, PartialEq)]
enum Action {
    #[default]
    List,
    Get,
    Set,
    Delete,
    DeletePrefix,
    TrackKey,
    TrackPrefix,
    Clear,
    Load,
}

/// The line for a key, as `-g` and lists print it.
pub(super) fn key_line(key: &str, value: &TypedValue, binary: bool) -> String {
    if value.kind != "bin" {
        return format!("{key} ({}) = {}", value.kind, value.value);
    }
    if !binary {
        return format!("{key} (bin)");
    }
    let bytes = from_hex(&value.value).unwrap_or_default();
    let text = if bytes.is_empty() { "*empty*".to_owned() } else { escape(&bytes) };
    format!("{key} (bin) = {text}")
}

/// Reads a value from the command line, with the same checks as the node.
pub(super) fn typed(kind: &str, text: &str) -> Result<TypedValue, InvalidValue> {
    match Value::parse(kind, text) {
        Ok(value) => {
            let value = if kind == "bin" { to_hex(text.as_bytes()) } else { value.to_string() };
            Ok(TypedValue { kind: kind.to_owned(), value })
        }
        Err(ValueError::UnknownType) => Err(InvalidValue::UnknownType { kind: kind.to_owned() }),
        Err(ValueError::NotA) => Err(InvalidValue::Malformed { text: text.to_owned(), kind: kind.to_owned() }),
        Err(ValueError::OutOfRange) => Err(InvalidValue::OutOfRange { text: text.to_owned(), kind: kind.to_owned() }),
    }
}

/// The arguments of the command line.
#[derive(Default)]
struct Invocation {
    action: Action,
    map: MapName,
    binary: bool,
    quiet: bool,
    words: Vec<String>,
    file: String,
}

/// `corosync-cmapctl`: show configuration and run-time keys.
pub fn corosync_cmapctl(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => return fail(error),
    };
    let mut asked = Invocation::default();
    for word in words {
        match word {
            Word::Option('g') => asked.action = Action::Get,
            Word::Option('s') => asked.action = Action::Set,
            Word::Option('d') => asked.action = Action::Delete,
            Word::Option('D') => asked.action = Action::DeletePrefix,
            Word::Option('t') => asked.action = Action::TrackKey,
            Word::Option('T') => asked.action = Action::TrackPrefix,
            Word::Option('b') => asked.binary = true,
            Word::Option('q') => asked.quiet = true,
            Word::Valued('m', name) => match name.as_str() {
                "icmap" | "default" => asked.map = MapName::Icmap,
                "stats" => asked.map = MapName::Stats,
                _ => return fail("invalid map name, must be 'default', 'icmap' or 'stats'"),
            },
            Word::Valued('C', what) => {
                if !["knet", "totem", "ipc", "schedmiss", "all"].contains(&what.as_str()) {
                    return fail("argument to -C should be 'knet', 'totem', 'ipc', 'schedmiss' or 'all'");
                }
                asked.action = Action::Clear;
                asked.file = what;
            }
            Word::Valued('p', file) => {
                asked.action = Action::Load;
                asked.file = file;
            }
            Word::Plain(word) => asked.words.push(word),
            Word::Option('h') => return OPTIONS.help(),
            _ => {}
        }
    }
    let wants_words = !matches!(asked.action, Action::List | Action::Clear | Action::Load);
    if wants_words && asked.words.is_empty() {
        return fail("Expected key after options");
    }
    let changes = matches!(asked.action, Action::Set | Action::Delete | Action::DeletePrefix | Action::Load);
    if changes && asked.map == MapName::Stats {
        return fail("The stats map cannot be changed: -C resets its counters");
    }
    let mut client = match connect(|error| format!("Failed to initialize the cmap API. Error {error}")) {
        Ok(client) => client,
        Err(error) => return fail(error),
    };
    run(&mut client, &asked).unwrap_or_else(|error| fail(format!("{TOOL}: {error}")))
}

fn run(client: &mut Client, asked: &Invocation) -> std::io::Result<ExitCode> {
    match asked.action {
        Action::List => list(client, asked),
        Action::Get => get(client, asked),
        Action::Set => {
            let [key, kind, value] = asked.words.as_slice() else {
                return Ok(fail("At least 3 parameters are expected for set"));
            };
            set(client, key, kind, value)
        }
        Action::Delete | Action::DeletePrefix => {
            let delete = if asked.action == Action::Delete { delete } else { delete_prefix };
            let mut all = true;
            for word in &asked.words {
                all &= delete(client, word)?;
            }
            Ok(ExitCode::from(u8::from(!all)))
        }
        Action::TrackKey | Action::TrackPrefix => track(asked),
        Action::Clear => Ok(match client.ask(Request::ClearStats { what: asked.file.clone() })? {
            Answer::Error(code) => fail(format!("Failed to clear statistics. Error {}", error_text(code))),
            _ => ExitCode::SUCCESS,
        }),
        Action::Load => load(client, &asked.file),
    }
}

fn keys(answer: Answer) -> Vec<(String, TypedValue)> {
    if let Answer::Keys(keys) = answer { keys } else { Vec::new() }
}

fn list(client: &mut Client, asked: &Invocation) -> std::io::Result<ExitCode> {
    let found = keys(client.ask(Request::List { map: asked.map, prefixes: asked.words.clone() })?);
    let mut out = std::io::stdout().lock();
    for (key, value) in &found {
        writeln!(out, "{}", key_line(key, value, asked.binary))?;
    }
    Ok(if found.is_empty() { ExitCode::from(1) } else { ExitCode::SUCCESS })
}

fn get(client: &mut Client, asked: &Invocation) -> std::io::Result<ExitCode> {
    for key in &asked.words {
        let found = keys(client.ask(Request::Get { map: asked.map, keys: vec![key.clone()] })?);
        let Some((_, value)) = found.first() else {
            return Ok(fail(format!("Can't get key {key}. Error CS_ERR_NOT_EXIST")));
        };
        if asked.quiet {
            println!("{}", value.value);
        } else {
            println!("{}", key_line(key, value, asked.binary));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn set(client: &mut Client, key: &str, kind: &str, text: &str) -> std::io::Result<ExitCode> {
    let value = if kind == "bin" {
        let mut bytes = Vec::new();
        let read = if text == "-" {
            std::io::stdin().read_to_end(&mut bytes).map(drop)
        } else {
            std::fs::read(text).map(|read| bytes = read)
        };
        if let Err(error) = read {
            return Ok(fail(format!("Can't open file {text}: {error}")));
        }
        TypedValue { kind: "bin".to_owned(), value: to_hex(&bytes) }
    } else {
        match typed(kind, text) {
            Ok(value) => value,
            Err(wrong) => return Ok(fail(wrong)),
        }
    };
    Ok(match client.ask(Request::Set { key: key.to_owned(), value })? {
        Answer::Error(code) => fail(format!("Failed to set key {key}. Error {}", error_text(code))),
        _ => ExitCode::SUCCESS,
    })
}

fn delete(client: &mut Client, key: &str) -> std::io::Result<bool> {
    if let Answer::Error(code) = client.ask(Request::Delete { key: key.to_owned() })? {
        eprintln!("Can't delete key {key}. Error {}", error_text(code));
        return Ok(false);
    }
    Ok(true)
}

fn delete_prefix(client: &mut Client, prefix: &str) -> std::io::Result<bool> {
    let request = Request::List { map: MapName::Icmap, prefixes: vec![prefix.to_owned()] };
    let mut all = true;
    for (key, _) in keys(client.ask(request)?) {
        all &= delete(client, &key)?;
    }
    Ok(all)
}

/// Reads lines of the form `KEY TYPE VALUE`, `^KEY` to delete a key, or `^^PREFIX` to delete all with this prefix.
fn load(client: &mut Client, file: &str) -> std::io::Result<ExitCode> {
    let read = if file == "-" { std::io::read_to_string(std::io::stdin()) } else { std::fs::read_to_string(file) };
    let text = match read {
        Ok(text) => text,
        Err(error) => return Ok(fail(format!("Can't open file {file}: {error}"))),
    };
    let mut all = true;
    for line in text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#')) {
        all &= if let Some(prefix) = line.strip_prefix("^^") {
            delete_prefix(client, prefix.split_whitespace().next().unwrap_or(""))?
        } else if let Some(key) = line.strip_prefix('^') {
            let key = key.split_whitespace().next().unwrap_or("");
            let request = Request::Get { map: MapName::Icmap, keys: vec![key.to_owned()] };
            delete(client, key)? || keys(client.ask(request)?).is_empty()
        } else if let [key, kind, value] = line.splitn(3, char::is_whitespace).collect::<Vec<_>>()[..] {
            set(client, key, kind, value.trim_start())? == ExitCode::SUCCESS
        } else {
            eprintln!("Can't parse line: {line}");
            false
        };
    }
    Ok(ExitCode::from(u8::from(!all)))
}

/// A key with its old and its new value.
type Change = (String, Option<TypedValue>, Option<TypedValue>);

/// Tells each change of a key until the node is gone.
fn follow_keys(mut client: Client, tell: impl Fn(Change)) {
    while let Ok(answer) = client.next_answer() {
        if let Answer::Event(Event::Key { key, old, new }) = answer {
            tell((key, old, new));
        }
    }
}

/// The same for counters, which have no events and are compared every second.
fn follow_counters(mut client: Client, prefixes: &[String], tell: impl Fn(Change)) {
    let mut read = || {
        let answer = client.ask(Request::List { map: MapName::Stats, prefixes: prefixes.to_vec() }).ok()?;
        Some(keys(answer).into_iter().collect::<BTreeMap<_, _>>())
    };
    let mut before = read().unwrap_or_default();
    while let Some(now) = read() {
        for (key, new) in &now {
            let old = before.remove(key);
            if old.as_ref() != Some(new) {
                tell((key.clone(), old, Some(new.clone())));
            }
        }
        std::mem::replace(&mut before, now).into_iter().for_each(|(key, old)| tell((key, Some(old), None)));
        std::thread::sleep(std::time::Duration::from_secs(1));
    }
}

/// Prints changes until a line that begins with `q`, or the end of input.
fn track(asked: &Invocation) -> std::io::Result<ExitCode> {
    let (mut client, counters) = (Client::reach(&socket_path())?, asked.map == MapName::Stats);
    if !counters {
        client.ask(Request::Watch)?;
    }
    println!("Type \"q\" to finish");
    let wanted = asked.words.clone();
    let (prefix, binary) = (asked.action == Action::TrackPrefix, asked.binary);
    harness_drive::threads::spawn("track", move || {
        let tell = |(key, old, new): Change| {
            let (word, value) = match (&old, &new) {
                (None, Some(value)) => ("create", value),
                (Some(_), Some(value)) => ("modify", value),
                (Some(value), None) => ("delete", value),
                (None, None) => return,
            };
            if wanted.iter().any(|w| if prefix { key.starts_with(w) } else { key == *w }) {
                println!("{word}> {}", key_line(&key, value, binary));
            }
        };
        if counters { follow_counters(client, &wanted, tell) } else { follow_keys(client, tell) }
    })?;
    for line in std::io::stdin().lock().lines() {
        if line?.starts_with('q') {
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_print_by_type() {
        let line = |kind: &str, text: &str, binary| key_line("a.b", &typed(kind, text).unwrap(), binary);
        assert_eq!(line("u32", "5", false), "a.b (u32) = 5");
        assert_eq!(line("flt", "1.5", false), "a.b (flt) = 1.500000");
        assert_eq!(line("bin", "vm\n", true), "a.b (bin) = vm\\x0A");
        assert_eq!(line("bin", "vm\n", false), "a.b (bin)");
        assert_eq!(line("bin", "", true), "a.b (bin) = *empty*");
    }

    #[test]
    fn wrong_values_are_named() {
        assert_eq!(typed("foo", "1").unwrap_err().to_string(), "Unknown type foo");
        assert_eq!(typed("u8", "300").unwrap_err().to_string(), "300 is not valid u8 integer");
        assert_eq!(typed("u8", "abc").unwrap_err().to_string(), "abc is not valid u8 type value");
    }
}
