//! Watchdog fencing [CT-9.8].
//!
//! With `stonith-watchdog-timeout`, a lost node counts as reset by its own watchdog after that time. That is true only
//! of nodes that feed a watchdog, know of the setting, and stop feeding when they have lost their cluster. So each such
//! node [promises](super::promises) it, and only nodes that have promised are assumed to be reset.

use super::promises::Departures;
use crate::cib::{WATCHDOG_OPTION, configured_members, node_attribute, node_attributes};
use crate::remote::{Later, ToRemote};
use crate::services::Writer;
use crate::supervisor::STAY_DOWN;
use crate::{Output, Services};
use cib_core::rules::parse_milliseconds;
use harness_ownership::watchdogs::Promise;
use policy_core::display::report::WATCHDOG_INEFFECTIVE;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::config::{Overlap, Voting};
use totem_core::ring::Notice;

/// The node attribute with a copy of a node's promise, in seconds. Release 0.5.0 and older ones have no other.
const PROMISE: &str = "watchdog";

/// Its value while the promise is withdrawn.
const STOPPED: &str = "stopped";

/// What was reported last, so as not to repeat it, and how the ring was seen last.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// When the current membership change began.
    forming_since: Option<Duration>,
    /// That has taken so long that the others may have formed one without this node.
    quorum_expired: bool,
    /// In the last membership change, a member has gone without saying so.
    lost_member: bool,
    /// This node has lost its quorum that way, or its last process has died: the others may count it as reset.
    is_lost: bool,
    /// The seconds that it can promise under the present configuration.
    pub(super) offer: Option<u64>,
    pub(crate) departures: Departures,
    refusal: Option<String>,
    /// What the quorum device has learnt of its arbiter.
    pub(crate) arbiter_has_leases: Option<bool>,
    /// The promise that is being written, and the epoch then. A write may be lost, so it is repeated in the next epoch.
    promise: Option<(i64, Option<String>)>,
    /// The absent nodes whose withdrawals a confirmation has ended, until the CIB shows that. Each has the epoch of the
    /// last attempt to write it.
    confirmed: BTreeMap<u32, Option<i64>>,
    /// The nodes that have promised to be reset within the configured wait.
    promised: BTreeSet<String>,
    /// Those of them that the current node list lacks.
    unlisted: BTreeSet<String>,
    /// The nodes that have been in this process's node list.
    listed: BTreeSet<u32>,
}

impl State {
    pub(crate) fn note_notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Membership { .. } => self.lost_member = false,
            Notice::NoLeaveMessage(_) => self.lost_member = true,
            _ => {}
        }
    }

    pub(crate) fn note_quorum_change(&mut self, quorate: bool) {
        self.is_lost = !quorate && self.lost_member;
    }

    /// An earlier process has died while the cluster relied on watchdogs.
    pub(crate) fn note_crash(&mut self) {
        self.is_lost = true;
    }

    /// Whether the attribute has yet to reach the CIB.
    pub(crate) fn is_writing(&self) -> bool {
        self.promise.is_some()
    }
}

/// What the option says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    Off,
    /// As long as the watchdogs need.
    Automatic,
    Wait(Duration),
}

impl Services {
    fn watchdog_setting(&self) -> (Setting, &str) {
        let doc = self.cib();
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
    pub(crate) fn relies_on_watchdogs(&self) -> bool {
        self.watchdog_setting().0 != Setting::Off
    }

    /// How soon this machine is reset after it was cut off. Its node stops feeding at once, but may notice the loss
    /// somewhat later than the others.
    fn own_promise(&self) -> Option<Duration> {
        Some(self.config.watchdog? * 2)
    }

    /// How long the last quorum counts while a ring is being formed, for a node whose watchdog has this `timeout`.
    ///
    /// A node that reaches only some members may never finish, and so never learn that it has no quorum. Those that
    /// survive a fault have two consensus timeouts, and the time of a quorum device, before they would be reset.
    fn quorum_lease(&self, timeout: Duration) -> Duration {
        let consensus = self.config.totem.totem.timers.consensus;
        let device = self.config.totem.quorum.device.as_ref().map_or(Duration::ZERO, |device| device.sync_timeout);
        consensus.max((2 * consensus + Duration::from_secs(1)).saturating_sub(timeout)) + device
    }

    /// How long after a ring was formed without it a node with this promise is surely reset. Forming that ring took a
    /// consensus timeout, and the node's lease began at most a token timeout into it.
    ///
    /// The vote of a quorum device can pass at any time. Its last holder then has quorum for the `overlap`, and its ring
    /// may fail at the very end of that.
    fn reset_bound(&self, promise: Duration, overlap: Duration) -> Duration {
        let (timers, lease) = (&self.config.totem.totem.timers, self.quorum_lease(promise / 2));
        let after_split = timers.token.saturating_sub(timers.consensus).saturating_add(promise);
        let after_vote =
            self.config.totem.quorum.device.as_ref().map(|_| (overlap + timers.token).saturating_add(promise / 2));
        after_split.max(after_vote.unwrap_or_default()).saturating_add(lease)
    }

    /// For how long a lost node may have quorum beside this one.
    fn overlap(&self, has_leases: bool) -> Overlap {
        let is_older = |(id, name)| {
            matches!(self.promises.promise_of(id), None | Some(Promise::InCib)) && self.promise_in_cib(name).is_some()
        };
        let has_older_nodes = self.config.totem.quorum.device.is_some() && configured_members(self.cib()).any(is_older);
        self.config.totem.quorum_overlap(Voting { has_leases, has_older_nodes })
    }

    /// Tells the administrator if no watchdog counts as fencing, because a lost node may keep its quorum.
    fn report_overlap(&mut self, now: Duration, setting: Setting) {
        let text = match self.overlap(self.watchdogs.arbiter_has_leases != Some(false)) {
            Overlap::Unbounded { cause, remedy } if setting != Setting::Off => Some(format!(
                "with {cause}, both sides of a split network can have quorum, so a watchdog does not count as fencing. \
                Configure a fence device, or {remedy}"
            )),
            _ => None,
        };
        if self.problems.set(WATCHDOG_INEFFECTIVE, text.as_deref()) {
            self.announce_problems(now);
            text.into_iter().for_each(|text| self.call_attention(text));
        }
    }

    /// Takes [`RingMember::is_settled`](crate::RingMember::is_settled). With watchdog fencing, a driver that runs the
    /// two apart calls this before [`handle_timeout`](Self::handle_timeout) and [`may_go_on`](Self::may_go_on).
    pub fn handle_ring_state(&mut self, now: Duration, settled: bool) {
        self.fencer.set_peers_settled(settled);
        // Keep the earliest time: a ring that fails to form repeatedly must not renew the quorum lease.
        let since = (!settled).then(|| self.watchdogs.forming_since.unwrap_or(now));
        self.watchdogs.forming_since = since;
        self.watchdogs.quorum_expired =
            since.zip(self.config.watchdog).is_some_and(|(since, timeout)| now >= since + self.quorum_lease(timeout));
    }

    /// Nothing resets this machine any more, so the node withdraws its promise.
    pub fn handle_watchdog_lost(&mut self, now: Duration) {
        self.handle_watchdog(now, None);
    }

    /// Replaces [`NodeConfig::watchdog`](crate::NodeConfig::watchdog).
    #[doc(hidden)]
    pub fn handle_watchdog(&mut self, now: Duration, timeout: Option<Duration>) {
        self.config.watchdog = timeout;
        self.rely_on_watchdogs(now);
        self.pump(now);
    }

    /// Tells the fencer which nodes count as reset and when, writes this node's own promise, and warns if the setting
    /// cannot work.
    pub(crate) fn rely_on_watchdogs(&mut self, now: Duration) {
        let (setting, text) = self.watchdog_setting();
        let text = text.to_owned();
        self.report_overlap(now, setting);
        // Beside Pacemaker a refusal ends this node, and only Pacemaker's guarantees hold.
        let is_futile = !self.is_beside_pacemaker() && matches!(self.overlap(true), Overlap::Unbounded { .. });
        let refusal = match (setting, self.own_promise()) {
            (Setting::Off, _) => None,
            _ if self.config.totem.quorum.two_node && !self.config.totem.quorum.auto_tie_breaker => {
                Some("with `two_node` both nodes keep running in a split network".to_owned())
            }
            _ if is_futile => Some("it may keep its quorum in a split network".to_owned()),
            (_, None) => Some("this node has no active watchdog".to_owned()),
            (Setting::Wait(wait), Some(promise)) if wait < promise => {
                Some(format!("the watchdog of this node needs at least {} s", promise.as_secs()))
            }
            _ => None,
        };
        if self.is_beside_pacemaker() {
            return self.rely_like_pacemaker(now, setting, refusal);
        }
        let refusal = refusal.map(|why| {
            format!(
                "stonith-watchdog-timeout={text} has no effect for this node: {why}. If the node is lost, its \
                resources can be recovered only after a fence device has switched it off, or `stonith_admin --confirm`"
            )
        });
        if self.watchdogs.refusal != refusal {
            refusal.iter().for_each(|text| self.call_attention(text));
            self.watchdogs.refusal.clone_from(&refusal);
        }
        let promise = self.own_promise().filter(|_| setting != Setting::Off && refusal.is_none());
        self.watchdogs.offer = promise.map(|promise| promise.as_secs());
        self.copy_promise(now);
        self.copy_confirmed_promises(now);
        let promised = self.promised();
        let overlap = match self.overlap(self.watchdogs.arbiter_has_leases == Some(true)) {
            Overlap::None => Some(Duration::ZERO),
            Overlap::Bounded(time) => Some(time),
            Overlap::Unbounded { .. } => None,
        };
        let wait = match setting {
            Setting::Off => None,
            // Only a node without quorum stops feeding. If this side lacks quorum, or both sides can have it, the lost
            // node may still be running.
            _ if overlap.is_none() || !self.membership.is_quorate() => None,
            Setting::Wait(wait) => Some(wait),
            Setting::Automatic => promised.iter().map(|(_, promise)| *promise).max(),
        };
        // A node that needs longer than the configured wait could still be running when that ends.
        let within = |promise: Duration| wait.is_some_and(|wait| promise <= wait);
        let longest = promised.iter().map(|(_, promise)| *promise).filter(|promise| within(*promise)).max();
        self.watchdogs.promised =
            promised.into_iter().filter(|(_, promise)| within(*promise)).map(|(name, _)| name).collect();
        self.update_watchdog_nodes();
        // The configured wait is only a minimum: the lost node keeps feeding until its quorum lease expires.
        let wait = wait.max(longest.map(|promise| self.reset_bound(promise, overlap.unwrap_or_default())));
        self.fencer.set_watchdog(now, wait);
    }

    /// Tells the fencer whose promises count. A node that the list lacks may have quorum by a longer list, and so go on
    /// feeding its watchdog. One that an administrator has removed by a reload counts until this process ends.
    pub(crate) fn update_watchdog_nodes(&mut self) {
        self.configure_votes();
        let current = BTreeSet::from_iter(self.config.whole_cluster());
        self.watchdogs.listed.extend(&current);
        if self.is_beside_pacemaker() {
            return;
        }
        let State { promised, listed, .. } = &self.watchdogs;
        let [never_listed, unlisted] = [listed, &current].map(|list| -> BTreeSet<String> {
            let missing = configured_members(self.cib()).filter(|(id, _)| !list.is_empty() && !list.contains(id));
            missing.filter_map(|(_, name)| promised.get(name).cloned()).collect()
        });
        self.fencer.set_watchdog_nodes(promised - &never_listed);
        for name in &unlisted - &self.watchdogs.unlisted {
            self.call_attention(format!(
                "{name} is in the CIB, but not in this node's corosync.conf. A node that starts with this list does \
                not rely on the watchdog of {name}, which can block all resources. Correct the list, or run \
                `{}` if it is off for good",
                cib_core::quoting::crm_command(&["node", "delete", &name])
            ));
        }
        self.watchdogs.unlisted = unlisted;
    }

    /// Pacemaker assumes that every lost node is reset, and records no promises. A node that cannot honour the setting
    /// leaves the cluster, and so does this one.
    fn rely_like_pacemaker(&mut self, now: Duration, setting: Setting, refusal: Option<String>) {
        // A stored copy may have a setting that the cluster has given up, or lack one.
        if setting != Setting::Off || (self.membership.is_quorate() && self.cib_is_synchronized()) {
            self.promises.set_bound(setting != Setting::Off);
        }
        if let Some(why) = refusal.as_ref().filter(|_| self.cib_is_synchronized() && self.watchdogs.refusal.is_none()) {
            self.call_attention(format!(
                "stonith-watchdog-timeout is set, so Pacemaker's nodes would take this one for reset if it \
                 is lost, but {why}. It leaves the cluster"
            ));
            self.watchdogs.refusal.clone_from(&refusal);
            if !self.controller.status().shutting_down {
                self.controller.shutdown(now);
            }
        }
        let wait = match setting {
            Setting::Wait(wait) => Some(wait),
            Setting::Automatic => self.own_promise(),
            Setting::Off => None,
        };
        self.fencer.set_watchdog_nodes(self.membership.names().values().cloned().collect());
        self.fencer.set_watchdog(now, wait.filter(|_| self.membership.is_quorate() && refusal.is_none()));
    }

    /// Pacemaker assumes the same of a lost remote node, though not of a guest. Its `pacemaker-remoted` is therefore
    /// told the setting, and exits unless sbd runs there [PP-18.3].
    pub(crate) fn check_watchdog_of(&mut self, remote: &str) {
        let (doc, (setting, timeout)) = (self.cib(), self.watchdog_setting());
        if self.is_beside_pacemaker()
            && setting != Setting::Off
            && self.fencer.watchdog_device_covers(remote)
            && doc.descendants(doc.root()).any(|n| doc.name(n) == "primitive" && doc.id(n) == Some(remote))
        {
            let check = Later::CheckWatchdog(timeout.to_owned());
            self.send_to_remote(remote, &ToRemote::Later(check.encode()));
        }
    }

    /// The nodes that have promised to be reset, with the time each needs.
    fn promised(&self) -> Vec<(String, Duration)> {
        let attributes = node_attributes(self.cib());
        let listed = self
            .membership
            .names()
            .iter()
            .filter(|(_, name)| !attributes.contains_key(*name))
            .map(|(&id, name)| (id, &**name));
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
        configured_members(self.cib()).chain(listed).filter_map(promise).collect()
    }

    pub(crate) fn has_withdrawn(&self, id: u32) -> bool {
        match self.promises.promise_of(id) {
            None | Some(Promise::InCib) => self.promise_in_cib(&self.name_of(id)).is_some_and(|it| it == STOPPED),
            Some(promise) => promise.is_withdrawn(),
        }
    }

    /// At the start: an older release may have promised for this node.
    pub(crate) fn assume_stored_promise(&mut self) {
        let is_unknown = matches!(self.promises.promise_of(self.config.id), None | Some(Promise::InCib));
        if is_unknown && self.promise_in_cib(&self.config.name).is_some() {
            self.promises.set_bound(true);
        }
    }

    /// Writes this node's promise to the CIB, if that has another one.
    fn copy_promise(&mut self, now: Duration) {
        let is_withdrawn = self.promises.has_withdrawn(self.config.id);
        let promise =
            self.watchdogs.offer.map(|seconds| if is_withdrawn { STOPPED.to_owned() } else { seconds.to_string() });
        if !self.membership.is_quorate() || !self.cib_is_synchronized() {
            self.watchdogs.promise = None;
            return;
        }
        let (_, epoch, _) = self.cib_version();
        if self.promise_in_cib(&self.config.name) == promise {
            self.watchdogs.promise = None;
            self.last_context().older_members().into_iter().for_each(|id| self.promises.note_holder(id));
        } else if self.watchdogs.promise != Some((epoch, promise.clone())) {
            let (id, name) = (self.config.id.to_string(), self.config.name.clone());
            let write = node_attribute(&id, &name, false, PROMISE, promise.as_deref());
            self.watchdogs.promise = Some((epoch, promise));
            // Older releases know only this copy, so for them it has to be as durable as a change of a client.
            let writer =
                if self.last_context().older_members().is_empty() { Writer::Nobody } else { Writer::Client(0) };
            self.write_cib(now, writer, &[write]);
        }
    }

    /// An administrator has confirmed that a member is off.
    pub(crate) fn end_withdrawal(&mut self, now: Duration, id: u32) {
        if id != self.config.id {
            // The CIB may still lack an earlier confirmation.
            self.promises.handle_confirmation(id);
            self.watchdogs.confirmed.insert(id, None);
            self.copy_confirmed_promises(now);
        }
    }

    /// Replaces [`STOPPED`] for such members, because it would be heeded.
    fn copy_confirmed_promises(&mut self, now: Duration) {
        if !self.membership.is_quorate() || !self.cib_is_synchronized() {
            return;
        }
        for (id, written) in std::mem::take(&mut self.watchdogs.confirmed) {
            let (name, (_, epoch, _)) = (self.name_of(id), self.cib_version());
            if let Some(Promise::Given(seconds)) = self.promises.promise_of(id)
                && !self.membership.group().contains(&id)
                && self.promise_in_cib(&name).is_some_and(|it| it == STOPPED)
            {
                self.watchdogs.confirmed.insert(id, Some(epoch));
                if written != Some(epoch) {
                    let seconds = seconds.to_string();
                    let write = node_attribute(&id.to_string(), &name, false, PROMISE, Some(&seconds));
                    self.write_cib(now, Writer::Nobody, &[write]);
                }
            }
        }
    }

    /// What to tell the administrator if a plan fences one of these nodes, and its watchdog does not count.
    pub(crate) fn explain_withdrawals(&self, targets: &[(String, String)]) -> Vec<String> {
        let is_target = |&(id, name): &(u32, &str)| targets.iter().any(|it| it.0 == name) && self.has_withdrawn(id);
        let explain = |(_, name): (u32, &str)| {
            format!(
                "{name} no longer counts as reset by its watchdog, and may have left resources running. Unless a fence \
                device switches it off, the cluster waits: start {name}, or switch it off and run `stonith_admin \
                --confirm {}`",
                cib_core::quoting::shell(name)
            )
        };
        configured_members(self.cib()).filter(is_target).map(explain).collect()
    }

    fn promise_in_cib(&self, node: &str) -> Option<String> {
        node_attributes(self.cib()).remove(node)?.remove(PROMISE)
    }

    /// Whether to feed this machine's watchdog. False if the others may count it as reset.
    ///
    /// Without quorum only an idle node goes on, and only if it has not lost its cluster: it waits for its first
    /// quorum, or the others have shut down. One that was cut off may still receive a live migration.
    #[doc(alias = "may_feed_watchdog")]
    pub fn may_go_on(&self) -> bool {
        let State { quorum_expired, is_lost, .. } = self.watchdogs;
        (self.membership.is_quorate() && !quorum_expired)
            || self.promises.may_leave(!self.membership.is_quorate() && !is_lost && self.machines.is_idle())
    }

    /// Whether a node that ends with this exit code may stop its watchdog.
    pub fn may_disarm_watchdog(&self, code: u8) -> bool {
        code == 0 && self.may_go_on() && self.may_leave()
    }

    /// If the driver only ends the node, its supervisor stops the resources, and its watchdog resets the machine.
    pub(crate) fn reset_machine(&mut self, cause: &str) {
        self.emit(crate::NodeEvent::FencingCause { target: self.config.name.clone(), cause: cause.to_owned() });
        // Without this the supervisor would treat the exit as a crash, and restart the node.
        self.report_exit(STAY_DOWN);
        self.output(Output::Reset);
    }
}
