//! `crm_report`: collects everything that is needed to examine a problem, from all nodes, in one archive without
//! secrets [HC-5].

use crate::texts::{configuration_text, status_text};
use bzip2::Compression;
use bzip2::write::BzEncoder;
use cib_core::xml::Document;
use clap::Parser;
use harness_client::history::{
    History, HistoryError, InvalidTime, Part, PatternError, Period, Secrets, day_and_time, gather, line, parse_time,
    read_record, regex, transitions,
};
use harness_client::{ClientError, NodeClient};
use harness_node::journal::{Entry, Kind, Severity, Step};
use harness_tool::reading;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Why no report was written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ReportError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Time(#[from] InvalidTime),
    #[error(transparent)]
    Pattern(#[from] PatternError),
    #[error("The start time must be before the finish time")]
    EmptyPeriod,
    #[error("logs of Pacemaker's test suite cannot be read: name the period with --from and --to")]
    TestSuite,
    #[error("'{text}' is not a regular expression")]
    InvalidSearch { text: String },
    #[error("{path} exists: name another one, or replace it with -Z")]
    Exists { path: PathBuf },
    #[error("'{path}' is not a valid name for a report")]
    InvalidName { path: PathBuf },
    #[error("{path}: {error}")]
    Write { path: PathBuf, error: io::Error },
}

/// Collect the history of all nodes in one archive, to find out what went wrong or to ask others for help.
///
/// The nodes send their data over the cluster's own connections, so no SSH is needed. Passwords and other secrets are
/// replaced by ****. `crm -H ARCHIVE history` reads the result, here and with other releases of the shell.
#[derive(Parser)]
#[command(name = "crm_report", version, disable_version_flag = true)]
pub struct Arguments {
    /// A time before the problem began: "2025-06-15 16:00", 16:00, "2 hours ago"; the default is a day ago.
    #[arg(short, long, value_name = "TIME")]
    from: Option<String>,
    /// A time after the problem was over; the default is now.
    #[arg(short, long, value_name = "TIME")]
    to: Option<String>,
    /// Only this node; can be given several times.
    #[arg(short, long, value_name = "NODES")]
    nodes: Vec<String>,
    /// Only the node that runs here.
    #[arg(short = 'S', long)]
    single_node: bool,
    /// Also hide values whose names match this regular expression.
    #[arg(short = 'p', value_name = "REGEX")]
    patterns: Vec<String>,
    /// Make a directory instead of an archive.
    #[arg(short = 'd', long)]
    as_directory: bool,
    /// Replace an existing report with this name.
    #[arg(short = 'Z', long)]
    replace: bool,
    /// The socket of the node on this machine; the default is $METRONOME_SOCKET.
    #[arg(long, value_name = "PATH")]
    socket: Option<String>,
    /// A log file of this machine to add to the report.
    #[arg(short, long, value_name = "FILE")]
    logfile: Vec<PathBuf>,
    /// Has no effect: no SSH is used.
    #[arg(short, long, value_name = "USER", hide = true)]
    user: Option<String>,
    /// Has no effect: no SSH is used.
    #[arg(short = 'e', long, value_name = "COMMAND", hide = true)]
    rsh: Option<String>,
    /// An expression to look for in the logs, in addition to errors; the matches are in analysis.txt.
    #[arg(short = 'L', value_name = "REGEX")]
    look_for: Vec<String>,
    /// Has no effect.
    #[arg(short = 'D', long, value_name = "N", hide = true)]
    max_depth: Option<String>,
    /// Has no effect: only the cluster's own journal is read.
    #[arg(short = 'M', hide = true)]
    no_search: bool,
    /// Has no effect.
    #[arg(short = 'V', action = clap::ArgAction::Count, hide = true)]
    verbose: u8,
    /// Has no effect: there is one kind of cluster.
    #[arg(short, long, value_name = "TYPE", hide = true)]
    cluster: Option<String>,
    /// Has no effect: there is one kind of cluster.
    #[arg(short = 'C', long, hide = true)]
    corosync: bool,
    /// Refused: there is no such test suite.
    #[arg(short = 'T', long, alias = "cts-log", value_name = "TEST", hide = true)]
    cts: Option<String>,
    /// What `sos report` passes: only the node that runs here.
    #[arg(long, hide = true)]
    sos_mode: bool,
    /// Print the release of this program.
    #[arg(short = 'v', long, alias = "features", action = clap::ArgAction::Version)]
    version: (),
    /// The name of the report, as an alternative to DEST.
    #[arg(long = "dest", value_name = "DEST", conflicts_with = "dest")]
    named_dest: Option<String>,
    /// The name of the report, perhaps with a path.
    #[arg(value_name = "DEST")]
    dest: Option<String>,
}

/// The options of a report.
#[derive(Clone, Debug, Default)]
pub struct ReportOptions {
    /// The period to cover.
    pub period: Period,
    /// More patterns for the names of secrets.
    pub patterns: Vec<String>,
    /// Patterns whose matches go into `analysis.txt`.
    pub look_for: Vec<String>,
    /// Log files to add.
    pub logs: Vec<PathBuf>,
    /// Whether to write a directory instead of an archive.
    pub as_directory: bool,
    /// Whether to replace an existing report.
    pub replace: bool,
    /// The command, to be named in `description.txt`.
    pub by: String,
    /// Path and name without an ending.
    pub dest: PathBuf,
}

/// `crm_report`: collect the history of all nodes in one archive.
pub fn crm_report(args: &[String]) -> ExitCode {
    harness_tool::options::run("crm_report", args, |arguments: &Arguments| {
        collected(arguments, args).map(|said| harness_tool::print(&said))
    })
}

fn collected(arguments: &Arguments, args: &[String]) -> Result<String, ReportError> {
    if arguments.cts.is_some() {
        return Err(ReportError::TestSuite);
    } else if let Some(text) = arguments.look_for.iter().find(|text| regex(text).is_err()) {
        return Err(ReportError::InvalidSearch { text: text.clone() });
    }
    let now = ZonedDateTime::now();
    let time = |text: &Option<String>| text.as_ref().map(|text| parse_time(text, &now)).transpose();
    let (from, to) = (time(&arguments.from)?, time(&arguments.to)?);
    let from = from.unwrap_or(now.timestamp().as_millisecond() - 24 * 60 * 60 * 1000);
    if to.is_some_and(|to| to <= from) {
        return Err(ReportError::EmptyPeriod);
    }
    let period = Period { from: Some(from), to };
    let live = NodeClient::at(arguments.socket.as_deref());
    let mut only: Vec<String> =
        arguments.nodes.iter().flat_map(|names| names.split_whitespace()).map(str::to_owned).collect();
    if arguments.single_node || arguments.sos_mode {
        only = vec![live.status()?.name];
    }
    let mut history = gather(&live, period, &only)?;
    if let Some(unknown) = only.iter().find(|name| !history.parts.iter().any(|part| part.node == **name))
        && history.missing.is_empty()
    {
        history.missing.push(format!("there is no node '{unknown}'"));
    }
    let unread = |path: &PathBuf| Some(format!("{}: {}", path.display(), fs::File::open(path).err()?));
    history.missing.extend(arguments.logfile.iter().filter_map(unread));
    let name = now.strftime("crm_report-%a-%d-%b-%Y").to_string();
    let dest = arguments.dest.clone().or(arguments.named_dest.clone()).unwrap_or(name);
    let options = ReportOptions {
        period,
        patterns: arguments.patterns.clone(),
        look_for: arguments.look_for.clone(),
        logs: arguments.logfile.clone(),
        as_directory: arguments.as_directory,
        replace: arguments.replace,
        by: args
            .iter()
            .fold("crm_report".to_owned(), |line, word| format!("{line} {}", cib_core::quoting::shell(word))),
        dest: PathBuf::from(dest.strip_suffix(".tar.bz2").unwrap_or(&dest)),
    };
    write(&history, &options)
}

/// The files of a report, by their path in it.
#[derive(Default)]
struct Files(BTreeMap<PathBuf, Vec<u8>>);

impl Files {
    fn add(&mut self, path: impl AsRef<Path>, content: impl Into<Vec<u8>>) {
        self.0.insert(path.as_ref().to_owned(), content.into());
    }
}

/// Writes a report. Returns a message for the user.
///
/// # Errors
/// Why there is no report.
pub fn write(history: &History, options: &ReportOptions) -> Result<String, ReportError> {
    let place = if options.as_directory { options.dest.clone() } else { options.dest.with_added_extension("tar.bz2") };
    if place.exists() && !options.replace {
        return Err(ReportError::Exists { path: place });
    }
    let top = options.dest.file_name().ok_or_else(|| ReportError::InvalidName { path: options.dest.clone() })?;
    let mut secrets = Secrets::new(&options.patterns)?;
    let files = files(history, options, &mut secrets);
    let failed = |error: io::Error| ReportError::Write { path: place.clone(), error };
    if options.as_directory {
        if place.exists() {
            fs::remove_dir_all(&place).map_err(failed)?;
        }
        for (path, content) in &files.0 {
            let path = place.join(path);
            let folder = path.parent().unwrap_or(Path::new("."));
            fs::DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(failed)?;
            fs::write(&path, content).map_err(failed)?;
        }
    } else {
        harness_tool::file::write_private(&place, |file| archive(&files, Path::new(top), file)).map_err(failed)?;
    }
    let mut said = format!("The report is saved in {}\n", place.display());
    for missing in &history.missing {
        said += &format!("WARNING: not in it: {missing}\n");
    }
    let hidden: Vec<String> = secrets.hidden.iter().map(|(name, times)| format!("{name} ({times})")).collect();
    if !hidden.is_empty() {
        said += &format!("Hidden in it: {}\n", hidden.join(", "));
    }
    said += "It contains names of nodes, addresses, users and resources: check it before you give it to others.\n";
    Ok(said)
}

fn archive(files: &Files, top: &Path, to: &mut fs::File) -> io::Result<()> {
    let mut archive = tar::Builder::new(BzEncoder::new(to, Compression::best()));
    let time = u64::try_from(Timestamp::now().as_second()).unwrap_or(0);
    // crmsh takes the first name in the archive for that of its directory.
    let folders: BTreeSet<&Path> = files.0.keys().filter_map(|path| path.parent()).collect();
    for folder in folders {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Directory);
        header.set_mode(0o700);
        header.set_mtime(time);
        header.set_size(0);
        archive.append_data(&mut header, top.join(folder), io::empty())?;
    }
    for (path, content) in &files.0 {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o600);
        header.set_mtime(time);
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, top.join(path), &content[..])?;
    }
    archive.into_inner()?.finish()?.flush()
}

fn files(history: &History, options: &ReportOptions, secrets: &mut Secrets) -> Files {
    let mut files = Files::default();
    // Configurations come first, because secrets in them have to be hidden everywhere else, too.
    let cib = history.cib.as_ref().map(|cib| secrets.hide_in_xml(cib));
    for part in &history.parts {
        let folder = PathBuf::from(&part.node);
        for input in part.inputs.iter().filter(|input| options.period.has(input.time)) {
            let Ok(text) = history.input(input) else { continue };
            let mut packed = BzEncoder::new(Vec::new(), Compression::best());
            let text = secrets.hide_in_xml(&text);
            if packed.write_all(text.as_bytes()).is_ok()
                && let Ok(packed) = packed.finish()
            {
                files.add(folder.join("pengine").join(format!("{}.bz2", input.name)), packed);
            }
        }
    }
    let parsed = cib.as_ref().and_then(|cib| Document::parse(cib).ok());
    let status = parsed.as_ref().map(|cib| status_text(cib).unwrap_or_else(|error| format!("{error}\n")));
    let configuration = parsed.as_ref().map(configuration_text);
    let mut confs = BTreeMap::new();
    for part in &history.parts {
        let folder = PathBuf::from(&part.node);
        let mut add = |name: &str, text: Option<&String>| {
            text.into_iter().for_each(|text| files.add(folder.join(name), text.as_str()));
        };
        add("cib.xml", cib.as_ref());
        add("cib.txt", configuration.as_ref());
        add("crm_mon.txt", status.as_ref());
        let entries = part.entries.iter().filter(|entry| options.period.has(entry.time)).cloned();
        let entries: Vec<Entry> = entries.map(|entry| without_secrets(entry, secrets)).collect();
        let journal: String = entries.iter().map(Entry::line).collect();
        let first = entries.first().map_or(1, |entry| entry.number);
        add(&format!("journal/events-{first}.jsonl"), Some(&journal));
        add("ha-log.txt", Some(&log(part, &entries)));
        if let Some(live) = &history.live {
            let mut read = |name: &str| {
                let content = read_record(live, &part.node, name, Period::default());
                secrets.hide(
                    &content
                        .map_or_else(|error| format!("{error}\n"), |text| String::from_utf8_lossy(&text).into_owned()),
                )
            };
            let conf = read("corosync.conf");
            add("corosync.conf", Some(&conf));
            add("sysinfo.txt", Some(&read("system")));
            add("RUNNING", Some(&String::new()));
            confs.insert(part.node.clone(), conf);
        }
        if entries.last().is_some_and(|last| last.dc.as_ref() == Some(&part.node)) {
            add("DC", Some(&String::new()));
        }
    }
    for path in &options.logs {
        let name = path.file_name().map_or_else(|| "log".into(), |name| name.to_string_lossy().into_owned());
        let text = reading::bytes(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let text = text.unwrap_or_else(|error| format!("{}: {error}\n", path.display()));
        files.add(name, secrets.hide(&text));
    }
    files.add("description.txt", description(history, options));
    let events: String = history.entries(options.period).into_iter().map(line).collect();
    files.add("events.txt", secrets.hide(&events));
    files.add("analysis.txt", secrets.hide(&analysis(history, options, &confs)));
    files.add("members.txt", history.parts.iter().map(|part| format!("{}\n", part.node)).collect::<String>());
    files.add("report.summary", history.missing.iter().map(|line| format!("{line}\n")).collect::<String>());
    files
}

/// Hides secrets in an entry, which may have any text from agents and administrators.
fn without_secrets(mut entry: Entry, secrets: &mut Secrets) -> Entry {
    entry.text = secrets.hide(&entry.text);
    if let Some(result) = &mut entry.result {
        result.said = secrets.hide(&result.said);
    }
    entry.transcript.iter_mut().flat_map(|it| it.texts_mut()).for_each(|text| *text = secrets.hide(text));
    entry
}

fn description(history: &History, options: &ReportOptions) -> String {
    let nodes: Vec<&str> = history.parts.iter().map(|part| part.node.as_str()).collect();
    let time = |time: Option<i64>| time.map_or_else(|| "now".to_owned(), day_and_time);
    format!(
        "Describe here what went wrong, and what you expected instead.\n\n\n\n\
         Date: {}\nBy: {}\nPeriod: {} - {}\n\
         Nodes: {}\nProgram: {}\n",
        ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Z %Y"),
        options.by,
        time(options.period.from),
        time(options.period.to),
        nodes.join(" "),
        concat!("Metronome ", env!("CARGO_PKG_VERSION")),
    )
}

fn analysis(history: &History, options: &ReportOptions, confs: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    let mut others = confs.iter();
    if let Some((first, conf)) = others.next() {
        let differing: Vec<&str> = others.filter(|(_, other)| *other != conf).map(|(node, _)| node.as_str()).collect();
        text += &match differing[..] {
            [] => "Diff corosync.conf... OK\n".to_owned(),
            _ => format!("Diff corosync.conf... {} differs from that of {first}\n", differing.join(", ")),
        };
    }
    let all = transitions(history, options.period);
    let open = all.iter().filter(|one| one.end.is_none() && !one.replaced).count();
    text += &format!("{} transitions, {open} without an end\n\nErrors:\n", all.len());
    let look_for: Vec<_> = options.look_for.iter().filter_map(|one| regex(one).ok()).collect();
    for entry in history.entries(options.period) {
        let is_wanted = |text: &str| look_for.iter().any(|one| one.is_match(text));
        if entry.severity == Severity::Error
            || entry.is_failed_run()
            || entry.details().chain([&*entry.text]).any(is_wanted)
        {
            text += &line(entry);
        }
    }
    text
}

/// Writes the journal as a log that crmsh and Pacemaker's tools can read [HC-11.2]. Their older releases look for older
/// names of programs.
fn log(part: &Part, entries: &[Entry]) -> String {
    let mut log = String::new();
    for entry in entries {
        let time = Timestamp::from_millisecond(entry.time).unwrap_or_default().to_zoned_datetime(TimeZone::system());
        let step = entry.transition.as_ref().map(|transition| transition.step);
        let program = match entry.kind {
            Kind::Ring | Kind::Quorum => "corosync",
            Kind::Transition if step == Some(Step::Plan) => "pengine/pacemaker-schedulerd",
            Kind::Fencing => "stonith-ng/pacemaker-fenced",
            _ => "crmd/pacemaker-controld",
        };
        let level = match entry.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Notice => "notice",
            _ => "info",
        };
        let begin = format!("{} {}", time.strftime("%b %d %H:%M:%S"), part.node);
        log += &format!("{begin} {program}[{}]:  {level}: {}\n", entry.incarnation, entry.text);
        for line in entry.transcript.iter().flat_map(|transcript| transcript.log_lines().skip(1)) {
            log += &format!("{begin} lrmd/pacemaker-execd[{}]:  {level}: {line}\n", entry.incarnation);
        }
        if step == Some(Step::Plan)
            && let Some(transition) = &entry.transition
            && let Some(file) = entry.text.split_whitespace().find(|word| word.contains("/pe-"))
        {
            let number = transition.number;
            log += &format!(
                "{begin} crmd/pacemaker-controld[{}]:  notice: Processing graph {number} (ref=pe_calc-dc-{}-{number}) \
                 derived from {file}\n",
                entry.incarnation,
                entry.time / 1000,
            );
        }
    }
    log
}

/// Translates the options of `crm report`, whose letters have other meanings, to those of `crm_report`.
pub fn translated(words: &[String]) -> Vec<String> {
    let mut translated = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let letters = word.strip_prefix('-').filter(|letters| !letters.is_empty() && !letters.starts_with('-'));
        match letters {
            Some(letters) if letters.bytes().all(|letter| b"AMSDZQVsvhd".contains(&letter)) => {
                translated.extend(
                    letters.chars().filter(|letter| "SZhd".contains(*letter)).map(|letter| format!("-{letter}")),
                );
            }
            Some("X" | "E") => {
                let value = words.next().cloned().unwrap_or_default();
                if letters == Some("E") {
                    translated.extend(value.split_whitespace().flat_map(|file| ["-l", file]).map(str::to_owned));
                }
            }
            Some(letter) if letter.len() == 1 => {
                translated.push(word.clone());
                translated.extend(words.next().cloned());
            }
            _ => translated.push(word.clone()),
        }
    }
    translated
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_client::history::read_report;
    use harness_node::journal::{Moment, Recorder};
    use harness_node::timeline::Kind as LineKind;

    #[test]
    fn a_report_is_read_again_without_its_secrets() {
        let folder = tempfile::tempdir().unwrap();
        let remark =
            |text: &str| Recorder::new("n1", 2).message(Moment::new(1_767_225_600_000, 5), LineKind::Fault, text);
        let mut part = Part { node: "n1".to_owned(), ..Part::default() };
        part.entries = vec![remark("boots"), remark("called with hunter22")];
        let cib = r#"<cib><configuration><crm_config/><nodes/><resources><primitive id="db" class="ocf" provider="heartbeat" type="pgsql"><instance_attributes id="i"><nvpair id="p" name="passwd" value="hunter22"/></instance_attributes></primitive></resources><constraints/></configuration><status/></cib>"#;
        let history = History { parts: vec![part], cib: Some(cib.to_owned()), ..History::default() };
        let mut options =
            ReportOptions { dest: folder.path().join("outage"), by: "a test".to_owned(), ..ReportOptions::default() };
        let said = write(&history, &options).unwrap();
        assert!(said.contains("outage.tar.bz2") && said.contains("passwd (1)"), "{said}");
        assert!(write(&history, &options).unwrap_err().to_string().contains("-Z"));
        let read = read_report(&options.dest.with_extension("tar.bz2").display().to_string()).unwrap();
        assert_eq!(read.by, "a test");
        let texts: Vec<&str> = read.parts[0].entries.iter().map(|entry| entry.text.as_str()).collect();
        assert_eq!(texts, ["boots", "called with ****"]);
        assert!(!read.cib.unwrap().contains("hunter22"));
        // The same as a directory.
        (options.as_directory, options.replace) = (true, true);
        write(&history, &options).unwrap();
        assert_eq!(read_report(&options.dest.display().to_string()).unwrap().parts.len(), 1);
    }

    #[test]
    fn both_programs_take_their_own_letters() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let said = translated(&words("-QZ -f 10:00 -D -E /x -X a -n b web"));
        assert_eq!(said, words("-Z -f 10:00 -l /x -n b web"));
    }
}
