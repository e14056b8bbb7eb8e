//! A member's TCP listener: it identifies the member and streams state to watchers, without ever blocking the ring.

use super::channel::{self, Frame, HANDSHAKE_TIMEOUT, Reader, Writer, protocol_error};
use crate::runtime::engine::Mailbox;
use crate::{Outcome, Request};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};
use totem_core::services::Feed;

/// Connections allowed in addition to watchers: handshakes in progress, and discovery by other members.
const EXTRA_CONNECTIONS: usize = 128;
/// Changes within this interval are sent in one batch, which keeps the cost per watcher low.
const BATCH_INTERVAL: Duration = Duration::from_millis(5);

/// Accepts connections forever, and serves at most `watchers` watchers at a time.
pub(crate) async fn serve(listener: std::net::TcpListener, watchers: usize, mailbox: Mailbox) {
    let listener = match listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener)) {
        Ok(listener) => listener,
        Err(error) => return mailbox.roster().config.warnings()(&format!("no watchers can be served: {error}")),
    };
    let (connections, watcher_slots) =
        (Arc::new(Semaphore::new(watchers + EXTRA_CONNECTIONS)), Arc::new(Semaphore::new(watchers)));
    while let Ok(permit) = connections.clone().acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            // The process is out of file descriptors.
            sleep(HANDSHAKE_TIMEOUT).await;
            continue;
        };
        let (watcher_slots, mailbox) = (watcher_slots.clone(), mailbox.clone());
        // The client reports connection errors.
        let answer: crate::runtime::background::Task =
            Box::pin(async move { drop((answer(stream, &watcher_slots, &mailbox).await, permit)) });
        tokio::spawn(answer);
    }
}

async fn answer(stream: TcpStream, watcher_slots: &Semaphore, mailbox: &Mailbox) -> io::Result<()> {
    let config = &mailbox.roster().config;
    let (mut reader, mut writer) = timeout(HANDSHAKE_TIMEOUT, channel::handshake(stream, config)).await??;
    writer.write(Frame::Name(config.name.clone())).await?;
    let Frame::From(bookmark) = timeout(HANDSHAKE_TIMEOUT, reader.read()).await?? else { return Err(protocol_error()) };
    let feed = Feed::new(bookmark).map_err(io::Error::other)?;
    let Ok(_slot) = watcher_slots.try_acquire() else {
        let limit = config.watchers.unwrap_or_default();
        return writer
            .write(Frame::Refused(format!("it serves {limit} watchers, and its Config allows no more")))
            .await;
    };
    let (ask, asked) = mpsc::channel(1);
    tokio::select! {
        ended = listen(reader, ask) => ended,
        ended = follow(&mut writer, feed, asked, mailbox) => {
            ended?;
            timeout(HANDSHAKE_TIMEOUT, writer.write(Frame::Refused(mailbox.shared.view().to_string()))).await?
        }
    }
}

async fn listen(mut reader: Reader, ask: mpsc::Sender<()>) -> io::Result<()> {
    while reader.read().await? == Frame::Current && ask.send(()).await.is_ok() {}
    Err(protocol_error())
}

/// Streams state to a watcher while this member has quorum.
async fn follow(
    writer: &mut Writer,
    mut feed: Feed,
    mut asked: mpsc::Receiver<()>,
    mailbox: &Mailbox,
) -> io::Result<()> {
    let (mut position, config) = (mailbox.shared.position.clone(), &mailbox.roster().config);
    // Catch up first: the watcher may come from a member that was further ahead, and must not go back in time.
    let (mut serves, mut barrier_pending) = (is_current(mailbox).await, false);
    while serves && mailbox.shared.can_act() {
        position.mark_unchanged();
        let Some((chunk, rest)) = mailbox.call(move |core| (core.services.feed(&mut feed), feed)).await else { break };
        if chunk.is_none() && mailbox.call(|core| core.services.has_worse_replay()).await == Some(true) {
            break;
        }
        feed = rest;
        let (records, complete) = chunk.map(|chunk| (chunk.records, chunk.complete)).unwrap_or_default();
        let more = !complete && !records.is_empty();
        // An empty chunk serves as a heartbeat.
        timeout(config.request_timeout, writer.write(Frame::Chunk(records, complete))).await??;
        // Confirm a read barrier only after all changes that precede it have been sent.
        if complete && std::mem::take(&mut barrier_pending) {
            timeout(config.request_timeout, writer.write(Frame::Current)).await??;
        }
        if !more {
            tokio::select! {
                biased;
                Some(()) = asked.recv(), if !barrier_pending => {
                    (serves, barrier_pending) = (is_current(mailbox).await, true);
                }
                _ = timeout(config.suspect_after, position.changed()) => sleep(BATCH_INTERVAL).await,
            }
        }
    }
    Ok(())
}

async fn is_current(mailbox: &Mailbox) -> bool {
    let (answer, answered) = oneshot::channel();
    mailbox.submit(move |core| core.request(Request::read_barrier(), answer));
    matches!(answered.await, Ok(Outcome::Done { .. }))
}
