//! Shrinks a failure by delta debugging: its random events alone, or the whole text of its scenario.

use crate::scenario::run::{Broken, Outcome, RunOptions, end_of};
use crate::scenario::{ArbiterFault, At, DiskFault, Event, NetworkSetting, Script, Step};
use std::collections::BTreeSet;
use std::time::Duration;

/// Events within this time of the last one repair everything. Without them no run could settle, and every one would
/// "fail".
const REPAIR_WINDOW: Duration = Duration::from_secs(2);

/// Leaves out ever smaller chunks of `items`, as long as the rest `still_fails`.
fn reduce<T: Clone>(mut items: Vec<T>, mut still_fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut chunk = items.len().div_ceil(2);
    while chunk > 0 {
        let mut from = 0;
        while from < items.len() {
            let fewer = [&items[..from], &items[items.len().min(from + chunk)..]].concat();
            if still_fails(&fewer) {
                items = fewer;
            } else {
                from += chunk;
            }
        }
        chunk /= 2;
    }
    items
}

/// Leaves events out as long as the run `still_fails`. With `keep_repairs`, it fails because the cluster does not
/// settle, so the repairing events are kept.
pub(crate) fn shorten(
    events: &[At<Event>],
    keep_repairs: bool,
    tries: usize,
    mut still_fails: impl FnMut(&[At<Event>]) -> bool,
) -> Vec<At<Event>> {
    let last = events.iter().map(|e| e.time).max().unwrap_or_default();
    let (repairs, faults): (Vec<_>, Vec<_>) =
        events.iter().cloned().partition(|e| e.time + REPAIR_WINDOW >= last && keep_repairs);
    let mut tries = 0..tries;
    let needed = reduce(faults, |fewer| tries.next().is_some() && still_fails(&[fewer, &repairs].concat()));
    [needed, repairs].concat()
}

impl Script {
    /// Looks for the shortest list of events with which the run still breaks the same rule, in at most `tries` runs.
    pub fn shrink(
        &self,
        seed: u64,
        options: &RunOptions,
        events: &[At<Event>],
        broken: &Broken,
        tries: usize,
    ) -> Vec<At<Event>> {
        let until = options.until.or_else(|| Some(end_of(self, events)));
        shorten(events, broken.invariant == Some(5), tries, |fewer| {
            let again = RunOptions { extra: Some(fewer.to_vec()), until, ..options.clone() };
            self.run(seed, &again).is_ok_and(|o| o.broken.is_some_and(|b| b.is_like(broken)))
        })
    }

    /// The smallest scenario found in `runs` runs that fails as this one does with `seed`. One that holds is returned
    /// as it is. Random faults must be among its events, as in a [recorded trace](Self::story).
    #[must_use]
    pub fn minimize(&self, seed: u64, runs: usize) -> Script {
        let outcome = self.run(seed, &RunOptions::default());
        let Ok(outcome @ Outcome { broken: Some(broken), .. }) = &outcome else { return self.clone() };
        // An empty scenario would miss a coverage mark too.
        if self.coverage.iter().any(|mark| mark.line == broken.line) {
            return self.clone();
        }
        // A cluster that is left broken does not settle either, so such a failure counts only after the same repairs.
        let damage = outcome.simulation.violations().is_empty().then(|| damage(self, outcome));
        let mut shrinker = Shrinker { best: self.clone(), seed, runs, broken: broken.clone(), damage };
        loop {
            let before = shrinker.best.write();
            shrinker.drop_lines(|line| line.starts_with("at "));
            // A cluster without its fencing, stickiness or remote hosts would break rules 17 and 18 anyway.
            if !self.disruptions_fail && broken.invariant != Some(18) {
                shrinker.drop_lines(is_optional);
                shrinker.drop_nodes();
                shrinker.drop_options();
            }
            if shrinker.runs == 0 || shrinker.best.write() == before {
                return shrinker.best;
            }
        }
    }
}

/// Whether a statement describes the cluster, and not the run.
fn is_optional(line: &str) -> bool {
    let word = line.split(' ').next().unwrap_or_default();
    !matches!(word, "at" | "title" | "seed" | "nodes" | "settles" | "until" | "mutation" | "configure" | "}")
}

struct Shrinker {
    best: Script,
    seed: u64,
    /// How many are left.
    runs: usize,
    broken: Broken,
    /// What may be left unrepaired; `None`: anything.
    damage: Option<BTreeSet<Damage>>,
}

impl Shrinker {
    /// The statements of the best scenario. Each line of the first configuration is one, and so is a later block.
    fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = Vec::new();
        for line in self.best.write().lines().filter(|line| !line.trim().is_empty()) {
            let is_open =
                |last: &str| last.starts_with("at ") && last.contains(" configure {") && !last.ends_with("\n}");
            match lines.last_mut().filter(|last| is_open(last)) {
                Some(block) => *block = format!("{block}\n{line}"),
                None => lines.push(line.to_owned()),
            }
        }
        lines
    }

    /// Keeps a smaller scenario if it is valid and fails in the same way.
    fn accepts(&mut self, lines: &[String]) -> bool {
        let Some(script) = Script::read(&lines.join("\n")).ok().filter(|_| self.runs > 0) else { return false };
        let script = Script { launcher: self.best.launcher, ..script };
        let Ok(outcome) = script.run(self.seed, &RunOptions::default()) else { return false };
        self.runs -= 1;
        let is_same = |b: &Broken| b.invariant == self.broken.invariant && b.signature() == self.broken.signature();
        let is_repaired = |allowed: &BTreeSet<Damage>| damage(&script, &outcome).iter().all(|d| allowed.contains(d));
        let fails = outcome.broken.as_ref().is_some_and(is_same) && self.damage.as_ref().is_none_or(is_repaired);
        if fails {
            self.best = script;
        }
        fails
    }

    /// Leaves out ever smaller runs of lines, from the end, because later lines refer to earlier ones.
    fn drop_lines(&mut self, may_go: fn(&str) -> bool) {
        let lines = self.lines();
        reduce((0..lines.len()).rev().filter(|&at| may_go(&lines[at])).collect(), |kept| {
            let fewer = lines.iter().enumerate().filter(|(at, line)| !may_go(line) || kept.contains(at));
            self.accepts(&Vec::from_iter(fewer.map(|(_, line)| line.clone())))
        });
    }

    /// Takes each node out of all lists, and leaves out the statements that make no sense without it.
    fn drop_nodes(&mut self) {
        for node in self.best.scenario.nodes.clone().iter().rev() {
            let text = self.best.write();
            let mut lines: Vec<String> = text.lines().map(|line| without_word(line, node)).collect();
            while let Err(error) = Script::read(&lines.join("\n"))
                && (1..=lines.len()).contains(&error.line)
            {
                lines.remove(error.line - 1);
            }
            self.accepts(&lines);
        }
    }

    /// Leaves out single options of the cluster and of resources.
    fn drop_options(&mut self) {
        let mut lines = self.lines();
        for at in 0..lines.len() {
            let line = lines[at].clone();
            let words = line.split(' ').skip_while(|word| !matches!(*word, "meta" | "property" | "rsc_defaults"));
            for option in words.skip(1).take_while(|word| word.contains('=')) {
                let mut fewer = lines.clone();
                fewer[at] = without_word(&lines[at], option);
                if self.accepts(&fewer) {
                    lines = fewer;
                }
            }
        }
    }
}

fn without_word(line: &str, word: &str) -> String {
    line.split(' ').filter(|other| *other != word).collect::<Vec<_>>().join(" ")
}

/// A lasting effect of a fault, with its link or node.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Damage {
    Cuts,
    Agents,
    Loss(Option<u8>),
    Spikes(Option<u8>),
    Disk(String),
    NodeList(String),
    NodeDown(String),
    ArbiterDown,
    ArbiterCut(String),
}

/// Everything that is still broken at the end of a run.
fn damage(script: &Script, outcome: &Outcome) -> BTreeSet<Damage> {
    let events = script.scenario.events.iter().filter_map(|at| Some((at.time, effect_of_event(&at.what)?)));
    let steps = script.steps.iter().filter_map(|at| Some((at.time, effect_of_step(script, &at.what)?)));
    let mut effects: Vec<_> = events.chain(steps).collect();
    effects.sort_by_key(|(time, _)| *time);
    let mut damage = BTreeSet::new();
    for (_, (what, breaks)) in effects {
        if breaks {
            damage.insert(what);
        } else {
            damage.remove(&what);
        }
    }
    let down = outcome.simulation.names().filter(|name| outcome.simulation.node(name).is_none());
    damage.extend(down.map(|name| Damage::NodeDown(name.to_owned())));
    damage
}

/// What an event changes permanently, and whether it breaks or repairs it.
fn effect_of_event(event: &Event) -> Option<(Damage, bool)> {
    Some(match event {
        Event::Cut(_) | Event::Partition(_) | Event::Heal => (Damage::Cuts, *event != Event::Heal),
        Event::Agent { .. } | Event::AgentsWell => (Damage::Agents, *event != Event::AgentsWell),
        Event::Network(NetworkSetting::Loss(share), link) => (Damage::Loss(*link), *share > 0.0),
        Event::Network(NetworkSetting::Spikes(share, _), link) => (Damage::Spikes(*link), *share > 0.0),
        Event::Disk(node, fault) => (Damage::Disk(node.clone()), *fault != DiskFault::Well),
        _ => return None,
    })
}

fn effect_of_step(script: &Script, step: &Step) -> Option<(Damage, bool)> {
    Some(match step {
        Step::List(node, listed) => (Damage::NodeList(node.clone()), *listed != script.scenario.nodes),
        Step::Uninstall(..) => (Damage::Agents, true),
        Step::Arbiter(ArbiterFault::Down) => (Damage::ArbiterDown, true),
        Step::Arbiter(ArbiterFault::Up) => (Damage::ArbiterDown, false),
        Step::Arbiter(ArbiterFault::Cut(node)) => (Damage::ArbiterCut(node.clone()), true),
        Step::Arbiter(ArbiterFault::Mend(node)) => (Damage::ArbiterCut(node.clone()), false),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::{Launcher, Progress, Tool};
    use harness_node::{Services, ServicesOutput};
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn a_candidate_runs_its_commands_and_keeps_the_launcher() {
        static HAS_RUN: AtomicBool = AtomicBool::new(false);
        struct Command;
        impl Tool for Command {
            fn resume(&mut self, _: Option<&mut Services>, _: Duration, _: Duration) -> Progress {
                HAS_RUN.store(true, Ordering::Relaxed);
                Progress::Exited(0, String::new())
            }

            fn handle_output(&mut self, _: &ServicesOutput) {}
        }
        let mut best = Script::read("nodes a b\nat 20s crm_node -l\nby 25s a fenced\n").unwrap();
        let broken = best.run(1, &RunOptions::default()).unwrap().broken.unwrap();
        best.launcher = Some(Launcher::new(|_| Box::new(Command)));
        let mut shrinker = Shrinker { best, seed: 1, runs: 1, broken, damage: None };
        assert!(shrinker.accepts(&shrinker.lines()));
        assert!(HAS_RUN.load(Ordering::Relaxed));
        assert!(shrinker.best.launcher.is_some());
    }

    #[test]
    #[ignore = "slow"]
    fn events_steps_resources_and_nodes_are_left_out() {
        let text = "nodes n1 n2 n3 n4\nlinks 1\nmutation recover-unfenced\nuntil 60s\nconfigure {\n\
            primitive power stonith:fence_dummy params pcmk_host_list='n1 n2 n3 n4'\n\
            primitive ip Dummy\nlocation here ip 100: n1\nprimitive other Dummy meta target-role=Stopped\n}\n\
            at 25s unreachable n2\nat 26s configure {\nproperty batch-limit=3\n}\nat 30s die n1\nat 31s heal\n";
        let small = Script::read(text).unwrap().minimize(1, 60);
        let Script { scenario, steps, .. } = &small;
        assert_eq!((scenario.events.len(), steps.len(), scenario.nodes.len(), scenario.links), (1, 0, 3, 0));
        assert!(!scenario.configuration.contains("other"), "{}", small.write());
        assert_eq!(small.run(1, &RunOptions::default()).unwrap().broken.unwrap().invariant, Some(3));
    }

    #[test]
    fn a_fault_without_its_repair_is_damage() {
        let damage_of = |events: &str| {
            let script = Script::read(&format!("nodes a b\n{events}")).unwrap();
            damage(&script, &script.run(1, &RunOptions::default()).unwrap()).into_iter().collect::<Vec<_>>()
        };
        assert_eq!(damage_of("at 3s cut a\nat 2s heal\nat 3s crash b\n"), [Damage::Cuts, Damage::NodeDown("b".into())]);
        assert!(damage_of("at 2s cut a\nat 3s heal\n").is_empty());
    }
}
