//! This node's own lease: its length, its renewal, and until when the watchdog may be fed ([OW-10.1]).

use super::{Output, Watchdog};
use crate::context::Context;
use harness_ownership::leases::{RENEWAL_INTERVAL, ResetTime};
use std::time::Duration;
use totem_core::config::{Config, DeviceSettings};

/// What this node knows of its lease.
#[derive(Clone, Debug, Default)]
pub(super) struct Lease {
    /// How long the machine has to live on without a renewal, so that it survives a membership change.
    grace: Duration,
    /// When the last request was sent that a quorum has acknowledged, as the ring has it now.
    acknowledged: Option<Duration>,
    /// When the last request was made, and when the next one is due.
    requested: Duration,
    pub(super) next_request: Option<Duration>,
    /// It was held since this node gained quorum.
    was_held: bool,
    /// This node has lost its quorum because members vanished, or its last process has died.
    pub(super) is_lost: bool,
    /// In the last membership change, a member has gone without saying so.
    pub(super) lost_member: bool,
    /// When this machine noticed that it had been paused, if it has renewed nothing since.
    resumed: Option<Duration>,
}

impl Lease {
    pub(super) fn is_acknowledged(&self) -> bool {
        self.acknowledged.is_some()
    }
}

/// The time from a renewal until the next one can succeed, if a member fails just before that. While the new ring is
/// being formed, another member may fail, or one may fall silent for the arbiter.
fn grace(config: &Config) -> Duration {
    let timers = &config.totem.timers;
    let vote = DeviceSettings::read(config).ok().flatten().map(|device| device.longest_vote() + RENEWAL_INTERVAL);
    RENEWAL_INTERVAL + timers.token + timers.consensus + timers.consensus.max(vote.unwrap_or_default())
}

impl Watchdog {
    pub(super) fn configure_lease(&mut self, cx: &Context<'_>) {
        self.lease.grace = grace(&cx.config.totem);
    }

    /// How soon after a request this machine can be reset without needless resets, if it has a watchdog. The device
    /// stays open only while the lease outlasts its timeout: see [`Feeder`](crate::feeder::Feeder).
    pub(super) fn needs(&self, cx: &Context<'_>) -> Option<ResetTime> {
        let timeout = cx.config.watchdog?;
        let total = self.lease.grace.max(2 * (timeout + RENEWAL_INTERVAL)) + cx.config.watchdog_delay;
        // Whole milliseconds are stored and sent.
        let total = Duration::from_millis(u64::try_from(total.as_millis()).unwrap_or(u64::MAX));
        Some(ResetTime { seconds: (2 * timeout).as_secs(), total: Some(total) })
    }

    /// For how long after a request the watchdog may be fed, if this machine can hold a lease.
    pub(super) fn length(&self, cx: &Context<'_>) -> Option<Duration> {
        let needs = self.needs(cx)?;
        let total = if cx.is_beside_pacemaker() { needs.total } else { self.declarations.allowed(needs) }?;
        total.checked_sub(cx.config.watchdog? + cx.config.watchdog_delay)
    }

    /// When the lease ends, if this node has had one since it last lost quorum.
    pub(super) fn lease_end(&self, cx: &Context<'_>) -> Option<Duration> {
        Some(self.lease.acknowledged?.saturating_add(self.length(cx)?))
    }

    /// Takes the ring's latest knowledge, which does not wait behind its other outputs.
    pub(crate) fn handle_acknowledged(&mut self, cx: &Context<'_>, sent: Option<Duration>) {
        let is_after_pause = |sent: &Duration| self.lease.resumed.is_none_or(|resumed| *sent >= resumed);
        self.lease.acknowledged = sent.filter(is_after_pause);
        self.lease.was_held |= self.lease.acknowledged.is_some() && cx.is_quorate() && self.length(cx).is_some();
    }

    /// Quorum was gained or lost.
    pub(crate) fn handle_quorum_change(&mut self, cx: &Context<'_>) {
        (self.lease.is_lost, self.lease.was_held) = (!cx.is_quorate() && self.lease.lost_member, false);
        self.restart_waits(cx);
        self.review(cx);
    }

    /// Makes a request if one is due, or if the last one was before the end of a wait. Returns whether it has.
    pub(super) fn renew(&mut self, cx: &Context<'_>, ends: &[Duration]) -> bool {
        let is_wanted = self.is_relied_on || self.declarations.is_bound();
        if !is_wanted || !self.is_quorum_exclusive || !cx.is_quorate() || !cx.group().contains(&cx.config.id) {
            self.lease.next_request = None;
            return false;
        }
        let ends = ends.iter().copied().filter(|&end| end > self.lease.requested);
        let due = ends.fold(self.lease.next_request.unwrap_or(cx.now), Duration::min);
        let is_due = due <= cx.now;
        self.lease.next_request = Some(if is_due { cx.now + RENEWAL_INTERVAL } else { due });
        if is_due {
            self.lease.requested = cx.now;
            self.outbox.push(Output::Renew { has_device: cx.config.totem.quorum.device.is_some() });
        }
        is_due
    }

    /// A request has arrived. One of this node arrives only if it has renewed the lease.
    pub(crate) fn handle_request(&mut self, cx: &Context<'_>, from: u32, sent: Duration) {
        self.waits.handle_time(cx.now);
        if from == cx.config.id {
            self.lease.resumed.take_if(|resumed| sent >= *resumed);
            return self.waits.handle_acknowledgement(sent);
        }
        self.waits.handle_request(from);
        // All members renew together, so that the token can rest in between.
        if cx.now >= self.lease.requested + RENEWAL_INTERVAL / 2 {
            self.lease.next_request = Some(cx.now);
        }
    }

    /// The clocks of this machine have stood still by a peer's, and its watchdog may have, too. The length is unknown,
    /// because the oldest ping arrives first. It is only a hint, so a renewal in the present ring refutes it.
    pub(crate) fn handle_pause(&mut self, cx: &Context<'_>) {
        if self.declarations.is_bound() && self.lease.is_acknowledged() {
            (self.lease.resumed, self.lease.next_request) = (Some(cx.now), Some(cx.now));
        }
    }

    /// Only these members of the last ring have stayed with this node.
    pub(crate) fn handle_transition(&mut self, stayed: impl IntoIterator<Item = u32>, is_idle: bool) {
        if self.lease.resumed.is_some()
            && !self.declarations.may_leave(is_idle)
            && !self.declarations.votes().are_in_every_quorum(&stayed.into_iter().collect())
        {
            self.outbox.push(Output::Reset);
        }
    }

    /// Until when to feed the watchdog: see [`feed_until`](crate::Services::feed_until).
    pub(crate) fn feed_until(&self, cx: &Context<'_>, is_idle: bool, is_leaving: bool) -> Duration {
        let is_out_of_service = (is_leaving || !self.lease.was_held) && !self.lease.is_lost;
        match self.declarations.may_leave(is_out_of_service && is_idle) {
            true => Duration::MAX,
            false => self.lease_end(cx).unwrap_or_default(),
        }
    }
}
