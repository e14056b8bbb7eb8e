//! A member's TCP port: it says its name there, and feeds read-only members. The ring never waits for one of them.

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

/// Connections beside those of watchers: new ones, and members that ask for the name.
const CALLERS: usize = 128;
/// Changes within this time travel together, so that many watchers cost the member little.
const TOGETHER: Duration = Duration::from_millis(5);

/// Serves up to so many watchers, for ever.
pub(super) async fn serve(door: std::net::TcpListener, watchers: usize, post: Post) {
    let door = match door.set_nonblocking(true).and_then(|()| TcpListener::from_std(door)) {
        Ok(door) => door,
        Err(error) => return post.roster().config.warnings()(&format!("no watchers can be served: {error}")),
    };
    let (room, seats) = (Arc::new(Semaphore::new(watchers + CALLERS)), Arc::new(Semaphore::new(watchers)));
    while let Ok(permit) = room.clone().acquire_owned().await {
        let Ok((stream, _)) = door.accept().await else {
            // The process has no descriptors left.
            sleep(GREETING).await;
            continue;
        };
        let (seats, post) = (seats.clone(), post.clone());
        // What goes wrong is the caller's to tell.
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

/// Feeds a watcher as long as this member can act.
async fn follow(writer: &mut Writer, mut feed: Feed, mut asked: mpsc::Receiver<()>, post: &Post) -> io::Result<()> {
    let (mut position, config) = (post.shared.position.clone(), &post.roster().config);
    // The watcher may come from a member that was further on, and must not go back.
    let (mut serves, mut owed) = (is_current(post).await, false);
    while serves && post.shared.can_act() {
        position.mark_unchanged();
        let Some((portion, rest)) = post.ask(move |core| (core.services().feed(&mut feed), feed)).await else { break };
        feed = rest;
        let (records, complete) = portion.map(|portion| (portion.records, portion.complete)).unwrap_or_default();
        let more = !complete && !records.is_empty();
        // An empty one shows that this member lives.
        timeout(config.patience, writer.write(Frame::Portion(records, complete))).await??;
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
