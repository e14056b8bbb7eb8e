//! `linearizable FILE`: gives what the example `histories` has written to the linearizability tester of `stateright`,
//! object by object. [SV-14.6]

use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use std::collections::BTreeMap;
use std::process::ExitCode;

type Words<'a> = Vec<&'a str>;

/// The sequential specification of a map entry, a lock and a queue.
#[derive(Clone, Default)]
struct Object<'a> {
    value: Option<&'a str>,
    /// The last token that was granted.
    token: i64,
    /// Messages in the order of their sending, and how often each was given out at least.
    messages: Vec<(&'a str, i64)>,
}

impl<'a> SequentialSpec for Object<'a> {
    type Op = Words<'a>;
    type Ret = String;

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

    /// Grants and messages may have gone to callers that crashed before recording them, so several answers are valid.
    fn is_valid_step(&mut self, question: &Words<'a>, answer: &String) -> bool {
        match question[..] {
            ["lock"] => answer.parse().is_ok_and(|token| std::mem::replace(&mut self.token, token) < token),
            ["take"] => self.take(answer) == Some(true),
            _ => self.invoke(question) == *answer,
        }
    }
}

impl Object<'_> {
    fn take(&mut self, answer: &str) -> Option<bool> {
        let (taken, attempts) = answer.split_once(' ')?;
        let (place, attempts) =
            (self.messages.iter().position(|(message, _)| *message == taken)?, attempts.parse::<i64>().ok()?);
        // Delivery is in order, so all earlier messages were delivered at least once.
        self.messages[..place].iter_mut().for_each(|(_, given)| *given = 1.max(*given));
        Some(std::mem::replace(&mut self.messages[place].1, attempts + 1) <= attempts)
    }
}

/// How many calls there were, if the lines of this object are linearizable.
fn check(lines: &[Words<'_>]) -> Result<usize, Box<dyn std::error::Error>> {
    let mut tester = LinearizabilityTester::new(Object::default());
    // The tester's threads, each with the call that it waits for.
    let mut threads: Vec<Option<&str>> = Vec::new();
    for line in lines {
        match line[..] {
            [call, ">", verb, ..] => {
                let answer = lines.iter().find(|line| line.starts_with(&[call, "<"]));
                if answer.map_or(["put", "swap", "send", "done"].contains(&verb), |answer| answer[2..] != ["-"]) {
                    let thread = threads.iter().position(Option::is_none).unwrap_or(threads.len());
                    threads.resize(threads.len().max(thread + 1), None);
                    threads[thread] = Some(call);
                    tester.on_invoke(thread, line[2..].to_vec())?;
                }
            }
            [_, "<", "-"] => {}
            [call, "<", ..] => {
                let thread = threads.iter().position(|open| *open == Some(call)).ok_or("an answer without a call")?;
                threads[thread] = None;
                tester.on_return(thread, line[2..].join(" "))?;
            }
            _ => return Err(format!("neither call nor answer: {line:?}").into()),
        }
    }
    if tester.is_consistent() { Ok(tester.len()) } else { Err("not linearizable".into()) }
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
