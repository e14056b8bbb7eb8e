//! Builds the services from the files on disk.

use super::Services;
use crate::connections::Connections;
use crate::detection::Detection;
use crate::fencing::Fencing;
use crate::link::Link;
use crate::machines::Machines;
use crate::membership::Membership;
use crate::metadata_runs::MetadataRuns;
use crate::outgoing::Outgoing;
use crate::ownership::Ownership;
use crate::peers::Peers;
use crate::planning::Planning;
use crate::problems::Problems;
use crate::records::Records;
use crate::request::{OWN_CLIENT, Requests};
use crate::storage::durable::Storage;
use crate::upgrade::Members;
use crate::watchdog::Watchdog;
use crate::{NodeConfig, Stored, storage};
use agents::executor::{self, Executor};
use agents::fencer::{self, Fencer};
use cib_core::replica::store::Stored as CibFile;
use cib_core::replica::{self, MemberId, Replica};
use policy_core::coordinator::attributes::Attributes;
use policy_core::coordinator::controller::Controller;
use std::collections::VecDeque;
use std::time::Duration;

impl Services {
    /// Starts the services from the files on disk.
    pub(crate) fn new(
        config: NodeConfig,
        files: &[CibFile],
        stored: &Stored,
        releases: Members,
        now: Duration,
    ) -> Services {
        let replica_config = replica::Config::new(MemberId(config.id), &config.name)
            .with_incarnation(config.life)
            .with_own_clients(&[OWN_CLIENT])
            .with_quorum_for_configuration();
        let (mut replica, findings) = Replica::recover(replica_config, files, now);
        replica.protect_status();
        replica.identify(&config.cluster_name, config.seed);
        replica.set_nodes(config.whole_cluster().len());
        if config.emulates_pacemaker() {
            replica.handle_copy(MemberId(config.id), None);
        }
        let epoch = config.epoch;
        let options = executor::Options { epoch_at_origin: epoch.as_secs(), ..executor::Options::default() };
        let fencing =
            fencer::Options { epoch_at_origin: epoch.as_secs(), ..fencer::Options::new(&config.name, config.seed) };
        let leases = stored.file::<harness_ownership::leases::Stored>(storage::LEASES_FILE);
        let table = stored.file(storage::DECLARATIONS_FILE);
        let declarations = leases.clone().unwrap_or_default().merged(&table.clone().unwrap_or_default());
        let mut services = Services {
            controller: Controller::new(config.identity(), now),
            attributes: Attributes::new(config.id, &config.name, Duration::ZERO, now),
            executor: Executor::new(options),
            fencer: Fencer::new(fencing),
            fencing: Fencing::new(now),
            membership: Membership::new(&config, replica.cib().document()),
            replica,
            decode_cache: None,
            detection: Detection::default(),
            requests: Requests::default(),
            syncing: None,
            runs: MetadataRuns::default(),
            connections: Connections::default(),
            outgoing: Outgoing::new(&config),
            last_pass: Duration::ZERO,
            utc_offset: 0,
            cib_changes: 0,
            last_patch: None,
            ending: None,
            // With a damaged name, the copies of this node count as new.
            scores: crate::promotion::Scores::new(stored.file(storage::STORAGE_NAME_FILE).unwrap_or_default()),
            shutdown: Default::default(),
            forced_stop: Default::default(),
            wake: None,
            iterations: 0,
            planning: Planning::new(&config),
            news: None,
            alert_sentences: Default::default(),
            watchdog: Watchdog::new(config.id, declarations),
            machines: Machines::default(),
            link: Link::default(),
            ownership: Ownership::new(config.id, config.seed),
            releases,
            peers: Peers::default(),
            records: Records::default(),
            outputs: VecDeque::new(),
            storage: Storage::default(),
            problems: Problems::default(),
            work: None,
            config,
        };
        services.begin_formats();
        match (services.is_beside_pacemaker(), services.releases.confirmed()) {
            (false, _) => {}
            (true, 1) => services.join_pacemaker_groups(now),
            (true, _) => services.replica.leave_pacemaker(),
        }
        // A damaged history only proves nothing.
        let history = stored.file(storage::QUORUMS_FILE).unwrap_or_default();
        services.ownership.absences =
            crate::ownership::Absences::new(history, stored.sequence_on_disk(), stored.can_store());
        services.fencer.set_node_ids(services.names().clone());
        services.controller.set_nodes(services.config.whole_cluster());
        services.update_voters();
        let damaged = leases.err().into_iter().chain(table.err());
        damaged.chain(stored.complaints()).for_each(|error| services.call_attention(error));
        for finding in findings {
            services.emit(storage::event_of(&finding));
        }
        if services.config.totem.quorum.provider.is_none() {
            let text = "corosync.conf has no 'quorum { provider: corosync_votequorum }': this node never has quorum, \
                and starts no resources";
            services.call_attention(text);
        }
        services.controller.handle_cib(now, services.replica.cib().document(), &[], None);
        services.with_watchdog(now, Watchdog::assume_stored_attribute);
        services.configure_fencer(now);
        services.with_ownership(now, Ownership::configure);
        services.update_ownership_support();
        services
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Event, Node, Output};

    #[test]
    fn a_node_that_can_never_have_quorum_says_so() {
        let warnings = |quorum: &str| {
            let text = format!(
                "totem {{\n version: 2\n transport: udpu\n\
                 }}\n{quorum}nodelist {{\n node {{\n  ring0_addr: 10.0.0.1\n  nodeid: 1\n  name: n1\n }}\n\
                 }}\n"
            );
            let config = NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], &text, Duration::ZERO).unwrap();
            let mut node = Node::new(config, Stored::default(), Duration::ZERO).unwrap();
            let outputs = std::iter::from_fn(move || node.poll_output());
            outputs
                .filter(|o| matches!(o, Output::Event(Event::Warning(text)) if text.contains("corosync_votequorum")))
                .count()
        };
        assert_eq!(warnings(""), 1);
        assert_eq!(warnings("quorum {\n provider: corosync_votequorum\n}\n"), 0);
    }
}
