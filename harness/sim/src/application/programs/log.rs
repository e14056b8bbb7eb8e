//! Records the `tracing` events of programs, for the timeline of a failure.
//!
//! The registry of `tracing-subscriber` does not suit: it panics when its spans are dropped under another subscriber,
//! and the tasks of a process outlive the moments in which they are recorded.

use std::fmt::{self, Write};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

/// The fleet's own events are in the timeline already.
const FLEET: &str = "metronome::fleet";

/// The log of all processes of one run.
pub(crate) struct Log {
    dispatch: Dispatch,
    recorder: Arc<Recorder>,
}

// As for `Opaque`.
impl std::panic::UnwindSafe for Log {}
impl std::panic::RefUnwindSafe for Log {}

impl Log {
    pub(super) fn new() -> Self {
        // While there is only one subscriber, `tracing` disables an event for good if a thread without that subscriber
        // reaches it first.
        static SECOND: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));
        LazyLock::force(&SECOND);
        let recorder = Arc::<Recorder>::default();
        Log { dispatch: Dispatch::new(recorder.clone()), recorder }
    }

    /// Records the events of `run`.
    pub(super) fn record<T>(&self, run: impl FnOnce() -> T) -> T {
        tracing::dispatcher::with_default(&self.dispatch, run)
    }

    /// Takes the lines that were recorded.
    pub(super) fn take(&self) -> Vec<String> {
        let mut state = self.recorder.state();
        // A span that is held across an await must not reach the next process.
        state.entered.clear();
        std::mem::take(&mut state.lines)
    }
}

#[derive(Default)]
struct Recorder(Mutex<State>);

#[derive(Default)]
struct State {
    /// Names and fields. The ID of a span is its position, from 1.
    spans: Vec<(&'static str, String)>,
    entered: Vec<Id>,
    lines: Vec<String>,
}

impl State {
    fn span(&mut self, id: &Id) -> &mut (&'static str, String) {
        &mut self.spans[id.into_u64() as usize - 1]
    }
}

impl Recorder {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Formats fields, each after a space. No lock may be held, because a `Debug` implementation can log too.
fn fields(record: impl FnOnce(&mut dyn tracing::field::Visit)) -> String {
    let mut text = String::new();
    record(&mut |field: &Field, value: &dyn fmt::Debug| {
        _ = match field.name() {
            "message" => write!(text, " {value:?}"),
            name => write!(text, " {name}={value:?}"),
        }
    });
    text
}

impl Subscriber for Recorder {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::DEBUG && metadata.target() != FLEET
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let span = (span.metadata().name(), fields(|visitor| span.record(visitor)));
        let mut state = self.state();
        state.spans.push(span);
        Id::from_u64(state.spans.len() as u64)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        let text = fields(|visitor| values.record(visitor));
        self.state().span(span).1 += &text;
    }

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let (text, mut line) = (fields(|visitor| event.record(visitor)), event.metadata().level().to_string());
        let mut state = self.state();
        for id in state.entered.clone() {
            _ = match state.span(&id) {
                (name, fields) if fields.is_empty() => write!(line, " {name}:"),
                (name, fields) => write!(line, " {name}{{{}}}:", fields.trim_start()),
            };
        }
        state.lines.push(line + &text);
    }

    fn enter(&self, span: &Id) {
        self.state().entered.push(span.clone());
    }

    fn exit(&self, span: &Id) {
        self.state().entered.retain(|entered| entered != span);
    }
}
