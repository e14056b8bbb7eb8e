//! Decides what a guardian does, and when.

use super::{Service, Word};
use std::collections::VecDeque;
use std::time::Duration;

use sorted_runs::SortedMap;

/// How long to wait before starting the node again. If everything on the machine is being ended, the guardian is, too, within this time.
const PAUSE: Duration = Duration::from_millis(200);
/// How long services may run without their node. The others start a lost node's services after the token timeout, a second after the loss at the
/// earliest, and starting takes them some time, too.
const RETURN: Duration = Duration::from_secs(2);
/// The longest wait between attempts to start the node. Each wait is twice as long as the one before.
const BETWEEN: Duration = Duration::from_secs(5);
/// How many attempts in a row may fail before the guardian gives up.
const ATTEMPTS: u32 = 10;
/// A node that ends again within this time does not count as started.
const LASTING: Duration = Duration::from_secs(10);

/// Something the guardian has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Start the node.
    Start,
    /// Stop these services.
    Stop(Vec<Service>),
    /// There is nothing left to guard.
    End,
    /// The same, after another process of the node has had time to take the ring's ports.
    EndLater,
}

/// One node under guard.
#[derive(Debug, Default)]
pub(super) struct Watch {
    services: SortedMap<String, Service>,
    /// The node's last message, if it has ended on its own decision.
    farewell: Option<Word>,
    /// Since when the node is up and working.
    serving: Option<Duration>,
    /// Since when its services run without it.
    alone: Option<Duration>,
    /// When to start it.
    start: Option<Duration>,
    attempts: u32,
    steps: VecDeque<Step>,
}

impl Watch {
    /// The node has sent a message.
    pub(super) fn handle_word(&mut self, now: Duration, word: Word) {
        match word {
            Word::Serving => {
                self.serving = Some(now);
                self.alone = None;
            }
            Word::Runs(service) => {
                self.services.insert(service.resource.clone(), service);
            }
            Word::Stopped(resource) => {
                self.services.remove(&resource);
            }
            Word::Left | Word::Followed | Word::StaysDown => self.farewell = Some(word),
        }
    }

    /// The node's process has ended.
    pub(super) fn handle_end(&mut self, now: Duration) {
        match self.farewell {
            Some(Word::Left) => return self.steps.push_back(Step::End),
            Some(Word::Followed) => return self.steps.push_back(Step::EndLater),
            Some(_) => {
                self.stop_services();
                return self.steps.push_back(Step::End);
            }
            None => {}
        }
        let lasted = self.serving.take().is_some_and(|since| now >= since + LASTING);
        self.attempts = if lasted { 0 } else { self.attempts + 1 };
        self.alone.get_or_insert(now);
        if self.attempts > ATTEMPTS {
            self.stop_services();
            return self.steps.push_back(Step::End);
        }
        self.start = Some(now + BETWEEN.min(PAUSE * (1 << self.attempts.saturating_sub(1).min(5))));
    }

    /// Time has passed.
    pub(super) fn handle_timeout(&mut self, now: Duration) {
        if self.start.is_some_and(|at| at <= now) {
            self.start = None;
            self.steps.push_back(Step::Start);
        }
        if self.alone.is_some_and(|since| since + RETURN <= now) {
            self.alone = None;
            self.stop_services();
        }
    }

    pub(super) fn poll_step(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        [self.start, self.alone.map(|since| since + RETURN)].into_iter().flatten().min()
    }

    fn stop_services(&mut self) {
        let services: Vec<Service> = std::mem::take(&mut self.services).into_values().collect();
        if !services.is_empty() {
            self.steps.push_back(Step::Stop(services));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use agents::standard::AgentName;

    fn web() -> Service {
        Service { resource: "web".into(), agent: AgentName::ocf("pacemaker", "Dummy"), parameters: BTreeMap::new() }
    }

    fn at(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn steps(watch: &mut Watch) -> Vec<Step> {
        std::iter::from_fn(|| watch.poll_step()).collect()
    }

    /// A node that is up since 0, runs one service, and crashes after a minute.
    fn ended() -> Watch {
        let mut watch = Watch::default();
        watch.handle_word(at(0), Word::Serving);
        watch.handle_word(at(10), Word::Runs(web()));
        watch.handle_end(at(60_000));
        watch
    }

    #[test]
    fn a_node_that_returns_finds_its_services() {
        let mut watch = ended();
        assert_eq!((steps(&mut watch), watch.poll_timeout()), (vec![], Some(at(60_200))));
        watch.handle_timeout(at(60_200));
        assert_eq!(steps(&mut watch), [Step::Start]);
        watch.handle_word(at(60_300), Word::Serving);
        assert_eq!(watch.poll_timeout(), None);
        // The next crash is handled like the first one.
        watch.handle_end(at(90_000));
        watch.handle_timeout(at(90_200));
        assert_eq!(steps(&mut watch), [Step::Start]);
    }

    #[test]
    fn the_services_of_a_node_that_cannot_return_are_stopped_once() {
        let mut watch = ended();
        let mut done = Vec::new();
        while let Some(due) = watch.poll_timeout() {
            watch.handle_timeout(due);
            for step in steps(&mut watch) {
                if step == Step::Start {
                    watch.handle_end(due + at(50));
                }
                done.push((due, step));
            }
        }
        let stops: Vec<_> = done.iter().filter(|(_, step)| matches!(step, Step::Stop(_))).collect();
        assert_eq!(stops, [&(at(62_000), Step::Stop(vec![web()]))]);
        assert_eq!(done.iter().filter(|(_, step)| *step == Step::Start).count(), ATTEMPTS as usize + 1);
        assert!(matches!(done.last(), Some((_, Step::End))));
    }

    #[test]
    fn who_left_is_not_called_back_and_who_stays_down_leaves_nothing_up() {
        for (word, expected) in [
            (Word::Left, vec![Step::End]),
            (Word::Followed, vec![Step::EndLater]),
            (Word::StaysDown, vec![Step::Stop(vec![web()]), Step::End]),
        ] {
            let mut watch = Watch::default();
            watch.handle_word(at(0), Word::Runs(web()));
            watch.handle_word(at(1), word);
            watch.handle_end(at(2));
            assert_eq!(steps(&mut watch), expected);
        }
    }

    #[test]
    fn what_was_stopped_needs_no_guard() {
        let mut watch = Watch::default();
        watch.handle_word(at(0), Word::Runs(web()));
        watch.handle_word(at(1), Word::Stopped("web".into()));
        watch.handle_word(at(1), Word::StaysDown);
        watch.handle_end(at(2));
        assert_eq!(steps(&mut watch), [Step::End]);
    }
}
