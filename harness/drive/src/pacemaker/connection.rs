//! Carries the messages of one client between its shared memory, its [`Session`] and the node.

use super::codec::{Output, Service, Session, View};
use super::handle::RETRY;
use super::{NodeHandle, ToNode, ended, next_refresh};
use crate::control::Question;
use crate::ipc::{Owner, Rings, SHARED_MEMORY};
use crate::supervisor::is_sbd;
use harness_node::Caller;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream as StdStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::UCred;
use tokio::time::{Instant, sleep, sleep_until};

/// Who has connected, and the way to the node.
pub(super) struct Client {
    pub(super) service: Service,
    pub(super) peer: UCred,
    pub(super) caller: Caller,
    pub(super) node: NodeHandle,
}

/// Serves a client on the calling thread, until it or the node ends.
pub(super) fn serve(client: &Client, stream: StdStream) {
    let pid = client.peer.pid().unwrap_or(0).unsigned_abs();
    let is_sbd = client.peer.uid() == 0 && is_sbd(pid);
    let run = async {
        let owner = Owner { uid: client.peer.uid(), gid: client.peer.gid() };
        let (rings, welcome) = Rings::create(SHARED_MEMORY.as_ref(), client.service.name(), owner)?;
        let mut stream = UnixStream::from_std(stream)?;
        stream.write_all(&welcome).await?;
        tokio::select! {
            end = Connection { client, stream, rings, session: Session::new(client.service, pid), is_sbd }.run() => end,
            () = client.node.messages.closed() => Ok(()),
            () = client.node.requests.closed(), if client.service != Service::Supervisor => Ok(()),
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    if let Err(error) = runtime.and_then(|runtime| runtime.block_on(run))
        && !matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
    {
        let line = format!("process {pid} is disconnected from {}: {error}", client.service.name());
        // The node may have ended.
        let _ = client.node.messages.blocking_send(ToNode::Log(line));
    }
}

struct Connection<'c> {
    client: &'c Client,
    stream: UnixStream,
    rings: Rings,
    session: Session,
    is_sbd: bool,
}

impl Connection<'_> {
    async fn run(mut self) -> io::Result<()> {
        let mut refresh = Instant::now();
        loop {
            tokio::select! {
                // Each byte announces one request [CI-4.3].
                announced = self.stream.read_u8() => {
                    announced?;
                    for request in self.rings.take(1)? {
                        let view = self.view().await?;
                        let question = self.session.handle_request(&request, view).map_err(io::Error::other)?;
                        self.ask(question).await?;
                    }
                }
                () = sleep_until(refresh), if self.session.is_subscribed() => {
                    let (view, begun) = (self.view().await?, Instant::now());
                    let question = self.session.refresh(&view);
                    self.ask(question).await?;
                    refresh = next_refresh(begun);
                }
            }
            self.send().await?;
        }
    }

    async fn view(&mut self) -> io::Result<View> {
        let view = self.client.node.view().await?;
        Ok(View { hides_lost_quorum: view.hides_lost_quorum && self.is_sbd, ..view })
    }

    async fn ask(&mut self, question: Option<Question>) -> io::Result<()> {
        let Some(question) = question else { return Ok(()) };
        let reply = self.client.node.ask(&question, &self.client.caller, self.gone()).await?;
        self.session.handle_reply(reply).map_err(io::Error::other)
    }

    /// Completes when the client has closed its stream, and no request is left in it.
    async fn gone(&self) {
        while !self.is_closed() || rustix::io::ioctl_fionread(&self.stream).is_ok_and(|bytes| bytes > 0) {
            sleep(RETRY).await;
        }
    }

    fn is_closed(&self) -> bool {
        // A write of no bytes fails with `EPIPE` then (send(2)).
        rustix::net::send(&self.stream, &[], rustix::net::SendFlags::NOSIGNAL).is_err()
    }

    /// Waits until the client has space for all outputs, so nothing piles up for one that does not read.
    async fn send(&mut self) -> io::Result<()> {
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Response(bytes) => self.rings.responses.push([&bytes, &[]]),
                Output::Event(bytes) => self.rings.events.push([&bytes, &[]]),
                Output::SbdKnows(phase) if self.client.peer.uid() == 0 => {
                    self.client.node.messages.send(ToNode::SbdKnows(phase)).await.map_err(ended)?;
                }
                Output::SbdKnows(_) | Output::Forward(..) => {}
            }
            loop {
                self.rings.responses.flush()?;
                if self.rings.events.flush()? > 0 {
                    // A client that has gone may have left further requests.
                    let _ = self.stream.write_u8(0).await;
                }
                match self.rings.backlog() {
                    0 => break,
                    _ if self.is_closed() => return Err(ended(())),
                    _ => sleep(RETRY).await,
                }
            }
        }
        Ok(())
    }
}
