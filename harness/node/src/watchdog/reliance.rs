//! Decides whose watchdogs count as fencing and after what time, and keeps the copies of promises in the CIB.

use super::{Output, Watchdog};
use crate::cib::{WATCHDOG_OPTION, configured_members, node_attribute, node_attributes};
use crate::context::Context;
use agents::fencer::Fencer;
use cib_core::rules::parse_milliseconds;
use harness_ownership::watchdogs::Promise;
use std::collections::BTreeSet;
use std::time::Duration;
use totem_core::config::{Overlap, Voting};

/// The node attribute with a copy of a node's promise, in seconds. A stored CIB may have the only one.
const PROMISE: &str = "watchdog";

/// Its value while the promise is withdrawn.
const STOPPED: &str = "stopped";

/// What the option says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    Off,
    /// As long as the watchdogs need.
    Automatic,
    Wait(Duration),
}

impl Watchdog {
    /// For how long a lost node may have quorum beside this one.
    fn overlap(&self, cx: &Context<'_>, has_leases: bool) -> Overlap {
        let is_older = |(id, name)| {
            matches!(self.promises.promise_of(id), None | Some(Promise::InCib)) && promise_in_cib(cx, name).is_some()
        };
        let has_older_nodes = cx.config.totem.quorum.device.is_some() && configured_members(cx.cib()).any(is_older);
        cx.config.totem.quorum_overlap(Voting { has_leases, has_older_nodes })
    }

    /// Tells the administrator if no watchdog counts as fencing, because a lost node may keep its quorum.
    fn report_overlap(&mut self, cx: &Context<'_>, setting: Setting) {
        let text = match self.overlap(cx, self.arbiter_has_leases != Some(false)) {
            Overlap::Unbounded { cause, remedy } if setting != Setting::Off => Some(format!(
                "with {cause}, both sides of a split network can have quorum, so a watchdog does not count as fencing. \
                Configure a fence device, or {remedy}"
            )),
            _ => None,
        };
        self.outbox.push(Output::Ineffective(text));
    }

    /// Tells the fencer which nodes count as reset and when, writes this node's own promise, and warns if the setting
    /// cannot work.
    pub(crate) fn review(&mut self, cx: &Context<'_>) {
        let (setting, text) = watchdog_setting(cx);
        let text = text.to_owned();
        self.report_overlap(cx, setting);
        // Beside Pacemaker a refusal ends this node, and only Pacemaker's guarantees hold.
        let is_futile = !cx.is_beside_pacemaker() && matches!(self.overlap(cx, true), Overlap::Unbounded { .. });
        let refusal = match (setting, own_promise(cx)) {
            (Setting::Off, _) => None,
            _ if cx.config.totem.quorum.two_node && !cx.config.totem.quorum.auto_tie_breaker => {
                Some("with `two_node` both nodes keep running in a split network".to_owned())
            }
            _ if is_futile => Some("it may keep its quorum in a split network".to_owned()),
            (_, None) => Some("this node has no active watchdog".to_owned()),
            (Setting::Wait(wait), Some(promise)) if wait < promise => {
                Some(format!("the watchdog of this node needs at least {} s", promise.as_secs()))
            }
            _ => None,
        };
        if cx.is_beside_pacemaker() {
            return self.rely_like_pacemaker(cx, setting, refusal);
        }
        let refusal = refusal.map(|why| {
            format!(
                "stonith-watchdog-timeout={text} has no effect for this node: {why}. If the node is lost, its \
                resources can be recovered only after a fence device has switched it off, or `stonith_admin --confirm`"
            )
        });
        if self.refusal != refusal {
            refusal.iter().for_each(|text| self.outbox.call_attention(text));
            self.refusal.clone_from(&refusal);
        }
        let promise = own_promise(cx).filter(|_| setting != Setting::Off && refusal.is_none());
        self.offer = promise.map(|promise| promise.as_secs());
        self.copy_promise(cx);
        self.copy_confirmed_promises(cx);
        let promised = self.promised(cx);
        let overlap = match self.overlap(cx, self.arbiter_has_leases == Some(true)) {
            Overlap::None => Some(Duration::ZERO),
            Overlap::Bounded(time) => Some(time),
            Overlap::Unbounded { .. } => None,
        };
        let wait = match setting {
            Setting::Off => None,
            // Only a node without quorum stops feeding. If this side lacks quorum, or both sides can have it, the lost
            // node may still be running.
            _ if overlap.is_none() || !cx.is_quorate() => None,
            Setting::Wait(wait) => Some(wait),
            Setting::Automatic => promised.iter().map(|(_, promise)| *promise).max(),
        };
        // A node that needs longer than the configured wait could still be running when that ends.
        let within = |promise: Duration| wait.is_some_and(|wait| promise <= wait);
        let longest = promised.iter().map(|(_, promise)| *promise).filter(|promise| within(*promise)).max();
        self.promised = promised.into_iter().filter(|(_, promise)| within(*promise)).map(|(name, _)| name).collect();
        self.update_nodes(cx);
        // The configured wait is only a minimum: the lost node keeps feeding until its quorum lease expires.
        let wait = wait.max(longest.map(|promise| reset_bound(cx, promise, overlap.unwrap_or_default())));
        debug_assert!(wait.is_none() || cx.is_quorate(), "a lost node may be on the side with quorum");
        self.outbox.push(Output::Wait(wait));
    }

    /// Tells the fencer whose promises count. A node that the list lacks may have quorum by a longer list, and so go on
    /// feeding its watchdog. One that an administrator has removed by a reload counts until this process ends.
    pub(crate) fn update_nodes(&mut self, cx: &Context<'_>) {
        self.configure_votes(cx);
        let listed = cx.config.whole_cluster();
        let is_open = listed.is_empty();
        let current = if is_open { self.counted_members(cx) } else { BTreeSet::from_iter(listed) };
        if !is_open {
            self.listed.extend(&current);
        }
        if cx.is_beside_pacemaker() {
            return;
        }
        let Watchdog { promised, listed, .. } = &*self;
        let [never_listed, mut unlisted] = [&(listed | &current), &current].map(|list| -> BTreeSet<String> {
            let missing = configured_members(cx.cib()).filter(|(id, _)| !list.contains(id));
            missing.filter_map(|(_, name)| promised.get(name).cloned()).collect()
        });
        self.outbox.push(Output::Nodes(promised - &never_listed));
        // A node that starts has not seen the others yet.
        unlisted.retain(|_| !is_open || cx.is_quorate());
        for name in &unlisted - &self.unlisted {
            let (problem, remedy) = match is_open {
                true => ("expected_votes is too low to include it. Until it joins, this node", "Raise expected_votes"),
                false => ("not in this node's corosync.conf. A node that starts with this list", "Correct the list"),
            };
            self.outbox.call_attention(format!(
                "{name} is in the CIB, but {problem} does not rely on the watchdog of {name}, which can block all \
                resources. {remedy}, or run `{}` if it is off for good",
                cib_core::quoting::crm_command(&["node", "delete", &name])
            ));
        }
        self.unlisted = unlisted;
    }

    /// The members that the quorum takes into account if any node may join. That is all of the CIB if `expected_votes`
    /// covers them or most of them were seen, and otherwise only those that were seen.
    fn counted_members(&mut self, cx: &Context<'_>) -> BTreeSet<u32> {
        self.listed.extend(cx.group().iter().chain([&cx.config.id]));
        let members: BTreeSet<u32> = configured_members(cx.cib()).map(|(id, _)| id).collect();
        let is_covered = members.len() <= cx.config.totem.quorum.expected_votes as usize
            || members.intersection(&self.listed).count() * 2 > members.len();
        if is_covered { members } else { self.listed.clone() }
    }

    /// Pacemaker assumes that every lost node is reset, and records no promises. A node that cannot honour the setting
    /// leaves the cluster, and so does this one.
    fn rely_like_pacemaker(&mut self, cx: &Context<'_>, setting: Setting, refusal: Option<String>) {
        // A stored copy may have a setting that the cluster has given up, or lack one.
        if setting != Setting::Off || (cx.is_quorate() && cx.cib_is_synchronized()) {
            self.promises.set_bound(setting != Setting::Off);
        }
        if let Some(why) = refusal.as_ref().filter(|_| cx.cib_is_synchronized() && self.refusal.is_none()) {
            self.outbox.call_attention(format!(
                "stonith-watchdog-timeout is set, so Pacemaker's nodes would take this one for reset if it \
                 is lost, but {why}. It leaves the cluster"
            ));
            self.refusal.clone_from(&refusal);
            if !cx.controller.status().shutting_down {
                self.outbox.push(Output::Shutdown);
            }
        }
        let wait = match setting {
            Setting::Wait(wait) => Some(wait),
            Setting::Automatic => own_promise(cx),
            Setting::Off => None,
        };
        self.outbox.push(Output::Nodes(cx.names().values().cloned().collect()));
        self.outbox.push(Output::Wait(wait.filter(|_| cx.is_quorate() && refusal.is_none())));
    }

    /// The nodes that have promised to be reset, with the time each needs.
    fn promised(&self, cx: &Context<'_>) -> Vec<(String, Duration)> {
        let attributes = node_attributes(cx.cib());
        let listed =
            cx.names().iter().filter(|(_, name)| !attributes.contains_key(*name)).map(|(&id, name)| (id, &**name));
        let promise = |(id, name): (u32, &str)| {
            let copy = attributes.get(name).and_then(|all| all.get(PROMISE));
            let seconds = match self.promises.promise_of(id) {
                // It may have been downgraded while this node was away.
                Some(Promise::Given(seconds)) if copy.is_none_or(|it| it != STOPPED) => seconds,
                None | Some(Promise::InCib) => copy?.parse().ok()?,
                Some(_) => return None,
            };
            Some((name.to_owned(), Duration::from_secs(seconds)))
        };
        configured_members(cx.cib()).chain(listed).filter_map(promise).collect()
    }

    pub(crate) fn has_withdrawn(&self, cx: &Context<'_>, id: u32) -> bool {
        match self.promises.promise_of(id) {
            None | Some(Promise::InCib) => promise_in_cib(cx, &cx.name_of(id)).is_some_and(|it| it == STOPPED),
            Some(promise) => promise.is_withdrawn(),
        }
    }

    /// At the start: the stored CIB may have the only copy of this node's promise.
    pub(crate) fn assume_stored_promise(&mut self, cx: &Context<'_>) {
        let is_unknown = matches!(self.promises.promise_of(cx.config.id), None | Some(Promise::InCib));
        if is_unknown && promise_in_cib(cx, &cx.config.name).is_some() {
            self.promises.set_bound(true);
        }
    }

    /// Writes this node's promise to the CIB, if that has another one.
    fn copy_promise(&mut self, cx: &Context<'_>) {
        let is_withdrawn = self.promises.has_withdrawn(cx.config.id);
        let promise = self.offer.map(|seconds| if is_withdrawn { STOPPED.to_owned() } else { seconds.to_string() });
        if !cx.is_quorate() || !cx.cib_is_synchronized() {
            self.promise = None;
            return;
        }
        let (_, epoch, _) = cx.cib_version();
        if promise_in_cib(cx, &cx.config.name) == promise {
            self.promise = None;
        } else if self.promise != Some((epoch, promise.clone())) {
            let (id, name) = (cx.config.id.to_string(), cx.config.name.clone());
            let write = node_attribute(&id, &name, false, PROMISE, promise.as_deref());
            self.promise = Some((epoch, promise));
            self.outbox.push(Output::Write(write));
        }
    }

    /// An administrator has confirmed that a member is off.
    pub(crate) fn end_withdrawal(&mut self, cx: &Context<'_>, id: u32) {
        if id != cx.config.id {
            // The CIB may still lack an earlier confirmation.
            self.promises.handle_confirmation(id);
            self.confirmed.insert(id, None);
            self.copy_confirmed_promises(cx);
        }
    }

    /// Replaces [`STOPPED`] for such members, because it would be heeded.
    fn copy_confirmed_promises(&mut self, cx: &Context<'_>) {
        if !cx.is_quorate() || !cx.cib_is_synchronized() {
            return;
        }
        for (id, written) in std::mem::take(&mut self.confirmed) {
            let (name, (_, epoch, _)) = (cx.name_of(id), cx.cib_version());
            if let Some(Promise::Given(seconds)) = self.promises.promise_of(id)
                && !cx.group().contains(&id)
                && promise_in_cib(cx, &name).is_some_and(|it| it == STOPPED)
            {
                self.confirmed.insert(id, Some(epoch));
                if written != Some(epoch) {
                    let seconds = seconds.to_string();
                    let write = node_attribute(&id.to_string(), &name, false, PROMISE, Some(&seconds));
                    self.outbox.push(Output::Write(write));
                }
            }
        }
    }

    /// What to tell the administrator if a plan fences one of these nodes, and its watchdog does not count.
    pub(crate) fn explain_withdrawals(&self, cx: &Context<'_>, targets: &[(String, String)]) -> Vec<String> {
        let is_target = |&(id, name): &(u32, &str)| targets.iter().any(|it| it.0 == name) && self.has_withdrawn(cx, id);
        let explain = |(_, name): (u32, &str)| {
            format!(
                "{name} no longer counts as reset by its watchdog, and may have left resources running. Unless a fence \
                device switches it off, the cluster waits: start {name}, or switch it off and run `stonith_admin \
                --confirm {}`",
                cib_core::quoting::shell(name)
            )
        };
        configured_members(cx.cib()).filter(is_target).map(explain).collect()
    }
}

fn watchdog_setting<'a>(cx: &Context<'a>) -> (Setting, &'a str) {
    let doc = cx.cib();
    let found = WATCHDOG_OPTION.iter().find_map(|name| Some((*name, crate::cib::option(doc, &[name])?)));
    let Some((_, text)) = found else { return (Setting::Off, "") };
    let setting = match parse_milliseconds(text) {
        Ok(0) => Setting::Off,
        Ok(ms) if ms > 0 => Setting::Wait(Duration::from_millis(ms.unsigned_abs())),
        _ => Setting::Automatic,
    };
    (setting, text)
}

/// Whether lost machines count as reset by their watchdogs after a while.
pub(crate) fn is_relied_on(cx: &Context<'_>) -> bool {
    watchdog_setting(cx).0 != Setting::Off
}

/// How soon this machine is reset after it was cut off. Its node stops feeding at once, but may notice the loss
/// somewhat later than the others.
fn own_promise(cx: &Context<'_>) -> Option<Duration> {
    Some(cx.config.watchdog? * 2)
}

/// How long the last quorum counts while a ring is being formed, for a node whose watchdog has this `timeout`.
///
/// A node that reaches only some members may never finish, and so never learn that it has no quorum. Those that
/// survive a fault have two consensus timeouts, and the time of a quorum device, before they would be reset.
pub(super) fn quorum_lease(cx: &Context<'_>, timeout: Duration) -> Duration {
    let consensus = cx.config.totem.totem.timers.consensus;
    let device = cx.config.totem.quorum.device.as_ref().map_or(Duration::ZERO, |device| device.sync_timeout);
    consensus.max((2 * consensus + Duration::from_secs(1)).saturating_sub(timeout)) + device
}

/// How long after a ring was formed without it a node with this promise is surely reset. Forming that ring took a
/// consensus timeout, and the node's lease began at most a token timeout into it.
///
/// The vote of a quorum device can pass at any time. Its last holder then has quorum for the `overlap`, and its ring
/// may fail at the very end of that.
fn reset_bound(cx: &Context<'_>, promise: Duration, overlap: Duration) -> Duration {
    let (timers, lease) = (&cx.config.totem.totem.timers, quorum_lease(cx, promise / 2));
    let after_split = timers.token.saturating_sub(timers.consensus).saturating_add(promise);
    let after_vote =
        cx.config.totem.quorum.device.as_ref().map(|_| (overlap + timers.token).saturating_add(promise / 2));
    after_split.max(after_vote.unwrap_or_default()).saturating_add(lease)
}

/// Pacemaker assumes the same of a lost remote node, though not of a guest. Its `pacemaker-remoted` is therefore
/// told the setting, and exits unless sbd runs there [PP-18.3]. Returns the setting in that case.
pub(crate) fn check_for_remote(cx: &Context<'_>, fencer: &Fencer, remote: &str) -> Option<String> {
    let (doc, (setting, timeout)) = (cx.cib(), watchdog_setting(cx));
    let is_checked = cx.is_beside_pacemaker()
        && setting != Setting::Off
        && fencer.watchdog_device_covers(remote)
        && doc.descendants(doc.root()).any(|n| doc.name(n) == "primitive" && doc.id(n) == Some(remote));
    is_checked.then(|| timeout.to_owned())
}

fn promise_in_cib(cx: &Context<'_>, node: &str) -> Option<String> {
    node_attributes(cx.cib()).remove(node)?.remove(PROMISE)
}
