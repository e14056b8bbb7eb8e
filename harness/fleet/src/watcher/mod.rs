//! A read-only member. It is not in the ring, and replicates from a voting member over TCP.

pub(crate) mod channel;
pub(crate) mod listener;

use crate::config::member_list::Roster;
use crate::config::ring_config::Endpoint;
use crate::runtime::background::BackgroundTasks;
use crate::runtime::clock::{self, Clock};
use crate::runtime::engine::{Caller, Core, Handle, Input, Mailbox};
use crate::{Bytes, Config, JoinError, Outcome, Refusal, Trouble};
use channel::{Frame, HANDSHAKE_TIMEOUT, Reader, Writer, protocol_error};
use harness_drive::threads;
use std::collections::BTreeMap;
use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use totem_core::services::{self, Services};

/// The pause after all members were tried.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Starts a read-only member.
pub(super) fn open(config: &Config) -> Result<Handle, JoinError> {
    let mut settings = crate::services_config(config).in_memory();
    (settings.read_only, settings.recall) = (true, 0);
    let identity = services::Identity::new(Config::number(&config.name), 0);
    let mut services = Services::new(settings, identity, clock::now())
        .map_err(|error| crate::ConfigError::Engine(error.to_string()))?;
    services.watch(Roster::prefix(), None);
    let roster = Roster::new(config, BTreeMap::new(), &services)?;
    let (mut core, shared) = Core::new(services, roster, Clock::System);
    let ((sender, inputs), (end, ended), (upstream, callers)) = (mpsc::channel(), mpsc::channel(), unbounded_channel());
    let mailbox = Mailbox::new(sender, shared);
    core.upstream = Some(upstream);
    let tasks = BackgroundTasks::start(vec![Box::pin(watch(mailbox.clone(), callers))])?;
    let thread = threads::spawn("fleet-state", move || {
        serve(&mut core, &inputs);
        drop(tasks);
        core.end();
        drop::<mpsc::Sender<()>>(end);
    })?;
    Ok(Handle::new(mailbox, ended, thread.thread().id()))
}

/// Its event loop.
fn serve(core: &mut Core, inputs: &mpsc::Receiver<Input>) {
    while !core.has_left() {
        let due = core.next_timer().into_iter().fold(core.monitor.due, Ord::min);
        match inputs.recv_timeout(due.saturating_sub(clock::now())) {
            Ok(Input::Command(command)) => command(core),
            Ok(Input::Request(request, caller)) => core.request(request, caller),
            Ok(_) | Err(RecvTimeoutError::Disconnected) => core.leave(None),
            Err(RecvTimeoutError::Timeout) => {}
        }
        core.services.handle_timeout(clock::now());
        while let Some(output) = core.services.poll_output() {
            core.take_output(output);
        }
        core.ring_commands.clear();
        core.publish(clock::now());
    }
}

fn is_unfed(trouble: &Trouble) -> bool {
    matches!(trouble, Trouble::Unfed { .. })
}

/// Follows a member, and fails over to the next, forever.
async fn watch(mailbox: Mailbox, mut callers: UnboundedReceiver<Caller>) {
    let mut troubles = BTreeMap::new();
    loop {
        let roster = mailbox.roster();
        let mut members: Vec<_> = roster.configured.iter().collect();
        // Spread the watchers over the members by the hash of their names.
        let first = Config::number(&roster.config.name).0 as usize % members.len().max(1);
        members.rotate_left(first);
        for (member, endpoints) in members {
            let ended = match find(member, &endpoints[0], &roster.config).await {
                Ok((reader, writer)) => follow(reader, writer, &mailbox, &mut callers).await,
                Err(error) => error,
            };
            // Not a failure: it reconnects to get a snapshot of the states that it has not registered.
            if ended.kind() == io::ErrorKind::Interrupted {
                continue;
            }
            if mailbox.shared.can_act() {
                troubles.clear();
            }
            troubles.insert(member.clone(), Trouble::Unfed { member: member.clone(), reason: reason(&ended) });
            let all: Vec<_> = troubles.values().cloned().collect();
            let unfed = mailbox.call(move |core| {
                core.services.handle_unfed();
                core.set_issues(is_unfed, all);
            });
            unfed.await;
        }
        while let Ok(caller) = callers.try_recv() {
            let _ = caller.send(Outcome::Refused(Refusal::NoMajority));
        }
        sleep(RETRY_INTERVAL).await;
    }
}

fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "it does not run, or its Config has no .watchers(...)".to_owned(),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => "it has closed the connection".to_owned(),
        io::ErrorKind::TimedOut => "it does not answer".to_owned(),
        _ => error.to_string(),
    }
}

/// Connects to a member, trying each address of its host name.
async fn find(member: &str, endpoint: &Endpoint, config: &Config) -> io::Result<(Reader, Writer)> {
    let unresolved = |reason| io::Error::other(format!("'{}' does not resolve: {reason}", endpoint.host));
    let mut last = io::Error::other(format!("it is not at {endpoint}"));
    for address in endpoint.look_up(config).await.map_err(unresolved)? {
        match channel::connect(address, config).await {
            Ok((name, reader, writer)) if name == member => return Ok((reader, writer)),
            Ok(_) => {}
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Follows a member, and returns the error that ended the connection.
async fn follow(
    reader: Reader,
    writer: Writer,
    mailbox: &Mailbox,
    callers: &mut UnboundedReceiver<Caller>,
) -> io::Error {
    let (sent, waiting) = unbounded_channel();
    let ended = tokio::select! {
        ended = send_requests(writer, mailbox, callers, sent) => ended,
        ended = listen(reader, mailbox, waiting) => ended,
    };
    ended.err().unwrap_or_else(|| io::Error::other("this member has left"))
}

async fn send_requests(
    mut writer: Writer,
    mailbox: &Mailbox,
    callers: &mut UnboundedReceiver<Caller>,
    sent: UnboundedSender<(Vec<Caller>, oneshot::Sender<()>)>,
) -> io::Result<()> {
    let Some(bookmark) = mailbox.call(|core| core.services.bookmark()).await else { return Ok(()) };
    writer.write(Frame::From(bookmark)).await?;
    // One barrier is in flight at a time. It covers only callers that asked before it was sent: a later caller could
    // miss a write that was committed in between.
    let mut all = Vec::new();
    while callers.recv_many(&mut all, usize::MAX).await > 0 {
        let (answer, answered) = oneshot::channel();
        // Before the frame, whose answer would otherwise find no callers.
        let _ = sent.send((std::mem::take(&mut all), answer));
        writer.write(Frame::Current).await?;
        let _ = answered.await;
    }
    Ok(())
}

async fn listen(
    mut reader: Reader,
    mailbox: &Mailbox,
    mut waiting: UnboundedReceiver<(Vec<Caller>, oneshot::Sender<()>)>,
) -> io::Result<()> {
    // Long enough for a membership change.
    let suspect_after = HANDSHAKE_TIMEOUT + mailbox.roster().config.suspect_after * 4;
    let connected = clock::now();
    loop {
        match timeout(suspect_after, reader.read()).await?? {
            Frame::Chunk(records, complete) => {
                let taken = mailbox.call(move |core| {
                    core.set_issues(is_unfed, []);
                    core.services.handle_feed(clock::now(), records, complete).map(|()| core.services.needs_snapshot())
                });
                let needs_snapshot = taken.await.transpose().map_err(io::Error::other)? == Some(true);
                // Not right after connecting, because the member's own log may be just as long, nor while a barrier is
                // pending.
                if complete && needs_snapshot && clock::now() > connected + HANDSHAKE_TIMEOUT && waiting.is_empty() {
                    return Err(io::ErrorKind::Interrupted.into());
                }
            }
            Frame::Current => {
                debug_assert!(waiting.len() <= 1, "several barriers are in flight");
                let at = mailbox.call(|core| core.services.position()).await.unwrap_or_default();
                for caller in waiting.try_recv().map_err(|_| protocol_error())?.0 {
                    let _ = caller.send(Outcome::Done { at, reply: Bytes::new() });
                }
            }
            Frame::Refused(why) => return Err(io::Error::other(why)),
            Frame::Name(_) | Frame::From(_) => return Err(protocol_error()),
        }
    }
}
