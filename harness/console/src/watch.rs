//! Keeps a snapshot young while somebody looks, and knows how old it is when there is no younger one.

use super::snapshot::Snapshot;
use super::source::Source;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// How often the source is asked while somebody looks.
const RHYTHM: Duration = Duration::from_millis(400);
/// The longest pause between two looks at a large cluster.
const SLOWEST: Duration = Duration::from_millis(1500);
/// So long after the last page nobody looks any more.
const INTEREST: Duration = Duration::from_secs(10);
/// How often the source is asked then, so that the next visitor finds most of the work done.
const UNWATCHED: Duration = Duration::from_secs(30);
/// Data that are older are old, and pages say so.
const YOUNG: Duration = Duration::from_secs(5);
/// How long a page waits for a look at a large cluster. After that it shows what is known, with its age, and renews
/// itself.
const MOMENT: Duration = Duration::from_millis(150);

/// What is known, and since when.
#[derive(Clone, Default)]
pub(super) struct View {
    pub(super) snapshot: Option<Arc<Snapshot>>,
    /// When the source said last that this is how it is.
    pub(super) confirmed: Option<SystemTime>,
    /// How long ago that was.
    pub(super) age: Duration,
    /// Why there is nothing younger.
    pub(super) trouble: Option<String>,
    /// Whether the source has had only a moment to answer since nobody looked.
    pub(super) is_resumed: bool,
    /// Since when the cluster has had nothing to do.
    pub(super) rest: Option<Instant>,
}

impl View {
    /// Whether it may be shown as the present state.
    pub(super) fn is_young(&self) -> bool {
        self.trouble.is_none() && self.snapshot.is_some() && self.age < YOUNG
    }
}

struct Seen {
    snapshot: Option<Arc<Snapshot>>,
    confirmed: Option<(SystemTime, Instant)>,
    trouble: Option<String>,
    rest: Option<Instant>,
    /// When somebody looked last.
    asked: Instant,
    /// When somebody last came back after a pause.
    resumed: Option<Instant>,
    /// Whether somebody waits for the next look.
    awaited: bool,
    over: bool,
}

struct Shared {
    seen: Mutex<Seen>,
    /// Somebody looks, or there is news.
    turn: Condvar,
}

impl Shared {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        crate::locked(&self.seen)
    }
}

/// A thread that watches a source.
pub(super) struct Watch {
    shared: Arc<Shared>,
    pub(super) source: Arc<dyn Source>,
}

impl Watch {
    /// `after_look` gets each snapshot, whether it is new or not.
    pub(super) fn begin(source: Arc<dyn Source>, after_look: impl Fn(&Snapshot) + Send + 'static) -> Watch {
        let seen = Seen {
            snapshot: None,
            confirmed: None,
            trouble: None,
            rest: None,
            asked: Instant::now(),
            resumed: None,
            awaited: false,
            over: false,
        };
        let shared = Arc::new(Shared { seen: Mutex::new(seen), turn: Condvar::new() });
        let watch = Watch { shared: shared.clone(), source: source.clone() };
        if let Err(error) = harness_drive::threads::spawn("watch", move || run(&shared, &*source, after_look)) {
            watch.shared.seen().trouble = Some(format!("no thread can be started: {error}. Start the console again"));
        }
        watch
    }

    /// What is known now. The first look after a while waits a moment for something young; so does one that has to be
    /// `fresh`.
    pub(super) fn view(&self, fresh: bool) -> View {
        let mut seen = self.shared.seen();
        let (begin, rested) = (Instant::now(), fresh || seen.asked.elapsed() > INTEREST);
        if seen.asked.elapsed() > INTEREST {
            seen.resumed = Some(begin);
        }
        (seen.asked, seen.awaited) = (begin, seen.awaited || fresh);
        self.shared.turn.notify_all();
        let settled = |seen: &Seen| match seen.confirmed {
            Some((_, at)) => !rested || at >= begin || seen.trouble.is_some(),
            None => seen.trouble.is_some(),
        };
        if !settled(&seen) {
            let is_large = seen.snapshot.as_ref().is_some_and(|snapshot| snapshot.is_large());
            let patience = if is_large && !fresh { MOMENT } else { YOUNG };
            let waited = self.shared.turn.wait_timeout_while(seen, patience, |seen| !settled(seen));
            seen = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        View {
            snapshot: seen.snapshot.clone(),
            confirmed: seen.confirmed.map(|(time, _)| time),
            age: seen.confirmed.map_or(Duration::ZERO, |(_, at)| at.elapsed()),
            trouble: seen.trouble.clone(),
            is_resumed: seen.resumed.is_some_and(|at| at.elapsed() < YOUNG),
            rest: seen.rest,
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.shared.seen().over = true;
        self.shared.turn.notify_all();
    }
}

fn run(shared: &Shared, source: &dyn Source, after_look: impl Fn(&Snapshot)) {
    loop {
        let known = {
            let seen = shared.seen();
            let idle = |seen: &mut Seen| !seen.over && seen.asked.elapsed() > INTEREST;
            let mut seen =
                shared.turn.wait_timeout_while(seen, UNWATCHED, idle).unwrap_or_else(PoisonError::into_inner).0;
            if seen.over {
                return;
            }
            seen.awaited = false;
            seen.snapshot.clone()
        };
        let asked = (SystemTime::now(), Instant::now());
        let looked = source.look(known.as_deref()).inspect(&after_look);
        {
            let mut seen = shared.seen();
            match looked {
                Ok(snapshot) => {
                    let idle = snapshot.view.as_ref().is_none_or(|view| view.idle);
                    seen.rest = idle.then(|| seen.rest.unwrap_or(asked.1));
                    (seen.snapshot, seen.confirmed, seen.trouble) = (Some(Arc::new(snapshot)), Some(asked), None);
                }
                Err(trouble) => seen.trouble = Some(trouble.to_string()),
            }
        }
        shared.turn.notify_all();
        // A look that takes long is work for the node, too.
        let pause = (asked.1.elapsed() * 4).clamp(RHYTHM, SLOWEST);
        drop(shared.turn.wait_timeout_while(shared.seen(), pause, |seen| !seen.awaited));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::SourceError;
    use cib_core::xml::Document;
    use harness_client::NodeClient;
    use harness_client::history::{History, Period};

    /// A cluster that is read once, and then not until the gate opens.
    struct Slow {
        snapshot: Snapshot,
        gate: Mutex<()>,
    }

    impl Source for Slow {
        fn look(&self, known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
            let _passed = known.map(|_| crate::locked(&self.gate));
            Ok(self.snapshot.clone())
        }

        fn history(&self, _period: Period) -> Result<History, SourceError> {
            Ok(History::default())
        }

        fn live(&self) -> Option<NodeClient> {
            None
        }
    }

    #[test]
    fn after_a_pause_a_large_cluster_is_shown_as_it_was_known() {
        let all = |element: fn(usize) -> String| (1..=101).map(element).collect::<String>();
        let nodes = all(|n| format!("<node id='{n}' uname='n{n}'/>"));
        let resources = all(|n| format!("<primitive id='r{n}' class='ocf' provider='pacemaker' type='Dummy'/>"));
        let cib = format!(
            "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' \
             num_updates='0'><configuration><crm_config/><nodes>{nodes}</nodes><resources>{resources}</resources><constraints/></configuration><status/></cib>"
        );
        let snapshot = Snapshot::of(Document::parse(&cib).unwrap(), None, None).unwrap();
        let source = Arc::new(Slow { snapshot, gate: Mutex::new(()) });
        let _closed = crate::locked(&source.gate);
        let watch = Watch::begin(source.clone(), |_| {});
        assert!(watch.view(false).snapshot.is_some_and(|snapshot| snapshot.is_large()));
        watch.shared.seen().asked -= INTEREST * 2;
        let view = watch.view(false);
        // After a wait for the look it would be neither.
        assert!(view.is_young() && view.is_resumed);
    }
}
