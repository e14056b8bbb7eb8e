//! Routes between the cores and [`Peers`], which speaks Pacemaker's protocol for them.

use super::Services;
use crate::context::Context;
use crate::membership::Regrouping;
use crate::peers::{Output, Peers, Standing};
use crate::request::Writer;
use cib_core::replica::MemberId;
use policy_core::coordinator::attributes::{self, Attributes};
use policy_core::coordinator::controller::{self, Controller, Receiver};
use std::time::Duration;

impl Services {
    pub(super) fn with_peers<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Peers, &Context<'_>, Standing<'_>) -> T,
    ) -> T {
        let standing = Standing { fencing: &self.fencing, fencer: &self.fencer, ending: self.ending };
        let result = input(&mut self.peers, &context!(self, now), standing);
        self.route(|it| it.peers.outbox(), |it, output| it.on_peers(now, output));
        result
    }

    fn on_peers(&mut self, now: Duration, output: Output) {
        let me = self.config.id;
        match output {
            Output::Ring(command) => self.outgoing.push(command),
            Output::Exit(code) => self.ending = Some(code),
            Output::Switch => self.switch_to_pacemaker(now),
            Output::Imitate(release, feature_set) => {
                self.replica.set_pacemaker_release(release);
                self.controller.set_beside_pacemaker(true, feature_set.clone());
                self.attributes.set_beside_pacemaker(true, feature_set);
            }
            Output::Drain => while self.pass(now) {},
            Output::Resume(step) => self.with_peers(now, |it, cx, standing| it.resume(cx, standing, step)),
            Output::Receive(from, envelope) => self.receive(now, from, envelope),
            Output::Unreadable(from, unread) => self.log_unreadable(from, unread),
            Output::Order(from, order) => self.controller.handle_message(now, from, Receiver::Node(me), order),
            Output::Synced(call, ok) => self.controller.handle_synced(now, call, ok),
            Output::RestartJoin => self.controller.restart_join(now),
            Output::Write(write) => self.write_cib(now, Writer::Nobody, &[write]),
            Output::Apply(from, client, request) => {
                let before = self.replica.cib().version();
                let result = self.replica.handle_shared(now, MemberId(from), &request);
                self.with_peers(now, |it, cx, _| it.handle_applied(cx, client, &request, before, result));
            }
            Output::Answer(call, result) => self.replica.answer_shared(call, result),
            Output::Copy(from, document) => self.replica.handle_copy(MemberId(from), document.map(|it| *it)),
            Output::RewriteAttributes => {
                self.attributes.handle_message(now, me, attributes::Message::Request(attributes::Request::Refresh))
            }
            Output::ElectAttributeWriter => self.attributes.call_election(now),
            Output::SyncFencing => self.fencer.synchronize(now),
            Output::FencersChanged => self.update_fencer_peers(now),
            Output::AttributeManagersChanged { joined, left } => {
                self.attributes.handle_group(now, &self.membership.with_names(&joined), &left)
            }
            Output::ControllersChanged { group, joined, left } => {
                self.membership.set_group(group);
                self.with_fencing(now, |it, _, _| it.handle_group(now, &joined, &left));
                self.update_failure_detection();
                self.update_disk_health(now);
                self.controller.handle_group(now, &[], &left);
                self.controller.handle_group(now, &joined, &[]);
            }
        }
    }

    pub(super) fn join_pacemaker_groups(&mut self, now: Duration) {
        self.controller.handle_formats(controller::Formats::default());
        self.with_peers(now, |it, cx, _| it.join_groups(cx));
    }

    /// Begins again as a node of Pacemaker's cluster, with cores that have seen no other group.
    fn switch_to_pacemaker(&mut self, now: Duration) {
        self.membership.set_group(Vec::new());
        self.replica.join_pacemaker();
        self.requests.forget_own_writes();
        let leaving = self.controller.status().shutting_down;
        self.syncing = None;
        self.controller = Controller::new(self.config.identity(), now);
        if self.peers.has_pacemaker_remote() {
            self.controller.enable_pacemaker_remote();
        }
        self.attributes = Attributes::new(self.config.id, &self.config.name, Duration::ZERO, now);
        self.controller.set_nodes(self.config.whole_cluster());
        self.controller.set_calendar(now, self.config.epoch + now, self.utc_offset);
        self.join_pacemaker_groups(now);
        self.controller.handle_cib(now, self.replica.cib().document(), &[], None);
        self.configure_fencer(now);
        self.membership.repeat_view();
        if !self.membership.is_changing() {
            self.show_view(now);
        }
        if leaving {
            self.controller.shutdown(now);
        }
    }

    /// The upgrade was confirmed: all cores continue in Metronome's own group.
    pub(super) fn leave_pacemaker(&mut self, now: Duration) {
        self.replica.leave_pacemaker();
        self.controller.set_beside_pacemaker(false, self.config.feature_set.clone());
        self.attributes.set_beside_pacemaker(false, self.config.feature_set.clone());
        self.begin_formats();
        let Regrouping { group, joined, left } = self.peers.leave(&context!(self, now));
        self.membership.set_group(group);
        self.notify_group_change(now, &joined, &left);
        self.begin_ownership_view();
        // As in a join ([PP-4.5]). Otherwise the next node that starts would make the cluster one of mixed versions.
        let feature_set = self.config.feature_set.to_string();
        let _ =
            self.attributes.request(attributes::Request::update("#feature-set", Some(&feature_set), &self.config.name));
        self.update_failure_detection();
    }

    /// Whether this node speaks Pacemaker's protocol: since it has met one of its nodes, and until the upgrade is
    /// confirmed.
    pub fn is_beside_pacemaker(&self) -> bool {
        self.replica.is_beside_pacemaker()
    }

    /// Lets this node join a Pacemaker whose release is [untried](cib_core::cib::peer::Release::is_untried).
    pub fn allow_untried_pacemaker(&mut self, may: bool) {
        self.peers.allow_untried(may);
    }

    /// Declares that the driver can connect to `pacemaker-remoted`. Call it before the first input. Without it, a node
    /// in a mixed cluster leaves remote nodes, guests and bundles to Pacemaker's nodes.
    pub fn enable_pacemaker_remote(&mut self) {
        self.peers.enable_pacemaker_remote();
        self.controller.enable_pacemaker_remote();
    }
}
