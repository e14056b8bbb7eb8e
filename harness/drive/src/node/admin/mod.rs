//! Runs the [admin RPC server](harness_node::admin). It blocks on disks and name services, so it has its own thread.

pub(crate) mod access;
mod files;
mod host;
mod storage;

pub use files::{is_private_file, read_file};
pub use host::ConfFile;
pub use storage::Rollback;

use super::ring_loop::Command;
use super::{Clock, Driver, ToolRequest};
use crate::control::{Question, Reply, line};
use crate::{priority, threads};
use bytes::Bytes;
use harness_node::admin::{Request, Server, ServerOutput};
use host::NodeHost;
use std::collections::BTreeMap;
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use tokio::sync::oneshot;

/// Inputs beyond this are dropped, and their tool is told that this node has not answered.
const QUEUE_CAPACITY: usize = 512;

enum Input {
    Call(Vec<String>, Request, oneshot::Sender<Reply>),
    Message(u32, Bytes),
}

/// The thread ends when this is dropped.
pub(super) struct AdminHandle(SyncSender<Input>);

impl Driver<'_> {
    pub(super) fn start_admin(&mut self) -> io::Result<()> {
        let Some(conf) = self.beside.conf.take() else { return Ok(()) };
        let seed = crate::transport::random()?.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let host = NodeHost::new(conf, self.ring.remote(), self.reloads.reloader());
        host.ring.send(Command::JoinAdmin);
        let (server, clock) = (Server::new(self.node.id(), seed), self.clock);
        let (sender, inputs) = sync_channel(QUEUE_CAPACITY);
        threads::spawn("admin", move || serve(server, host, clock, &inputs))?;
        self.admin = Some(AdminHandle(sender));
        Ok(())
    }

    pub(super) fn handle_admin_message(&self, from: u32, message: Bytes) {
        if let Some(admin) = &self.admin {
            let _ = admin.0.try_send(Input::Message(from, message));
        }
    }

    /// Handles a tool's admin RPC. Returns any other request.
    pub(super) fn intercept_admin(&self, ask: ToolRequest) -> Option<ToolRequest> {
        let Question::Admin { nodes, request } = ask.question else { return Some(ask) };
        let reason = match &self.admin {
            // It can write any file, so the permissions of the cluster's own user are not enough.
            _ if ask.caller.user.is_some_and(|user| user != "root") => "Permission denied: only root may do this",
            None => "this node is embedded in another program, and has no corosync.conf of its own",
            Some(admin) => {
                let _ = admin.0.try_send(Input::Call(nodes, request, ask.reply));
                return None;
            }
        };
        // The tool may have gone.
        let _ = ask.reply.send(Reply::refused(reason));
        None
    }
}

fn serve(mut server: Server, mut host: NodeHost, clock: Clock, inputs: &Receiver<Input>) {
    priority::ordinary();
    let mut tools = BTreeMap::new();
    loop {
        match inputs.recv_timeout(server.poll_timeout().map_or(Duration::MAX, |at| at.saturating_sub(clock.now()))) {
            Ok(Input::Call(nodes, request, tool)) => {
                match server.handle_call(clock.now(), &mut host, &nodes, request) {
                    Ok(number) => drop(tools.insert(number, tool)),
                    Err(error) => drop(tool.send(Reply::refused(error))),
                }
            }
            Ok(Input::Message(from, message)) => server.handle_message(clock.now(), &mut host, from, &message),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        if server.poll_timeout().is_some_and(|at| at <= clock.now()) {
            server.handle_timeout(clock.now(), &mut host);
        }
        while let Some(output) = server.poll_output() {
            match output {
                ServerOutput::Multicast(message) => host.ring.send(Command::SendAdmin(message.into())),
                ServerOutput::Reply(number, responses) => {
                    if let Some(tool) = tools.remove(&number) {
                        let reply = line::check_path(&responses.conf).map(|()| Reply::Admin(responses));
                        // The tool may have gone.
                        let _ = tool.send(reply.unwrap_or_else(Reply::refused));
                    }
                }
                _ => debug_assert!(false, "an output of the admin server is not handled"),
            }
        }
    }
}
