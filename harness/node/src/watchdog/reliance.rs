//! Decides whose watchdogs count as fencing and when a wait for one is over ([OW-10.3]), and shows that in the CIB.

use super::{Output, Watchdog};
use crate::cib::{WATCHDOG_OPTION, configured_members, node_attribute, node_attributes};
use crate::context::Context;
use agents::fencer::Fencer;
use cib_core::rules::parse_milliseconds;
use harness_ownership::leases::{Declaration, RENEWAL_INTERVAL, ResetTime, Waits};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::config::{Overlap, Voting};

/// The node attribute that shows a node's declaration: [`ResetTime::seconds`].
const ATTRIBUTE: &str = "watchdog";

/// Its value while the lease is unlimited.
const STOPPED: &str = "stopped";

/// How long to wait for the reset of a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    node: u32,
    /// From the last request that it can have had acknowledged.
    after_request: Duration,
    /// From the beginning of its fencing.
    after_fencing: Duration,
}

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
        cx.config.totem.quorum_overlap(Voting { has_leases })
    }

    /// Members that need a device or a tie breaker for their quorum may have been without it between two rings.
    pub(super) fn restart_waits_if_tied(&mut self, cx: &Context<'_>) {
        let members = &BTreeSet::from_iter(cx.members().iter().copied()) - &self.departures.waiting;
        let has_kept_vote = self.ring_with_kept_vote.is_some_and(|ring| cx.membership.sequence() == Some(ring));
        if !has_kept_vote && !self.declarations.votes().are_in_every_quorum(&members) {
            self.restart_waits(cx);
        }
    }

    /// The arbiter has voted for the ring with this sequence, and for none without this node since it last said so.
    /// With 0, it may have.
    pub(crate) fn handle_kept_vote(&mut self, cx: &Context<'_>, sequence: u64) {
        self.ring_with_kept_vote = Some(sequence).filter(|&it| it != 0);
        // Even if all seem to be present: this ring may have ended, or may never be decided.
        if sequence == 0 {
            self.restart_waits(cx);
        }
    }

    /// Absent nodes may have had requests acknowledged until now, which this one has not received.
    pub(crate) fn restart_waits(&mut self, cx: &Context<'_>) {
        self.waits.handle_time(cx.now);
        self.waits.restart();
    }

    /// A quorum device has cast its first vote, or has met another kind of arbiter.
    pub(crate) fn handle_arbiter(&mut self, cx: &Context<'_>, has_leases: bool) {
        self.arbiter_has_leases = Some(has_leases);
        self.review(cx);
        if !has_leases {
            // Between two connections such an arbiter may have given the vote to a lost node, while this one kept its
            // quorum.
            self.restart_waits(cx);
            self.outbox.push(Output::RestartCountdowns);
        }
    }

    /// Ends the fencer's waits that are over, and renews the lease. Returns whether it has done anything.
    pub(crate) fn follow_waits(&mut self, cx: &Context<'_>, fencer: &Fencer) -> bool {
        self.waits.handle_time(cx.now);
        let (mut has_ended, mut ends) = (false, Vec::new());
        for (operation, target, began) in fencer.lease_waits() {
            let wait = self.limited.iter().find(|(name, _)| name.eq_ignore_ascii_case(target)).map(|(_, wait)| *wait);
            if wait.is_some_and(|wait| cx.group().contains(&wait.node)) {
                continue;
            }
            let end =
                wait.map(|it| self.waits.end(it.node, it.after_request).max(began.saturating_add(it.after_fencing)));
            if end.is_none_or(|end| self.waits.has_passed(end)) {
                has_ended = true;
                self.outbox.push(Output::EndWait { operation: operation.clone(), is_reset: end.is_some() });
            } else {
                ends.extend(end);
            }
        }
        self.renew(cx, &ends) || has_ended
    }

    /// Tells the administrator if no watchdog counts as fencing, because a lost node may keep its quorum.
    fn report_overlap(&mut self, cx: &Context<'_>, setting: Setting) {
        let text = match self.overlap(cx, self.arbiter_has_leases != Some(false)) {
            Overlap::Unbounded { cause, remedy } if setting != Setting::Off => Some(format!(
                "with {cause}, both sides of a split network may have quorum, so a watchdog does not count as fencing. \
                Configure a fence device, or {remedy}"
            )),
            _ => None,
        };
        self.outbox.push(Output::Ineffective(text));
    }

    /// Tells the fencer which nodes count as reset and when, shows this node's declaration, and warns if the setting
    /// cannot work.
    pub(crate) fn review(&mut self, cx: &Context<'_>) {
        let (setting, text) = watchdog_setting(cx);
        let text = text.to_owned();
        self.declarations.set_votes(cx.config.votes());
        self.configure_lease(cx);
        self.report_overlap(cx, setting);
        self.is_relied_on = setting != Setting::Off;
        // Beside Pacemaker a refusal ends this node, and only Pacemaker's guarantees hold.
        self.is_quorum_exclusive =
            cx.is_beside_pacemaker() || !matches!(self.overlap(cx, true), Overlap::Unbounded { .. });
        let refusal = match (setting, least_setting(cx)) {
            (Setting::Off, _) => None,
            _ if cx.config.quorum_options().is_some_and(|it| it.two_node) => {
                Some("with `two_node` both nodes keep running in a split network".to_owned())
            }
            _ if !self.is_quorum_exclusive => Some("it may keep its quorum in a split network".to_owned()),
            (_, None) => Some("this node has no active watchdog".to_owned()),
            (Setting::Wait(wait), Some(least)) if wait < least => {
                Some(format!("the watchdog of this node needs at least {} s", least.as_secs()))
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
        self.can_count = self.is_relied_on && refusal.is_none();
        self.show_declaration(cx);
        self.show_confirmations(cx);
        self.limited = self.limited_leases(cx, setting);
        self.update_nodes(cx);
        let time = self.limited.values().map(|wait| wait.after_request).max();
        let time = time.or(if let Setting::Wait(least) = setting { Some(least) } else { None });
        self.outbox.push(Output::Wait { time: time.filter(|_| cx.is_quorate()), has_leases: true });
    }

    /// The waits for the nodes that count as reset when they are lost.
    fn limited_leases(&self, cx: &Context<'_>, setting: Setting) -> BTreeMap<String, Wait> {
        let overlap = match self.overlap(cx, self.arbiter_has_leases == Some(true)) {
            Overlap::None => Some(Duration::ZERO),
            Overlap::Bounded(time) => Some(time),
            Overlap::Unbounded { .. } => None,
        };
        // If this side lacks quorum, or both sides can have it, the lost node may go on renewing its lease.
        let Some(overlap) = overlap.filter(|_| setting != Setting::Off && cx.is_quorate()) else {
            return BTreeMap::new();
        };
        let least = if let Setting::Wait(least) = setting { least } else { Duration::ZERO };
        let attributes = node_attributes(cx.cib());
        let listed = cx.names().iter().filter(|(_, name)| !attributes.contains_key(*name));
        let limited = |(id, name): (u32, &str)| match self.declarations.of(id)? {
            // A stored CIB may be all that is left of an unlimited lease.
            _ if attributes.get(name).and_then(|all| all.get(ATTRIBUTE)).is_some_and(|it| it == STOPPED) => None,
            Declaration::Limited(time) => Some((id, name.to_owned(), time)),
            _ => None,
        };
        let members = configured_members(cx.cib()).chain(listed.map(|(&id, name)| (id, &**name)));
        let times: Vec<(u32, String, ResetTime)> = members.filter_map(limited).collect();
        let is_beside_last_release = times.iter().any(|(_, _, time)| time.total.is_none());
        let longest = times.iter().map(|(_, _, time)| time.seconds).max().filter(|_| is_beside_last_release);
        let after_fencing = longest.map_or(Duration::ZERO, |it| least.max(wait_of_last_release(cx, it, overlap)));
        let wait = |(node, name, time): (u32, String, ResetTime)| {
            // A node may have been lost up to one interval after its last request.
            let lease = Waits::with_drift(time.total.unwrap_or_default().saturating_add(overlap));
            let after_request = lease.max(least.saturating_add(RENEWAL_INTERVAL)).max(after_fencing);
            (name, Wait { node, after_request, after_fencing })
        };
        times.into_iter().map(wait).collect()
    }

    /// Tells the fencer whose leases count. A node that the list lacks may have quorum by a longer list, and so go on
    /// feeding its watchdog. One that an administrator has removed by a reload counts until this process ends.
    fn update_nodes(&mut self, cx: &Context<'_>) {
        let current = BTreeSet::from_iter(cx.config.whole_cluster());
        self.listed.extend(&current);
        let known = self.limited.iter().filter(|(_, wait)| self.listed.contains(&wait.node));
        self.outbox.push(Output::Nodes(known.map(|(name, _)| name.clone()).collect()));
        let unlisted = self.limited.iter().filter(|(_, wait)| !current.contains(&wait.node));
        let unlisted: BTreeSet<String> = unlisted.map(|(name, _)| name.clone()).collect();
        for name in &unlisted - &self.unlisted {
            self.outbox.call_attention(format!(
                "{name} is in the CIB, but not in this node's corosync.conf. A node that starts with this list does not \
                rely on the watchdog of {name}, which can block all resources. Correct the list, or run `{}` if it is \
                off for good",
                cib_core::quoting::crm_command(&["node", "delete", &name])
            ));
        }
        self.unlisted = unlisted;
    }

    /// Pacemaker assumes that every lost node is reset, and has no leases. A node that cannot honour the setting
    /// leaves the cluster, and so does this one.
    fn rely_like_pacemaker(&mut self, cx: &Context<'_>, setting: Setting, refusal: Option<String>) {
        // A stored copy may have a setting that the cluster has given up, or lack one.
        if setting != Setting::Off || (cx.is_quorate() && cx.cib_is_synchronized()) {
            self.declarations.set_bound(setting != Setting::Off);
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
            Setting::Automatic => least_setting(cx),
            Setting::Off => None,
        };
        self.outbox.push(Output::Nodes(cx.names().values().cloned().collect()));
        let time = wait.filter(|_| cx.is_quorate() && refusal.is_none());
        self.outbox.push(Output::Wait { time, has_leases: false });
    }

    /// Whether a node may run resources without a lease.
    fn is_stopped(&self, cx: &Context<'_>, id: u32) -> bool {
        self.declarations.is_unlimited(id) || attribute_of(cx, &cx.name_of(id)).is_some_and(|it| it == STOPPED)
    }

    /// At the start: release 0.6.0 relies on the attribute of a node that has declared nothing.
    pub(crate) fn assume_stored_attribute(&mut self, cx: &Context<'_>) {
        let is_unknown = matches!(self.declarations.of(cx.config.id), None | Some(Declaration::Unknown));
        if is_unknown && attribute_of(cx, &cx.config.name).is_some() {
            self.declarations.set_bound(true);
        }
    }

    /// Writes this node's declaration to the CIB, if that shows another one.
    fn show_declaration(&mut self, cx: &Context<'_>) {
        if !cx.is_quorate() || !cx.cib_is_synchronized() {
            self.attribute = None;
            return;
        }
        let value = match self.declarations.of(cx.config.id).filter(|_| self.can_count) {
            Some(Declaration::Limited(time)) => Some(time.seconds.to_string()),
            Some(Declaration::Unlimited(_)) => Some(STOPPED.to_owned()),
            _ => None,
        };
        let (_, epoch, _) = cx.cib_version();
        if attribute_of(cx, &cx.config.name) == value {
            self.attribute = None;
        } else if self.attribute != Some((epoch, value.clone())) {
            let (id, name) = (cx.config.id.to_string(), cx.config.name.clone());
            let write = node_attribute(&id, &name, false, ATTRIBUTE, value.as_deref());
            self.attribute = Some((epoch, value));
            self.outbox.push(Output::Write(write));
        }
    }

    /// An administrator has confirmed that a member is off.
    pub(crate) fn end_unlimited_lease(&mut self, cx: &Context<'_>, id: u32) {
        if id != cx.config.id {
            // The CIB may still lack an earlier confirmation.
            self.declarations.handle_confirmation(id);
            self.confirmed.insert(id, None);
            self.show_confirmations(cx);
        }
    }

    /// Replaces [`STOPPED`] for such members, because it would be heeded.
    fn show_confirmations(&mut self, cx: &Context<'_>) {
        if !cx.is_quorate() || !cx.cib_is_synchronized() {
            return;
        }
        for (id, written) in std::mem::take(&mut self.confirmed) {
            let (name, (_, epoch, _)) = (cx.name_of(id), cx.cib_version());
            if let Some(Declaration::Limited(time)) = self.declarations.of(id)
                && !cx.group().contains(&id)
                && attribute_of(cx, &name).is_some_and(|it| it == STOPPED)
            {
                self.confirmed.insert(id, Some(epoch));
                if written != Some(epoch) {
                    let seconds = time.seconds.to_string();
                    let write = node_attribute(&id.to_string(), &name, false, ATTRIBUTE, Some(&seconds));
                    self.outbox.push(Output::Write(write));
                }
            }
        }
    }

    /// What to tell the administrator if a plan fences one of these nodes, and its watchdog does not count.
    pub(crate) fn explain_unlimited_leases(&self, cx: &Context<'_>, targets: &[(String, String)]) -> Vec<String> {
        let is_target = |&(id, name): &(u32, &str)| targets.iter().any(|it| it.0 == name) && self.is_stopped(cx, id);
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

/// The least `stonith-watchdog-timeout` for this machine's watchdog, as with Pacemaker.
fn least_setting(cx: &Context<'_>) -> Option<Duration> {
    Some(cx.config.watchdog? * 2)
}

/// The wait of release 0.6.0 for a node that has declared these seconds. Its nodes have no leases, and feed until they
/// learn that they have lost quorum, or a ring has been forming for too long.
fn wait_of_last_release(cx: &Context<'_>, seconds: u64, overlap: Duration) -> Duration {
    let (timers, device) = (&cx.config.totem.totem.timers, cx.config.totem.quorum.device.as_ref());
    let (twice, timeout) = (Duration::from_secs(seconds), Duration::from_secs(seconds) / 2);
    let forming = timers.consensus.max((2 * timers.consensus + Duration::from_secs(1)).saturating_sub(timeout));
    let after_split = timers.token.saturating_sub(timers.consensus).saturating_add(twice);
    let after_vote = device.map_or(Duration::ZERO, |_| (overlap + timers.token).saturating_add(timeout));
    after_split.max(after_vote).saturating_add(forming + device.map_or(Duration::ZERO, |it| it.sync_timeout))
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

fn attribute_of(cx: &Context<'_>, node: &str) -> Option<String> {
    node_attributes(cx.cib()).remove(node)?.remove(ATTRIBUTE)
}
