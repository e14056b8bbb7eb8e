//! The addresses of the pods, and a resolver for each pod whose cache can be stale.

use super::setup::{PODS, name};
use harness_fleet::PORT;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The headless service.
pub(super) const SERVICE: &str = "fleet";
/// There are few addresses, so that a pod often gets one that another has had.
const ADDRESSES: usize = 2 * PODS;

type Records = [Option<SocketAddr>; PODS];

pub(super) fn address(number: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 10 + number as u8], PORT))
}

pub(super) fn host_name(pod: usize) -> String {
    format!("{}.{SERVICE}", name(pod))
}

#[derive(Default)]
pub(super) struct Dns {
    pub(super) records: Records,
    /// What each pod's cache holds, and until when. It is on the machine, and so outlives a process.
    caches: [(Records, Duration); PODS],
}

impl Dns {
    pub(super) fn free_addresses(&self) -> Vec<SocketAddr> {
        (0..ADDRESSES).map(address).filter(|at| !self.records.contains(&Some(*at))).collect()
    }

    /// Makes a pod's resolver give the present answers for a while.
    pub(super) fn freeze(&mut self, pod: usize, until: Duration) {
        self.caches[pod] = (self.records, until);
    }

    pub(super) fn resolve(&self, now: Duration, pod: usize, host: &str) -> io::Result<Vec<IpAddr>> {
        let (cached, until) = &self.caches[pod];
        let records = if now < *until { cached } else { &self.records };
        let found = (0..PODS).find(|&other| host_name(other) == host).and_then(|other| records[other]);
        found.map(|at| vec![at.ip()]).ok_or_else(|| io::Error::other("Name or service not known"))
    }
}
