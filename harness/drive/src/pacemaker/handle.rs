//! How the connections of local and forwarded clients reach the node's loop.

use super::ToNode;
use super::codec::View;
use crate::control::{self, Question, Reply};
use crate::node::ToolRequest;
use harness_node::Caller;
use std::io;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

/// The shortest time between two notifications.
const REFRESH: Duration = Duration::from_millis(200);
/// How often to check whether a client has freed space or has gone, or the node is no longer busy.
pub(super) const RETRY: Duration = Duration::from_millis(50);

#[derive(Clone)]
pub(crate) struct NodeHandle {
    pub(crate) requests: mpsc::Sender<ToolRequest>,
    pub(crate) messages: mpsc::Sender<ToNode>,
    /// The remote host on which the clients run.
    pub(crate) host: Option<String>,
}

impl NodeHandle {
    pub(crate) async fn view(&self) -> io::Result<View> {
        let (sender, view) = oneshot::channel();
        self.messages.send(ToNode::View(sender)).await.map_err(ended)?;
        view.await.map_err(ended)
    }

    /// Repeats the question while the node is busy. It is asked at least once, even if the caller is `gone`.
    pub(crate) async fn ask(
        &self,
        question: &Question,
        caller: &Caller,
        gone: impl Future<Output = ()>,
    ) -> io::Result<Reply> {
        let mut gone = std::pin::pin!(gone);
        loop {
            let (reply, replied) = oneshot::channel();
            let ask =
                ToolRequest { question: question.clone(), caller: caller.clone(), host: self.host.clone(), reply };
            self.requests.send(ask).await.map_err(ended)?;
            let reply = tokio::select! {
                reply = replied => reply.map_err(ended)?,
                () = &mut gone => return Err(ended(())),
            };
            if reply != Reply::Answer(control::TRY_AGAIN) {
                return Ok(reply);
            }
            sleep(RETRY).await;
        }
    }
}

pub(crate) fn ended<E>(_: E) -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

/// When to look for changes again. With a large CIB, a subscriber takes at most a fifth of the time.
pub(crate) fn next_refresh(begun: Instant) -> Instant {
    Instant::now() + REFRESH.max(4 * begun.elapsed())
}
