//! The quorum device of a node, as part of the ring's loop.

use crate::device::DeviceDriver;
use harness_node::timeline::Kind;
use std::io;
use std::os::fd::BorrowedFd;
use std::time::Duration;
use totem_core::config::{Config, DeviceSettings};
use totem_core::member::{Member, Output};
use totem_core::quorum::Output as VoteOutput;
use totem_core::wire::NodeId;

/// All that a device is started with: its settings, `tls`, and the nodes in their order.
type Basis = Option<(DeviceSettings, Option<String>, Vec<u32>)>;

fn basis(config: &Config) -> Basis {
    let tls = config.map.get_str("quorum.device.net.tls").map(str::to_owned);
    Some((DeviceSettings::read(config).ok()??, tls, config.nodes.iter().map(|node| node.id).collect()))
}

/// A node's device, if its configuration names one.
pub struct DeviceSlot {
    basis: Basis,
    driver: Option<DeviceDriver>,
    /// Whether it has got an output of the ring since it last worked.
    has_events: bool,
    /// Whether another program is the device.
    aside: bool,
}

impl DeviceSlot {
    /// Starts the device of a configuration.
    ///
    /// # Errors
    /// If its keys are wrong, or the system refuses something that it needs.
    pub fn open(config: &Config) -> io::Result<DeviceSlot> {
        Ok(DeviceSlot { basis: basis(config), driver: DeviceDriver::start(config)?, has_events: false, aside: false })
    }

    /// Ends the device for good, because another program has registered as the device, such as `corosync-qdevice`.
    /// Returns a line for the log, once.
    pub fn stand_aside(&mut self) -> Option<String> {
        (self.aside, self.has_events) = (true, false);
        self.driver.take().map(|_| "another program has registered, and votes from now on".to_owned())
    }

    /// Starts, replaces or ends the device, after the votes have taken a new configuration. The last vote of one that
    /// is replaced counts until it expires, or its lease ends.
    ///
    /// # Errors
    /// As [`open`](Self::open); then the old device stays.
    pub fn reconfigure(&mut self, now: Duration, config: &Config, member: &mut Member) -> io::Result<()> {
        if self.aside || self.basis == basis(config) {
            return Ok(());
        }
        let old = std::mem::replace(self, DeviceSlot::open(config)?);
        if let Some(end) = old.driver.and_then(|driver| driver.lease_end()) {
            member.with_votes(|votes| votes.device_replaced(end));
        }
        if self.driver.is_none() {
            // It may never have been registered.
            member.with_votes(|votes| votes.info(NodeId(0)).and_then(|own| votes.device_unregister(&own.device)));
        } else if let Some(votes) = member.status().votes {
            let (ring, members) = votes.members();
            self.note(now, &Output::Votes(VoteOutput::NodeList { ring, members: members.to_vec() }));
            self.note(now, &Output::Votes(VoteOutput::Quorum { quorate: votes.is_quorate(), nodes: Vec::new() }));
        }
        Ok(())
    }

    /// When to call [`work`](DeviceSlot::work) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.has_events { Some(Duration::ZERO) } else { self.driver.as_ref()?.poll_timeout() }
    }

    /// The descriptors to wait for.
    pub fn fds(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.driver.iter().flat_map(DeviceDriver::fds)
    }

    /// Takes an output of the ring.
    pub fn note(&mut self, now: Duration, output: &Output) {
        if let Some(driver) = &mut self.driver {
            driver.note(now, output);
            self.has_events = true;
        }
    }

    /// Does what is due. Returns lines for the log.
    pub fn work(&mut self, now: Duration, member: &mut Member) -> Vec<String> {
        self.work_with_kinds(now, member).into_iter().map(|(_, line)| line).collect()
    }

    pub(crate) fn work_with_kinds(&mut self, now: Duration, member: &mut Member) -> Vec<(Kind, String)> {
        self.has_events = false;
        let Some(driver) = &mut self.driver else { return Vec::new() };
        driver.work(now, member);
        driver.take_log_with_kinds()
    }
}
