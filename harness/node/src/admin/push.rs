//! The tool's side of a push.

use super::{Content, MAX_FILE_SIZE, ROLLBACK_TIMEOUT, Request, Responses, Step};
use std::io;
use std::time::Duration;

/// How long new links and keys may take to work everywhere. Status requests do not restart the participants'
/// [`ROLLBACK_TIMEOUT`], so this has to be well below it.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(15);
const VERIFY_INTERVAL: Duration = Duration::from_millis(200);

/// Why a file or key has not reached all members.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PushError {
    /// The tool's own node has refused a call, or has not answered.
    #[error(transparent)]
    Call(#[from] io::Error),
    /// These members have no server.
    #[error(
        "only a ring member runs on {}: copy the file by hand (then `corosync-cfgtool -R`, if \
         the ring reads it)",
        .0.join(", ")
    )]
    Unsupported(Vec<String>),
    /// Members have reported these problems.
    #[error("{}", .0.join("\n"))]
    Members(Vec<String>),
    /// The participant with this id is gone.
    #[error("node {0} has left the ring")]
    Left(u32),
    /// A participant has lost the change.
    #[error("a node was restarted, or has timed out")]
    Restarted,
    /// The file is larger than [`MAX_FILE_SIZE`].
    #[error("the ring carries files of at most {} MiB", MAX_FILE_SIZE >> 20)]
    TooLarge,
    /// The file would expose its key.
    #[error("the file contains the key, and the ring is not encrypted. `crm --force` sends it in cleartext")]
    InlineKey,
    /// A new key would be exposed.
    #[error(
        "the ring is not encrypted, so it cannot carry a key: copy one to all nodes by hand, then `crm corosync push`"
    )]
    Unencrypted,
    /// These nodes do not run, and would miss the new key.
    #[error(
        "{} would be locked out: start all nodes first, or use --force and copy the key there by hand",
        .0.join(", ")
    )]
    LockedOut(Vec<String>),
    /// The change was aborted before any file was written.
    #[error("{0}\nNothing was changed.")]
    Rejected(Box<PushError>),
    /// All participants have rolled back.
    #[error(
        "{cause}\nAll nodes have rolled back.{}",
        if *saved { " The file that was tried is kept as corosync.conf.failed." } else { "" }
    )]
    RolledBack {
        /// Why.
        cause: Box<PushError>,
        /// Whether there is a `corosync.conf.failed`.
        saved: bool,
    },
    /// The abort has not reached all participants.
    #[error(
        "{cause}\n{abort}\nNodes roll back automatically within {} s, or at their next start. \
         Then compare with `crm corosync diff`.",
        ROLLBACK_TIMEOUT.as_secs()
    )]
    RollbackPending {
        /// Why the change was aborted.
        cause: Box<PushError>,
        /// Why the abort has failed.
        abort: Box<PushError>,
    },
    /// Not all participants have acknowledged the commit, so they may end with different files.
    #[error("{0}\nThe others keep the change: compare with `crm corosync diff`.")]
    InDoubt(Box<PushError>),
    /// Not all participants have acknowledged the commit of a key.
    #[error(
        "{0}\nNodes that revert to the old key are locked out, at their next start at the latest: wait a minute, \
         then make sure that all have the same key file."
    )]
    KeyInDoubt(Box<PushError>),
}

/// The result of a successful push.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pushed {
    /// The nodes that have committed the change.
    pub nodes: Vec<String>,
    /// Listed nodes that are not in the ring, and have not got it.
    pub absent: Vec<String>,
    /// Warnings for the administrator.
    pub remarks: Vec<String>,
}

/// What the driver of a [`Push`] has to do.
#[derive(Debug)]
#[non_exhaustive]
pub enum PushOutput {
    /// Call the local [`Server`](super::Server) with these nodes, and pass the result to [`Push::handle_reply`].
    Call(Vec<String>, Request),
    /// The push has ended.
    Done(Result<Pushed, PushError>),
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Discovering,
    Preparing,
    Writing,
    Reloading,
    Verifying {
        deadline: Duration,
    },
    Committing(Pushed),
    Aborting {
        cause: Box<PushError>,
        written: bool,
    },
    Done,
}

/// Coordinates one change of `corosync.conf` or the key. See the [module](super) for the protocol.
#[derive(Debug)]
pub struct Push {
    id: u64,
    conf: Option<Content>,
    key: Option<Content>,
    force: bool,
    nodes_are_stopped: bool,
    reload: bool,
    nodes: Vec<String>,
    state: State,
    /// The responses to [`Request::Prepare`].
    prepared: Responses,
    retry_at: Option<Duration>,
    output: Option<PushOutput>,
}

impl Push {
    /// Pushes a `corosync.conf` to all running nodes. If `nodes` are named, only they write it, and none reloads.
    /// `id` must be random. `force` accepts a file that is unsafe, costs quorum or exposes its key.
    pub fn conf(id: u64, conf: Content, nodes: &[String], force: bool) -> Push {
        Push { conf: Some(conf), ..Push::new(id, nodes, force) }
    }

    /// Replaces the key of the ring. `id` must be random. `force` accepts that nodes which do not run are locked out.
    pub fn key(id: u64, key: Content, force: bool) -> Push {
        Push { key: Some(key), ..Push::new(id, &[], force) }
    }

    /// The caller vouches that the nodes which the file adds or removes do not run, so that they are in no quorum.
    #[must_use]
    pub fn assuming_stopped_nodes(self) -> Push {
        Push { nodes_are_stopped: true, ..self }
    }

    fn new(id: u64, nodes: &[String], force: bool) -> Push {
        let (conf, key, state, prepared, retry_at) = Default::default();
        let output = Some(PushOutput::Call(nodes.to_vec(), Request::Status));
        Push {
            id,
            conf,
            key,
            force,
            nodes_are_stopped: false,
            reload: nodes.is_empty(),
            nodes: nodes.to_vec(),
            state,
            prepared,
            retry_at,
            output,
        }
    }

    /// Takes the result of the last call.
    pub fn handle_reply(&mut self, now: Duration, reply: Result<Responses, PushError>) {
        let reply = match self.state {
            State::Verifying { .. } => reply,
            _ => reply.and_then(|responses| responses.require_all(&self.nodes)),
        };
        match (std::mem::replace(&mut self.state, State::Done), reply) {
            (State::Discovering, reply) => match reply.and_then(|ring| self.check_ring(ring)) {
                Ok(ids) => self.prepare(&ids),
                Err(error) => self.finish(Err(error)),
            },
            (State::Preparing, reply) => match reply.and_then(|responses| self.check_prepared(responses)) {
                Ok(()) => self.step(Step::Write, State::Writing),
                Err(cause) => self.step(Step::Abort, State::Aborting { cause: cause.into(), written: false }),
            },
            (State::Writing, Ok(_)) if self.reload => self.step(Step::Reload, State::Reloading),
            (State::Writing, Ok(responses)) => self.commit(responses),
            (State::Reloading, Ok(_)) => {
                self.state = State::Verifying { deadline: now + VERIFY_TIMEOUT };
                self.request_status();
            }
            (State::Verifying { deadline }, Ok(responses)) => self.verify(now, deadline, responses),
            (State::Writing | State::Reloading | State::Verifying { .. }, Err(cause)) => self.abort(cause),
            (State::Committing(pushed), Ok(_)) => self.finish(Ok(pushed)),
            // Too late for an abort: those that have committed have no undo record any more.
            (State::Committing(_), Err(cause)) => self.finish(Err(match self.key {
                Some(_) => PushError::KeyInDoubt(cause.into()),
                None => PushError::InDoubt(cause.into()),
            })),
            (State::Aborting { cause, written }, reply) => self.finish(Err(match reply {
                Ok(_) if written => PushError::RolledBack { cause, saved: self.conf.is_some() },
                Ok(_) => PushError::Rejected(cause),
                Err(abort) => PushError::RollbackPending { cause, abort: abort.into() },
            })),
            (State::Done, _) => {}
        }
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.retry_at.take_if(|at| *at <= now).is_some() {
            self.request_status();
        }
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<PushOutput> {
        self.output.take()
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.retry_at
    }

    /// Returns the participants, if the change may be sent over this ring.
    fn check_ring(&self, ring: Responses) -> Result<Vec<u32>, PushError> {
        match &self.conf {
            Some(conf) if conf.bytes.len() as u64 > MAX_FILE_SIZE => Err(PushError::TooLarge),
            Some(conf) if conf.holds_key() && !ring.encrypted && !self.force => Err(PushError::InlineKey),
            None if !ring.encrypted => Err(PushError::Unencrypted),
            None if !ring.absent.is_empty() && !self.force => Err(PushError::LockedOut(ring.absent)),
            _ => Ok(ring.asked),
        }
    }

    fn prepare(&mut self, participants: &[u32]) {
        // By id from here on, because the change may rename nodes.
        self.nodes = participants.iter().map(u32::to_string).collect();
        self.call(
            Request::Prepare { change: self.id, conf: self.conf.clone(), key: self.key.clone() },
            State::Preparing,
        );
    }

    fn check_prepared(&mut self, responses: Responses) -> Result<(), PushError> {
        let own = responses.get(&responses.here);
        // A new key adds no risk to those of the configuration in use.
        let accepts_risks = self.force || self.conf.is_none();
        let problems = responses.lines(|_, response| {
            let averted = response.risk_unless_stopped.filter(|_| self.nodes_are_stopped);
            let risks = response.risks.iter().enumerate().filter(|&(at, _)| !accepts_risks && Some(at) != averted);
            let risks = risks.map(|(_, risk)| format!("{risk} (or use --force)"));
            let other_key = own.is_some_and(|own| own.key_digest != response.key_digest);
            risks.chain(other_key.then(|| format!("the key file differs from that of {}", responses.here))).collect()
        });
        self.prepared = responses;
        if problems.is_empty() { Ok(()) } else { Err(PushError::Members(problems)) }
    }

    fn request_status(&mut self) {
        // All are asked, to learn which nodes of the new list are absent.
        self.output = Some(PushOutput::Call(Vec::new(), Request::Status));
    }

    /// Commits once everything works, except links that were down before the change.
    fn verify(&mut self, now: Duration, deadline: Duration, responses: Responses) {
        if let Some(id) = self.prepared.asked.iter().find(|id| !responses.asked.contains(id)) {
            return self.abort(PushError::Left(*id));
        }
        let problems = responses.lines(|name, response| {
            let is_new = |link: &&String| self.prepared.get(name).is_none_or(|old| !old.links_down.contains(link));
            let key = response.old_key.then(|| "the key rotation has not finished".to_owned());
            response.links_down.iter().filter(is_new).cloned().chain(key).collect()
        });
        let holders = |all: &Responses| all.by_name.values().flatten().filter(|it| it.change == Some(self.id)).count();
        if !problems.is_empty() && now < deadline {
            (self.state, self.retry_at) = (State::Verifying { deadline }, Some(now + VERIFY_INTERVAL));
        } else if !problems.is_empty() {
            self.abort(PushError::Members(problems));
        } else if holders(&responses) < holders(&self.prepared) {
            // A node that restarts quickly never seems to leave, and looks healthy with its old files. Only the others
            // would commit. They are counted, because their names may have changed.
            self.abort(PushError::Restarted);
        } else {
            self.commit(responses);
        }
    }

    fn commit(&mut self, last: Responses) {
        let mut remarks = self.prepared.lines(|_, response| response.remarks.clone());
        remarks.extend(last.lines(|_, response| response.links_down.clone()));
        let nodes = self.prepared.by_name.keys().cloned().collect();
        self.step(Step::Commit, State::Committing(Pushed { nodes, absent: last.absent, remarks }));
    }

    fn abort(&mut self, cause: PushError) {
        self.step(Step::Abort, State::Aborting { cause: cause.into(), written: true });
    }

    fn step(&mut self, step: Step, next: State) {
        self.call(Request::Step { change: self.id, step }, next);
    }

    fn call(&mut self, request: Request, next: State) {
        (self.state, self.output) = (next, Some(PushOutput::Call(self.nodes.clone(), request)));
    }

    fn finish(&mut self, result: Result<Pushed, PushError>) {
        self.output = Some(PushOutput::Done(result));
    }
}
