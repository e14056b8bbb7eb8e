//! Remembers which resources use a value side by side, so that a change of one does not hold up the others ([OW-12.2]).

use super::Ownership;
use super::limits::{Limits, primitive};
use crate::context::Context;
use crate::wire::ownership::{Instance, Sharers};
use policy_core::scheduler::holdings::Identifier;
use std::collections::BTreeSet;

impl Ownership {
    /// Whether two resources have used a value side by side.
    pub(super) fn are_sharing(&self, value: &Identifier, resources: [&str; 2]) -> bool {
        self.holdings.sharers.get(value).is_some_and(|all| resources.iter().all(|it| all.contains(primitive(it))))
    }

    /// Notes the values that an instance of this node holds, and that other primitives are configured with, too.
    pub(super) fn note_sharers(&mut self, cx: &Context<'_>, instance: &Instance) {
        // A stored configuration may be outdated.
        if !self.holdings.all.contains_key(instance) || !cx.cib_is_synchronized() {
            return;
        }
        self.limits(cx);
        let (Some(limits), all) = (&self.limits, &self.holdings.all) else { return };
        let mut found = Sharers::new();
        for value in &all[instance].identifiers {
            let known = self.holdings.sharers.get(value);
            let is_new = |users: &&BTreeSet<String>| users.len() > 1 && known.is_none_or(|it| !users.is_subset(it));
            let Some(users) = limits.users.get(value).filter(is_new) else { continue };
            let active = || all.iter().filter(|it| it.0 == instance || self.is_held(it.0));
            let busy: BTreeSet<&str> = active().map(|it| primitive(&it.0.1)).collect();
            let holders: BTreeSet<&str> =
                active().filter(|it| it.1.identifiers.contains(value)).map(|it| primitive(&it.0.1)).collect();
            // A disk that is used twice on one machine must still not be used on two.
            let machines = active().filter(|it| it.1.identifiers.contains(value)).map(|it| &it.0.0);
            if value.is_certain() && BTreeSet::from_iter(machines).len() < 2 {
                continue;
            }
            // One that still runs with other values is about to take this one over.
            let shares = |it: &&String| holders.contains(&***it) || !(value.is_certain() || busy.contains(&***it));
            let sharers: BTreeSet<String> = users.iter().filter(shares).cloned().collect();
            let is_known = known.is_some_and(|it| sharers.is_subset(it));
            if sharers.len() > 1 && sharers.contains(primitive(&instance.1)) && !is_known {
                found.insert(value.clone(), sharers);
            }
        }
        add_sharers(&mut self.holdings.unsent.sharers, found.clone());
        add_sharers(&mut self.holdings.sharers, found);
    }

    /// The configuration has changed from `before`. A primitive shares a value while it holds it, or stays configured
    /// with it.
    pub(super) fn forget_sharers(&mut self, cx: &Context<'_>, before: Option<&Limits>) {
        if self.holdings.sharers.is_empty() {
            return;
        }
        self.limits(cx);
        let holdings = &mut self.holdings;
        let held: BTreeSet<_> =
            holdings.all.iter().flat_map(|(at, it)| it.identifiers.iter().map(|it| (it, primitive(&at.1)))).collect();
        holdings.sharers.retain(|value, sharers| {
            let has_it = |limits: &Limits, id: &str| limits.users.get(value).is_some_and(|all| all.contains(id));
            let both = || before.into_iter().chain(&self.limits);
            sharers.retain(|id| held.contains(&(value, id.as_str())) || both().all(|limits| has_it(limits, id)));
            sharers.len() > 1
        });
    }
}

pub(super) fn add_sharers(to: &mut Sharers, others: Sharers) {
    for (value, sharers) in others {
        to.entry(value).or_default().extend(sharers);
    }
}
