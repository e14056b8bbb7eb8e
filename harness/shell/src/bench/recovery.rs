//! `metronome bench recovery`: how long a recovery takes beside a slow action, in virtual time.

use super::BenchError;
use crate::failure::Failure;
use harness_sim::Simulation;
use harness_sim::scenario::{AgentFault, Event};
use std::process::ExitCode;
use std::time::Duration;

const USAGE: &str = "\
Usage: metronome bench recovery

How long a service is down after its process or its node has died, while an action of an unrelated resource takes ten \
minutes. Virtual time in a simulated cluster of three; means of 20 seeds, and their ratio to an idle cluster.
";

const CONFIGURATION: &str = "\
primitive web ocf:pacemaker:Dummy op monitor interval=200ms
primitive stopped ocf:pacemaker:Dummy meta target-role=Stopped
primitive running ocf:pacemaker:Dummy meta allow-migrate=true
primitive db ocf:pacemaker:Stateful
clone dbs db meta promotable=true clone-max=1 target-role=Unpromoted
primitive power stonith:fence_dummy params pcmk_host_list='n1 n2 n3'
location web-home web 100: n3
location others-home { stopped running dbs power } 100: n1
op_defaults timeout=15min
";

/// A slow action, its resource, and the command that causes it.
type Slow = [&'static str; 3];

const SLOW: [Slow; 4] = [
    ["start", "stopped", "resource start stopped"],
    ["stop", "running", "resource stop running"],
    ["promote", "db", "resource meta dbs set target-role Promoted"],
    ["migrate_to", "running", "resource move running n2"],
];
const SEEDS: u32 = 20;
const TEN_MINUTES: Duration = Duration::from_secs(600);

/// `bench recovery`.
pub(super) fn recovery(args: &[String]) -> ExitCode {
    if let Some(first) = args.first() {
        eprint!("{}", harness_tool::help::wrap(USAGE));
        return ExitCode::from(if matches!(first.as_str(), "--help" | "-h") { 0 } else { 64 });
    }
    for (what, fault) in faults() {
        match line(&fault) {
            Ok(line) => println!("{what:<13} {line}"),
            Err(error) => return Failure::new(format!("{what}: {error}"), 1).exit("bench recovery"),
        }
    }
    ExitCode::SUCCESS
}

fn faults() -> [(&'static str, Event); 2] {
    [("process dies", Event::Kill("web".into(), "n3".into())), ("node crashes", Event::Crash("n3".into()))]
}

fn line(fault: &Event) -> Result<String, BenchError> {
    let mean = |slow| -> Result<f64, BenchError> {
        let total: Duration = (0..SEEDS).map(|seed| outage(seed, "", slow, fault)).sum::<Result<_, _>>()?;
        Ok((total / SEEDS).as_secs_f64())
    };
    let idle = mean(None)?;
    let mut line = format!("idle {idle:.3} s");
    for slow in SLOW {
        let beside = mean(Some(slow))?;
        line += &format!(", {} {beside:.3} s ({:.2})", slow[0], beside / idle);
    }
    Ok(line)
}

fn outage(seed: u32, options: &str, slow: Option<Slow>, fault: &Event) -> Result<Duration, BenchError> {
    let cluster = Simulation::builder(seed.into()).nodes(&["n1", "n2", "n3"]);
    let mut simulation = cluster.configure(CONFIGURATION).configure(options).build()?;
    simulation.run_until(Duration::from_secs(30));
    if let Some([action, resource, command]) = slow {
        let (resource, action, fault) = (resource.to_owned(), Some(action.to_owned()), AgentFault::Slow(TEN_MINUTES));
        simulation.try_event(Event::Agent { resource, action, fault, node: None, times: None })?;
        simulation.try_event(Event::Crm(command.to_owned()))?;
    }
    let failed = Duration::from_secs(40);
    simulation.run_until(failed);
    simulation.try_event(fault.clone())?;
    while simulation.world().instances().all(|instance| instance.resource != "web") {
        if !simulation.step(2 * TEN_MINUTES) {
            return Err(BenchError::Unsettled { reason: "the service did not come back".to_owned() });
        }
    }
    Ok(simulation.now() - failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_slow_action_delays_a_recovery_unless_the_option_says_so() {
        let [(_, kill), (_, crash)] = faults();
        for slow in SLOW.map(Some) {
            assert!(outage(0, "", slow, &kill).unwrap() < Duration::from_secs(1), "{slow:?}");
            assert!(outage(0, "", slow, &crash).unwrap() < Duration::from_secs(20), "{slow:?}");
            let sequential = outage(0, "property concurrent-transitions=false\n", slow, &kill).unwrap();
            assert!(sequential > TEN_MINUTES / 2, "{slow:?}");
        }
    }
}
