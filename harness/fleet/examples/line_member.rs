//! A member that takes commands on standard input, and answers each with one line. Its log goes to standard error.
//!
//! ```text
//! line_member NAME STATE_DIR SECRET NAME=ADDRESS...      an empty SECRET is none
//!
//! put KEY BYTES   writes an entry of this size, filled with its key
//! send WORD       adds a job to the queue "jobs"
//! post WORD       adds a message to the queue "messages", as `Fleet::queue` of release 0.6.0 does
//! append WORD     adds a word to the replicated state
//! keys            the keys of all entries that are intact
//! drain QUEUE     finishes all jobs of a queue
//! words           the replicated state
//! token           the fencing token, if this member is the leader
//! view            the membership
//! ```
//!
//! At the end of its input it leaves. `.ci/fleet_processes.py` also compiles it against release 0.6.0, so it may
//! only use what is the same in that release. That is why it reads and writes with the low-level calls.

use harness_fleet::{Batch, Bytes, Config, Context, ExactlyOne, Fleet, Replicated, Request, Retry, Snapshot, State};
use std::error::Error;
use std::time::Duration;

#[derive(Default)]
struct Words(Vec<u8>);

impl State for Words {
    fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.0.extend_from_slice(&command);
        self.0.push(b' ');
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        self.0.clone().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0 = snapshot.to_vec();
        Ok(())
    }
}

fn filled(key: &[u8], size: usize) -> Vec<u8> {
    let mut value = key.repeat(size.div_ceil(key.len().max(1)));
    value.truncate(size);
    value
}

/// The prefix of the keys of the map "map".
const MAP: &str = "map\0";

struct Member {
    fleet: Fleet,
    words: Replicated<Words>,
    leader: ExactlyOne,
}

impl Member {
    async fn answer(&mut self, line: &str) -> Result<String, Box<dyn Error>> {
        let jobs = |name| self.fleet.jobs::<Vec<u8>>(name, Retry::new(u32::MAX, Duration::ZERO));
        let mut found: Vec<Bytes> = Vec::new();
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["put", key, size] => {
                let batch = Batch::new().put([MAP, key].concat(), filled(key.as_bytes(), size.parse()?));
                self.fleet.request(Request::write(batch)).await.done()?;
            }
            ["send", word] => {
                // A job is ordered behind those that its sender has seen.
                self.fleet.current().await?;
                jobs("jobs").send(&word.into()).await?;
            }
            ["post", word] => drop(self.fleet.request(Request::send("messages", word.to_owned())).await.done()?),
            ["append", word] => drop(self.fleet.request(Request::command("words", word.to_owned())).await.done()?),
            ["keys"] => {
                self.fleet.current().await?;
                let entries = self.fleet.look(|services| services.snapshot_entries(MAP.as_bytes()).collect::<Vec<_>>());
                let entries = entries.await.ok_or("this member has left")?.into_iter();
                let entries = entries.map(|(key, entry)| (key.slice(MAP.len()..), entry));
                let intact = entries.filter(|(key, entry)| entry.value == filled(key, entry.value.len().max(1)));
                found.extend(intact.map(|(key, _)| key));
            }
            ["drain", name] => {
                let queue = jobs(name);
                self.fleet.current().await?;
                let count = |name: String| self.fleet.look(move |services| services.job_count(&name));
                while count(name.to_owned()).await != Some(0) {
                    let job = queue.next().await.ok_or("this member has left")?;
                    found.push(job.job()?.into());
                    job.done().await?;
                }
            }
            ["words"] => found.push(self.words.read_current(|words| words.0.clone()).await?.into()),
            ["token"] => {
                let turn = tokio::time::timeout(Duration::from_millis(50), self.leader.turn()).await?;
                return Ok(turn.ok_or("this member has left")?.token().to_string());
            }
            ["view"] => return Ok(self.fleet.view().to_string()),
            _ => return Err("unknown command".into()),
        }
        Ok(String::from_utf8(found.join(&b' '))?)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [name, directory, secret, members @ ..] = &arguments[..] else {
        return Err("usage: line_member NAME STATE_DIR SECRET NAME=ADDRESS...".into());
    };
    let members: Option<Vec<_>> = members.iter().map(|member| member.split_once('=')).collect();
    let config = Config::new(name).members(members.ok_or("a member is NAME=ADDRESS")?);
    let config = config.state_dir(directory).log(|line| eprintln!("{line}"));
    let fleet = Fleet::join(if secret.is_empty() { config } else { config.secret(secret) }).await?;
    let words = fleet.replicated("words", Words::default()).await?;
    let mut member = Member { leader: fleet.exactly_one("leader"), words, fleet };

    while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        match member.answer(&line?).await {
            Ok(answer) => println!("ok {answer}"),
            Err(error) => println!("error {error}"),
        }
    }
    member.fleet.leave().await;
    Ok(())
}
