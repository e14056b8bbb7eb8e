//! The cluster node's side of connections to remote hosts: turns requests of the controller into messages, and answers
//! back.

use crate::inventory::{Observation, Resource};
use crate::remote::{FromRemote, Introduction, Later, ToRemote, Unread, decode, encode, pacemaker};
use crate::{Output, RemoteEvent, RemoteOutput, Services};
use policy_core::coordinator::controller::{AgentKey, RemoteCommand, RemoteInput};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The maximum number of kinds of unreadable messages that are logged for one host.
const MAX_KINDS: usize = 32;

/// What this node knows of the remote hosts that it is connected to.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemoteHosts(BTreeMap<String, RemoteHost>);

#[derive(Clone, Debug, Default)]
struct RemoteHost {
    introduction: Option<Introduction>,
    /// Its inventory, until its welcome follows.
    inventory: BTreeMap<String, Resource>,
    reported_unreadable: BTreeSet<Unread>,
}

impl RemoteHosts {
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    fn introduced(&mut self, name: &str, introduction: Introduction) {
        self.0.entry(name.to_owned()).or_default().introduction = Some(introduction);
    }

    fn runs_pacemaker(&self, name: &str) -> bool {
        let introduction = self.0.get(name).and_then(|host| host.introduction.as_ref());
        introduction.is_some_and(|introduction| introduction.release == pacemaker::DAEMON)
    }
}

impl Services {
    /// Declares that the driver can connect to `pacemaker-remoted`. Call it before the first input. Without it, a node
    /// in a mixed cluster leaves remote nodes, guests and bundles to Pacemaker's nodes.
    pub fn enable_pacemaker_remote(&mut self) {
        self.pacemaker_remote = true;
        self.controller.enable_pacemaker_remote();
    }

    /// Handles an event of a connection to a remote host.
    pub(crate) fn take_remote(&mut self, now: Duration, remote: &str, event: RemoteEvent) {
        let input = match event {
            RemoteEvent::Connected => {
                let take_over = self.taking_over.contains(remote);
                self.send_to_remote(remote, &ToRemote::Hello { take_over });
                let introduction = Later::Introduction(Introduction::here(Some(self.name())));
                self.send_to_remote(remote, &ToRemote::Later(introduction.encode()));
                None
            }
            RemoteEvent::Refused { bad_key } => Some(RemoteInput::Refused { bad_key }),
            RemoteEvent::Closed => {
                self.forget_remote(now, remote);
                Some(RemoteInput::Lost)
            }
            RemoteEvent::Message(bytes) => match decode(&bytes) {
                Ok(FromRemote::Welcome { uptime, next_call, standby }) => {
                    let before = self.remote_hosts.0.insert(remote.to_owned(), RemoteHost::default());
                    self.note_remote_connected(remote);
                    self.inherit_remote(now, remote, before.unwrap_or_default().inventory);
                    Some(RemoteInput::Connected { uptime, next_call, standby })
                }
                Ok(FromRemote::Pong) => Some(RemoteInput::Pong),
                Ok(FromRemote::TakenOver) => {
                    self.note_remote_disconnected(remote);
                    Some(RemoteInput::TakenOver)
                }
                Ok(FromRemote::Report { operation, report }) => {
                    let seen = Observation::of_remote(&operation, &report);
                    let report = self.observe(now, (Some(remote), operation.call), &seen, report);
                    report.map(|report| RemoteInput::Report { operation, report })
                }
                Ok(FromRemote::Agent(agent, meta)) => {
                    self.described_by.retain(|(_, asked)| *asked != agent);
                    match meta {
                        // That daemon withholds the output of an agent that also writes to standard error [PP-18.4].
                        None if self.remote_hosts.runs_pacemaker(remote) => self.ask_agent(now, agent, None),
                        meta => self.controller.handle_agent(now, agent, meta),
                    }
                    None
                }
                Ok(FromRemote::Later(named)) => {
                    match Later::decode(&named) {
                        Ok(Later::Introduction(introduction)) => {
                            if introduction.release == pacemaker::DAEMON
                                && let Some(timeout) =
                                    crate::watchdog::check_for_remote(&self.context(now), &self.fencer, remote)
                            {
                                self.send_to_remote(remote, &ToRemote::Later(Later::CheckWatchdog(timeout).encode()));
                            }
                            self.remote_hosts.introduced(remote, introduction);
                        }
                        Ok(Later::ToleratedTimeout(timeout)) => self.emit(crate::NodeEvent::tolerated(timeout, remote)),
                        // The driver logs it.
                        Ok(Later::Transcript(_)) => {}
                        Ok(Later::Inventory(all)) => {
                            self.remote_hosts.0.entry(remote.to_owned()).or_default().inventory = all
                        }
                        Ok(Later::CheckWatchdog(_) | Later::Entry(..)) => {}
                        Err(unread) => self.report_unreadable(remote, unread),
                    }
                    None
                }
                Err(unread) => {
                    self.report_unreadable(remote, unread);
                    None
                }
            },
        };
        if let Some(input) = input {
            self.controller.handle_remote(now, remote, input);
        }
    }

    /// The remote hosts that this node is connected to, by name, with their introductions; `None` for hosts of
    /// Metronome 0.1.0, which send none.
    pub fn remote_hosts(&self) -> impl Iterator<Item = (&str, Option<&Introduction>)> {
        self.remote_hosts.0.iter().map(|(name, host)| (name.as_str(), host.introduction.as_ref()))
    }

    /// Logs an unreadable message: once for each host and kind while the connection lasts.
    fn report_unreadable(&mut self, remote: &str, unread: Unread) {
        let host = self.remote_hosts.0.entry(remote.to_owned()).or_default();
        if host.reported_unreadable.len() < MAX_KINDS && host.reported_unreadable.insert(unread.clone()) {
            self.warn(format!("{remote} sent a message {unread}. It was ignored"));
        }
    }

    pub(crate) fn send_to_remote(&mut self, remote: &str, message: &ToRemote) {
        self.remote_output(remote, RemoteOutput::Send(encode(message)));
    }

    fn remote_output(&mut self, remote: &str, output: RemoteOutput) {
        self.output(Output::Remote { remote: remote.to_owned(), output });
    }

    pub(crate) fn command_remote(&mut self, now: Duration, remote: &str, command: RemoteCommand) {
        match command {
            RemoteCommand::Connect { address, port, take_over } => {
                if take_over {
                    self.taking_over.insert(remote.to_owned());
                } else {
                    self.taking_over.remove(remote);
                }
                self.remote_output(remote, RemoteOutput::Connect { address, port });
            }
            RemoteCommand::Ping => self.send_to_remote(remote, &ToRemote::Ping),
            RemoteCommand::Disconnect => {
                self.forget_remote(now, remote);
                self.remote_output(remote, RemoteOutput::Disconnect);
            }
        }
    }

    /// Asks an agent for its meta-data, on the host where its resource is to run.
    pub(crate) fn ask_agent(&mut self, now: Duration, agent: AgentKey, remote: Option<String>) {
        match remote {
            Some(remote) => {
                self.send_to_remote(&remote, &ToRemote::Describe(agent.clone()));
                self.described_by.push((remote, agent));
            }
            None => {
                let call = self.runs.describe(now, &agent);
                self.output(Output::Run(call));
            }
        }
    }

    /// A connection is gone: requests that went over it will not be answered.
    fn forget_remote(&mut self, now: Duration, remote: &str) {
        self.remote_hosts.0.remove(remote);
        self.note_remote_disconnected(remote);
        let asked = std::mem::take(&mut self.described_by);
        let (lost, kept): (Vec<_>, Vec<_>) = asked.into_iter().partition(|(by, _)| by == remote);
        self.described_by = kept;
        for (_, agent) in lost {
            self.controller.handle_agent(now, agent, None);
        }
    }
}
