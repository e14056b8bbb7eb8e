//! A node's side of the control socket.

use std::fs::Permissions;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};

use super::line::{self, Lines};
use super::{About, Answer, Event, Question, Reply, Request};
use crate::os::files::{ignoring, write_unsent};

/// The most tools that can be connected at once.
const MAX_TOOLS: usize = 256;
/// Bytes that are read at a time, and how often in one iteration.
const CHUNK: usize = 64 * 1024;
const CHUNKS: usize = 16;

/// One tool that is connected.
pub(super) struct Tool {
    stream: UnixStream,
    input: Lines,
    output: Vec<u8>,
    pub(super) watching: bool,
    open: bool,
}

/// A node's side of the socket. It never blocks: the node's loop waits for [`fds`](Server::fds), among others, and
/// calls [`serve`](Server::serve) when one of them is ready.
pub struct Server {
    listener: UnixListener,
    path: PathBuf,
    pub(super) tools: Vec<Tool>,
}

/// Opens a non-blocking socket at `path`, for the owner only. It replaces one that a dead node has left there. With any
/// umask, others can neither use the socket nor put another one in its place.
pub(crate) fn listen(path: &Path) -> io::Result<UnixListener> {
    let directory = harness_file::directory_of(path);
    secure_directory(directory)?;
    // It is made in a directory that is closed to others, until its own permissions are set.
    let hidden = directory.join(format!(".{}", std::process::id()));
    ignoring(std::fs::remove_dir_all(&hidden), io::ErrorKind::NotFound)?;
    std::fs::DirBuilder::new().mode(0o700).create(&hidden)?;
    let made = make(&hidden.join("s"), path);
    ignoring(std::fs::remove_dir_all(&hidden), io::ErrorKind::NotFound)?;
    made
}

fn make(hidden: &Path, path: &Path) -> io::Result<UnixListener> {
    let listener = UnixListener::bind(hidden)?;
    std::fs::set_permissions(hidden, Permissions::from_mode(0o600))?;
    listener.set_nonblocking(true)?;
    std::fs::rename(hidden, path)?;
    Ok(listener)
}

/// Makes a directory that everybody may read and only its owner may change. If there is one already that belongs to
/// this user, others lose the right to write to it. A shared directory with a sticky bit, such as `/tmp`, stays as it
/// is.
fn secure_directory(directory: &Path) -> io::Result<()> {
    const STICKY: u32 = 0o1000;
    const WRITABLE_BY_OTHERS: u32 = 0o002;
    let is_new = !directory.exists();
    std::fs::create_dir_all(directory)?;
    let found = std::fs::metadata(directory)?;
    let mode = found.permissions().mode();
    let wanted = if is_new { 0o755 } else { mode & !WRITABLE_BY_OTHERS };
    let is_ours = found.uid() == rustix::process::geteuid().as_raw();
    if is_ours && mode & STICKY == 0 && mode & 0o7777 != wanted & 0o7777 {
        std::fs::set_permissions(directory, Permissions::from_mode(wanted & 0o7777))?;
    }
    Ok(())
}

impl Server {
    /// Listens at `path`, for the owner only. Replaces a socket that a dead node has left there.
    ///
    /// # Errors
    /// If the socket cannot be made.
    pub fn open(path: PathBuf) -> io::Result<Server> {
        Ok(Server { listener: listen(&path)?, path, tools: Vec::new() })
    }

    /// What to wait for.
    pub fn fds(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        std::iter::once(self.listener.as_fd()).chain(self.tools.iter().map(|tool| tool.stream.as_fd()))
    }

    /// Accepts tools, answers their requests, and forgets tools that are gone. Questions beyond format 1 are refused.
    pub fn serve(&mut self, mut answer: impl FnMut(Request) -> Answer) {
        self.serve_all(|question| match question {
            Question::Request(request) => Reply::Answer(answer(request)),
            Question::About => Reply::About(About::here(None)),
            _ => Reply::Refused { reason: "only a ring is running here, not a whole node".to_owned() },
        });
    }

    /// Accepts tools of every release, answers their questions, and forgets tools that are gone. A line that cannot be
    /// read is answered with an error.
    pub fn serve_all(&mut self, mut reply: impl FnMut(Question) -> Reply) {
        while let Ok((stream, _)) = self.listener.accept() {
            if stream.set_nonblocking(true).is_ok() {
                let (input, output) = (Lines::default(), Vec::new());
                let mut tool = Tool { stream, input, output, watching: false, open: true };
                if self.tools.len() < MAX_TOOLS {
                    self.tools.push(tool);
                } else {
                    tool.write(line::refusal(line::TOO_MANY));
                    tool.flush();
                }
            }
        }
        for tool in &mut self.tools {
            for question in tool.read() {
                let reply = match question {
                    Ok(Question::Request(Request::Watch)) => {
                        tool.watching = true;
                        Reply::Answer(Answer::Ok)
                    }
                    Ok(question) => reply(question),
                    Err(reply) => reply,
                };
                tool.write(reply);
            }
            tool.flush();
        }
        self.tools.retain(|tool| tool.open);
    }

    /// Sends an event to every tool that watches.
    pub fn publish(&mut self, event: &Event) {
        for tool in self.tools.iter_mut().filter(|tool| tool.watching) {
            tool.write(Reply::Answer(Answer::Event(event.clone())));
            tool.flush();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Another node may already have put its own socket there. Then this fails, or removes its name, and tools try
        // again.
        let _ = std::fs::remove_file(&self.path);
    }
}

impl Tool {
    /// Reads the tool's questions. If it sends without end, the rest is read in the next iteration.
    fn read(&mut self) -> Vec<Result<Question, Reply>> {
        let mut questions = Vec::new();
        let mut chunk = vec![0; CHUNK];
        for _ in 0..CHUNKS {
            match self.stream.read(&mut chunk) {
                Ok(0) => {
                    self.open = false;
                    break;
                }
                Ok(n) => questions.extend(self.input.take(&chunk[..n])),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.open &= error.kind() == io::ErrorKind::WouldBlock;
                    break;
                }
            }
        }
        questions
    }

    fn write(&mut self, reply: Reply) {
        self.output.extend_from_slice(&line::of_reply(reply));
        // A tool that does not read its answers is disconnected.
        self.open &= self.output.len() <= line::LIMIT;
    }

    fn flush(&mut self) {
        self.open &= write_unsent(&mut self.stream, &mut self.output).is_ok();
    }
}
