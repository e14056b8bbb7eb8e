//! Writes and reads the lines of the control socket, for both sides.

use super::{Answer, Question, Reply, Request, VERSION};
use crate::cluster;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// Longest line that a node reads.
pub(crate) const LIMIT: usize = 64 * 1024 * 1024;
const TOO_LONG: &str = "the request is too long: a node accepts at most 64 MiB";
/// The answer to a tool when too many are connected.
pub(crate) const TOO_MANY: &str = "too many tools are connected to this node: try again later";
/// The newest format.
pub(super) const NEWEST: u32 = 2;
/// A node's answer to a known request with an unknown version.
pub(super) const OTHER_VERSION: Answer = Answer::Error(3);

#[derive(Serialize, Deserialize)]
struct RequestLine {
    version: u32,
    request: Request,
}

#[derive(Serialize, Deserialize)]
struct ReplyLine<T> {
    version: u32,
    answer: T,
}

/// A question as it is sent.
#[derive(Serialize)]
struct OutgoingQuestion {
    version: u32,
    /// The format has it in every line. Nodes ignore it.
    request: Request,
    question: Question,
}

/// A question as it is read.
#[derive(Deserialize)]
struct IncomingQuestion<T> {
    question: T,
}

fn line(value: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).expect("made of texts, numbers and maps by text");
    line.push(b'\n');
    line
}

/// Checks that a path can be part of a line.
pub(crate) fn check_path(path: &Path) -> io::Result<()> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, "path contains invalid UTF-8 characters");
    path.to_str().map(drop).ok_or_else(invalid)
}

/// A line of a tool or a node as text, to be sent some other way than over the socket.
pub(crate) fn text(line: Vec<u8>) -> String {
    String::from_utf8(line).expect("JSON is text")
}

/// Encodes a question as a line.
pub(crate) fn of_question(question: Question) -> Vec<u8> {
    match question {
        Question::Request(request) => line(&RequestLine { version: VERSION, request }),
        question => line(&OutgoingQuestion { version: NEWEST, request: Request::Quorum, question }),
    }
}

/// Encodes a reply as a line.
pub(crate) fn of_reply(reply: Reply) -> Vec<u8> {
    match reply {
        Reply::Answer(answer) => line(&ReplyLine { version: VERSION, answer }),
        answer => line(&ReplyLine { version: NEWEST, answer }),
    }
}

/// Decodes a question.
///
/// # Errors
/// The line asks nothing that this release knows. The error is the reply to it, which says what is wrong in a form that
/// the tool's release can read.
#[expect(clippy::result_large_err, reason = "one of the two is sent at once, whichever it is")]
pub(crate) fn question(line: &[u8]) -> Result<Question, Reply> {
    let asked = match serde_json::from_slice(line) {
        Ok(RequestLine { version: VERSION, request }) => return Ok(Question::Request(request)),
        asked => asked,
    };
    match (serde_json::from_slice::<IncomingQuestion<IgnoredAny>>(line), asked) {
        (Ok(_), _) => match serde_json::from_slice::<IncomingQuestion<Question>>(line) {
            Ok(incoming) => Ok(incoming.question),
            Err(error) => Err(Reply::Unknown { reason: error.to_string() }),
        },
        (Err(_), Ok(_)) => Err(Reply::Answer(OTHER_VERSION)),
        (Err(_), Err(error)) => Err(refusal(format!("the request is not understood: {error}"))),
    }
}

/// Puts the lines of one tool together from the pieces that arrive. It never keeps more than [`LIMIT`] bytes: a longer
/// line is skipped and reported.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    partial: Vec<u8>,
    too_long: bool,
}

impl Lines {
    /// Takes the bytes that arrived. Returns the [`question`] of each line that is complete.
    pub(crate) fn take(&mut self, bytes: &[u8]) -> Vec<Result<Question, Reply>> {
        let mut questions = Vec::new();
        for piece in bytes.split_inclusive(|&byte| byte == b'\n') {
            if self.too_long || self.partial.len() + piece.len() > LIMIT {
                self.too_long = true;
                self.partial = Vec::new();
            } else {
                self.partial.extend_from_slice(piece);
            }
            if piece.ends_with(b"\n") {
                let line = std::mem::take(&mut self.partial);
                let too_long = std::mem::take(&mut self.too_long);
                questions.push(if too_long { Err(refusal(TOO_LONG)) } else { question(&line) });
            }
        }
        questions
    }
}

/// A refusal in a form that every release can read.
pub(crate) fn refusal(reason: impl Into<String>) -> Reply {
    Reply::cluster(cluster::Answer::Refused { reason: reason.into() })
}

/// Decodes a reply.
///
/// # Errors
/// This release does not know such a line.
pub(crate) fn reply(line: &[u8]) -> io::Result<Reply> {
    match serde_json::from_slice(line) {
        Ok(ReplyLine { version: VERSION, answer }) => Ok(Reply::Answer(answer)),
        _ => Ok(serde_json::from_slice::<ReplyLine<Reply>>(line)?.answer),
    }
}
