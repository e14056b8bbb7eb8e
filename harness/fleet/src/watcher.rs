//! A read-only member. It is not in the ring, and replicates from a voting member over TCP.

use super::channel::{self, Frame, GREETING, Reader, Writer, foreign};
use super::clock::{self, Clock};
use super::engine::{Core, Input, Line, Post};
use super::errands::Errands;
use super::plan::Endpoint;
use super::roster::Roster;
use super::{Bytes, Config, JoinError, Outcome, Refusal, Trouble};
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
const AGAIN: Duration = Duration::from_millis(500);

/// The reply channel of a request.
pub(super) type Asker = oneshot::Sender<Outcome>;

/// Starts a read-only member.
pub(super) fn open(config: &Config) -> Result<Line, JoinError> {
    let mut wants = super::services_config(config);
    (wants.read_only, wants.recall) = (true, 0);
    let identity = services::Identity::new(Config::number(&config.name), 0);
    let mut services =
        Services::new(wants, identity, clock::now()).map_err(|error| JoinError::State(error.to_string()))?;
    services.watch(Roster::prefix(), None);
    let roster = Roster::new(config, BTreeMap::new(), &services)?;
    let (mut core, shared) = Core::new(services, roster, Clock::Machine);
    let ((tell, inputs), (end, ended), (upstream, askers)) = (mpsc::channel(), mpsc::channel(), unbounded_channel());
    let post = Post::new(tell, shared);
    core.upstream = Some(upstream);
    let errands = Errands::start(vec![Box::pin(watch(post.clone(), askers))])?;
    let thread = threads::spawn("fleet-state", move || {
        serve(&mut core, &inputs);
        drop(errands);
        core.end();
        drop::<mpsc::Sender<()>>(end);
    })?;
    Ok(Line::new(post, ended, thread.thread().id()))
}

/// Its event loop.
fn serve(core: &mut Core, inputs: &mpsc::Receiver<Input>) {
    while !core.is_gone() {
        match inputs.recv_timeout(core.review.due.saturating_sub(clock::now())) {
            Ok(Input::Wish(wish)) => wish(core),
            Ok(Input::Request(request, asker)) => core.request(request, asker),
            Ok(_) | Err(RecvTimeoutError::Disconnected) => core.leave(None),
            Err(RecvTimeoutError::Timeout) => {}
        }
        core.with_services(|services| services.handle_timeout(clock::now()));
        while let Some(output) = core.with_services(Services::poll_output) {
            core.take_output(output);
        }
        core.orders.clear();
        core.publish(clock::now());
    }
}

fn is_unfed(trouble: &Trouble) -> bool {
    matches!(trouble, Trouble::Unfed { .. })
}

/// Follows a member, and fails over to the next, forever.
async fn watch(post: Post, mut askers: UnboundedReceiver<Asker>) {
    let mut troubles = BTreeMap::new();
    loop {
        let roster = post.roster();
        let mut members: Vec<_> = roster.written.iter().collect();
        // Spread the watchers over the members by the hash of their names.
        let first = Config::number(&roster.config.name).0 as usize % members.len().max(1);
        members.rotate_left(first);
        for (member, endpoints) in members {
            let ended = match find(member, &endpoints[0], &roster.config).await {
                Ok((reader, writer)) => follow(reader, writer, &post, &mut askers).await,
                Err(error) => error,
            };
            // Not a failure: it reconnects to get a snapshot of the states that it has not registered.
            if ended.kind() == io::ErrorKind::Interrupted {
                continue;
            }
            if post.shared.can_act() {
                troubles.clear();
            }
            troubles.insert(member.clone(), Trouble::Unfed { member: member.clone(), reason: reason(&ended) });
            let all: Vec<_> = troubles.values().cloned().collect();
            let unfed = post.ask(move |core| {
                core.with_services(Services::handle_unfed);
                core.set_troubles(is_unfed, all);
            });
            unfed.await;
        }
        while let Ok(asker) = askers.try_recv() {
            let _ = asker.send(Outcome::Refused(Refusal::NoMajority));
        }
        sleep(AGAIN).await;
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
        match channel::call(address, config).await {
            Ok((name, reader, writer)) if name == member => return Ok((reader, writer)),
            Ok(_) => {}
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Follows a member, and returns the error that ended the connection.
async fn follow(reader: Reader, writer: Writer, post: &Post, askers: &mut UnboundedReceiver<Asker>) -> io::Error {
    let (sent, waiting) = unbounded_channel();
    let ended = tokio::select! {
        ended = speak(writer, post, askers, sent) => ended,
        ended = listen(reader, post, waiting) => ended,
    };
    ended.err().unwrap_or_else(|| io::Error::other("this member has left"))
}

async fn speak(
    mut writer: Writer,
    post: &Post,
    askers: &mut UnboundedReceiver<Asker>,
    sent: UnboundedSender<(Vec<Asker>, oneshot::Sender<()>)>,
) -> io::Result<()> {
    let Some(bookmark) = post.ask(|core| core.services().bookmark()).await else { return Ok(()) };
    writer.write(Frame::From(bookmark)).await?;
    // One barrier is in flight at a time. It covers only callers that asked before it was sent: a later caller could
    // miss a write that was committed in between.
    let mut all = Vec::new();
    while askers.recv_many(&mut all, usize::MAX).await > 0 {
        let (answer, answered) = oneshot::channel();
        let _ = sent.send((std::mem::take(&mut all), answer));
        writer.write(Frame::Current).await?;
        let _ = answered.await;
    }
    Ok(())
}

async fn listen(
    mut reader: Reader,
    post: &Post,
    mut waiting: UnboundedReceiver<(Vec<Asker>, oneshot::Sender<()>)>,
) -> io::Result<()> {
    // Long enough for a membership change.
    let silence = GREETING + post.roster().config.silence * 4;
    let connected = clock::now();
    loop {
        match timeout(silence, reader.read()).await?? {
            Frame::Portion(records, complete) => {
                let taken = post.ask(move |core| {
                    core.set_troubles(is_unfed, []);
                    core.services.handle_feed(clock::now(), records, complete).map(|()| core.services.needs_snapshot())
                });
                let needs_snapshot = taken.await.transpose().map_err(io::Error::other)? == Some(true);
                // Not right after connecting, because the member's own log may be just as long, nor while a barrier is
                // pending.
                if complete && needs_snapshot && clock::now() > connected + GREETING && waiting.is_empty() {
                    return Err(io::ErrorKind::Interrupted.into());
                }
            }
            Frame::Current => {
                let at = post.ask(|core| core.services().position()).await.unwrap_or_default();
                for asker in waiting.try_recv().map_err(|_| foreign())?.0 {
                    let _ = asker.send(Outcome::Done { at, reply: Bytes::new() });
                }
            }
            Frame::Sorry(why) => return Err(io::Error::other(why)),
            Frame::Name(_) | Frame::From(_) => return Err(foreign()),
        }
    }
}
