//! Translates the scheduler's reasons.

use super::{t, untranslated};
use maud::{Html, html};
use policy_core::display::report::{Explanation, Outcome};
use policy_core::scheduler::model::Cause;

/// The first sentence of an explanation.
pub(crate) fn outcome(Explanation { resource: id, outcome, .. }: &Explanation) -> Html {
    match outcome {
        Outcome::Stays { node, promoted: false } => t!("why.stays", resource = id, node = node),
        Outcome::Stays { node, promoted: true } => t!("why.stays-promoted", resource = id, node = node),
        Outcome::Moves { node, target, promoted: false } => t!("why.moves", resource = id, node = node, other = target),
        Outcome::Stops { node } => t!("why.stops", resource = id, node = node),
        Outcome::Starts { node, promoted: false } => t!("why.starts", resource = id, node = node),
        Outcome::Waits { node, cause } => t!("why.waits", resource = id, node = node, reason = reason(cause)),
        Outcome::Restarts { node, promoted: false } => t!("why.restarts", resource = id, node = node),
        Outcome::StopBlocked { node, cause } => {
            t!("why.stop-waits", resource = id, node = node, reason = reason(cause))
        }
        Outcome::Stopped => t!("why.stopped", resource = id),
        Outcome::RunsUnmanaged { node, cause } => t!("why.alone", resource = id, node = node, reason = reason(cause)),
        Outcome::StoppedUnmanaged { cause } => t!("why.stopped-alone", resource = id, reason = reason(cause)),
        _ => untranslated(format_args!("{id} {outcome}.")),
    }
}

/// The sentences between the outcome and those about rejected nodes.
pub(crate) fn details(why: &Explanation) -> impl Iterator<Item = Html> {
    let chosen = why.chosen.iter().map(|(node, cause)| t!("why.on", node = node, reason = reason(cause)));
    why.notes.iter().map(|note| html! { (reason(note)) "." }).chain(chosen)
}

/// A cause in the language in use, or in English if it has no translation.
pub(crate) fn reason(cause: &Cause) -> Html {
    match cause {
        Cause::All(all) => html! { @for (at, part) in all.iter().enumerate() { @if at > 0 { "; " } (reason(part)) } },
        Cause::Scored(cause, score) => html! { (reason(cause)) " (" (score) ")" },
        Cause::Location { id } => t!("why.constraint", id = id),
        Cause::Colocation { id, primary, node: Some(node) } => t!("why.with", id = id, other = primary, node = node),
        Cause::Colocation { id, primary, node: None } => t!("why.with-nowhere", id = id, other = primary),
        Cause::ImplicitColocation { primary, node: Some(node) } => t!("why.belongs", other = primary, node = node),
        Cause::ImplicitColocation { primary, node: None } => t!("why.belongs-nowhere", other = primary),
        Cause::LowerScore { score, node, best } => t!("why.score", score = score, node = node, best = best),
        Cause::Stickiness => t!("why.already"),
        Cause::NoObjection => t!("why.nothing"),
        Cause::LostTie => t!("why.equal"),
        Cause::Banned => t!("why.forbidden"),
        Cause::Unassigned => t!("why.not-to-run"),
        Cause::NodeOffline => t!("why.offline"),
        Cause::NodeStandby => t!("why.standby"),
        Cause::NodeMaintenance => t!("why.in-maintenance"),
        Cause::NodeUnclean => t!("why.lost"),
        Cause::NodeUnreachable => t!("why.unreachable"),
        Cause::Unmanaged => t!("why.unmanaged"),
        Cause::Maintenance => t!("why.maintenance"),
        Cause::NoFenceDevice => t!("why.no-device"),
        Cause::TargetRole => t!("why.target-role"),
        Cause::StoppedWithoutQuorum => t!("why.no-quorum"),
        _ => untranslated(cause),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_known_is_translated() {
        let cause = Cause::All(vec![Cause::NodeStandby, Cause::Verbatim { text: "<new>".into(), resource: None }]);
        crate::texts::set_language("de");
        let translated = t!("why.not-on", node = "n2", reason = reason(&cause)).into_string();
        assert_eq!(translated, "nicht auf n2: er ist im Standby; <span lang=\"en\">&lt;new&gt;</span>.");
    }
}
