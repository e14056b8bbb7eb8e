//! Chooses the next peer and device, and how long they may take [CT-9.6], [CT-9.7].

use super::message::{ActionOffer, DeviceOffer};
use super::operation::{Owned, Phase, phase_of, with_margin};

/// The next step of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Choice {
    /// Ask this peer to use one device, or any of its devices.
    Ask { peer: String, device: Option<String> },
    /// Replies are outstanding, and may offer a better device.
    Wait,
    /// No peer can perform the current step.
    NoPeer,
}

impl Phase {
    fn part(self, offer: &DeviceOffer) -> &ActionOffer {
        match self {
            Phase::Requested => &offer.requested,
            Phase::Off => &offer.off,
            Phase::On => &offer.on,
        }
    }
}

impl ActionOffer {
    /// The device's timeout, or else the request's, plus its delay if delays are enabled.
    pub(super) fn limit_s(&self, requested_s: u64, with_delay: bool) -> u64 {
        let limit = self.timeout_ms.map_or(requested_s, |ms| ms / 1000);
        let delay = if self.delay_max_ms > 0 { self.delay_max_ms } else { self.delay_base_ms };
        limit.saturating_add(if with_delay { delay / 1000 } else { 0 })
    }
}

/// How long an owner waits for the result of an order with this requested delay, whose devices may take `devices_s`.
pub(super) fn order_limit_s(delay_s: u64, devices_s: u64) -> u64 {
    with_margin(delay_s).saturating_add(with_margin(devices_s))
}

impl Owned {
    pub(super) fn has_topology(&self) -> bool {
        !self.levels.is_empty()
    }

    /// The action for devices in the present phase.
    pub(super) fn phase_action(&self) -> &str {
        match self.phase {
            Phase::Requested => &self.request.action,
            Phase::Off => "off",
            Phase::On => "on",
        }
    }

    fn part<'a>(&self, offer: &'a DeviceOffer) -> &'a ActionOffer {
        self.phase.part(offer)
    }

    /// Whether there are enough replies to start: peers other than the target offer every device of every level, or
    /// without a topology one verified device. Unfencing with a topology waits for all replies, since each may name a
    /// required device.
    pub(super) fn has_enough(&self, target: &str) -> bool {
        let elsewhere = |peer: &str| !peer.eq_ignore_ascii_case(target);
        if self.has_topology() {
            return self.request.action != "on"
                && self.levels.iter().flatten().all(|device| {
                    self.offers.iter().any(|(peer, offers)| elsewhere(peer) && offers.iter().any(|o| o.id == *device))
                });
        }
        let others = self.offers.iter().filter(|(peer, _)| !peer.eq_ignore_ascii_case(target));
        others.into_iter().any(|(_, offers)| offers.iter().any(|o| o.verified))
    }

    fn usable(&self, peer: &str, offer: &DeviceOffer) -> bool {
        let asked = if self.has_topology() { Some(offer.id.clone()) } else { None };
        !self.part(offer).disallowed
            && (self.phase_action() != "on" || offer.supports_on)
            && !self.tried.contains(&(peer.to_owned(), asked))
    }

    /// Whether a peer can still be asked for the present step.
    pub(super) fn may_ask(&self, peer: &str) -> bool {
        let is_meant = |offer: &DeviceOffer| !self.has_topology() || self.devices.get(self.cursor) == Some(&offer.id);
        self.peer_devices(peer).any(|offer| is_meant(offer) && self.usable(peer, offer))
    }

    /// The peer for the present device, or for any device: others before the target, verified devices first.
    pub(super) fn choose(&self, target: &str) -> Choice {
        let device = if self.has_topology() { self.devices.get(self.cursor) } else { None };
        if self.has_topology() && device.is_none() {
            return Choice::NoPeer;
        }
        let find = |on_target: bool, verified: bool| {
            self.offers.iter().find(|(peer, offers)| {
                peer.eq_ignore_ascii_case(target) == on_target
                    && offers
                        .iter()
                        .filter(|offer| device.is_none_or(|d| *d == offer.id))
                        .any(|offer| self.usable(peer, offer) && (!verified || offer.verified))
            })
        };
        let mut found = find(false, true);
        if found.is_none() && self.querying {
            return Choice::Wait;
        }
        found = found.or_else(|| find(false, false));
        // The target is the last resort. In the `on` phase it is powered off and cannot run anything.
        if self.phase != Phase::On {
            found = found.or_else(|| find(true, false));
        }
        match found {
            Some((peer, _)) => Choice::Ask { peer: peer.clone(), device: device.cloned() },
            None => Choice::NoPeer,
        }
    }

    /// Devices that are left out of the phase *on* of a remapped reboot.
    pub(super) fn is_left_out(&self, device: &str) -> bool {
        let mut offers = self.offers.iter().flat_map(|(_, offers)| offers).filter(|o| o.id == device);
        offers.any(|o| o.automatic_unfencing || !o.supports_on || o.reboot_action.as_deref() == Some("off"))
    }

    /// What must run on the target besides the level's devices for it to be unfenced.
    pub(super) fn required_devices(&self, level: &[String]) -> Vec<String> {
        let mut found: Vec<String> = Vec::new();
        for offer in self.offers.iter().flat_map(|(_, offers)| offers).filter(|o| o.requested.required) {
            if !level.contains(&offer.id) && !found.contains(&offer.id) {
                found.push(offer.id.clone());
            }
        }
        found.sort();
        found
    }

    fn device_limit_s(&self, part: &ActionOffer) -> u64 {
        part.limit_s(self.request.timeout_s, self.request.delay_s.is_some())
    }

    /// The timeout of a level: the sum over its devices, and those that unfencing requires after them.
    fn level_limit_s(&self, level: &Vec<String>) -> u64 {
        let phase = phase_of(&self.request.action, Some(level));
        let part = |device: &String| {
            let offers = self.offers.iter().flat_map(|(_, offers)| offers).filter(|offer| offer.id == *device);
            offers.map(|offer| phase.part(offer)).find(|part| !part.disallowed)
        };
        let required = self.required_devices(level);
        let parts = level.iter().chain(&required).filter_map(part);
        parts.map(|part| self.device_limit_s(part)).fold(0, u64::saturating_add)
    }

    /// The total timeout: every device of every level once, or all devices of the chosen peer.
    pub(super) fn total_s(&self) -> u64 {
        let sum: u64 = if self.has_topology() {
            self.levels.iter().map(|level| self.level_limit_s(level)).fold(0, u64::saturating_add)
        } else {
            let asked = self.asked.as_ref().map(|(peer, _)| peer.as_str());
            self.peer_devices(asked.unwrap_or_default())
                .map(|o| self.device_limit_s(self.part(o)))
                .fold(0, u64::saturating_add)
        };
        let sum = if sum == 0 { self.request.timeout_s } else { sum };
        with_margin(sum.saturating_add(self.request.delay_s.unwrap_or(0)))
    }

    /// The timeout for one peer.
    pub(super) fn peer_limit_s(&self, peer: &str, device: Option<&str>) -> u64 {
        let sum: u64 = self
            .peer_devices(peer)
            .filter(|offer| device.is_none_or(|d| d == offer.id))
            .map(|offer| self.device_limit_s(self.part(offer)))
            .fold(0, u64::saturating_add);
        let sum = if sum == 0 { self.request.timeout_s } else { sum };
        order_limit_s(self.delay_s.unwrap_or(0), sum)
    }

    fn peer_devices(&self, peer: &str) -> impl Iterator<Item = &DeviceOffer> {
        let offers = self.offers.iter().filter(move |(name, _)| name == peer).flat_map(|(_, offers)| offers);
        offers.filter(|offer| !self.part(offer).disallowed)
    }
}
