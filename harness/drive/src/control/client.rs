//! A tool's side of the control socket.

use super::question::UNNAMED;
use super::{About, Answer, Question, Reply, Request, line};
use crate::{Outdated, cluster};
use harness_node::admin;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};
use thiserror::Error;

/// A socket that is there, and nobody listens: the node has ended without leaving, and its supervisor starts it again
/// within this time.
const RESTART: Duration = Duration::from_secs(2);

/// A tool's side of the socket.
pub struct Client {
    stream: BufReader<UnixStream>,
}

/// Why a [`Question`] has no reply.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Unanswered {
    /// The connection ended, or the answer did not come in time.
    #[error("no answer from the node: {0}")]
    Connection(#[from] io::Error),
    /// The node runs a release that does not know the question.
    #[error("{} runs Metronome {}, which cannot do this yet. Upgrade that node first", about.name(), about.release)]
    Older {
        /// What runs there.
        about: About,
    },
    /// The node does not know the question, and its release is no longer supported.
    #[error(transparent)]
    Outdated(#[from] Outdated),
    /// The node refused.
    #[error("{reason}")]
    Refused {
        /// The reason.
        reason: String,
    },
}

impl Client {
    /// Connects to the node that listens at `path`.
    ///
    /// # Errors
    /// If no node listens there.
    pub fn connect(path: &Path) -> io::Result<Client> {
        Ok(Client { stream: BufReader::new(UnixStream::connect(path)?) })
    }

    /// Connects to the node at `path`, and waits if its supervisor is restarting it.
    ///
    /// # Errors
    /// If no node listens there, at once or after two seconds.
    pub fn reach(path: &Path) -> io::Result<Client> {
        let begun = Instant::now();
        loop {
            match Client::connect(path) {
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused && begun.elapsed() < RESTART => {
                    std::thread::sleep(RESTART / 40);
                }
                reached => return reached,
            }
        }
    }

    /// Sets the timeout for answers. By default there is none.
    ///
    /// # Errors
    /// If the system refuses.
    pub fn set_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        self.stream.get_ref().set_read_timeout(Some(timeout))
    }

    /// Asks a question that every release knows, and waits for the answer.
    ///
    /// # Errors
    /// If the request is longer than a node takes, the connection ends or the other side speaks another protocol.
    pub fn ask(&mut self, request: Request) -> io::Result<Answer> {
        self.send(&line::of_question(Question::Request(request)))?;
        self.next_answer()
    }

    /// Asks any question, also one that only later releases know, and waits for the answer.
    ///
    /// # Errors
    /// The node must be upgraded first, has refused, or gave no answer.
    pub fn inquire(&mut self, question: Question) -> Result<Reply, Unanswered> {
        if let Question::Request(request) = question {
            return Ok(Reply::Answer(self.ask(request)?));
        }
        self.send(&line::of_question(question))?;
        self.understood()
    }

    /// Sends an admin RPC to these members, or to all if none is named. Only root on a member may. Returns `None` if
    /// the node is too busy or has ended.
    ///
    /// # Errors
    /// As [`inquire`](Client::inquire), or a path is not UTF-8.
    pub fn admin(&mut self, nodes: &[String], request: admin::Request) -> Result<Option<admin::Responses>, Unanswered> {
        if let admin::Request::Fetch { path: Some(path) } | admin::Request::Put { path, .. } = &request {
            line::check_path(path)?;
        }
        match self.inquire(Question::Admin { nodes: nodes.to_vec(), request })? {
            Reply::Admin(responses) => Ok(Some(responses)),
            _ => Ok(None),
        }
    }

    /// Reads the reply to a question that not every release knows.
    pub(super) fn understood(&mut self) -> Result<Reply, Unanswered> {
        match self.next_reply()? {
            Reply::Answer(line::OTHER_VERSION) => Err(Outdated::new(UNNAMED).into()),
            Reply::Unknown { .. } => {
                let about = self.about()?;
                Outdated::check(about.name(), &about.release)?;
                Err(Unanswered::Older { about })
            }
            Reply::Answer(Answer::Cluster(cluster::Answer::Refused { reason })) | Reply::Refused { reason } => {
                Err(Unanswered::Refused { reason })
            }
            reply => Ok(reply),
        }
    }

    /// The release that the node runs, and the formats it knows.
    ///
    /// # Errors
    /// If the connection ends or the other side speaks another protocol.
    pub fn about(&mut self) -> io::Result<About> {
        self.send(&line::of_question(Question::About))?;
        match self.next_reply()? {
            Reply::About(about) => Ok(about),
            Reply::Answer(line::OTHER_VERSION) => Err(io::Error::other(Outdated::new(UNNAMED))),
            _ => Err(unexpected()),
        }
    }

    /// The next line, for watchers.
    ///
    /// # Errors
    /// As [`ask`](Client::ask).
    pub fn next_answer(&mut self) -> io::Result<Answer> {
        match self.next_reply()? {
            Reply::Answer(answer) => Ok(answer),
            _ => Err(unexpected()),
        }
    }

    pub(super) fn send(&mut self, line: &[u8]) -> io::Result<()> {
        if line.len() > line::LIMIT {
            let text =
                format!("the request has {} MiB, but a node accepts at most {}", line.len() >> 20, line::LIMIT >> 20);
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
        }
        match self.stream.get_mut().write_all(line) {
            // A node that rejects a tool says why before it hangs up, so the answer is still to be read.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            sent => sent,
        }
    }

    fn next_reply(&mut self) -> io::Result<Reply> {
        let mut line = Vec::new();
        if self.stream.read_until(b'\n', &mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        line::reply(&line)
    }
}

fn unexpected() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "unexpected reply from the node")
}
