//! `metronome metrics`: metrics for Prometheus that no other exporter has [HC-6.6].
//!
//! This is a separate process that uses the control socket like any tool, so connections from outside never reach the node. It counts entries of the
//! journal, beginning with the oldest one that still exists.

use super::nodes;
use crate::cluster::Live;
use crate::signals;
use clap::Parser;
use harness_drive::control::{Answer, MapName, Question, Reply, Request};
use harness_node::RecordQuestion;
use harness_node::journal::{Entry, Kind, Recoveries, Severity, Step};
use sorted_runs::SortedMap;
use std::fmt::Write as _;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The most requests that are answered at the same time. Further ones are refused.
const AT_ONCE: usize = 8;
/// How long a client may take to send a request, and to read the answer.
const PATIENCE: Duration = Duration::from_secs(5);
/// The largest request. Those of Prometheus are shorter.
const LONGEST: usize = 8 * 1024;

/// Serve metrics of the engine to Prometheus: recovery times, decisions, operations, fencing, and the longest turn of the ring's loop.
///
/// It complements ha_cluster_exporter, which works with this engine's tools as it does with those of Corosync and Pacemaker. Only this machine can
/// connect, unless --listen says otherwise.
#[derive(Parser)]
#[command(name = "metronome metrics")]
#[doc(hidden)]
pub struct Arguments {
    /// Where to answer; the path is /metrics.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:9665")]
    listen: SocketAddr,
    /// The socket of the node on this machine; the default is $METRONOME_SOCKET.
    #[arg(long, value_name = "PATH")]
    socket: Option<String>,
    /// Print the metrics once and exit.
    #[arg(long)]
    once: bool,
}

/// `metrics`: serve metrics to Prometheus.
pub fn metrics(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let mut counts = Counts { live: Live::at(arguments.socket.as_deref()), ..Counts::new() };
    if arguments.once {
        harness_tool::print(&counts.text());
        return ExitCode::SUCCESS;
    }
    match serve(arguments.listen, counts) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("metrics: {}: {error}", arguments.listen);
            ExitCode::FAILURE
        }
    }
}

fn serve(at: SocketAddr, counts: Counts) -> io::Result<()> {
    signals::end_at_once()?;
    let listener = TcpListener::bind(at)?;
    println!("metrics are at http://{}/metrics", listener.local_addr()?);
    let (counts, busy) = (Arc::new(Mutex::new(counts)), Arc::new(AtomicUsize::new(0)));
    for stream in listener.incoming() {
        let Ok(stream) = stream else {
            // Perhaps there are no descriptors left, which passes.
            std::thread::sleep(Duration::from_millis(100));
            continue;
        };
        if busy.load(Ordering::Relaxed) >= AT_ONCE {
            continue;
        }
        busy.fetch_add(1, Ordering::Relaxed);
        let (counts, busy) = (counts.clone(), busy.clone());
        harness_drive::threads::spawn_or_run("metrics", move || {
            // An error means that the client has gone.
            let _ = answer(stream, || counts.lock().unwrap_or_else(PoisonError::into_inner).text());
            busy.fetch_sub(1, Ordering::Relaxed);
        });
    }
    Ok(())
}

/// The first line of a request. The rest is read and ignored.
fn request(stream: &mut TcpStream) -> io::Result<String> {
    let begin = Instant::now();
    let (mut request, mut piece) = (Vec::new(), [0; 1024]);
    while !request.windows(4).any(|end| end == b"\r\n\r\n") {
        let left = PATIENCE.checked_sub(begin.elapsed()).filter(|left| !left.is_zero());
        stream.set_read_timeout(Some(left.ok_or(io::ErrorKind::TimedOut)?))?;
        match stream.read(&mut piece)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            n => request.extend_from_slice(&piece[..n]),
        }
        if request.len() > LONGEST {
            return Err(io::ErrorKind::InvalidData.into());
        }
    }
    let line = request.split(|&byte| byte == b'\r').next().unwrap_or_default();
    Ok(String::from_utf8_lossy(line).into_owned())
}

fn answer(mut stream: TcpStream, text: impl FnOnce() -> String) -> io::Result<()> {
    stream.set_write_timeout(Some(PATIENCE))?;
    let line = request(&mut stream)?;
    let mut words = line.split(' ');
    let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let (status, text) = match (method, path.split('?').next().unwrap_or_default()) {
        ("GET" | "HEAD", "/metrics") => ("200 OK", text()),
        ("GET" | "HEAD", "/") => ("200 OK", "metrics are at /metrics\n".to_owned()),
        ("GET" | "HEAD", _) => ("404 Not Found", "metrics are at /metrics\n".to_owned()),
        _ => ("405 Method Not Allowed", "only GET\n".to_owned()),
    };
    let length = text.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    if method != "HEAD" {
        stream.write_all(text.as_bytes())?;
    }
    stream.flush()
}

/// A metric's labels and its value.
type Rows = SortedMap<String, f64>;

/// The metrics so far.
struct Counts {
    live: Live,
    /// Number of the last entry that was counted.
    seen: u64,
    totals: SortedMap<&'static str, Rows>,
    recoveries: Recoveries,
    /// Since when there is no quorum.
    without_quorum: Option<i64>,
    /// Tokens that were received at a moment.
    tokens: Option<(Instant, f64)>,
}

/// Name, type, help.
const METRICS: [(&str, &str, &str); 15] = [
    ("metronome_up", "gauge", "whether the node here runs and answers"),
    ("metronome_disk_failure", "gauge", "whether a present node cannot store changes"),
    ("metronome_recoveries_total", "counter", "faults that this node has dealt with as coordinator"),
    ("metronome_recovery_seconds_total", "counter", "time from noticing a fault to the end of what was done about it"),
    ("metronome_last_recovery_seconds", "gauge", "the same, of the last fault"),
    ("metronome_transitions_total", "counter", "decisions of this node as coordinator, by their result"),
    ("metronome_operations_total", "counter", "operations on resources on this node, by their result"),
    ("metronome_operation_seconds_total", "counter", "how long agents ran for them"),
    ("metronome_fencing_total", "counter", "fencing operations that this node heard of, by their result"),
    ("metronome_ring_changes_total", "counter", "rings that this node was a member of"),
    ("metronome_configuration_changes_total", "counter", "changes of the cluster's configuration"),
    ("metronome_without_quorum_seconds_total", "counter", "time without quorum"),
    ("metronome_loop_longest_turn_seconds", "gauge", "the longest turn of a loop since the node started"),
    ("metronome_ring_counter_total", "counter", "counters of the ring, as corosync-cmapctl -m stats shows them"),
    ("metronome_token_rotation_seconds", "gauge", "mean time of the token's way round the ring since the last request"),
];

impl Counts {
    fn new() -> Counts {
        Counts {
            live: Live::at(None),
            seen: 0,
            totals: SortedMap::new(),
            recoveries: Recoveries::default(),
            without_quorum: None,
            tokens: None,
        }
    }

    fn add(&mut self, name: &'static str, labels: String, value: f64) {
        *self.totals.entry(name).or_default().entry(labels).or_default() += value;
    }

    fn set(&mut self, name: &'static str, labels: String, value: f64) {
        self.totals.entry(name).or_default().insert(labels, value);
    }

    /// All metrics in the format of Prometheus. If the node is down, a metric says so.
    fn text(&mut self) -> String {
        let up = self.update().is_ok();
        self.set("metronome_up", String::new(), f64::from(u8::from(up)));
        let mut text = String::new();
        for (name, kind, help) in METRICS {
            let Some(rows) = self.totals.get(name) else { continue };
            let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
            for (labels, value) in rows {
                let labels = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
                let _ = writeln!(text, "{name}{labels} {value}");
            }
        }
        text
    }

    fn update(&mut self) -> Result<(), String> {
        let status = self.live.status().map_err(|error| error.to_string())?;
        let failing = self.live.failing_disks();
        for node in &status.online {
            let fails = failing.iter().any(|name| name.eq_ignore_ascii_case(node));
            self.set("metronome_disk_failure", format!("node=\"{}\"", label(node)), f64::from(u8::from(fails)));
        }
        self.statistics()?;
        let events = nodes::read_from(&self.live, &status.name, RecordQuestion::new("events").after(self.seen))?;
        for entry in String::from_utf8_lossy(&events).lines().filter_map(Entry::read) {
            if entry.number > self.seen {
                self.seen = entry.number;
                self.count(&entry);
            }
        }
        Ok(())
    }

    fn count(&mut self, entry: &Entry) {
        let none = String::new;
        if let Some(recovery) = self.recoveries.take(entry) {
            let seconds = (recovery.end - recovery.begin) as f64 / 1e3;
            self.add("metronome_recoveries_total", none(), 1.0);
            self.add("metronome_recovery_seconds_total", none(), seconds);
            self.set("metronome_last_recovery_seconds", none(), seconds);
        }
        match (self.without_quorum, entry.quorate) {
            (None, false) => self.without_quorum = Some(entry.time),
            (Some(since), _) => {
                self.add("metronome_without_quorum_seconds_total", none(), (entry.time - since).max(0) as f64 / 1e3);
                self.without_quorum = (!entry.quorate).then_some(entry.time);
            }
            _ => {}
        }
        match (entry.kind, &entry.result, &entry.transition) {
            (Kind::Resource, Some(result), _) if entry.target.as_ref() == Some(&entry.node) => {
                let operation = label(entry.operation.as_deref().unwrap_or_default());
                let word = if entry.severity == Severity::Error { "failed" } else { "ok" };
                self.add("metronome_operations_total", format!("operation=\"{operation}\",result=\"{word}\""), 1.0);
                let seconds = result.took_ms as f64 / 1e3;
                self.add("metronome_operation_seconds_total", format!("operation=\"{operation}\""), seconds);
            }
            (Kind::Transition, _, Some(transition)) if transition.step == Step::End => {
                let word = match transition.tally {
                    Some([0, 0, 0]) => "empty",
                    Some([_, 0, 0]) | None => "complete",
                    Some(_) => "incomplete",
                };
                self.add("metronome_transitions_total", format!("result=\"{word}\""), 1.0);
            }
            (Kind::Fencing, ..) if entry.text.starts_with("Peer ") => {
                let word = if entry.severity == Severity::Error { "failed" } else { "ok" };
                self.add("metronome_fencing_total", format!("result=\"{word}\""), 1.0);
            }
            (Kind::Ring, ..) if entry.severity == Severity::Notice && entry.text.starts_with("A new membership") => {
                self.add("metronome_ring_changes_total", none(), 1.0);
            }
            (Kind::Configuration, ..) if entry.change.is_some() => {
                self.add("metronome_configuration_changes_total", none(), 1.0);
            }
            _ => {}
        }
    }

    /// Reads the ring's own counters.
    fn statistics(&mut self) -> Result<(), String> {
        let prefixes = ["stats.loop.", "stats.srp."].map(str::to_owned).to_vec();
        let asked = Question::Request(Request::List { map: MapName::Stats, prefixes });
        let Reply::Answer(Answer::Keys(keys)) = self.live.inquire(asked).map_err(|error| error.to_string())? else {
            return Err("an answer to another question".to_owned());
        };
        for (key, value) in keys {
            let Ok(value) = value.value.parse::<f64>() else { continue };
            if let Some(of) = key.strip_prefix("stats.loop.").and_then(|rest| rest.strip_suffix(".longest")) {
                self.set("metronome_loop_longest_turn_seconds", format!("loop=\"{}\"", label(of)), value / 1e3);
            } else if let Some(counter) = key.strip_prefix("stats.srp.") {
                self.set("metronome_ring_counter_total", format!("counter=\"{}\"", label(counter)), value);
                if counter == "orf_token_rx" {
                    let before = self.tokens.replace((Instant::now(), value));
                    if let Some((since, count)) = before.filter(|(_, count)| value > *count) {
                        let mean = since.elapsed().as_secs_f64() / (value - count);
                        self.set("metronome_token_rotation_seconds", String::new(), mean);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Writes a text as the value of a label.
fn label(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_node::journal::{Outcome, Transition};

    #[test]
    fn a_node_that_is_down_is_a_value() {
        let mut counts = Counts { live: Live::at(Some("/nowhere/at/all")), ..Counts::new() };
        assert!(counts.text().ends_with("\nmetronome_up 0\n"));
    }

    #[test]
    fn entries_are_counted_by_what_came_of_them() {
        let mut counts = Counts::new();
        let mut entry = Entry::new("n1", Kind::Resource, "x").about("web");
        (entry.operation, entry.target, entry.quorate) = (Some("start".to_owned()), Some("n1".to_owned()), true);
        let mut result = Outcome::default();
        result.took_ms = 250;
        entry.result = Some(result);
        counts.count(&entry);
        entry.severity = Severity::Error;
        counts.count(&entry);
        entry.target = Some("n2".to_owned());
        counts.count(&entry);
        (entry.target, entry.severity) = (Some("n3".to_owned()), Severity::Notice);
        counts.count(&entry);
        let mut end = Entry::new("n1", Kind::Transition, "end");
        (end.quorate, end.time) = (true, entry.time + 2_000);
        let mut transition = Transition::default();
        (transition.step, transition.tally) = (Step::End, Some([2, 0, 0]));
        end.transition = Some(transition);
        counts.count(&end);
        let value = |name: &str, labels: &str| counts.totals[name][labels];
        assert_eq!(value("metronome_operations_total", r#"operation="start",result="ok""#), 1.0);
        assert_eq!(value("metronome_operations_total", r#"operation="start",result="failed""#), 1.0);
        assert_eq!(value("metronome_operation_seconds_total", r#"operation="start""#), 0.5);
        assert_eq!(value("metronome_transitions_total", r#"result="complete""#), 1.0);
        assert_eq!(value("metronome_last_recovery_seconds", ""), 2.0);
    }

    #[test]
    fn prometheus_is_answered_and_others_are_turned_away() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let ask = |request: &str| {
            let mut stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            stream.write_all(request.as_bytes()).unwrap();
            stream.shutdown(std::net::Shutdown::Write).unwrap();
            let _ = answer(listener.accept().unwrap().0, || "metronome_up 1\n".to_owned());
            let mut said = String::new();
            let _ = stream.read_to_string(&mut said);
            said
        };
        let said = ask("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
        assert!(said.starts_with("HTTP/1.1 200 OK\r\n") && said.ends_with("\r\n\r\nmetronome_up 1\n"), "{said}");
        assert!(ask("GET /etc/passwd HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 404"));
        assert!(ask("POST /metrics HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 405"));
        assert_eq!(ask("GET /metrics"), "");
    }
}
