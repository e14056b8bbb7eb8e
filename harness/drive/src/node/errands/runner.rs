//! Carries out errands on this machine, and takes back a change that is not confirmed.

use super::files::beside;
use super::rollback::{Rollback, Swap, Swaps};
use super::{ConfFile, Survey};
use crate::control::errand::{Content, Errand, File, Finding, Step, TRIAL};
use crate::keys;
use crate::node::rereading::Reloader;
use crate::node::ring_loop::Remote;
use std::path::Path;
use std::time::Instant;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

/// A change under way.
struct Change {
    number: u64,
    /// The node on which it was typed.
    by: String,
    swaps: Swaps,
    written: bool,
    used: bool,
    until: Instant,
}

pub(super) struct Runner {
    pub(super) conf: ConfFile,
    pub(super) ring: Remote,
    node: Reloader,
    change: Option<Change>,
}

impl Runner {
    pub(super) fn new(conf: ConfFile, ring: Remote, node: Reloader) -> Runner {
        Runner { conf, ring, node, change: None }
    }

    pub(super) fn run(&mut self, by: u32, errand: Errand) -> Outcome<Finding> {
        let survey = self.ring.survey()?;
        match errand {
            Errand::Look => return self.look(),
            Errand::Fetch { path } => return self.fetch(&survey, path.as_deref()),
            Errand::Offer { change, conf, key } => return self.offer(&survey, survey.name(by), change, conf, key),
            Errand::Step { change, step } => self.step(change, step)?,
            Errand::Put { path, file } => {
                let remarks = file.install(&path)?.into_iter().collect();
                self.node.note(format!("has written {} for root on {}", path.display(), survey.name(by)));
                return Ok(Finding { remarks, writes_acls: true, ..Finding::default() });
            }
        }
        Ok(Finding::default())
    }

    fn look(&self) -> Outcome<Finding> {
        let (last, survey) = (self.node.last()?, self.ring.survey()?);
        let other =
            survey.links.is_some() && keys::protection(&survey.config).is_ok_and(|key| key != survey.protection);
        let (silent, old_key) = (survey.silent(), survey.rekeying || other);
        Ok(Finding { remarks: last.remarks, refused: last.refused, silent, old_key, ..Finding::default() })
    }

    fn fetch(&self, survey: &Survey, path: Option<&Path>) -> Outcome<Finding> {
        let file = File::read(path.unwrap_or(&self.conf.path))?;
        let secret = if path.is_some() { file.is_private() } else { file.content.holds_key() };
        if !survey.is_encrypted() && secret {
            return Err("the file is secret, and the ring is not encrypted".into());
        }
        Ok(Finding { file: Some(file), ..Finding::default() })
    }

    fn offer(
        &mut self,
        survey: &Survey,
        by: String,
        number: u64,
        conf: Option<Content>,
        key: Option<Content>,
    ) -> Outcome<Finding> {
        if let Some(other) = &self.change {
            let (by, seconds) = (&other.by, TRIAL.as_secs());
            return Err(format!(
                "a change from {by} is under way. If it was broken off, it is taken back after {seconds} s"
            )
            .into());
        }
        let in_use = Content(self.node.last()?.text.unwrap_or_else(|| self.conf.text.clone()));
        let mut swap = Swap::of(&self.conf.path, conf.clone().unwrap_or_else(|| in_use.clone()))?;
        if conf.is_none() && swap.old.content != in_use {
            return Err("corosync.conf has changes that are not in use: `crm corosync push` first".into());
        }
        swap.old.content = in_use;
        let read = (self.conf.check)(&swap.new.content.0)?;
        let totem = &read.config.totem;
        if key.is_some() && totem.key.is_some() {
            return Err("the key stands in corosync.conf: change it there, and `crm corosync push`".into());
        } else if key.is_some() && survey.links.is_none() {
            return Err("without a node list with ids below 65536, the key cannot change while the ring runs".into());
        }
        let key = key.map(|key| Swap::of(Path::new(&totem.keyfile), key)).transpose()?;
        let secret = match &key {
            Some(key) => Some(key.new.content.0.clone()),
            None => keys::key(&read.config)?,
        };
        let key_digest = secret.as_ref().map(|secret| Content([&number.to_le_bytes(), &secret[..]].concat()).digest());
        let protection = secret.map(|secret| keys::guard(&read.config, secret)).transpose()?;
        let risks = read.risks.into_iter().chain(survey.loss_of_quorum(&read.config)).collect();
        self.ring.prepare(read.config, protection)?;
        let until = Instant::now() + TRIAL;
        self.change = Some(Change { number, by, swaps: Swaps { conf: swap, key }, written: false, used: false, until });
        Ok(Finding { remarks: read.remarks, risks, silent: survey.silent(), key_digest, ..Finding::default() })
    }

    fn step(&mut self, number: u64, step: Step) -> Outcome<()> {
        let Some(change) = self.change.as_mut().filter(|change| change.number == number) else {
            return if step == Step::Undo {
                Ok(())
            } else {
                Err("it was started again, or has given up waiting".into())
            };
        };
        change.until = Instant::now() + TRIAL;
        match step {
            Step::Write => {
                change.written = true;
                Rollback::of(&self.conf.path).begin(&change.swaps)?;
                let what = if change.swaps.key.is_some() { "a new key" } else { "corosync.conf" };
                self.node.note(format!("has got {what} from root on {}", change.by));
            }
            Step::Use => {
                change.used = true;
                self.node.reload()?;
            }
            Step::Keep => {
                Rollback::of(&self.conf.path).discard()?;
                if let Some(conf) =
                    self.change.take().map(|change| change.swaps.conf).filter(|conf| conf.old != conf.new)
                {
                    conf.old.write(&beside(&self.conf.path, ".previous"))?;
                }
            }
            Step::Undo => self.undo()?,
        }
        Ok(())
    }

    fn undo(&mut self) -> Outcome<()> {
        let Some(change) = self.change.take().filter(|change| change.written) else { return Ok(()) };
        self.node.note(format!("takes back the change from {}", change.by));
        let rollback = Rollback::of(&self.conf.path);
        rollback.restore(&change.swaps, |swap| !File::read(&swap.path).is_ok_and(|file| file == swap.old))?;
        let discarded = rollback.discard();
        if change.used {
            self.node.reload()?;
        }
        Ok(discarded?)
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.change.is_some()
    }

    /// Takes back a change whose next step is overdue: its tool has ended, or the change has cut this node off.
    pub(super) fn review(&mut self) {
        if self.change.as_ref().is_some_and(|change| change.until <= Instant::now())
            && let Err(error) = self.undo()
        {
            self.node.note(format!("cannot take back a change that nobody has confirmed: {error}"));
        }
    }
}
