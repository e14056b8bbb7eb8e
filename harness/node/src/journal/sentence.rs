//! Translatable messages about a cluster, shared by the console, the tools and the log.

use super::texts::{Piece, Texts, pieces};
use super::{Change, Edit, Outcome};
use policy_core::display::report::{execution_status_text, result_text};
use policy_core::scheduler::model::Message;
use std::sync::LazyLock;

/// The sentences in English, as [`Texts`] reads them.
pub const ENGLISH: &str = include_str!("sentences.txt");

// Exit codes of agents, and execution statuses [SM-13].
const NOT_RUNNING: i32 = 7;
const DONE: i32 = 0;
const TIMED_OUT: i32 = 2;
const NO_AGENT: i32 = 7;

/// A translatable message: the key of its template, and its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sentence {
    /// The key of its text.
    pub key: &'static str,
    /// The sentence's arguments, by placeholder name.
    pub words: Vec<(&'static str, Word)>,
}

/// An argument of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Word {
    /// The id of a resource.
    Resource(String),
    /// The name of a node.
    Node(String),
    /// A moment, in milliseconds since 1970.
    Time(i64),
    /// A length of time, in milliseconds.
    Span(u64),
    /// Any text, such as an agent's exit reason.
    Text(String),
    /// Another sentence.
    Part(Sentence),
    /// Other sentences, with this between them.
    List(&'static str, Vec<Sentence>),
}

impl Sentence {
    /// The sentence with this key, without words so far.
    pub fn new(key: &'static str) -> Sentence {
        Sentence { key, words: Vec::new() }
    }

    /// Adds a word.
    #[must_use]
    pub fn with(mut self, name: &'static str, word: Word) -> Sentence {
        self.words.push((name, word));
        self
    }

    /// Adds the word `resource`.
    #[must_use]
    pub fn of(self, resource: &str) -> Sentence {
        self.with("resource", Word::Resource(resource.to_owned()))
    }

    /// Adds the word `node`.
    #[must_use]
    pub fn on(self, node: &str) -> Sentence {
        self.with("node", Word::Node(node.to_owned()))
    }

    /// Describes an operation that failed at `time`, in milliseconds since 1970.
    pub fn failure(resource: &str, task: &str, node: &str, time: i64, result: &Outcome) -> Sentence {
        let sentence = match task {
            "monitor" if (result.code, result.status) == (NOT_RUNNING, DONE) && result.said.is_empty() => {
                return Sentence::new("stopped-running").of(resource).on(node).with("time", Word::Time(time));
            }
            "monitor" => Sentence::new("check-failed"),
            "start" => Sentence::new("start-failed"),
            "stop" => Sentence::new("stop-failed"),
            "promote" => Sentence::new("promote-failed"),
            task => Sentence::new("task-failed").with("task", Word::Text(task.to_owned())),
        };
        sentence.of(resource).on(node).with("time", Word::Time(time)).with("reason", reason(result))
    }

    /// Describes a configuration change from the journal of `node`.
    pub fn change(change: &Change, node: &str) -> Sentence {
        let text = |key, text: &str| Sentence::new(key).with("text", Word::Text(text.to_owned()));
        let [mut added, mut removed, mut edited, mut more] = [const { Vec::new() }; 4];
        for edit in change.edits() {
            match edit {
                Edit::Part(id, name) if id == "cib-bootstrap-options" => edited.push(text("object-option", &name)),
                Edit::Part(id, part) => edited.push(text("object-part", &part).with("id", Word::Text(id))),
                Edit::Added(id) => added.push(text("object", &id)),
                Edit::Removed(id) => removed.push(text("object", &id)),
                Edit::Changed(id) => edited.push(text("object", &id)),
                Edit::More(count) => more.push(text("objects-more", &count.to_string())),
            }
        }
        let kinds = [("objects-added", added), ("objects-removed", removed), ("objects-edited", edited)];
        let kinds = kinds.into_iter().filter(|(_, objects)| !objects.is_empty());
        let parts = kinds.map(|(key, objects)| Sentence::new(key).with("objects", Word::List(", ", objects)));
        let user = change.user.as_deref().or(change.client.as_deref()).unwrap_or("?");
        Sentence::new("changed")
            .on(change.origin.as_deref().unwrap_or(node))
            .with("user", Word::Text(user.to_owned()))
            .with("objects", Word::List("; ", parts.chain(more).collect()))
    }

    /// A plainer wording for a configuration error of the scheduler, if there is one.
    pub fn complaint(text: &str) -> Option<Sentence> {
        let known = [(Message::NO_FENCE_DEVICE, "no-fence-device"), (Message::NO_STARTUP_FENCING, "unfenced")];
        known.into_iter().find(|(begin, _)| text.starts_with(begin)).map(|(_, key)| Sentence::new(key))
    }

    /// The word with this name.
    pub fn word(&self, name: &str) -> Option<&Word> {
        self.words.iter().find(|(known, _)| *known == name).map(|(_, word)| word)
    }

    /// Whether the sentence names this resource or node.
    pub fn names(&self, name: &str) -> bool {
        self.words.iter().any(|(_, word)| match word {
            Word::Resource(named) | Word::Node(named) => named == name,
            Word::Part(part) => part.names(name),
            _ => false,
        })
    }

    /// In English, without a full stop. `clock` writes a moment, given in milliseconds since 1970.
    pub fn english(&self, clock: &dyn Fn(i64) -> String) -> String {
        static TEXTS: LazyLock<Texts> = LazyLock::new(|| Texts::read(&[ENGLISH]));
        let written = |piece| match piece {
            Piece::Plain(text) => text.to_owned(),
            Piece::Word(name) => match self.word(name) {
                Some(Word::Resource(text) | Word::Node(text) | Word::Text(text)) => text.clone(),
                Some(Word::Time(time)) => clock(*time),
                Some(Word::Span(milliseconds)) => span(*milliseconds),
                Some(Word::Part(part)) => part.english(clock),
                Some(Word::List(gap, parts)) => Vec::from_iter(parts.iter().map(|part| part.english(clock))).join(gap),
                None => String::new(),
            },
        };
        pieces(TEXTS.get(self.key).unwrap_or(self.key)).map(written).collect()
    }
}

/// The agent's exit reason, or else the meaning of its result.
fn reason(result: &Outcome) -> Word {
    Word::Part(Sentence::new(match (result.status, result.code) {
        (TIMED_OUT, _) => "reason-timeout",
        (NO_AGENT, _) => "reason-no-agent",
        _ if !result.said.is_empty() => return Word::Text(result.said.trim_end_matches('.').to_owned()),
        (DONE, 1) => "reason-error",
        (DONE, 2 | 6) => "reason-parameters",
        (DONE, 4) => "reason-permission",
        (DONE, 5) => "reason-not-installed",
        (DONE, NOT_RUNNING) => "reason-not-running",
        (DONE, code) => return Word::Text(result_text(code).to_owned()),
        (status, _) => return Word::Text(execution_status_text(status).to_owned()),
    }))
}

/// A human-readable duration: `0.3 s`, `45 s`, `5 min`, `3 h`, `12 d`.
pub fn span(milliseconds: u64) -> String {
    match milliseconds / 1000 {
        ..10 => {
            let tenths = milliseconds.div_ceil(100);
            format!("{}.{} s", tenths / 10, tenths % 10)
        }
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} d", seconds / 86_400),
    }
}

/// The time of day in UTC, for when the reader's time zone is unknown: `14:02:11 UTC`.
pub fn utc(time: i64) -> String {
    let seconds = time.div_euclid(1000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02} UTC", seconds / 3600, seconds / 60 % 60, seconds % 60)
}
