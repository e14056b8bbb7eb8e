//! Fence agents written in Rust.

use super::{Agent, Context, Progress, unimplemented_action};
use crate::standard::{Answer, ExitStatus};

/// A fence device that is operated in process, such as the power API of a cloud. Register it with
/// [`Registry::register_fence_agent`](super::Registry::register_fence_agent).
///
/// `target` is the name of a node, or what `pcmk_host_map` or the device's parameter `plug` has in its place. A device
/// without `pcmk_host_list` and `pcmk_host_map` is used for every node.
///
/// No method may block. One that returns [`Progress::Later`] is called again at that time. A panic fails the
/// action.
pub trait FenceAgent: Send {
    /// Powers the target off. Return [`ExitStatus::OK`] only when it **is** off: its services then start elsewhere.
    fn off(&mut self, target: &str, context: &Context<'_>) -> Progress;

    /// Powers the target off and on again. This is what a cluster usually asks for. By default it stays off.
    fn reboot(&mut self, target: &str, context: &Context<'_>) -> Progress {
        self.off(target, context)
    }

    /// Powers the target on, or unfences it.
    fn on(&mut self, _target: &str, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// Checks that the device can be reached.
    fn monitor(&mut self, _context: &Context<'_>) -> Progress {
        ExitStatus::OK.into()
    }

    /// An action that returned [`Progress::Later`] has timed out, and is not continued.
    fn killed(&mut self, _context: &Context<'_>) {}
}

const METADATA: &str = "<resource-agent name='native'><parameters><parameter name='plug'/></parameters><actions>\
    <action name='off'/><action name='reboot'/><action name='on'/><action name='monitor'/></actions></resource-agent>";

/// Lets the registry run a fence agent as it runs resource agents.
pub(super) struct Adapter(pub(super) Box<dyn FenceAgent>);

impl Agent for Adapter {
    // The fencer starts and stops devices without their agents.
    fn start(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    fn stop(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    fn monitor(&mut self, context: &Context<'_>) -> Progress {
        // A fence agent's `status` is about a target, not about the device.
        if context.action == "status" { unimplemented_action(context) } else { self.0.monitor(context) }
    }

    fn other(&mut self, context: &Context<'_>) -> Progress {
        match (context.action, context.parameter("plug").or(context.parameter("nodename"))) {
            ("metadata", _) => Answer { output: METADATA.to_owned(), ..Answer::done(ExitStatus::OK) }.into(),
            ("off", Some(target)) => self.0.off(target, context),
            ("reboot", Some(target)) => self.0.reboot(target, context),
            ("on", Some(target)) => self.0.on(target, context),
            _ => unimplemented_action(context),
        }
    }

    fn killed(&mut self, context: &Context<'_>) {
        self.0.killed(context);
    }
}
