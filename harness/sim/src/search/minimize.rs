//! Shrinks a failing scenario as a whole, by delta debugging on its text: events, steps, resources, options and nodes.

use crate::scenario::run::{Broken, Outcome, RunOptions};
use crate::scenario::{ArbiterFault, DiskFault, Event, NetworkSetting, Script, Step};
use std::collections::BTreeSet;

impl Broken {
    /// What was seen, without the words that have a digit. Failures that differ only in times, counts and numbered
    /// names have the same signature.
    pub fn signature(&self) -> String {
        let words = self.what.lines().next().unwrap_or_default().split_whitespace();
        let mut words: Vec<&str> = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit())).collect();
        words.dedup();
        words.join(" ")
    }
}

impl Script {
    /// The smallest scenario found in `runs` runs that fails as this one does with `seed`. One that holds is returned
    /// as it is. Random faults must be among its events, as in a [recorded trace](Self::story).
    #[must_use]
    pub fn minimize(&self, seed: u64, runs: usize) -> Script {
        let outcome = self.run(seed, &RunOptions::default());
        let Ok(outcome @ Outcome { broken: Some(broken), .. }) = &outcome else { return self.clone() };
        // A cluster that is left broken does not settle either, so such a failure counts only after the same repairs.
        let damage = outcome.simulation.violations().is_empty().then(|| damage(self, outcome));
        let mut search = Search { best: self.clone(), seed, runs, broken: broken.clone(), damage };
        loop {
            let before = search.best.write();
            search.drop_lines(|line| line.starts_with("at "));
            search.drop_lines(is_optional);
            search.drop_nodes();
            search.drop_options();
            if search.runs == 0 || search.best.write() == before {
                return search.best;
            }
        }
    }
}

/// Whether a statement describes the cluster, and not the run.
fn is_optional(line: &str) -> bool {
    let word = line.split(' ').next().unwrap_or_default();
    !matches!(word, "at" | "title" | "seed" | "nodes" | "settles" | "until" | "mutation" | "configure" | "}")
}

struct Search {
    best: Script,
    seed: u64,
    /// How many are left.
    runs: usize,
    broken: Broken,
    /// What may be left unrepaired; `None`: anything.
    damage: Option<BTreeSet<String>>,
}

impl Search {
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
        let Ok(outcome) = script.run(self.seed, &RunOptions::default()) else { return false };
        self.runs -= 1;
        let is_same = |b: &Broken| b.invariant == self.broken.invariant && b.signature() == self.broken.signature();
        let is_repaired = |allowed: &BTreeSet<String>| damage(&script, &outcome).iter().all(|d| allowed.contains(d));
        let fails = outcome.broken.as_ref().is_some_and(is_same) && self.damage.as_ref().is_none_or(is_repaired);
        if fails {
            self.best = script;
        }
        fails
    }

    /// Leaves out ever smaller runs of lines, from the end, because later lines refer to earlier ones.
    fn drop_lines(&mut self, may_go: fn(&str) -> bool) {
        let mut lines = self.lines();
        let mut chunk = lines.iter().filter(|line| may_go(line)).count().div_ceil(2);
        while chunk > 0 {
            let candidates: Vec<usize> = (0..lines.len()).filter(|&at| may_go(&lines[at])).collect();
            for dropped in candidates.rchunks(chunk) {
                let kept = lines.iter().enumerate().filter(|(at, _)| !dropped.contains(at));
                let fewer: Vec<String> = kept.map(|(_, line)| line.clone()).collect();
                if self.accepts(&fewer) {
                    lines = fewer;
                }
            }
            chunk /= 2;
        }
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

/// Names for everything that is still broken at the end of a run.
fn damage(script: &Script, outcome: &Outcome) -> BTreeSet<String> {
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
    let simulation = &outcome.simulation;
    damage.extend(simulation.names().filter(|name| simulation.node(name).is_none()).map(|name| format!("node {name}")));
    damage
}

/// What an event changes permanently, and whether it breaks or repairs it.
fn effect_of_event(event: &Event) -> Option<(String, bool)> {
    Some(match event {
        Event::Cut(_) | Event::Partition(_) | Event::Heal => ("cuts".to_owned(), *event != Event::Heal),
        Event::Agent { .. } | Event::AgentsWell => ("agents".to_owned(), *event != Event::AgentsWell),
        Event::Network(NetworkSetting::Loss(share), link) => (format!("loss {link:?}"), *share > 0.0),
        Event::Network(NetworkSetting::Spikes(share, _), link) => (format!("spikes {link:?}"), *share > 0.0),
        Event::Disk(node, fault) => (format!("disk {node}"), *fault != DiskFault::Well),
        _ => return None,
    })
}

fn effect_of_step(script: &Script, step: &Step) -> Option<(String, bool)> {
    Some(match step {
        Step::List(node, listed) => (format!("list {node}"), *listed != script.scenario.nodes),
        Step::Arbiter(ArbiterFault::Down) => ("arbiter".to_owned(), true),
        Step::Arbiter(ArbiterFault::Up) => ("arbiter".to_owned(), false),
        Step::Arbiter(ArbiterFault::Cut(node)) => (format!("arbiter {node}"), true),
        Step::Arbiter(ArbiterFault::Mend(node)) => (format!("arbiter {node}"), false),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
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
        assert_eq!(damage_of("at 3s cut a\nat 2s heal\nat 3s crash b\n"), ["cuts", "node b"]);
        assert!(damage_of("at 2s cut a\nat 3s heal\n").is_empty());
    }
}
