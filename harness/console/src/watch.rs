//! Refreshes the snapshot while a page is open, and tracks its age.

use super::snapshot::Snapshot;
use super::source::Source;
use crate::error::SourceError;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// The polling interval while a page is open.
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// The longest polling interval, for large clusters.
const SLOWEST: Duration = Duration::from_millis(1500);
/// How long after the last request the console counts as unwatched.
const INTEREST: Duration = Duration::from_secs(10);
/// The polling interval while unwatched, which keeps the caches warm.
const UNWATCHED: Duration = Duration::from_secs(30);
/// The age from which pages mark data as stale.
const MAX_AGE: Duration = Duration::from_secs(5);
/// How long a page waits for a poll of a large cluster. After that it shows the cached snapshot with its age, and
/// refreshes itself.
const MOMENT: Duration = Duration::from_millis(150);

/// The latest snapshot and its age.
#[derive(Clone, Default)]
pub(super) struct View {
    pub(super) snapshot: Option<Arc<Snapshot>>,
    /// When the source last confirmed it.
    pub(super) confirmed: Option<SystemTime>,
    /// How long ago that was.
    pub(super) age: Duration,
    /// Why the last poll failed.
    pub(super) error: Option<Arc<SourceError>>,
    /// Whether polling has only just resumed after an unwatched period.
    pub(super) is_resumed: bool,
    /// Since when the cluster has had nothing to do.
    pub(super) rest: Option<Instant>,
}

impl View {
    /// Whether it may be shown as the present state.
    pub(super) fn is_fresh(&self) -> bool {
        self.error.is_none() && self.snapshot.is_some() && self.age < MAX_AGE
    }
}

struct Seen {
    snapshot: Option<Arc<Snapshot>>,
    confirmed: Option<(SystemTime, Instant)>,
    error: Option<Arc<SourceError>>,
    rest: Option<Instant>,
    /// The time of the last request.
    asked: Instant,
    /// The time of the first request after an unwatched period.
    resumed: Option<Instant>,
    /// Whether a request is waiting for the next poll.
    awaited: bool,
    over: bool,
}

struct Shared {
    seen: Mutex<Seen>,
    /// Signals a new request or a finished poll.
    changed: Condvar,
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
    /// `after_poll` gets each snapshot, whether it is new or not.
    pub(super) fn begin(source: Arc<dyn Source>, after_poll: impl Fn(&Snapshot) + Send + 'static) -> Watch {
        let seen = Seen {
            snapshot: None,
            confirmed: None,
            error: None,
            rest: None,
            asked: Instant::now(),
            resumed: None,
            awaited: false,
            over: false,
        };
        let shared = Arc::new(Shared { seen: Mutex::new(seen), changed: Condvar::new() });
        let watch = Watch { shared: shared.clone(), source: source.clone() };
        if let Err(error) = harness_drive::threads::spawn("watch", move || run(&shared, &*source, after_poll)) {
            watch.shared.seen().error = Some(Arc::new(SourceError::Thread(error)));
        }
        watch
    }

    /// The latest snapshot. Waits briefly for a new poll if `fresh` is set, or after an unwatched period.
    pub(super) fn view(&self, fresh: bool) -> View {
        let mut seen = self.shared.seen();
        let (begin, rested) = (Instant::now(), fresh || seen.asked.elapsed() > INTEREST);
        if seen.asked.elapsed() > INTEREST {
            seen.resumed = Some(begin);
        }
        (seen.asked, seen.awaited) = (begin, seen.awaited || fresh);
        self.shared.changed.notify_all();
        let settled = |seen: &Seen| match seen.confirmed {
            Some((_, at)) => !rested || at >= begin || seen.error.is_some(),
            None => seen.error.is_some(),
        };
        if !settled(&seen) {
            let is_large = seen.snapshot.as_ref().is_some_and(|snapshot| snapshot.is_large());
            let timeout = if is_large && !fresh { MOMENT } else { MAX_AGE };
            let waited = self.shared.changed.wait_timeout_while(seen, timeout, |seen| !settled(seen));
            seen = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        View {
            snapshot: seen.snapshot.clone(),
            confirmed: seen.confirmed.map(|(time, _)| time),
            age: seen.confirmed.map_or(Duration::ZERO, |(_, at)| at.elapsed()),
            error: seen.error.clone(),
            is_resumed: seen.resumed.is_some_and(|at| at.elapsed() < MAX_AGE),
            rest: seen.rest,
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.shared.seen().over = true;
        self.shared.changed.notify_all();
    }
}

fn run(shared: &Shared, source: &dyn Source, after_poll: impl Fn(&Snapshot)) {
    loop {
        let known = {
            let seen = shared.seen();
            let idle = |seen: &mut Seen| !seen.over && seen.asked.elapsed() > INTEREST;
            let mut seen =
                shared.changed.wait_timeout_while(seen, UNWATCHED, idle).unwrap_or_else(PoisonError::into_inner).0;
            if seen.over {
                return;
            }
            seen.awaited = false;
            seen.snapshot.clone()
        };
        let asked = (SystemTime::now(), Instant::now());
        let looked = source.poll(known.as_deref()).inspect(&after_poll);
        {
            let mut seen = shared.seen();
            match looked {
                Ok(snapshot) => {
                    let idle = snapshot.view.as_ref().is_none_or(|view| view.idle);
                    seen.rest = idle.then(|| seen.rest.unwrap_or(asked.1));
                    (seen.snapshot, seen.confirmed, seen.error) = (Some(Arc::new(snapshot)), Some(asked), None);
                }
                Err(error) => seen.error = Some(Arc::new(error)),
            }
        }
        shared.changed.notify_all();
        // A slow poll also loads the node, so back off.
        let pause = (asked.1.elapsed() * 4).clamp(POLL_INTERVAL, SLOWEST);
        drop(shared.changed.wait_timeout_while(shared.seen(), pause, |seen| !seen.awaited));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::xml::Document;
    use harness_client::NodeClient;
    use harness_client::history::{History, Period};

    /// A cluster that is read once, and then not until the gate opens.
    struct Slow {
        snapshot: Snapshot,
        gate: Mutex<()>,
    }

    impl Source for Slow {
        fn poll(&self, known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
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
             num_updates='0'><configuration><crm_config/><nodes>{nodes}</nodes><resources>{resources}</resources>\
            <constraints/></configuration><status/></cib>"
        );
        let snapshot = Snapshot::of(Document::parse(&cib).unwrap(), None, None).unwrap();
        let source = Arc::new(Slow { snapshot, gate: Mutex::new(()) });
        let _closed = crate::locked(&source.gate);
        let watch = Watch::begin(source.clone(), |_| {});
        assert!(watch.view(false).snapshot.is_some_and(|snapshot| snapshot.is_large()));
        watch.shared.seen().asked -= INTEREST * 2;
        let view = watch.view(false);
        // Neither would hold if the request had waited for the poll.
        assert!(view.is_fresh() && view.is_resumed);
    }
}
