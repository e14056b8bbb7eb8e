//! Says why a listed node cannot be reached, as far as there is evidence [LK-9.11].

use super::{ANOMALY_DELAY, Difference, Lists};
use crate::member::Member;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// How long a report of the driver counts. Hosts limit the rate of their ICMP errors (icmp(7), `icmp_ratelimit`).
const REPORT_LIFETIME: Duration = Duration::from_secs(4);

/// What is known about an address at which a node cannot be reached. Later variants say more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub enum Symptom {
    /// Nothing comes from there. A node that is off looks the same as one behind a firewall.
    Silent,
    /// The node's process accepts TCP connections, but no datagram comes from it.
    OnlyTcp,
    /// The member's datagrams arrive, but it answers none.
    OneWay,
    /// The network reports that datagrams to it are administratively prohibited.
    Rejected,
    /// This machine does not permit sending to it.
    NotPermitted,
    /// Pings pass, but the smallest fragments do not.
    MtuTooSmall,
}

/// An address at which a node has not been reached for some seconds.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct Unreachable {
    /// The node.
    pub node: String,
    /// The node's address and UDP port.
    pub at: SocketAddr,
    /// What is known.
    pub symptom: Symptom,
}

impl Unreachable {
    /// Whether this shows a fault that no other [`Difference`] reports.
    fn is_fault(&self) -> bool {
        !matches!(self.symptom, Symptom::Silent | Symptom::OneWay)
    }
}

impl fmt::Display for Unreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.symptom {
            Symptom::Silent => "gets no answer: it is not running, or UDP is blocked",
            Symptom::OnlyTcp => "gets no answer, although its process accepts TCP: UDP is blocked, or it hangs",
            Symptom::OneWay => "gets no answer, although the other direction works",
            Symptom::Rejected => "is rejected by a firewall",
            Symptom::NotPermitted => "is blocked by this machine's firewall",
            Symptom::MtuTooSmall => "passes only in small datagrams: the path needs an MTU of 576 bytes",
        };
        write!(f, "UDP to {} at {} {what}", self.node, self.at)
    }
}

/// An address of a host that cannot be reached.
#[derive(Clone, Debug)]
struct Outage {
    since: Duration,
    /// What the driver has reported, and until when that counts.
    report: Option<(Symptom, Duration)>,
}

/// All such addresses, and what is said about them.
#[derive(Clone, Debug, Default)]
pub(super) struct Outages {
    enabled: bool,
    by_address: BTreeMap<SocketAddr, Outage>,
    lasting: Vec<Unreachable>,
}

impl Outages {
    pub(super) fn faults(&self) -> impl Iterator<Item = &Unreachable> {
        self.lasting.iter().filter(|unreachable| unreachable.is_fault())
    }
}

impl Lists {
    /// Addresses that give no answer, without evidence that the network is the cause. With such evidence they are
    /// among the [differences](Self::differences). Empty without [`Member::diagnose_links`].
    pub fn unanswered(&self) -> impl Iterator<Item = &Unreachable> {
        self.outages.lasting.iter().filter(|unreachable| !unreachable.is_fault())
    }
}

impl Member {
    /// From here on, the [lists](Self::lists) say why nodes cannot be reached over redundant links.
    pub fn diagnose_links(&mut self) {
        self.lists.outages.enabled = true;
    }

    /// Whether the member has a use for [symptoms](Self::handle_symptom) of this address.
    pub fn is_diagnosing(&self, at: SocketAddr) -> bool {
        self.lists.outages.by_address.contains_key(&at)
    }

    /// The driver has learnt something about a node's address, and repeats it every second or so while it holds. It
    /// only changes what is reported, never the membership.
    pub fn handle_symptom(&mut self, now: Duration, at: SocketAddr, symptom: Symptom) {
        if let Some(outage) = self.lists.outages.by_address.get_mut(&at)
            && outage.report.is_none_or(|(known, until)| known <= symptom || until <= now)
        {
            outage.report = Some((symptom, now + REPORT_LIFETIME));
        }
    }

    pub(super) fn review_outages(&mut self) {
        let (now, lists) = (self.now, &mut self.lists);
        let Some(links) = self.links.as_ref().filter(|_| lists.outages.enabled) else { return };
        let mut before = std::mem::take(&mut lists.outages.by_address);
        let mut lasting = Vec::new();
        for link in links.unusable() {
            let heard = lists.anomalies.get(&link.remote).map(|sender| &sender.what);
            let seen = match heard {
                _ if link.connected => Symptom::MtuTooSmall,
                Some(Difference::Unanswered { .. }) => Symptom::OneWay,
                None if !link.ended => Symptom::Silent,
                // It has ended, or has another key or name.
                _ => continue,
            };
            let outage = before.remove(&link.remote).unwrap_or(Outage { since: now, report: None });
            if now >= outage.since + ANOMALY_DELAY {
                let reported = outage.report.filter(|(_, until)| now < *until);
                let symptom = reported.map_or(seen, |(reported, _)| reported.max(seen));
                lasting.push(Unreachable { node: lists.name(link.host), at: link.remote, symptom });
            }
            lists.outages.by_address.insert(link.remote, outage);
        }
        lists.changes += u64::from(lasting != lists.outages.lasting);
        lists.outages.lasting = lasting;
    }
}
