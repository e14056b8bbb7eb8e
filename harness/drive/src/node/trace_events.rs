//! Gives the lines of a node's log to the crate `tracing`, with fields, so that programs that embed a node see them in
//! their own subscriber.
//!
//! Targets are `metronome::node` and `metronome::ring`. The message is the line's text. Fields are `node`, `kind`,
//! `resource`, `operation`, `transition` and `subsystem`, as far as a line has them.

use harness_node::Event;
use harness_node::timeline::{Kind, Line};
use policy_core::coordinator::controller::Event as ControllerEvent;
use totem_core::quorum::{Level, LogLine};

/// The fields of a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct About<'e> {
    pub(crate) resource: Option<&'e str>,
    /// The operation on the resource or the node.
    pub(crate) operation: Option<&'e str>,
    pub(crate) transition: Option<i64>,
    /// The node that it happened to, if another one reports it.
    pub(crate) target: Option<&'e str>,
}

impl<'e> About<'e> {
    pub(crate) fn of(event: &'e Event) -> Self {
        let nothing = About::default();
        let Event::Controller(event) = event else { return nothing };
        match event {
            ControllerEvent::Result { task, resource, node, .. }
            | ControllerEvent::Executing { task, resource, node } => {
                About { resource: Some(resource), operation: Some(task), target: Some(node), ..nothing }
            }
            ControllerEvent::FencingAsked { action, target } | ControllerEvent::Fenced { action, target, .. } => {
                About { operation: Some(action), target: Some(target), ..nothing }
            }
            ControllerEvent::Initiating { number, task, node, .. } => {
                About { operation: Some(task), transition: Some(*number), target: Some(node), ..nothing }
            }
            ControllerEvent::TransitionEnd { number, .. }
            | ControllerEvent::Aborted { number, .. }
            | ControllerEvent::ActionEnded { number, .. } => About { transition: Some(*number), ..nothing },
            ControllerEvent::NodeState { node, .. }
            | ControllerEvent::ShutdownAsked { node }
            | ControllerEvent::Refused { node, .. } => About { target: Some(node), ..nothing },
            _ => nothing,
        }
    }
}

/// Emits a line of the node's own log.
pub(crate) fn line(line: &Line, about: About<'_>) {
    let (node, kind, text) = (line.node.as_deref(), line.kind.name(), line.text.as_str());
    let About { resource, operation, transition, target } = about;
    macro_rules! tell {
        ($level:ident) => {
            tracing::event!(
                target: "metronome::node",
                tracing::Level::$level,
                node, kind, resource, operation, transition, target,
                "{text}"
            )
        };
    }
    match line.kind {
        Kind::Fault => tell!(WARN),
        Kind::Detail => tell!(DEBUG),
        _ => tell!(INFO),
    }
}

/// Emits a line of the ring and its services.
pub(crate) fn ring(node: &str, line: &LogLine) {
    let (subsystem, text) = (line.subsystem, line.text.as_str());
    macro_rules! tell {
        ($level:ident) => {
            tracing::event!(target: "metronome::ring", tracing::Level::$level, node, subsystem, "{text}")
        };
    }
    match line.level {
        Level::Critical | Level::Error => tell!(ERROR),
        Level::Warning => tell!(WARN),
        Level::Notice | Level::Info => tell!(INFO),
        Level::Debug => tell!(DEBUG),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fmt::Debug;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;
    use tracing::field::{Field, Visit};
    use tracing::span::{Attributes, Id, Record};
    use tracing::{Metadata, Subscriber};

    /// Keeps level and fields of every event, as text.
    struct Heard(Arc<Mutex<Vec<String>>>);

    struct Fields(String);

    impl Visit for Fields {
        fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
            self.0.push_str(&format!(" {field}={value:?}"));
        }
    }

    impl Subscriber for Heard {
        fn enabled(&self, _: &Metadata<'_>) -> bool {
            true
        }
        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }
        fn record(&self, _: &Id, _: &Record<'_>) {}
        fn record_follows_from(&self, _: &Id, _: &Id) {}
        fn event(&self, event: &tracing::Event<'_>) {
            let mut fields = Fields(event.metadata().level().to_string());
            event.record(&mut fields);
            self.0.lock().unwrap().push(fields.0);
        }
        fn enter(&self, _: &Id) {}
        fn exit(&self, _: &Id) {}
    }

    #[test]
    fn a_subscriber_gets_the_line_and_what_it_is_about() {
        let event = Event::Controller(ControllerEvent::Executing {
            task: "start".to_owned(),
            resource: "web".to_owned(),
            node: "n2".to_owned(),
        });
        let told = Line {
            time: Duration::ZERO,
            node: Some("n1".to_owned()),
            kind: Kind::Resource,
            text: "web started".to_owned(),
        };
        let heard = Arc::default();
        tracing::subscriber::with_default(Heard(Arc::clone(&heard)), || {
            line(&told, About::of(&event));
            ring("n1", &LogLine { level: Level::Error, subsystem: "TOTEM", text: "no link".to_owned() });
        });
        let heard = heard.lock().unwrap();
        assert_eq!(
            heard[0],
            r#"INFO message=web started node="n1" kind="resource" resource="web" operation="start" target="n2""#
        );
        assert_eq!(heard[1], r#"ERROR message=no link node="n1" subsystem="TOTEM""#);
    }
}
