//! A member's TCP listener: it identifies the member and streams state to watchers, without ever blocking the ring.

use super::channel::{self, Frame, GREETING, Reader, Writer, foreign};
use super::engine::Post;
use super::{Outcome, Request};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};
use totem_core::services::Feed;

/// Connections allowed in addition to watchers: handshakes in progress, and discovery by other members.
const CALLERS: usize = 128;
/// Changes within this interval are sent in one batch, which keeps the cost per watcher low.
const TOGETHER: Duration = Duration::from_millis(5);

/// Accepts connections forever, and serves at most `watchers` watchers at a time.
pub(super) async fn serve(door: std::net::TcpListener, watchers: usize, post: Post) {
    let door = match door.set_nonblocking(true).and_then(|()| TcpListener::from_std(door)) {
        Ok(door) => door,
        Err(error) => return post.roster().config.warnings()(&format!("no watchers can be served: {error}")),
    };
    let (room, seats) = (Arc::new(Semaphore::new(watchers + CALLERS)), Arc::new(Semaphore::new(watchers)));
    while let Ok(permit) = room.clone().acquire_owned().await {
        let Ok((stream, _)) = door.accept().await else {
            // The process is out of file descriptors.
            sleep(GREETING).await;
            continue;
        };
        let (seats, post) = (seats.clone(), post.clone());
        // The client reports connection errors.
        let answer: super::errands::Errand =
            Box::pin(async move { drop((answer(stream, &seats, &post).await, permit)) });
        tokio::spawn(answer);
    }
}

async fn answer(stream: TcpStream, seats: &Semaphore, post: &Post) -> io::Result<()> {
    let config = &post.roster().config;
    let (mut reader, mut writer) = timeout(GREETING, channel::greet(stream, config)).await??;
    writer.write(Frame::Name(config.name.clone())).await?;
    let Frame::From(bookmark) = timeout(GREETING, reader.read()).await?? else { return Err(foreign()) };
    let feed = Feed::new(bookmark).map_err(io::Error::other)?;
    let Ok(_seat) = seats.try_acquire() else {
        let most = config.watchers.unwrap_or_default();
        return writer.write(Frame::Sorry(format!("it serves {most} watchers, and its Config allows no more"))).await;
    };
    let (ask, asked) = mpsc::channel(1);
    tokio::select! {
        ended = listen(reader, ask) => ended,
        ended = follow(&mut writer, feed, asked, post) => {
            ended?;
            timeout(GREETING, writer.write(Frame::Sorry(post.shared.view().to_string()))).await?
        }
    }
}

async fn listen(mut reader: Reader, ask: mpsc::Sender<()>) -> io::Result<()> {
    while reader.read().await? == Frame::Current && ask.send(()).await.is_ok() {}
    Err(foreign())
}

/// Streams state to a watcher while this member has quorum.
async fn follow(writer: &mut Writer, mut feed: Feed, mut asked: mpsc::Receiver<()>, post: &Post) -> io::Result<()> {
    let (mut position, config) = (post.shared.position.clone(), &post.roster().config);
    // Catch up first: the watcher may come from a member that was further ahead, and must not go back in time.
    let (mut serves, mut owed) = (is_current(post).await, false);
    while serves && post.shared.can_act() {
        position.mark_unchanged();
        let Some((portion, rest)) = post.ask(move |core| (core.services().feed(&mut feed), feed)).await else { break };
        feed = rest;
        let (records, complete) = portion.map(|portion| (portion.records, portion.complete)).unwrap_or_default();
        let more = !complete && !records.is_empty();
        // An empty chunk serves as a heartbeat.
        timeout(config.patience, writer.write(Frame::Portion(records, complete))).await??;
        // Confirm a read barrier only after all changes that precede it have been sent.
        if complete && std::mem::take(&mut owed) {
            timeout(config.patience, writer.write(Frame::Current)).await??;
        }
        if !more {
            tokio::select! {
                biased;
                Some(()) = asked.recv(), if !owed => (serves, owed) = (is_current(post).await, true),
                _ = timeout(config.silence, position.changed()) => sleep(TOGETHER).await,
            }
        }
    }
    Ok(())
}

async fn is_current(post: &Post) -> bool {
    let (answer, answered) = oneshot::channel();
    post.order(move |core| core.request(Request::current(), answer));
    matches!(answered.await, Ok(Outcome::Done { .. }))
}
