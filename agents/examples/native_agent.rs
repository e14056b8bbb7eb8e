//! A service that manages a component of its own without any script: the executor decides, a native agent acts.
//!
//! Run with `cargo run -p agents --example native_agent`.

use agents::{Agent, AgentName, Answer, Context, ExecutionStatus, ExitStatus, Host, Operation, Output, Progress};
use core::time::Duration;

/// A cache that needs a moment to warm up, and can be primary or copy.
#[derive(Default)]
struct Cache {
    running: bool,
    primary: bool,
}

impl Agent for Cache {
    fn start(&mut self, context: &Context<'_>) -> Progress {
        let warm = context.since + Duration::from_millis(250);
        if context.now < warm {
            return Progress::Later(warm);
        }
        self.running = true;
        ExitStatus::OK.into()
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        *self = Self::default();
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        match (self.running, self.primary) {
            (false, _) => ExitStatus::NOT_RUNNING,
            (true, false) => ExitStatus::OK,
            (true, true) => ExitStatus::RUNNING_PROMOTED,
        }
        .into()
    }

    fn promote(&mut self, _: &Context<'_>) -> Progress {
        if !self.running {
            return Answer::failed(ExitStatus::NOT_RUNNING, ExecutionStatus::Done, "a stopped cache has no role")
                .into();
        }
        self.primary = true;
        ExitStatus::OK.into()
    }

    fn demote(&mut self, _: &Context<'_>) -> Progress {
        self.primary = false;
        ExitStatus::OK.into()
    }
}

fn main() {
    let mut host = Host::new().agent("shop", "Cache", |_resource| Cache::default());
    for action in ["monitor", "start", "promote", "monitor", "demote", "stop", "monitor"] {
        let operation = Operation::new("cache", AgentName::ocf("shop", "Cache"), action).timeout_ms(1000);
        host.request(Duration::ZERO, operation).expect("the queue is not full");
    }
    let mut codes = Vec::new();
    loop {
        while let Some(Output::Finished(report)) = host.poll_output() {
            println!("{report}");
            codes.push(report.rc.0);
        }
        // Time is the driver's: here it jumps from one deadline to the next.
        let Some(next) = host.poll_timeout() else { break };
        host.handle_timeout(next);
    }
    assert_eq!(codes, [7, 0, 0, 8, 0, 0, 7]);
}
