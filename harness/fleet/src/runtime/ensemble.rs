//! Opens a member's ensemble, on sockets or in a simulation.

use crate::config::member_list::Roster;
use crate::config::ring_config::Plan;
use crate::{Config, ConfigError, JoinError, services_config, store};
use std::time::Duration;
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Member, NodeList};
use totem_core::services::{RawEnsemble, Services, Start, StartError};

/// What the ring member needs to know of its driver.
pub(crate) struct Attachment {
    pub(crate) links: Option<Settings>,
    /// The bytes of the sockets' receive buffer.
    pub(crate) buffer_size: usize,
    pub(crate) process_id: u32,
    /// The highest ring sequence that is stored.
    pub(crate) reserved: u64,
}

/// Recovers the state, has `attach` open the links to the members in it, and starts the ring. The ensemble comes in
/// two parts, because a standby thread serves the ring while the services are busy.
pub(crate) fn open_ensemble<T>(
    config: &Config,
    plan: Plan,
    start: Start,
    is_durable: bool,
    now: Duration,
    attach: impl FnOnce(&mut Plan, &Roster) -> Result<(Attachment, T), JoinError>,
) -> Result<(Member, Services, Roster, T), JoinError> {
    let mut settings = if is_durable { services_config(config) } else { services_config(config).in_memory() };
    settings.fast_path = true;
    let mut attached = None;
    let opened = RawEnsemble::open(settings, start, now, |services, identity| {
        let roster = Roster::new(config, plan.addresses.clone(), services)?;
        services.watch(Roster::prefix(), None);
        let mut plan = roster.plan().unwrap_or(plan);
        let (attachment, driver) = attach(&mut plan, &roster)?;
        attached = Some((roster, driver));
        Ok::<_, JoinError>(create_member(plan, attachment, identity, now)?)
    });
    let (member, services) = opened
        .map_err(|error| match error {
            StartError::Config(error) => JoinError::Unreadable { file: config.state_file(store::STATE), error },
            other => ConfigError::Engine(other.to_string()).into(),
        })??
        .into_parts();
    let (roster, driver) = attached.expect("the member was created");
    Ok((member, services, roster, driver))
}

fn create_member(
    plan: Plan,
    Attachment { links, buffer_size, process_id, reserved }: Attachment,
    identity: member::Identity,
    now: Duration,
) -> Result<Member, ConfigError> {
    let (list, used) = (NodeList::of(&plan.engine, &plan.ports), identity.ring_sequence);
    let identity = member::Identity { process_id, ..identity };
    let mut ring = member::Config::of(&plan.engine, None).without_quorum();
    ring.ring = ring.ring.fit_receive_buffer(buffer_size);
    let member = match links {
        None => Member::new(ring, identity, now),
        Some(links) => Member::over_links(ring, identity, Knet::with_ports(links, plan.ports, now), now),
    };
    let mut member = member.map_err(|error| ConfigError::Engine(error.to_string()))?;
    member.reserve_sequences(used, reserved);
    member.set_receive_buffer_size(buffer_size);
    member.introduce(list);
    member.with_links(now, Knet::follow_ports);
    member.with_links(now, Knet::detect_black_holes);
    member.diagnose_links();
    Ok(member)
}
