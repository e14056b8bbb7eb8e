//! Brings `corosync.conf`, the key and other files to the running members, over the ring. It leads them through the
//! steps of [`errand`](harness_drive::control::errand).

use harness_drive::control::errand::{Content, Errand, File, Finding, LARGEST_FILE, Round, Step, TRIAL};
use harness_drive::control::{Client, Question, Reply, Unanswered};
use harness_drive::transport::random;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

/// How long new links and keys may take to work everywhere, and how often the members are asked meanwhile.
const SETTLING: Duration = Duration::from_secs(15);
const AGAIN: Duration = Duration::from_millis(200);
/// How long a tool waits for remarks that it can do without.
const BRIEFLY: Duration = Duration::from_secs(5);

/// Why something was not brought to all members.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Unspread {
    /// No node runs on this machine.
    #[error("this needs a running node on this machine: {0}")]
    NoNode(io::Error),
    /// These members cannot take part.
    #[error(
        "an older release, or a ring alone, runs on {0}: copy the file by hand (then `corosync-cfgtool -R`, if the \
         ring reads it)"
    )]
    Older(String),
    /// Why, and how the members were left.
    #[error("{0}")]
    Failed(String),
}

fn failed(why: impl ToString) -> Unspread {
    Unspread::Failed(why.to_string())
}

/// Where something has arrived.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Spread {
    what: String,
    /// The members that have it.
    pub took: Vec<String>,
    /// Listed nodes that do not run, and have not got it.
    pub absent: Vec<String>,
    /// What members have to say about it.
    pub remarks: Vec<String>,
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.remarks.iter().try_for_each(|remark| writeln!(f, "WARNING: {remark}"))?;
        for node in &self.absent {
            writeln!(f, "WARNING: {node} is not running: copy the file there before it starts")?;
        }
        write!(
            f,
            "{} {}",
            self.what,
            if self.took.is_empty() { "no other node".to_owned() } else { self.took.join(", ") }
        )
    }
}

/// Failures of members, and what `of` takes from their findings, as lines. Members that say the same share one.
fn lines(round: &Round, of: impl Fn(&str, &Finding) -> Vec<String>) -> Vec<String> {
    let mut said: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, found) in &round.findings {
        for text in found.as_ref().map_or_else(|why| vec![why.clone()], |finding| of(name, finding)) {
            said.entry(text).or_default().push(name);
        }
    }
    said.into_iter().map(|(text, names)| format!("{}: {text}", names.join(", "))).collect()
}

fn none_of(problems: &[String]) -> Result<(), Unspread> {
    if problems.is_empty() { Ok(()) } else { Err(failed(problems.join("\n"))) }
}

fn finding<'r>(round: &'r Round, name: &str) -> Option<&'r Finding> {
    round.findings.get(name)?.as_ref().ok()
}

/// The members of the cluster, as root reaches them through the node of this machine.
pub struct Members(Client);

impl Members {
    /// Connects to the node that listens at `socket`.
    ///
    /// # Errors
    /// None does, or not for this user.
    pub fn reach(socket: &Path) -> Result<Members, Unspread> {
        let mut client = Client::reach(socket).map_err(|error| match error.kind() {
            io::ErrorKind::PermissionDenied => failed("Permission denied: only root may do this"),
            _ => Unspread::NoNode(error),
        })?;
        client.set_patience(TRIAL).map_err(failed)?;
        Ok(Members(client))
    }

    fn ask(&mut self, nodes: &[String], errand: Errand) -> Result<Round, Unspread> {
        match self.0.inquire(Question::Errand { nodes: nodes.to_vec(), errand }) {
            Ok(Reply::Errand(round)) => Ok(round),
            Ok(_) => Err(failed("the node of this machine is too busy, or has ended")),
            Err(Unanswered::Older { about }) => {
                Err(Unspread::Older(about.node.unwrap_or_else(|| "this machine".to_owned())))
            }
            Err(error) => Err(failed(error)),
        }
    }

    /// An errand that has to succeed on all these nodes, or on all that run if none is named.
    fn demand(&mut self, nodes: &[String], errand: Errand) -> Result<Round, Unspread> {
        let round = self.ask(nodes, errand)?;
        if !round.older.is_empty() {
            return Err(Unspread::Older(round.older.join(", ")));
        }
        let mut problems = lines(&round, |_, _| Vec::new());
        problems
            .extend(round.absent.iter().filter(|_| !nodes.is_empty()).map(|node| format!("{node} is not in the ring")));
        none_of(&problems).map(|()| round)
    }

    /// What the last reload has not taken, on all members or on this one.
    pub(super) fn last_reload(&mut self, everywhere: bool) -> Result<Vec<String>, Unspread> {
        self.0.set_patience(BRIEFLY).map_err(failed)?;
        let mut round = self.ask(&[], Errand::Look)?;
        round.findings.retain(|name, _| everywhere || *name == round.here);
        let refused = |why: &String| vec![format!("keeps its configuration: {why}")];
        Ok(lines(&round, |_, found| found.refused.as_ref().map_or_else(|| found.remarks.clone(), refused)))
    }

    /// The name of this machine's node, and where its `corosync.conf` is.
    ///
    /// # Errors
    /// It does not answer, or refuses.
    pub fn here(&mut self) -> Result<(String, PathBuf), Unspread> {
        self.ask(&[], Errand::Look).map(|round| (round.here, round.conf))
    }

    /// A file as these nodes have it, or all; without a path their `corosync.conf`.
    ///
    /// # Errors
    /// They cannot be asked. Failures of single nodes are in the round.
    pub fn fetch(&mut self, path: Option<&Path>, nodes: &[String]) -> Result<Round, Unspread> {
        let path = path.map(whole).transpose()?;
        self.ask(nodes, Errand::Fetch { path })
    }

    /// Copies a file with its mode, ACL and owner to the same place on these nodes, or on all others.
    ///
    /// # Errors
    /// It has not arrived everywhere. One that not everybody may read needs an encrypted ring, or `force`.
    pub fn copy(&mut self, path: &Path, nodes: &[String], force: bool) -> Result<Spread, Unspread> {
        let path = whole(path)?;
        let round = self.demand(nodes, Errand::Look)?;
        let file = File::read(&path).map_err(failed)?;
        if file.is_private() && !round.encrypted && !force {
            return Err(in_clear(&format!("not everybody may read {}", path.display())));
        }
        let what = format!("{} was copied to", path.display());
        let took: Vec<String> = round.findings.into_keys().filter(|name| *name != round.here).collect();
        let mut remarks = Vec::new();
        if !took.is_empty() {
            let lost = file.has_acl().then(|| "an older release has left out the ACL: set it there by hand".to_owned());
            remarks = lines(&self.demand(&took, Errand::Put { path, file })?, |_, found| {
                found.remarks.iter().chain(lost.iter().filter(|_| !found.writes_acls)).cloned().collect()
            });
        }
        Ok(Spread { what, took, absent: round.absent, remarks })
    }

    /// Lets all running members check a `corosync.conf`, then take it, and waits until its links and keys work.
    ///
    /// # Errors
    /// A member refuses it, or it does not work: all keep the old one, or go back to it. Without `force` also if it
    /// would cost quorum, or is not safe.
    pub fn push(&mut self, conf: impl AsRef<[u8]>, force: bool) -> Result<Spread, Unspread> {
        self.push_to(conf.as_ref(), &[], force)
    }

    /// The same; but if `nodes` are named, only they check and write it, and nobody reloads.
    ///
    /// # Errors
    /// As [`push`](Self::push).
    pub fn push_to(&mut self, conf: &[u8], nodes: &[String], force: bool) -> Result<Spread, Unspread> {
        let (conf, round) = (Content(conf.to_vec()), self.demand(nodes, Errand::Look)?);
        if conf.0.len() as u64 > LARGEST_FILE {
            return Err(failed(format!("the ring carries files of at most {} MiB", LARGEST_FILE >> 20)));
        } else if conf.holds_key() && !round.encrypted && !force {
            return Err(in_clear("the file has the key in it"));
        }
        let used = nodes.is_empty();
        let what = if used { "corosync.conf is in use on" } else { "corosync.conf waits for `crm corosync reload` on" };
        Change::among(self, &round, force)?.make(what, Some(conf), None, used)
    }

    /// Replaces the key of the ring on all members, and waits until none accepts the old one.
    ///
    /// # Errors
    /// As [`push`](Self::push). The ring has to be encrypted, and without `force` all nodes have to run.
    pub fn renew_key(&mut self, key: Vec<u8>, force: bool) -> Result<Spread, Unspread> {
        let round = self.demand(&[], Errand::Look)?;
        if !round.encrypted {
            return Err(failed(
                "the ring is not encrypted, so it cannot carry a key: copy one to all nodes by hand, then `crm \
                 corosync push`",
            ));
        } else if !round.absent.is_empty() && !force {
            let absent = round.absent.join(", ");
            return Err(failed(format!(
                "{absent} would be locked out: start all nodes first, or use --force and copy the key there by hand"
            )));
        }
        Change::among(self, &round, true)?.make("Only the new key is accepted by", None, Some(Content(key)), true)
    }
}

/// A path that means the same for every process.
fn whole(path: &Path) -> Result<PathBuf, Unspread> {
    let whole = std::path::absolute(path).map_err(failed)?;
    if whole.to_str().is_some() {
        Ok(whole)
    } else {
        Err(failed(format!("{}: the name is not UTF-8", whole.display())))
    }
}

fn in_clear(why: &str) -> Unspread {
    failed(format!("{why}, and the ring is not encrypted. With `crm --force` it travels in clear"))
}

/// A change that all of some members make, or none.
struct Change<'m> {
    members: &'m mut Members,
    number: u64,
    /// By their ids, because the change may give them other names.
    nodes: Vec<String>,
    force: bool,
}

impl<'m> Change<'m> {
    fn among(members: &'m mut Members, round: &Round, force: bool) -> Result<Self, Unspread> {
        let number = random().map_err(failed)?.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        Ok(Change { members, number, nodes: round.asked.iter().map(u32::to_string).collect(), force })
    }

    fn make(mut self, what: &str, conf: Option<Content>, key: Option<Content>, used: bool) -> Result<Spread, Unspread> {
        let kept = if conf.is_some() { " The file that was tried is kept as corosync.conf.failed." } else { "" };
        let offered = self.offer(conf, key).map_err(|why| self.undo(&why, "Nothing was changed."))?;
        let written = self.step(Step::Write);
        let done = if used { written.and_then(|_| self.settle(&offered)) } else { written };
        let done = done.map_err(|why| self.undo(&why, &format!("All nodes have gone back.{kept}")))?;
        let unsure = |why| failed(format!("{why}\nThe others keep the change: compare with `crm corosync diff`."));
        self.step(Step::Keep).map_err(unsure)?;
        let mut remarks = lines(&offered, |_, found| found.remarks.clone());
        remarks.extend(lines(&done, |_, found| found.silent.clone()));
        Ok(Spread { what: what.to_owned(), took: offered.findings.into_keys().collect(), absent: done.absent, remarks })
    }

    fn step(&mut self, step: Step) -> Result<Round, Unspread> {
        self.members.demand(&self.nodes, Errand::Step { change: self.number, step })
    }

    fn offer(&mut self, conf: Option<Content>, key: Option<Content>) -> Result<Round, Unspread> {
        let round = self.members.demand(&self.nodes, Errand::Offer { change: self.number, conf, key })?;
        let own = finding(&round, &round.here);
        let problems = lines(&round, |_, found| {
            let risks = found.risks.iter().filter(|_| !self.force).map(|risk| format!("{risk} (or use --force)"));
            let other_key = own.is_some_and(|own| own.key_digest != found.key_digest);
            risks.chain(other_key.then(|| format!("the key file differs from that of {}", round.here))).collect()
        });
        none_of(&problems).map(|()| round)
    }

    /// Lets the members reload, and waits until all works but the links that were silent `before`.
    fn settle(&mut self, before: &Round) -> Result<Round, Unspread> {
        self.step(Step::Use)?;
        let pending = |name: &str, found: &Finding| {
            let is_new = |link: &&String| finding(before, name).is_none_or(|before| !before.silent.contains(link));
            let key = found.old_key.then(|| "the change of keys has not ended".to_owned());
            found.silent.iter().filter(is_new).cloned().chain(key).collect()
        };
        let begun = Instant::now();
        loop {
            // All are asked, to learn which of the new list are absent.
            let round = self.members.ask(&[], Errand::Look)?;
            if let Some(id) = before.asked.iter().find(|id| !round.asked.contains(id)) {
                return Err(failed(format!("node {id} has left the ring")));
            }
            match none_of(&lines(&round, pending)) {
                Err(_) if begun.elapsed() < SETTLING => thread::sleep(AGAIN),
                settled => return settled.map(|()| round),
            }
        }
    }

    fn undo(&mut self, why: &Unspread, undone: &str) -> Unspread {
        failed(match self.step(Step::Undo) {
            Ok(_) => format!("{why}\n{undone}"),
            Err(error) => format!(
                "{why}\n{error}\nNodes go back by themselves within {} s, or at their next start. \
                 Then compare with `crm corosync diff`.",
                TRIAL.as_secs()
            ),
        })
    }
}
