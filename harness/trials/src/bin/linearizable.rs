//! `linearizable FILE`: checks what the example `histories` has written, object by object [SV-14.6].
//!
//! Porcupine caches the states that it has visited. The tester of `stateright` does not, and needs exponential time
//! when concurrent sends are taken much later.

use porcupine_rs::{Model, Operation, check_operations};
use std::collections::BTreeMap;
use std::process::ExitCode;

type Words<'a> = Vec<&'a str>;

/// The sequential specification of a map entry, a lock and a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Object<'a> {
    value: Option<&'a str>,
    /// The last token that was granted.
    token: i64,
    /// Messages in the order of their sending, and how often each was given out at least.
    messages: Vec<(&'a str, i64)>,
}

impl<'a> Object<'a> {
    fn invoke(&mut self, question: &Words<'a>) -> String {
        match question[..] {
            ["get"] => return self.value.unwrap_or("none").to_owned(),
            ["swap", old, _] if self.value.unwrap_or("none") != old => return "changed".to_owned(),
            ["put", new] | ["swap", _, new] => self.value = Some(new),
            ["holds", token] if token.parse() == Ok(self.token) => {}
            ["len"] => return self.messages.len().to_string(),
            ["send", new] => self.messages.push((new, 0)),
            ["done", done] if self.messages.iter().any(|(message, _)| *message == done) => {
                self.messages.retain(|(message, _)| *message != done)
            }
            _ => return "impossible".to_owned(),
        }
        "ok".to_owned()
    }

    fn take(&mut self, answer: &str) -> Option<bool> {
        let (taken, attempts) = answer.split_once(' ')?;
        let (place, attempts) =
            (self.messages.iter().position(|(message, _)| *message == taken)?, attempts.parse::<i64>().ok()?);
        // Delivery is in order, so all earlier messages were delivered at least once.
        self.messages[..place].iter_mut().for_each(|(_, given)| *given = 1.max(*given));
        Some(std::mem::replace(&mut self.messages[place].1, attempts + 1) <= attempts)
    }
}

impl<'a> Model for Object<'a> {
    type State = Self;
    /// A call and its answer, if it got one.
    type Op = (Words<'a>, Option<String>);
    type Metadata = ();

    fn init() -> Self {
        Self::default()
    }

    fn step(before: &Self, (question, answer): &Self::Op) -> (bool, Self) {
        let mut after = before.clone();
        // Grants and messages may have gone to callers that crashed before recording them, so several answers are valid.
        let is_valid = match (&question[..], answer) {
            (["lock"], Some(answer)) => answer.parse().is_ok_and(|new| std::mem::replace(&mut after.token, new) < new),
            (["take"], Some(answer)) => after.take(answer) == Some(true),
            _ => {
                let expected = after.invoke(question);
                answer.as_ref().is_none_or(|answer| *answer == expected)
            }
        };
        (is_valid, after)
    }
}

/// How many calls there were, if the lines of this object are linearizable.
fn check(lines: &[Words<'_>]) -> Result<usize, Box<dyn std::error::Error>> {
    let mut history: Vec<Operation<Object<'_>>> = Vec::new();
    let mut open = BTreeMap::new();
    for (time, line) in (0..).zip(lines) {
        match line[..] {
            [call, ">", _, ..] => {
                open.insert(call, history.len());
                let op = (line[2..].to_vec(), None);
                history.push(Operation { client_id: None, call_time: time, return_time: i64::MAX, op, metadata: None });
            }
            [call, "<", ..] => {
                let operation = &mut history[open.remove(call).ok_or("an answer without a call")?];
                (operation.return_time, operation.op.1) = (time, Some(line[2..].join(" ")));
            }
            _ => return Err(format!("neither call nor answer: {line:?}").into()),
        }
    }
    history.retain(|Operation { op: (question, answer), .. }| match answer {
        Some(answer) => answer != "-",
        None => ["put", "swap", "send", "done"].contains(&question[0]),
    });
    if check_operations(&history) { Ok(history.len()) } else { Err("not linearizable".into()) }
}

fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    let text = std::fs::read_to_string(std::env::args().nth(1).ok_or("which file?")?)?;
    let mut objects: BTreeMap<&str, Vec<Words<'_>>> = BTreeMap::new();
    for line in text.lines() {
        let (object, rest) = line.split_once(' ').ok_or("a line without an object")?;
        objects.entry(object).or_default().push(rest.split(' ').collect());
    }
    let mut calls: BTreeMap<&str, usize> = BTreeMap::new();
    for (object, lines) in &objects {
        match check(lines) {
            Ok(count) => *calls.entry(object.split('/').next().unwrap_or(object)).or_default() += count,
            Err(why) => {
                println!("{object}: {why}");
                lines.iter().for_each(|line| println!("  {}", line.join(" ")));
                return Ok(ExitCode::FAILURE);
            }
        }
    }
    println!("{} histories are linearizable; calls: {calls:?}", objects.len());
    Ok(ExitCode::SUCCESS)
}
