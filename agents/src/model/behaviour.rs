//! The interface of all models.

use super::context::Context;
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

/// The behaviour of one agent. It holds no state: all state is in the world.
pub(super) trait Behaviour: Sync {
    /// How long a run takes if nothing goes wrong, judged at its start.
    fn duration(&self, context: &Context<'_>) -> Duration {
        usual_duration(&context.call.action)
    }

    /// Does what others can see before the run ends. A run that is made to fail or hang does not get that far.
    fn begin(&self, _: &mut Context<'_>) {}

    /// Does the work of a run, at its end.
    fn act(&self, context: &mut Context<'_>) -> Exit;

    /// The instance crashes.
    fn crash(&self, context: &mut Context<'_>) {
        let _ = self.act(context);
    }

    /// The real role of the instance after a run.
    fn role(&self, context: &Context<'_>) -> Option<Role>;
}

/// [RA-15.9]
pub(super) fn usual_duration(action: &str) -> Duration {
    Duration::from_millis(match action {
        "monitor" | "status" | "notify" | "meta-data" | "metadata" | "list" => 20,
        "off" => 2000,
        "reboot" => 5000,
        _ => 100,
    })
}

/// Varies a duration a little, because nothing takes exactly as long twice.
pub(super) fn jitter(natural: Duration, random: u64) -> Duration {
    let spread = natural.as_micros() as u64 / 10;
    let more = if spread == 0 { 0 } else { (random >> 8) % (2 * spread + 1) };
    natural.saturating_sub(Duration::from_micros(spread)).saturating_add(Duration::from_micros(more))
}
