//! The cluster node's side of connections to remote hosts: turns requests of the controller into messages, and answers
//! back.

use crate::inventory::Resource;
use crate::outbox::Outbox;
use crate::remote::{FromRemote, Introduction, Later, ToRemote, Unread, decode, encode, pacemaker};
use crate::risks::units::ByMachine;
use crate::{NodeEvent, RemoteEvent, RemoteOutput};
use policy_core::coordinator::controller::{AgentKey, AgentMeta, Operation, RemoteCommand, RemoteInput, Report};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of kinds of unreadable messages that are logged for one host.
const MAX_KINDS: usize = 32;

/// The connections of this node. The outputs of each input concern the host that the input names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connections {
    hosts: BTreeMap<String, RemoteHost>,
    /// Remote nodes whose connection this node takes over from another one.
    taking_over: BTreeSet<String>,
    /// Agents that were asked for their meta-data over a connection.
    described_by: Vec<(String, AgentKey)>,
    enabled_units: Arc<ByMachine>,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug, Default)]
struct RemoteHost {
    introduction: Option<Introduction>,
    /// Its inventory, until its welcome follows.
    inventory: Option<BTreeMap<String, Resource>>,
    is_incomplete: bool,
    has_sent_inventory: bool,
    reported_unreadable: BTreeSet<Unread>,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    Driver(RemoteOutput),
    Controller(RemoteInput),
    /// The host has accepted the connection, and has this inventory. `pacemaker-remoted` has none.
    Connected {
        inventory: Option<BTreeMap<String, Resource>>,
        /// Whether nothing else can be active there.
        is_complete: bool,
        is_handed_over: bool,
    },
    /// No result will come any more.
    Disconnected,
    /// An operation has ended there.
    Result(Box<Operation>, Report),
    /// The meta-data of an agent, if there is any.
    Agent(AgentKey, Option<AgentMeta>),
    /// The agent on this machine has to be asked instead.
    DescribeHere(AgentKey),
    /// The host runs `pacemaker-remoted`.
    FoundPacemaker,
}

impl Connections {
    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    /// The connected hosts with their introductions; `None` until a host has sent one.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = (&str, Option<&Introduction>)> {
        self.hosts.iter().map(|(name, host)| (name.as_str(), host.introduction.as_ref()))
    }

    pub(crate) fn enabled_units(&self) -> &Arc<ByMachine> {
        &self.enabled_units
    }

    pub(crate) fn contains(&self, remote: &str) -> bool {
        self.hosts.contains_key(remote)
    }

    /// Handles an event of a connection of the node `me`.
    pub(crate) fn handle_event(&mut self, me: &str, remote: &str, event: RemoteEvent) {
        match event {
            RemoteEvent::Connected => {
                self.send(&ToRemote::Hello { take_over: self.taking_over.contains(remote) });
                self.send(&ToRemote::Later(Later::Introduction(Introduction::here(Some(me))).encode()));
            }
            RemoteEvent::Refused { bad_key } => self.outbox.push(Output::Controller(RemoteInput::Refused { bad_key })),
            RemoteEvent::Closed => {
                self.forget(remote);
                self.outbox.push(Output::Controller(RemoteInput::Lost));
            }
            RemoteEvent::Message(bytes) => match decode(&bytes) {
                Ok(message) => self.handle_message(remote, message),
                Err(unread) => self.report_unreadable(remote, unread),
            },
        }
    }

    fn handle_message(&mut self, remote: &str, message: FromRemote) {
        match message {
            FromRemote::Welcome { uptime, next_call, standby } => {
                let RemoteHost { inventory, is_incomplete, .. } = self.hosts.remove(remote).unwrap_or_default();
                let is_complete = inventory.is_some() && !is_incomplete;
                let host = RemoteHost { has_sent_inventory: inventory.is_some(), ..RemoteHost::default() };
                self.hosts.insert(remote.to_owned(), host);
                // The claims of the host come first: the controller may send it operations at once.
                self.outbox.push(Output::Connected {
                    inventory,
                    is_complete,
                    is_handed_over: self.taking_over.contains(remote),
                });
                self.outbox.push(Output::Controller(RemoteInput::Connected { uptime, next_call, standby }));
            }
            FromRemote::Pong => self.outbox.push(Output::Controller(RemoteInput::Pong)),
            FromRemote::TakenOver => {
                self.outbox.push(Output::Disconnected);
                self.outbox.push(Output::Controller(RemoteInput::TakenOver));
            }
            FromRemote::Report { operation, report } => self.outbox.push(Output::Result(operation, report)),
            FromRemote::Agent(agent, meta) => {
                self.described_by.retain(|(_, asked)| *asked != agent);
                // That daemon withholds the output of an agent that also writes to standard error [PP-18.4].
                let is_withheld = meta.is_none() && self.runs_pacemaker(remote);
                self.outbox.push(if is_withheld { Output::DescribeHere(agent) } else { Output::Agent(agent, meta) });
            }
            FromRemote::Later(named) => match Later::decode(&named) {
                Ok(Later::Introduction(introduction)) => {
                    self.hosts.entry(remote.to_owned()).or_default().introduction = Some(introduction);
                    if self.runs_pacemaker(remote) {
                        self.outbox.push(Output::FoundPacemaker);
                    } else if !self.hosts[remote].has_sent_inventory {
                        // This node has taken the host over already, so a refusal would get it fenced.
                        let text = format!("{remote} cannot report what runs there: upgrade it to 0.6.0 first");
                        self.outbox.emit(NodeEvent::Attention(text));
                    }
                }
                Ok(Later::ToleratedTimeout(timeout)) => self.outbox.emit(NodeEvent::tolerated(timeout, remote)),
                // The driver logs it.
                Ok(Later::Transcript(_)) => {}
                Ok(Later::Inventory(all)) => self.hosts.entry(remote.to_owned()).or_default().inventory = Some(all),
                Ok(Later::IncompleteInventory) => self.hosts.entry(remote.to_owned()).or_default().is_incomplete = true,
                Ok(Later::EnabledUnits(all)) => {
                    _ = Arc::make_mut(&mut self.enabled_units).insert(remote.to_owned(), all)
                }
                Ok(Later::CheckWatchdog(_) | Later::Entry(..)) => {}
                Err(unread) => self.report_unreadable(remote, unread),
            },
        }
    }

    fn runs_pacemaker(&self, remote: &str) -> bool {
        let introduction = self.hosts.get(remote).and_then(|host| host.introduction.as_ref());
        introduction.is_some_and(|introduction| introduction.release == pacemaker::DAEMON)
    }

    /// Logs an unreadable message: once for each host and kind while the connection lasts.
    fn report_unreadable(&mut self, remote: &str, unread: Unread) {
        let reported = &mut self.hosts.entry(remote.to_owned()).or_default().reported_unreadable;
        debug_assert!(reported.len() <= MAX_KINDS);
        if reported.len() < MAX_KINDS && reported.insert(unread.clone()) {
            self.outbox.warn(format!("{remote} sent a message {unread}. It was ignored"));
        }
    }

    pub(crate) fn send(&mut self, message: &ToRemote) {
        self.outbox.push(Output::Driver(RemoteOutput::Send(encode(message))));
    }

    pub(crate) fn handle_command(&mut self, remote: &str, command: RemoteCommand) {
        match command {
            RemoteCommand::Connect { address, port, take_over } => {
                if take_over {
                    self.taking_over.insert(remote.to_owned());
                } else {
                    self.taking_over.remove(remote);
                }
                self.outbox.push(Output::Driver(RemoteOutput::Connect { address, port }));
            }
            RemoteCommand::Ping => self.send(&ToRemote::Ping),
            RemoteCommand::Disconnect => {
                self.forget(remote);
                self.outbox.push(Output::Driver(RemoteOutput::Disconnect));
            }
        }
    }

    /// Asks an agent on a host for its meta-data.
    pub(crate) fn describe(&mut self, remote: &str, agent: AgentKey) {
        self.send(&ToRemote::Describe(agent.clone()));
        self.described_by.push((remote.to_owned(), agent));
    }

    /// A connection is gone: requests that went over it will not be answered.
    fn forget(&mut self, remote: &str) {
        self.hosts.remove(remote);
        Arc::make_mut(&mut self.enabled_units).remove(remote);
        self.outbox.push(Output::Disconnected);
        for (_, agent) in self.described_by.extract_if(.., |(by, _)| by == remote) {
            self.outbox.push(Output::Agent(agent, None));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_without_an_inventory_is_named_and_stays_connected() {
        for sends_inventory in [false, true] {
            let mut connections = Connections::default();
            let inventory = sends_inventory.then(|| FromRemote::Later(Later::Inventory(BTreeMap::new()).encode()));
            let welcome = FromRemote::Welcome { uptime: Default::default(), next_call: 1, standby: None };
            let introduction = FromRemote::Later(Later::Introduction(Introduction::here(None)).encode());
            inventory.into_iter().chain([welcome, introduction]).for_each(|it| connections.handle_message("far", it));
            let outputs = format!("{:?}", connections.outbox);
            assert!(outputs.contains("Connected") && !outputs.contains("Disconnect"), "{outputs}");
            assert_eq!(outputs.contains("upgrade it to 0.6.0 first"), !sends_inventory, "{outputs}");
        }
    }

    #[test]
    fn a_lost_connection_answers_the_questions_that_went_over_it() {
        let mut connections = Connections::default();
        connections.describe("far", ("ocf".into(), "heartbeat".into(), "Dummy".into()));
        connections.handle_event("n1", "far", RemoteEvent::Closed);
        std::assert_matches!(
            connections.outbox.take()[..],
            [Output::Driver(_), Output::Disconnected, Output::Agent(_, None), Output::Controller(RemoteInput::Lost)]
        );
    }
}
