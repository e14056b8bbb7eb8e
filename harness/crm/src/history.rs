//! Level `history`: past events, their causes, and whether the cluster has dealt with them [HC-3].

use super::error::{Error, Result, fail};
use super::session::Session;
use super::{graph, status};
use cib_core::crmsh::Configuration;
use cib_core::xml::{Document, Limits};
use harness_client::history::{
    self, History, HistoryError, Input, Period, Transition, day_and_time, during, gather, line, parse_time,
    read_report, reasons, time_of_day, transitions, triggers,
};
use harness_node::journal::{Edit, Entry, Kind, Recoveries, Severity, Step};
use harness_shell::internal::ReportOptions;
use harness_shell::internal::difference::unified;
use harness_shell::internal::texts::{configuration_text, status_text};
use harness_tool::reading;
use jiff::ZonedDateTime;
use policy_core::display::report::printable;
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The default period.
const DAY: i64 = 24 * 60 * 60 * 1000;
/// How long `latest` waits until the cluster is idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// The maximum number of transitions that `info` lists.
const NAMED: usize = 20;

/// The settings of level `history` in a session.
#[derive(Default)]
pub(super) struct HistorySettings {
    /// The path of a report; `None`: the running cluster.
    source: Option<String>,
    period: Period,
    exclude: Vec<String>,
    /// Whether to show details, too.
    detailed: bool,
    name: Option<String>,
    read: Option<History>,
}

/// The settings that `session save` keeps.
#[derive(Serialize, Deserialize)]
struct Saved {
    source: Option<String>,
    from: Option<i64>,
    to: Option<i64>,
    #[serde(default)]
    exclude: Vec<String>,
}

impl HistorySettings {
    fn of(source: Option<String>) -> HistorySettings {
        HistorySettings { source: source.filter(|source| source != "live"), ..HistorySettings::default() }
    }

    /// The period to show. Unless the user has set limits, this is everything in a report, and the last day of a
    /// running cluster.
    fn period(&self) -> Period {
        match self.source {
            None if self.period == Period::default() => {
                Period { from: Some(ZonedDateTime::now().timestamp().as_millisecond() - DAY), to: None }
            }
            _ => self.period,
        }
    }
}

/// Takes the source from the command line: a report, or else the name of a saved session.
pub(super) fn choose(shell: &mut Session, source: &str) -> Result {
    shell.past = HistorySettings::of(Some(source.to_owned()));
    if !Path::new(source).exists() && cache().join("sessions").join(format!("{source}.json")).is_file() {
        session(shell, &["load".to_owned(), source.to_owned()])?;
    }
    Ok(())
}

/// The history and its period. Reads it if necessary.
fn open(session: &mut Session) -> Result<(History, Period)> {
    let period = session.past.period();
    let history = match (&session.past.source, &session.past.read) {
        (Some(_), Some(history)) => return Ok((history.clone(), period)),
        (Some(path), None) => read_report(path)?,
        // The history of a running cluster is read each time, because it grows.
        (None, _) => {
            let live =
                session.store.live().ok_or("this needs a running cluster, or a report: crm -H REPORT history ...")?;
            gather(live, period, &[])?
        }
    };
    history.missing.iter().for_each(|missing| eprintln!("WARNING: {missing}"));
    session.past.read = Some(history.clone());
    Ok((history, period))
}

/// Prints entries, except for excluded ones.
fn show<'e>(session: &mut Session, entries: impl Iterator<Item = &'e Entry>) {
    let exclude: Vec<Regex> = session.past.exclude.iter().filter_map(|one| history::regex(one).ok()).collect();
    let lines = entries.map(line).filter(|line| !exclude.iter().any(|one| one.is_match(line)));
    harness_tool::print(&lines.collect::<String>());
}

/// Whether an entry matters to an administrator who was away.
fn is_news(entry: &Entry) -> bool {
    let planned = entry.kind == Kind::Transition && entry.operation.is_some();
    entry.severity < Severity::Detail && !planned
}

pub(super) fn info(session: &mut Session, _arguments: &[String]) -> Result {
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let times: Vec<i64> = history.parts.iter().flat_map(|part| &part.entries).map(|entry| entry.time).collect();
    let time = |at: Option<i64>, else_at: Option<&i64>| at.or(else_at.copied()).map_or("--".to_owned(), day_and_time);
    let mut groups =
        [("Groups", "group", Vec::new()), ("Clones", "clone", Vec::new()), ("Resources", "primitive", Vec::new())];
    if let Some(cib) = history.cib.as_ref().and_then(|cib| Document::parse_with(cib, &Limits::file()).ok()) {
        for node in cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|n| cib.descendants(n)) {
            let of_kind = groups.iter_mut().find(|(_, name, _)| *name == cib.name(node));
            of_kind.into_iter().for_each(|(_, _, ids)| ids.extend(cib.id(node).map(str::to_owned)));
        }
    }
    let names = all.iter().map(|one| one.short_name() + if one.tags.is_empty() { "" } else { "*" }).collect::<Vec<_>>();
    let shown = names[names.len().saturating_sub(NAMED)..].join(" ");
    let more = if names.len() > NAMED { "... " } else { "" };
    let nodes: Vec<&str> = history.parts.iter().map(|part| part.node.as_str()).collect();
    println!("Source: {}\nCreated on: {}\nBy: {}", history.source, history.created, history.by);
    println!("Period: {} - {}", time(period.from, times.iter().min()), time(period.to, times.iter().max()));
    println!("Nodes: {}", nodes.join(" "));
    groups.iter().for_each(|(title, _, ids)| println!("{title}: {}", ids.join(" ")));
    println!("Transitions: {more}{shown}");
    println!("{}", outcome(&history, period, &all));
    Ok(())
}

/// A line that says whether the cluster is idle.
fn outcome(history: &History, period: Period, all: &[Transition]) -> String {
    let last = all.iter().rev().find(|one| !one.replaced);
    let wrong = |one: &Transition| one.tally.is_some_and(|[_, skipped, incomplete]| skipped + incomplete > 0);
    match last {
        None => "State: nothing was decided in this period".to_owned(),
        Some(one) => match one.end {
            None if history.live.is_some() && period.to.is_none() => {
                format!("State: {} has been running since {}", one.name(), day_and_time(one.start))
            }
            None => format!("State: the end of {} is not known", one.name()),
            Some(end) if wrong(one) => {
                format!(
                    "State: at rest since {}, but some actions were not completed: crm history transition {}{}",
                    day_and_time(end),
                    one.short_name(),
                    recovered(history, period)
                )
            }
            Some(end) => format!("State: at rest since {}{}", day_and_time(end), recovered(history, period)),
        },
    }
}

/// Lines that say how long the last recovery took, and which resources were not recovered.
fn recovered(history: &History, period: Period) -> String {
    let (mut recoveries, mut text) = (Recoveries::default(), String::new());
    let entries = history.entries(period);
    let cause = |time: i64, said: &str| {
        let entry = entries.iter().find(|entry| entry.time == time && entry.text == said);
        let cause = entry.map_or_else(|| said.to_owned(), |entry| history::fault(history, entry));
        format!("{} ({})", day_and_time(time), printable(&cause))
    };
    if let Some(last) = entries.iter().filter_map(|entry| recoveries.take(entry)).last() {
        let seconds = (last.end - last.begin) as f64 / 1e3;
        let _ = write!(text, "\nLast recovery: {seconds:.1} s from {}", cause(last.begin, &last.fault));
    }
    let cib = LazyCell::new(|| Document::parse_with(history.cib.as_ref()?, &Limits::file()).ok());
    let exists = |resource: &str| {
        cib.as_ref().is_none_or(|cib| cib.descendants(cib.root()).any(|element| cib.id(element) == Some(resource)))
    };
    for (resource, time, said) in recoveries.unrecovered().filter(|(resource, ..)| exists(resource)) {
        let _ = write!(text, "\nStill failed: {} has not started since {}", printable(resource), cause(time, said));
    }
    text
}

/// `latest`: waits until the cluster is idle, then describes the last decision that had an effect.
pub(super) fn latest(session: &mut Session, _arguments: &[String]) -> Result {
    let begin = Instant::now();
    let live = super::live::node(session).filter(|_| session.past.source.is_none());
    while live.as_ref().and_then(|live| live.status().ok()).is_some_and(|status| !status.idle)
        && begin.elapsed() < IDLE_TIMEOUT
    {
        std::thread::sleep(Duration::from_millis(500));
    }
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let Some(last) = all.iter().rposition(|one| !one.is_empty() && !one.tags.is_empty()).or(all.len().checked_sub(1))
    else {
        return fail("nothing was decided in this period");
    };
    tell(session, &history, period, &all, last, is_news);
    Ok(())
}

pub(super) fn events(session: &mut Session, _arguments: &[String]) -> Result {
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let detailed = session.past.detailed;
    let told = history.entries(period).into_iter().filter(|entry| detailed || is_news(entry));
    let told: Vec<Entry> =
        told.filter_map(|entry| if detailed { Some(entry.clone()) } else { in_short(entry, &history, &all) }).collect();
    show(session, told.iter());
    println!("{}", outcome(&history, period, &all));
    Ok(())
}

/// Shortens the text of a decision; `None` if the decision had no effect.
fn in_short(entry: &Entry, history: &History, all: &[Transition]) -> Option<Entry> {
    let Some(about) = entry.transition.as_ref().filter(|_| entry.severity == Severity::Notice) else {
        return Some(entry.clone());
    };
    let is_it = |one: &&Transition| {
        let near = one.start == entry.time || one.end == Some(entry.time);
        one.node == entry.node && one.number == Some(about.number) && near
    };
    let Some(at) = all.iter().position(|one| is_it(&one)) else { return Some(entry.clone()) };
    let one = &all[at];
    if one.is_empty() {
        return None;
    }
    let mut short = entry.clone();
    short.text = match (about.step, one.tally) {
        (Step::Plan, _) => match reasons(history, all, at) {
            none if none.is_empty() => format!("decides what to do: {}", one.name()),
            reasons => format!("decides what to do: {}, because of: {reasons}", one.name()),
        },
        (_, Some([completed, skipped, incomplete])) if skipped + incomplete > 0 => {
            format!("{} ended: {completed} actions done, {} not", one.name(), skipped + incomplete)
        }
        (_, Some([completed, ..])) => format!("{} is done: {completed} actions", one.name()),
        _ => return Some(short),
    };
    Some(short)
}

pub(super) fn log(session: &mut Session, arguments: &[String]) -> Result {
    let (history, period) = open(session)?;
    if let Some(unknown) = arguments.iter().find(|name| !history.parts.iter().any(|part| part.node == **name)) {
        return fail(format!("there is no history of node '{unknown}'"));
    }
    let entries = history.entries(period).into_iter();
    show(session, entries.filter(|entry| arguments.is_empty() || arguments.contains(&entry.node)));
    Ok(())
}

/// Matches whole names, which may be given as regular expressions.
fn matcher(words: &[String]) -> Result<Regex> {
    let all = words.iter().map(|word| format!("(?:{word})")).collect::<Vec<_>>().join("|");
    let regex = history::regex(&format!("^(?:{all})(?::[0-9]+)?$"));
    regex.or_else(|_| fail(format!("'{}' is neither a name nor a regular expression", words.join(" "))))
}

pub(super) fn node(session: &mut Session, arguments: &[String]) -> Result {
    let names = matcher(arguments)?;
    let (history, period) = open(session)?;
    let of_nodes = |entry: &&Entry| match entry.kind {
        Kind::Node | Kind::Fencing => entry.target.as_ref().is_some_and(|node| names.is_match(node)),
        Kind::Engine | Kind::Quorum | Kind::Coordinator | Kind::Ring => {
            entry.severity < Severity::Detail && names.is_match(&entry.node)
        }
        Kind::Attribute => {
            let state = matches!(entry.operation.as_deref(), Some("standby" | "maintenance" | "shutdown"));
            state && entry.target.as_ref().is_some_and(|node| names.is_match(node))
        }
        _ => false,
    };
    show(session, history.entries(period).into_iter().filter(of_nodes));
    Ok(())
}

/// Replaces groups and clones by their members.
fn members(history: &History, words: &[String]) -> Vec<String> {
    let cib = history.cib.as_ref().and_then(|cib| Document::parse_with(cib, &Limits::file()).ok());
    let mut all = Vec::new();
    for word in words {
        let holder = cib.as_ref().and_then(|cib| cib.find_id(cib.root(), word).map(|node| (cib, node)));
        let inside = holder.into_iter().flat_map(|(cib, node)| {
            let primitives = cib.descendants(node).filter(|&inner| cib.name(inner) == "primitive");
            primitives.filter_map(|inner| cib.id(inner)).map(regex::escape).collect::<Vec<_>>()
        });
        let inside: Vec<String> = inside.collect();
        all.extend(if inside.is_empty() { vec![word.clone()] } else { inside });
    }
    all
}

pub(super) fn resource(session: &mut Session, arguments: &[String]) -> Result {
    let (history, period) = open(session)?;
    let ids = matcher(&members(&history, arguments))?;
    let detailed = session.past.detailed;
    let about = |entry: &&Entry| {
        let told = detailed || entry.severity < Severity::Detail;
        let changed = entry.change.as_ref().is_some_and(|change| {
            change.edits().iter().any(|edit| match edit {
                Edit::Added(id) | Edit::Removed(id) | Edit::Changed(id) | Edit::Part(id, _) => ids.is_match(id),
                _ => false,
            })
        });
        changed || (told && entry.resource.as_ref().is_some_and(|id| ids.is_match(id)))
    };
    show(session, history.entries(period).into_iter().filter(about));
    Ok(())
}

// --- transitions -----------------------------------------------------------------------------------------------------

/// Finds a transition by the number of its file, an index (0 is the last, -1 the one before), a name, or part of a
/// path.
fn find(all: &[Transition], word: Option<&str>) -> Result<usize> {
    let Some(word) = word else {
        return Ok(all.len().checked_sub(1).ok_or("nothing was decided in this period")?);
    };
    let path = |one: &Transition| one.input.as_ref().map_or_else(|| one.name(), place);
    let names = |one: &Transition| {
        let path = path(one);
        let name = one.name();
        let exact =
            name == word || path == word || format!("{name}.bz2") == word || name.rsplit('-').next() == Some(word);
        let part = !word.bytes().all(|byte| byte.is_ascii_digit()) && format!("{}/{path}", one.node).contains(word);
        exact || part
    };
    let index = word
        .parse::<i64>()
        .ok()
        .filter(|&index| index <= 0)
        .and_then(|index| all.len().checked_sub(1 + usize::try_from(index.unsigned_abs()).ok()?));
    let mut found: Vec<usize> = (0..all.len()).filter(|&at| names(&all[at])).collect();
    // A plain number means a file of the first series, if there is one.
    let plain = |&at: &usize| all[at].name() == format!("pe-input-{word}");
    if found.iter().any(plain) {
        found.retain(plain);
    }
    match (index, &found[..]) {
        (Some(index), _) => Ok(index),
        (None, []) => Err(Error::General(format!("PE file {word} not found"))),
        (None, [one]) => Ok(*one),
        // If a node has several files with this name, the newest counts. If several nodes have one, the node has to be
        // named.
        (None, [.., last]) if found.iter().all(|&at| all[at].node == all[*last].node) => Ok(*last),
        (None, _) => {
            let names: Vec<String> = found.iter().map(|&at| format!("{}/{}", all[at].node, all[at].name())).collect();
            Err(Error::General(format!("PE file {word} ambiguous: {}", names.join(", "))))
        }
    }
}

/// The place of an input, for people. If another node has it, its name comes first.
fn place(input: &Input) -> String {
    match &input.place {
        history::Place::File(path) => path.display().to_string(),
        history::Place::Node(node) => format!("{node}/{}.bz2", input.name),
    }
}

/// The file of an input, for tools that read it. It is fetched if another node has it.
fn file_of(history: &History, input: &Input) -> Result<PathBuf, HistoryError> {
    let history::Place::Node(node) = &input.place else {
        return Ok(PathBuf::from(place(input)));
    };
    let folder = cache().join("inputs").join(node);
    let path = folder.join(format!("{}-{}.xml", input.name, input.time));
    if !path.exists() {
        let text = history.input(input)?;
        std::fs::create_dir_all(&folder)
            .map_err(|error| HistoryError::Io { path: folder.display().to_string(), error })?;
        let written = harness_tool::file::write_configuration(&path, text);
        written.map_err(|error| HistoryError::Io { path: path.display().to_string(), error })?;
    }
    Ok(path)
}

/// The directory for the user's saved sessions and fetched files.
fn cache() -> PathBuf {
    let home = || PathBuf::from(reading::variable("HOME").unwrap_or_else(|| "/root".to_owned())).join(".cache");
    reading::variable("XDG_CACHE_HOME").map_or_else(home, PathBuf::from).join("crm/history")
}

/// The time of its end. If another decision has replaced it, that is the time of its beginning.
fn ended(one: &Transition) -> String {
    let end = one.end.or(one.replaced.then_some(one.start));
    end.map_or_else(|| "--:--:--".to_owned(), time_of_day)
}

pub(super) fn transitions_shown(session: &mut Session, _arguments: &[String]) -> Result {
    let (history, period) = open(session)?;
    println!("{:<32}{:<16}{:<16}Tags", "Time", "Name", "Node");
    for one in transitions(&history, period) {
        let end = ended(&one);
        let text =
            format!("{} - {end}: {:<15} {:<15} {}", day_and_time(one.start), one.name(), one.node, one.tags.join(" "));
        println!("{}", text.trim_end());
    }
    Ok(())
}

pub(super) fn peinputs(session: &mut Session, arguments: &[String]) -> Result {
    let verbose = arguments.last().is_some_and(|word| word == "v");
    let words = &arguments[..arguments.len() - usize::from(verbose)];
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let mut wanted = Vec::new();
    for word in words {
        if let Some((Ok(from), Ok(to))) =
            word.split_once(':').map(|(from, to)| (from.parse::<u32>(), to.parse::<u32>()))
        {
            let number = |one: &Transition| one.name().rsplit('-').next().and_then(|number| number.parse::<u32>().ok());
            wanted.extend((0..all.len()).filter(|&at| number(&all[at]).is_some_and(|n| (from..=to).contains(&n))));
        } else {
            wanted.push(find(&all, Some(word))?);
        }
    }
    if words.is_empty() {
        wanted = (0..all.len()).collect();
    }
    let chosen: Vec<(&Transition, &Input)> =
        wanted.into_iter().filter_map(|at| Some((&all[at], all[at].input.as_ref()?))).collect();
    if !verbose {
        for (_, input) in chosen {
            println!("{}", file_of(&history, input)?.display());
        }
        return Ok(());
    }
    println!("Date       Start    End       Filename      Client     User       Origin      Tags");
    println!("====       =====    ===       ========      ======     ====       ======      ====");
    for (one, input) in chosen {
        let cib = history.input(input).ok().and_then(|text| Document::parse_with(&text, &Limits::file()).ok());
        let root = |name: &str| cib.as_ref().and_then(|cib| cib.attr(cib.root(), name)).unwrap_or("-").to_owned();
        let end = ended(one);
        let [client, user, origin] = ["update-client", "update-user", "update-origin"].map(root);
        let tags = one.tags.join(" ");
        let text = format!(
            "{} {end:<9} {:<13} {client:<10} {user:<10} {origin:<11} {tags}",
            day_and_time(one.start),
            one.name()
        );
        println!("{}", text.trim_end());
    }
    Ok(())
}

/// `transition [PE] [nograph] [v...] [scores] [actions] [utilization]`, and its commands `log`, `tags`, `save`,
/// `showdot`.
pub(super) fn transition(session: &mut Session, arguments: &[String]) -> Result {
    let (command, words) = match arguments.first().map(String::as_str) {
        Some(command @ ("log" | "tags" | "save" | "showdot")) => (command, &arguments[1..]),
        _ => ("", arguments),
    };
    let is_option = |word: &&String| {
        matches!(word.as_str(), "nograph" | "scores" | "actions" | "utilization")
            || word.bytes().all(|byte| byte == b'v')
    };
    let (options, names): (Vec<&String>, Vec<&String>) = words.iter().partition(is_option);
    if names.len() > 1 + usize::from(command == "save") {
        return fail(format!("Expected one transition, not '{}'", words.join(" ")));
    }
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let at = find(&all, names.first().map(|name| name.as_str()))?;
    let one = &all[at];
    let input = || -> Result<_> {
        let Some(input) = &one.input else {
            return fail(format!("the input of {} was not kept: see pe-input-series-max", one.name()));
        };
        Ok((input, history.input(input)?))
    };
    match command {
        "log" => show(session, during(&history, period, &all, at).into_iter()),
        "tags" => println!("{}", one.tags.join(" ")),
        "showdot" => harness_tool::print(&status::graph_of(&input()?.1)?),
        "save" => {
            let (input, text) = input()?;
            let name = names.get(1).copied().unwrap_or(&input.name);
            save_shadow(name, text, session.force())?;
            session.inform(&format!("transition {} saved to shadow {name}", place(input)));
        }
        _ => {
            let (input, text) = input()?;
            session.inform(&format!("running ptest with {}", place(input)));
            let has = |word: &str| options.iter().any(|option| *option == word);
            println!("{}", status::played(&text, has("scores"), has("utilization"), has("actions"))?);
            let detailed = session.past.detailed;
            tell(session, &history, period, &all, at, |entry| detailed || entry.severity < Severity::Detail);
        }
    }
    Ok(())
}

fn save_shadow(name: &str, text: String, force: bool) -> Result {
    if name.contains('/') {
        return fail(format!("'{name}' is not a valid name for a shadow"));
    }
    let path = super::shadow::file(name);
    if path.exists() && !force {
        return fail(format!("the shadow {name} already exists: choose another name, or use crm -F"));
    }
    Ok(harness_tool::file::write_configuration(&path, text).map_err(|error| format!("{}: {error}", path.display()))?)
}

/// Describes a decision: its causes and result, and what happened in the meantime.
fn tell(
    session: &mut Session,
    history: &History,
    period: Period,
    all: &[Transition],
    at: usize,
    wanted: impl Fn(&Entry) -> bool,
) {
    let one = &all[at];
    let end = ended(one);
    let mut text = format!("Transition {}:{} ({} - {end}):\n", one.node, one.name(), time_of_day(one.start));
    if let Some([completed, skipped, incomplete]) = one.tally {
        let parts = [(completed, "Complete"), (skipped, "Skipped"), (incomplete, "Incomplete")];
        let named: Vec<String> = parts.iter().filter(|(n, _)| *n > 0).map(|(n, word)| format!("{n} {word}")).collect();
        let colon = if named.is_empty() { "" } else { ": " };
        let _ = writeln!(text, "\ttotal {} actions{colon}{}", completed + skipped + incomplete, named.join(", "));
    }
    let reasons = reasons(history, all, at);
    if !reasons.is_empty() {
        let _ = writeln!(text, "\tbecause of: {reasons}");
    }
    for trigger in triggers(history, all, at) {
        let _ = write!(text, "\t{}", line(trigger));
    }
    println!("{text}");
    let told = during(history, period, all, at).into_iter().filter(|entry| wanted(entry));
    let detailed = session.past.detailed;
    let short = |entry: &Entry| if detailed { Some(entry.clone()) } else { in_short(entry, history, all) };
    let told: Vec<Entry> = told.filter_map(short).collect();
    show(session, told.iter());
    println!("{}", outcome(history, period, all));
}

// --- states ----------------------------------------------------------------------------------------------------------

/// The CIB that a word means: `live`, or the input of a transition.
pub(super) fn state(session: &mut Session, word: &str) -> Result<Document> {
    if word == "live" {
        return session.read_cib();
    }
    let (history, period) = open(session)?;
    let all = transitions(&history, period);
    let at = find(&all, Some(word))?;
    let input = all[at].input.as_ref().ok_or_else(|| format!("the input of {} was not kept", all[at].name()))?;
    Ok(Document::parse_with(&history.input(input)?, &Limits::file())?)
}

fn shown(session: &mut Session, word: &str, as_status: bool) -> Result<String> {
    let cib = state(session, word)?;
    Ok(if as_status { status_text(&cib)? } else { configuration_text(&cib) })
}

pub(super) fn show_state(session: &mut Session, arguments: &[String]) -> Result {
    let as_status = match arguments.get(1).map(String::as_str) {
        None => false,
        Some("status") => true,
        Some(word) => return fail(format!("Expected 'status' (was '{word}')")),
    };
    harness_tool::print(&shown(session, &arguments[0], as_status)?);
    Ok(())
}

pub(super) fn diff(session: &mut Session, arguments: &[String]) -> Result {
    let word = |word: &str| arguments[2..].iter().any(|known| known == word);
    let before = shown(session, &arguments[0], word("status"))?;
    let after = shown(session, &arguments[1], word("status"))?;
    harness_tool::print(&unified(&arguments[0], &arguments[1], &before, &after));
    Ok(())
}

pub(super) fn graph_of(session: &mut Session, arguments: &[String]) -> Result {
    let cib = state(session, &arguments[0])?;
    super::configure::write_graph(session, graph::dot(&Configuration::new(&cib)), &arguments[1..])
}

// --- settings --------------------------------------------------------------------------------------------------------

pub(super) fn source(session: &mut Session, arguments: &[String]) -> Result {
    match arguments.first() {
        None => println!("{}", session.past.source.as_deref().unwrap_or("live")),
        Some(source) => {
            let past = HistorySettings::of(Some(source.clone()));
            if let Some(path) = &past.source {
                read_report(path)?;
            }
            session.past = past;
        }
    }
    Ok(())
}

pub(super) fn limit(session: &mut Session, arguments: &[String]) -> Result {
    let now = ZonedDateTime::now();
    let times = arguments.iter().map(|word| parse_time(word, &now)).collect::<Result<Vec<_>, _>>()?;
    if let [from, to] = times[..]
        && from >= to
    {
        return fail("The start time must be before the finish time");
    }
    session.past.period = Period { from: times.first().copied(), to: times.get(1).copied() };
    Ok(())
}

pub(super) fn exclude(session: &mut Session, arguments: &[String]) -> Result {
    match arguments.first().map(String::as_str) {
        None => session.past.exclude.iter().for_each(|one| println!("{one}")),
        Some("clear") => session.past.exclude.clear(),
        Some(one) if history::regex(one).is_err() => return fail(format!("'{one}' is not a regular expression")),
        Some(one) => session.past.exclude.push(one.to_owned()),
    }
    Ok(())
}

pub(super) fn detail(session: &mut Session, arguments: &[String]) -> Result {
    match arguments[0].as_str() {
        "0" => session.past.detailed = false,
        "1" => session.past.detailed = true,
        other => return fail(format!("Expected '0' or '1' (was '{other}')")),
    }
    Ok(())
}

pub(super) fn refresh(session: &mut Session, _arguments: &[String]) -> Result {
    println!("Refreshing log data...");
    session.past.read = None;
    let (history, period) = open(session)?;
    let events = history.entries(period).into_iter().filter(|entry| is_news(entry)).count();
    println!("{} transitions, {events} events.", transitions(&history, period).len());
    Ok(())
}

pub(super) fn set_nodes(session: &mut Session, _arguments: &[String]) -> Result {
    session.inform(match session.past.source {
        Some(_) => "setting nodes not necessary for existing reports, proceeding anyway",
        None => "setting nodes not necessary: the cluster knows its nodes",
    });
    Ok(())
}

/// `session [save NAME|load NAME|delete NAME|pack [NAME]|update|list]`. The history of a running cluster is saved with
/// a session, because nodes delete old entries.
pub(super) fn session(session: &mut Session, arguments: &[String]) -> Result {
    let folder = cache().join("sessions");
    let name = arguments.get(1).cloned().or_else(|| session.past.name.clone());
    if let Some(name) = name.as_ref().filter(|name| name.is_empty() || name.starts_with('.') || name.contains('/')) {
        return fail(format!("'{name}' is not a valid name for a session"));
    }
    let command = arguments.first().map(String::as_str);
    match (command, name) {
        (None, name) => println!("current session: {}", name.as_deref().unwrap_or("none")),
        (Some("list"), _) => {
            let files = std::fs::read_dir(&folder).into_iter().flatten().flatten();
            let names = files.filter_map(|file| file.file_name().to_str()?.strip_suffix(".json").map(str::to_owned));
            let mut names: Vec<String> = names.collect();
            names.sort();
            names.iter().for_each(|name| println!("{name}"));
        }
        (Some("pack"), name) => {
            let name = name.unwrap_or_else(|| ZonedDateTime::now().strftime("history-%Y%m%d-%H%M%S").to_string());
            keep(session, PathBuf::from(name), false)?;
        }
        (Some("save" | "update"), Some(name)) => {
            std::fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
            let data = folder.join(&name);
            if session.past.source.as_ref().is_none_or(|source| Path::new(source) == data) {
                session.past.source = None;
                keep(session, data.clone(), true)?;
            }
            let source = session.past.source.clone().unwrap_or_else(|| data.display().to_string());
            let Period { from, to } = session.past.period;
            let saved = Saved { source: Some(source), from, to, exclude: session.past.exclude.clone() };
            let text = serde_json::to_string(&saved).expect("texts and numbers");
            harness_tool::file::write_configuration(folder.join(format!("{name}.json")), text)
                .map_err(|error| format!("{name}: {error}"))?;
            session.past.name = Some(name);
        }
        (Some("load"), Some(name)) => {
            let text = reading::text(folder.join(format!("{name}.json")));
            let Some(saved) = text.ok().and_then(|text| serde_json::from_str::<Saved>(&text).ok()) else {
                return fail(format!("there is no session '{name}'"));
            };
            let period = Period { from: saved.from, to: saved.to };
            session.past = HistorySettings {
                period,
                exclude: saved.exclude,
                name: Some(name),
                ..HistorySettings::of(saved.source)
            };
        }
        (Some("delete"), Some(name)) => {
            std::fs::remove_file(folder.join(format!("{name}.json"))).map_err(|error| format!("{name}: {error}"))?;
            let _ = std::fs::remove_dir_all(folder.join(&name));
        }
        (Some("save" | "update" | "load" | "delete"), None) => return fail("Expected a name"),
        (Some(other), _) => {
            return fail(format!("Expected save, load, delete, pack, update or list (was '{other}')"));
        }
    }
    Ok(())
}

/// Writes the history of a session as a report: an archive for other people, or a directory for later use here.
fn keep(session: &mut Session, dest: PathBuf, as_directory: bool) -> Result {
    let (history, period) = open(session)?;
    if let Some(folder) = dest.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        let _ = std::fs::create_dir_all(folder);
    }
    let by = "crm history session".to_owned();
    let options = ReportOptions { period, by, dest, as_directory, replace: true, ..ReportOptions::default() };
    session.inform(harness_shell::internal::write_report(&history, &options)?.trim_end());
    Ok(())
}
