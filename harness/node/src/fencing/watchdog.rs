//! Watchdog fencing [CT-9.8].
//!
//! With `stonith-watchdog-timeout`, a lost node counts as reset by its own watchdog after that time. That is true only
//! of nodes that feed a watchdog, know of the setting, and stop feeding when they have lost their cluster. So each such
//! node promises it, by the attribute [`PROMISE`] in the configuration, and only nodes that have promised are assumed
//! to be reset. The attribute is permanent, so that it still counts for a node that stays off after a power cut.

use crate::ownership::configured_members;
use crate::remote::{Later, ToRemote};
use crate::services::Writer;
use crate::services::routing::LEAVE_DELAY;
use crate::supervisor::ExitReason;
use crate::upgrade::STAY_DOWN;
use crate::{Output, Services};
use cib_core::rules::parse_milliseconds;
use policy_core::scheduler::model::{Model, ResourceFlags};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::ring::Notice;

/// How long a node that ends waits for the withdrawal of its promise.
const WITHDRAWAL: Duration = Duration::from_secs(5);

/// The node attribute by which a node promises that it is reset within this many seconds of losing its cluster.
pub(crate) const PROMISE: &str = "watchdog";

/// Its value while the node is down with its watchdog stopped and resources running. That is no promise.
pub(crate) const STOPPED: &str = "stopped";

/// The option's newer and older name.
const OPTION: [&str; 2] = ["fencing-watchdog-timeout", "stonith-watchdog-timeout"];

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
    /// It has had quorum, in this process or in one that has died, and so may have renewed its promise.
    had_quorum: bool,
    /// This copy of the configuration says that its promise is withdrawn.
    is_withdrawn: bool,
    /// It is about to end and leave resources running, so it withdraws its promise.
    is_leaving: bool,
    refusal: Option<String>,
    /// The promise that is being written, and the epoch then. A write may be lost, so it is repeated in the next epoch.
    promise: Option<(i64, Option<String>)>,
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
        self.had_quorum = true;
    }

    /// An earlier process has died while the cluster relied on watchdogs.
    pub(crate) fn note_crash(&mut self) {
        (self.is_lost, self.had_quorum) = (true, true);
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
        let found = OPTION.iter().find_map(|name| Some((*name, crate::fencing::option(doc, &[name])?)));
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
    fn reset_bound(&self, promise: Duration) -> Duration {
        let timers = &self.config.totem.totem.timers;
        timers
            .token
            .saturating_sub(timers.consensus)
            .saturating_add(self.quorum_lease(promise / 2))
            .saturating_add(promise)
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
        self.config.watchdog = None;
        self.rely_on_watchdogs(now);
        self.pump(now);
    }

    /// Tells the fencer which nodes count as reset and when, writes this node's own promise, and warns if the setting
    /// cannot work.
    pub(crate) fn rely_on_watchdogs(&mut self, now: Duration) {
        // Only the cluster can say that it has stopped relying on them.
        let relies = self.relies_on_watchdogs();
        if relies || (self.quorate && self.cib_is_synchronized()) {
            self.tracking.set_watchdog_fencing(relies);
        }
        let (setting, text) = self.watchdog_setting();
        let alone = self.config.totem.quorum.two_node;
        let refusal = match (setting, self.own_promise()) {
            (Setting::Off, _) => None,
            _ if alone => Some("with `two_node` both nodes keep running in a split network".to_owned()),
            _ if self.watchdogs.is_leaving => Some("it stops its watchdog, and leaves resources running".to_owned()),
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
        let withdrawal = self.watchdogs.is_leaving.then(|| STOPPED.to_owned());
        self.promise(now, withdrawal.or(promise.map(|promise| promise.as_secs().to_string())));
        self.watchdogs.is_withdrawn = self.stored_promise().is_some_and(|value| value == STOPPED);
        if self.watchdogs.is_leaving && self.watchdogs.is_withdrawn {
            self.ends_at = self.ends_at.min(Some(now + LEAVE_DELAY));
        }
        let promised = self.promised();
        let wait = match setting {
            Setting::Off => None,
            // Only a node without quorum stops feeding. If this side lacks quorum, or both sides can have it, the lost
            // node may still be running.
            _ if alone || !self.quorate => None,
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
        let wait = wait.max(longest.map(|promise| self.reset_bound(promise)));
        self.fencer.set_watchdog(now, wait);
    }

    /// Tells the fencer whose promises count. A node that the list lacks may have quorum by a longer list, and so go on
    /// feeding its watchdog. One that an administrator has removed by a reload counts until this process ends.
    pub(crate) fn update_watchdog_nodes(&mut self) {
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
                `crm node delete {name}` if it is off for good"
            ));
        }
        self.watchdogs.unlisted = unlisted;
    }

    /// Pacemaker assumes that every lost node is reset, and records no promises. A node that cannot honour the setting
    /// leaves the cluster, and so does this one.
    fn rely_like_pacemaker(&mut self, now: Duration, setting: Setting, refusal: Option<String>) {
        // A stored copy may have a setting that the cluster has given up.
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
        self.fencer.set_watchdog_nodes(self.names.values().cloned().collect());
        self.fencer.set_watchdog(now, wait.filter(|_| self.quorate && refusal.is_none()));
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
        let doc = self.cib();
        let promise = |(name, attributes): (String, BTreeMap<String, String>)| {
            let seconds = attributes.get(PROMISE)?.parse().ok()?;
            Some((name, Duration::from_secs(seconds)))
        };
        crate::fencing::node_attributes(doc).into_iter().filter_map(promise).collect()
    }

    /// Writes this node's promise if the configuration has another one.
    fn promise(&mut self, now: Duration, promise: Option<String>) {
        if !self.quorate || !self.cib_is_synchronized() {
            self.watchdogs.promise = None;
            return;
        }
        let (_, epoch, _) = self.cib_version();
        if self.stored_promise() == promise {
            self.watchdogs.promise = None;
        } else if self.watchdogs.promise != Some((epoch, promise.clone())) {
            let (id, name) = (self.config.id.to_string(), self.config.name.clone());
            let write = crate::request::node_attribute(&id, &name, false, PROMISE, promise.as_deref());
            self.watchdogs.promise = Some((epoch, promise));
            self.write_cib(now, Writer::Client(0), &[write]);
        }
    }

    fn stored_promise(&self) -> Option<String> {
        crate::fencing::node_attributes(self.cib()).remove(&self.config.name)?.remove(PROMISE)
    }

    fn has_promised(&self) -> bool {
        self.stored_promise().is_some_and(|value| value != STOPPED)
    }

    /// `tracking` also has the resources that an earlier process started.
    fn is_idle(&self) -> bool {
        self.tracking.is_empty() && !self.executor.may_hold_something()
    }

    /// The node begins to shut down. With unmanaged resources it withdraws its promise now, because the other nodes may
    /// be leaving too, and take the quorum with them.
    pub(crate) fn prepare_watchdog_for_shutdown(&mut self, now: Duration) {
        if self.has_promised() && self.runs_unmanaged_resource(now) {
            self.withdraw_promise(now);
        }
    }

    fn runs_unmanaged_resource(&self, now: Duration) -> bool {
        let Ok(cib) = policy_core::prepare(self.cib().clone()) else { return false };
        let Ok(model) = Model::read(&cib, &self.scheduling(now)) else { return false };
        let mut active = model.node(&self.config.name).into_iter().flat_map(|node| &model[node].active);
        active.any(|&it| !model[it].is(ResourceFlags::MANAGED) && !model[it].is(ResourceFlags::FENCE_DEVICE))
    }

    /// The node has shut down. Returns whether it has to withdraw its promise before it ends.
    pub(crate) fn delay_exit_for_watchdog(&mut self, now: Duration) -> bool {
        let waits = self.withdraw_promise(now);
        if waits {
            self.ends_at = Some(now + WITHDRAWAL);
        }
        waits
    }

    /// Withdraws the promise if resources are active. Returns whether that is under way.
    fn withdraw_promise(&mut self, now: Duration) -> bool {
        let withdraws = self.quorate && !self.is_idle() && self.has_promised() && !self.is_beside_pacemaker();
        if withdraws {
            self.watchdogs.is_leaving = true;
            self.rely_on_watchdogs(now);
        }
        withdraws
    }

    /// Whether to feed this machine's watchdog. False if the others may count it as reset.
    ///
    /// Without quorum only an idle node goes on, and only if it has not lost its cluster: it waits for its first
    /// quorum, or the others have shut down. One that was cut off may still receive a live migration.
    #[doc(alias = "may_feed_watchdog")]
    pub fn may_go_on(&self) -> bool {
        let State { is_withdrawn, is_leaving, had_quorum, .. } = self.watchdogs;
        // `tracking` also knows a setting that never reached the disk.
        !self.tracking.watchdog_fencing
            || (is_withdrawn && (is_leaving || !had_quorum))
            || if self.quorate { !self.watchdogs.quorum_expired } else { self.is_idle() && !self.watchdogs.is_lost }
    }

    /// Whether a node that ends with this exit code may stop its watchdog.
    pub fn may_disarm_watchdog(&self, code: u8) -> bool {
        // A clean exit is not enough: unmanaged resources, and inherited ones that were never probed, may be active.
        let is_safe = || self.exit_reason(code) == ExitReason::Left && (self.is_idle() || !self.has_promised());
        code == 0 && (!self.tracking.watchdog_fencing || (self.may_go_on() && is_safe()))
    }

    /// If the driver only ends the node, its supervisor stops the resources, and its watchdog resets the machine.
    pub(crate) fn reset_machine(&mut self) {
        // Without this the supervisor would treat the exit as a crash, and restart the node.
        self.report_exit(STAY_DOWN);
        self.output(Output::Reset);
    }
}
