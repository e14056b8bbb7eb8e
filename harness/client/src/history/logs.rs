//! Turns logs of Corosync and Pacemaker into journal entries, for reports of clusters without a journal [HC-11.2].

use harness_node::journal::{Entry, Kind, Outcome, Severity, Step, Transition};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use regex::Regex;
use std::sync::LazyLock;
use std::time::SystemTime;

/// Whether a file of a report is a log that can be read here.
pub(super) fn is_log(name: &str) -> bool {
    const NAMES: [&str; 7] =
        ["ha-log.txt", "cluster-log.txt", "pacemaker.log", "corosync.log", "journal.log", "messages", "syslog"];
    let name = name.strip_suffix(".extract.txt").unwrap_or(name);
    NAMES
        .iter()
        .any(|known| name == *known || name.strip_prefix(known).is_some_and(|rest| rest.starts_with(['.', '-'])))
        && !name.ends_with(".info")
}

fn regex(text: &str) -> Regex {
    super::regex(text).expect("a constant")
}

static LINE: LazyLock<Regex> = LazyLock::new(|| {
    let time =
        r"(?:(?P<month>[A-Z][a-z]{2}) +(?P<day>\d+) (?P<time>\d\d:\d\d:\d\d(?:\.\d+)?)|(?P<iso>\d{4}-\d\d-\d\dT\S+))";
    let program = r"(?:\[\d+\] )?(?P<node>\S+) +(?P<program>[^\s\[:]+?)(?:\((?P<resource>[^)]+)\))? *(?:\[\d+\])?:? *(?:\([^)]*\))?";
    regex(&format!(r"^{time} {program}\s+(?P<level>[A-Za-z]+)?:? *(?P<text>.*)$"))
});
static PLAN: LazyLock<Regex> =
    LazyLock::new(|| regex(r"Calculated transition (\d+).*, saving inputs in \S*?(pe-\w+-\d+)"));
static END: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"Transition (\d+) \(Complete=(\d+),.* Skipped=(\d+), Incomplete=(\d+), Source=\S*?(pe-\w+-\d+|unknown)\S*?\): ",
    )
});
static RESULT: LazyLock<Regex> =
    LazyLock::new(|| regex(r"Result of (\S+) operation for (\S+) on (\S+?): (?:(\d+) \()?([^)|]*)"));
static ACTION: LazyLock<Regex> =
    LazyLock::new(|| regex(r"Initiating (\S+) operation (\S+?)_[a-z-]+_\d+ (?:locally )?on (\S+)"));
static FENCED: LazyLock<Regex> = LazyLock::new(|| regex(r"Peer (\S+) was (not )?terminated \((\w+)\)"));
static STATE: LazyLock<Regex> = LazyLock::new(|| regex(r"Node (\S+) state is now (member|lost)"));

/// The entries of a log. If lines have no year, it is the latest that fits the time when the file was written.
pub(super) fn read(text: &str, node: &str, written: Option<SystemTime>) -> Vec<Entry> {
    let written = written.and_then(|time| Timestamp::try_from(time).ok()).unwrap_or_else(Timestamp::now);
    let latest = written.to_zoned_datetime(TimeZone::system());
    text.lines().filter_map(|line| entry(line, node, &latest)).collect()
}

fn time(found: &regex::Captures<'_>, latest: &ZonedDateTime) -> Option<i64> {
    if let Some(iso) = found.name("iso") {
        return iso.as_str().parse::<Timestamp>().ok().map(Timestamp::as_millisecond);
    }
    const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    let month = i8::try_from(MONTHS.iter().position(|month| *month == &found["month"])? + 1).ok()?;
    let (day, time) = (found["day"].parse().ok()?, found["time"].parse::<jiff::civil::Time>().ok()?);
    let year = latest.year() - i16::from((month, day) > (latest.month(), latest.day()));
    let at = Date::new(year, month, day).ok()?.to_datetime(time).to_zoned_datetime(latest.time_zone().clone()).ok()?;
    Some(at.timestamp().as_millisecond())
}

fn entry(line: &str, node: &str, latest: &ZonedDateTime) -> Option<Entry> {
    let found = LINE.captures(line)?;
    let time = time(&found, latest)?;
    let level = found.name("level").map_or("", |level| level.as_str());
    let (severity, text) = match level.to_ascii_lowercase().as_str() {
        "crit" | "critical" | "error" | "err" | "emerg" | "alert" => (Severity::Error, &found["text"]),
        "warning" | "warn" => (Severity::Warning, &found["text"]),
        "notice" => (Severity::Notice, &found["text"]),
        "info" | "debug" | "trace" => (Severity::Detail, &found["text"]),
        // This word was no level but the first word of the text.
        _ => (Severity::Detail, &line[found.name("level").or(found.name("text"))?.start()..]),
    };
    // The text after the bar is for developers.
    let text = text.split(" | ").next().unwrap_or(text).trim();
    let mut entry = Entry::new(node, Kind::Engine, text);
    (entry.time, entry.severity) = (time, severity);
    entry.resource = found.name("resource").map(|id| id.as_str().to_owned());
    if entry.resource.is_some() {
        entry.kind = Kind::Resource;
    }
    understand(&mut entry, &found["program"]);
    Some(entry)
}

/// Fills the fields of an entry from its text.
fn understand(entry: &mut Entry, program: &str) {
    let text = entry.text.clone();
    let number = |text: &str| text.parse().unwrap_or(0);
    if let Some(plan) = PLAN.captures(&text) {
        entry.kind = Kind::Transition;
        let mut transition = Transition::default();
        (transition.number, transition.step, transition.input) =
            (number(&plan[1]), Step::Plan, Some(plan[2].to_owned()));
        entry.transition = Some(transition);
    } else if let Some(end) = END.captures(&text) {
        entry.kind = Kind::Transition;
        let count = |at: usize| end[at].parse().unwrap_or(0);
        let mut transition = Transition::default();
        (transition.number, transition.step) = (number(&end[1]), Step::End);
        transition.tally = Some([count(2), count(3), count(4)]);
        transition.input = Some(end[5].to_owned()).filter(|name| name != "unknown");
        entry.transition = Some(transition);
    } else if let Some(result) = RESULT.captures(&text) {
        let mut outcome = Outcome::default();
        let probe = &result[1] == "probe";
        outcome.code = i32::from(!(result[5].trim() == "ok" || probe));
        entry.kind = Kind::Resource;
        entry.severity = if outcome.is_failure() { Severity::Error } else { entry.severity };
        entry.operation = Some(if probe { "monitor" } else { &result[1] }.to_owned());
        entry.resource = Some(result[2].to_owned());
        entry.target = Some(result[3].to_owned());
        entry.result = Some(outcome);
    } else if let Some(action) = ACTION.captures(&text) {
        entry.kind = Kind::Transition;
        entry.operation = Some(action[1].to_owned());
        entry.resource = Some(action[2].to_owned());
        entry.target = Some(action[3].to_owned());
    } else if let Some(fenced) = FENCED.captures(&text) {
        entry.kind = Kind::Fencing;
        entry.target = Some(fenced[1].to_owned());
        entry.severity = if fenced.get(2).is_some() { Severity::Error } else { Severity::Warning };
    } else if let Some(state) = STATE.captures(&text) {
        entry.kind = Kind::Node;
        entry.target = Some(state[1].to_owned());
        entry.operation = Some(if &state[2] == "member" { "joined" } else { "lost" }.to_owned());
        entry.severity = if &state[2] == "lost" { Severity::Warning } else { Severity::Notice };
    } else if text.contains("membership (") {
        (entry.kind, entry.severity) = (Kind::Ring, Severity::Notice);
    } else if text.contains("primary component") {
        entry.kind = Kind::Quorum;
        entry.severity = if text.contains("non-primary") { Severity::Warning } else { Severity::Notice };
    } else if program == "corosync" && entry.severity < Severity::Detail {
        entry.kind = Kind::Ring;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_one(line: &str) -> Entry {
        let written = "2025-06-20T00:00:00Z".parse::<Timestamp>().unwrap();
        let mut entries = read(line, "n1", Some(written.try_into().unwrap()));
        assert_eq!(entries.len(), 1, "{line}");
        entries.remove(0)
    }

    #[test]
    fn every_form_of_a_line_is_read() {
        let plan = "Calculated transition 12, saving inputs in /var/lib/pacemaker/pengine/pe-input-31.bz2";
        for begin in [
            "Jun 15 16:04:10 n1 pacemaker-schedulerd[905]:  notice: ",
            "Jun 15 16:04:10.482 n1 pacemaker-schedulerd[905] (pcmk__log_transition_summary) \tnotice: ",
            "Jun 15 16:04:10.482 n1 pacemaker-controld  [905] (FUNCTION) \tnotice: ",
            "2025-06-15T16:04:10.482+00:00 n1 pengine[905]:  notice: ",
        ] {
            let entry = read_one(&format!("{begin}{plan}"));
            let transition = entry.transition.unwrap();
            assert_eq!((transition.number, transition.input.as_deref()), (12, Some("pe-input-31")), "{begin}");
            assert_eq!((entry.text.as_str(), entry.severity), (plan, Severity::Notice), "{begin}");
        }
        let ring = read_one(
            "Jun 15 16:04:10 [812] n1 corosync notice  [TOTEM ] A new membership (1.2f) was formed. Members left: 2",
        );
        assert_eq!((ring.kind, ring.text.starts_with("[TOTEM ]")), (Kind::Ring, true), "{ring:?}");
        let agent = read_one("Jun 15 16:04:10 n1 apache(web)[1203]: ERROR: no httpd");
        assert_eq!((agent.resource.as_deref(), agent.severity), (Some("web"), Severity::Error));
        let failed = read_one(
            "Jun 15 16:04:10 n1 pacemaker-controld[9]:  notice: Result of start operation for web on n1: not running",
        );
        assert!(failed.is_failure() && failed.severity == Severity::Error);
        let old = read_one("Dec 24 16:04:10 n1 crmd[9]:  notice: Node n2 state is now lost");
        assert_eq!(Timestamp::from_millisecond(old.time).unwrap().to_zoned_datetime(TimeZone::system()).year(), 2024);
    }
}
