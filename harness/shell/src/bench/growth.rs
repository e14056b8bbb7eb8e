//! `metronome bench growth`: how the work of a whole cluster grows with its size, in the simulator.

use super::BenchError;
use super::schedule::{processor_time, slope};
use crate::failure::Failure;
use crate::texts::status_text;
use benches::cluster::{Cluster, State};
use cib_core::xml::{Document, Limits};
use harness_sim::scenario::Event;
use harness_sim::{Builder, Simulation};
use std::process::ExitCode;
use std::time::Duration;

const USAGE: &str = "\
Usage: metronome bench growth [--times N]

Processor time of the first five minutes of simulated clusters, for all their machines and the simulator's checks \
together. Each kind of cluster has three sizes; an exponent of 2 means four times the work for twice the size.
  --times N   make all clusters N times as large (at most 5); those with many members stay as they are
";

/// How long each cluster is simulated.
const SPAN: Duration = Duration::from_secs(300);

/// A kind of cluster.
struct Row {
    what: &'static str,
    /// Its first size; the others are twice and four times as large.
    least: usize,
    /// The processor time at a size.
    measure: fn(usize) -> Result<Duration, BenchError>,
}

/// `bench growth`.
pub(super) fn growth(args: &[String]) -> ExitCode {
    let times = match args {
        [] => Some(1),
        [option, times] if option == "--times" => times.parse().ok().filter(|times| (1..=5).contains(times)),
        _ => None,
    };
    let Some(times) = times else {
        eprint!("{}", harness_tool::help::wrap(USAGE));
        return ExitCode::from(if matches!(args[0].as_str(), "--help" | "-h") { 0 } else { 64 });
    };
    let rows = [
        Row { what: "members, a service each", least: 16, measure: |size| settle(members(size)) },
        Row { what: "the same with fencing and one crash", least: 16, measure: |size| settle(crash(size)) },
        Row {
            what: "hosts, a service each, probed on all",
            least: 50 * times,
            measure: |size| settle(hosts(size, false)),
        },
        Row {
            what: "hosts, a service each, probed on its own",
            least: 50 * times,
            measure: |size| settle(hosts(size, true)),
        },
        Row { what: "instances on 8 nodes in one status display", least: 1250 * times, measure: display },
    ];
    for row in rows {
        match line(&row) {
            Ok(line) => println!("{line}"),
            Err(error) => return Failure::new(format!("{}: {error}", row.what), 1).exit("bench growth"),
        }
    }
    ExitCode::SUCCESS
}

fn line(row: &Row) -> Result<String, BenchError> {
    let (mut line, mut points) = (format!("{:<43}", row.what), Vec::new());
    for size in [1, 2, 4].map(|factor| factor * row.least) {
        let seconds = (row.measure)(size)?.as_secs_f64();
        line += &format!(" {size:>5}: {seconds:>6.2} s");
        points.push(((size as f64).ln(), seconds.max(1e-9).ln()));
    }
    Ok(format!("{line}  exponent {:.1}", slope(&points)))
}

/// Members with as many services, each of which may run anywhere.
fn members(size: usize) -> Builder {
    with_services(size).configure("property fencing-enabled=false\n")
}

/// The same with a fence device. The last member crashes, is fenced, and joins again.
fn crash(size: usize) -> Builder {
    let device = format!("primitive power stonith:fence_dummy params pcmk_host_list=n{size}\n");
    let cluster = with_services(size).totem("token", "1000").configure(&device);
    cluster.at(Duration::from_secs(100), Event::Crash(format!("n{size}")))
}

fn with_services(size: usize) -> Builder {
    let names: Vec<String> = (1..=size).map(|n| format!("n{n}")).collect();
    let cluster = Simulation::builder(1).nodes(&names);
    (1..=size).fold(cluster, |cluster, n| cluster.configure(&service(n)))
}

/// Three members, and remote hosts with as many services. `bound`: each service is probed on one host, and runs there.
fn hosts(size: usize, bound: bool) -> Builder {
    let cluster = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).configure("property fencing-enabled=false\n");
    (1..=size).fold(cluster, |cluster, n| {
        let mut text = format!("primitive h{n} ocf:pacemaker:remote op monitor interval=30s\n{}", service(n));
        if bound {
            text += &format!("location s{n}-at-home s{n} resource-discovery=exclusive 100: h{n}\n");
        }
        cluster.remote(&format!("h{n}")).configure(&text)
    })
}

fn service(n: usize) -> String {
    format!("primitive s{n} ocf:pacemaker:Dummy op monitor interval=10s\n")
}

/// The time for a cluster's first minutes. It counts only if everything has started by then.
fn settle(cluster: Builder) -> Result<Duration, BenchError> {
    let start = processor_time();
    let mut simulation = cluster.build()?;
    simulation.run_until(SPAN);
    let broken = simulation.violations().first().map(|violation| violation.text.clone());
    match broken.or_else(|| simulation.unsettled().map(|(_, why)| why)) {
        Some(reason) => Err(BenchError::Unsettled { reason }),
        None => Ok(processor_time().saturating_sub(start)),
    }
}

/// The time for reading a CIB and showing its status.
fn display(instances: usize) -> Result<Duration, BenchError> {
    let text = Cluster { nodes: 8, instances, state: State::Steady }.write();
    let start = processor_time();
    status_text(&Document::parse_with(&text, &Limits::file())?)?;
    Ok(processor_time().saturating_sub(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_cluster_settles() {
        for cluster in [members(3), crash(3), hosts(2, false), hosts(2, true)] {
            settle(cluster).unwrap();
        }
        display(20).unwrap();
    }

    #[test]
    fn a_square_is_shown_as_one() {
        let row = Row { what: "x", least: 10, measure: |size| Ok(Duration::from_millis((size * size) as u64)) };
        assert!(line(&row).unwrap().ends_with("   10:   0.10 s    20:   0.40 s    40:   1.60 s  exponent 2.0"));
    }
}
