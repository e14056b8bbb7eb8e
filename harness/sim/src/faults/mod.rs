//! Faults that are drawn from a seed or injected on purpose.

pub(crate) mod bugs;
pub(crate) mod gray_failures;
mod losses;
pub(crate) mod random;
pub(crate) mod snapshots;
pub(crate) mod tampering;

use rand::{Rng, RngExt};

/// Draws one of the choices by its weight; `None` if all weights are zero.
fn weighted<'a, T>(choices: &'a [(u32, T)], rng: &mut impl Rng) -> Option<&'a T> {
    let mut pick = rng.random_range(0..choices.iter().map(|(weight, _)| weight).sum::<u32>().max(1));
    choices.iter().find_map(|(weight, choice)| {
        let is_hit = pick < *weight;
        pick = pick.saturating_sub(*weight);
        is_hit.then_some(choice)
    })
}
