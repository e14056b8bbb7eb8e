//! Verification and commit [SH-9, SH-10].

pub(super) use cib_core::cib::settings::cluster_value as property;
use cib_core::crmsh::{Checked, Keyword, Object, Strictness};
use cib_core::xml::Document;
use policy_core::scheduler::choices::IGNORED_QUORUM;
use policy_core::scheduler::model::Message;

use super::error::{Error, Result, ok_if};
use super::session::Session;
use harness_client::clock::local_now;
use harness_client::{ignores_majority, risks};
use harness_shell::internal::checker::{self, Verdict};
use harness_shell::internal::source::Source;
use harness_shell::internal::watchdog_warning;

/// The warning in the words of crmsh [SH-9.1].
const NO_FENCING: [&str; 3] = [
    "(unpack_resources) \terror: Resource start-up disabled since no STONITH resources have been defined",
    "(unpack_resources) \terror: Either configure some or disable STONITH with the stonith-enabled option",
    "(unpack_resources) \terror: NOTE: Clusters with shared data need STONITH to ensure data integrity",
];

/// Parts of the messages about outdated settings that crmsh has, too. The shell's own names, such as `stonith-enabled`
/// and `master-max`, are outdated for the scheduler, which is no reason to refuse a commit.
const DEPRECATED_BEFORE: [&str; 3] =
    ["Support for 'score' in rsc_order", "group meta-attribute", "Support for require-all in ordering constraints"];

/// The warning if `cib` sets a watchdog timeout that has no effect, and that it did not have `before`. A file or a
/// shadow gets none, because it may be meant for another cluster.
pub(super) fn ineffective_watchdog(source: &Source, before: Option<&Document>, cib: &Document) -> Option<String> {
    watchdog_warning(before, cib, source.node()?, &super::corosync::path())
}

impl Session {
    /// Commits the working copy. With `replace`, it overwrites changes of others since the copy was read.
    pub(super) fn commit(&mut self, force: bool, replace: bool) -> Result {
        if !self.has_changes() {
            self.inform("apparently there is nothing to commit");
            self.inform("try changing something first");
            return self.store.confirm_stored().map_err(Error::general);
        }
        self.with_copy(|copy| copy.renew_options());
        let primitives = self.copy().objects().iter().any(|object| object.keyword == Keyword::Primitive);
        if primitives {
            let changed = self.copy().select(&["changed"]).objects;
            if self.verify(changed).is_err() {
                self.confirm_commit(force)?;
            }
        }
        if !replace {
            return self.write_copy();
        }
        let (origin, now) = (self.origin()?, self.read_cib()?);
        let version =
            |cib: &Document| ["admin_epoch", "epoch"].map(|name| cib.attr(cib.root(), name).map(str::to_owned));
        if version(&origin) != version(&now) {
            self.warn("CIB changed in the meantime: won't touch it!");
            self.confirm_commit(force)?;
        }
        self.write_over(&now)
    }

    /// Asks whether to commit despite a problem, unless the commit is forced.
    fn confirm_commit(&mut self, force: bool) -> Result {
        if !force && !self.force() {
            return self.confirm("Do you still want to commit");
        }
        self.inform("commit forced");
        Ok(())
    }

    /// Writes the changes of the working copy without a check. Changes of others in the meantime stay [SH-10].
    pub(super) fn write_copy(&mut self) -> Result {
        let origin = self.origin()?;
        self.write_over(&origin)
    }

    /// Writes the differences between `before` and the working copy.
    fn write_over(&mut self, before: &Document) -> Result {
        let mut after = before.clone();
        self.copy().commit(&mut after);
        if let Err(text) = self.store.change(before, &mut after) {
            self.print_error(Error::Tool(text.to_string()));
            return Err(Error::general("could not patch cib (rc=78)"));
        }
        // The other choices do what their names say, so only `verify` names them.
        if ignores_majority(&after) && !ignores_majority(before) {
            let choices = risks::of(&after, None).choices;
            choices.iter().filter(|it| it.choice.key == IGNORED_QUORUM.key).for_each(|it| self.warn(&it.to_string()));
        }
        if let Some(text) = ineffective_watchdog(self.store.source(), Some(before), &after) {
            self.warn(&text);
        }
        self.refresh_copy()?;
        super::live::wait_if_requested(self)
    }

    /// Checks the structure of everything and the meaning of some objects. Fails if the copy should not be committed.
    pub(super) fn verify(&mut self, objects: Vec<Object>) -> Result {
        self.with_copy(|copy| copy.renew_options());
        let structure = self.verify_structure();
        let meaning = match self.options.get("core.check_frequency") {
            "never" => Checked::Fine,
            _ => {
                let strictness = match self.options.get("core.check_mode") {
                    "relaxed" => Strictness::Relaxed,
                    _ => Strictness::Strict,
                };
                self.with_copy(|copy| copy.check(&objects, strictness))
            }
        };
        ok_if(structure && meaning < Checked::Errors)
    }

    /// Names the choices that give up a guarantee, and the nodes that cannot be fenced. Neither fails the check.
    pub(super) fn warn_of_risks(&mut self) {
        let risks = risks::of(&self.copy_with_status(), self.store.source().node());
        risks.lines().for_each(|line| self.warn(&format!("(crm_verify) \twarning: {line}")));
    }

    /// The working copy with the status that was read last.
    fn copy_with_status(&mut self) -> Document {
        let mut doc = self.copy().document().clone();
        let root = doc.root();
        let now = self.store.last_read();
        let status = now.as_ref().and_then(|cib| Some((cib, cib.child(cib.root(), "status")?)));
        if let Some((cib, status)) = status.filter(|(cib, status)| cib.child(*status, "node_state").is_some()) {
            doc.copy(root, cib, status);
        } else {
            // No cluster has run on this CIB, so neither unseen nodes nor quorum say anything about it.
            checker::add_states(&mut doc);
            doc.set_attr(root, "have-quorum", "1");
        }
        doc
    }

    /// Checks the structure of the whole copy. Returns whether it is valid [SH-9.1].
    fn verify_structure(&mut self) -> bool {
        let mut findings = checker::check(&mut self.copy_with_status(), "-", local_now());
        findings.messages.retain(|message| {
            !checker::is_deprecation(message) || DEPRECATED_BEFORE.iter().any(|part| message.text.contains(part))
        });
        let verdict = findings.verdict();
        let mut lines = findings.schema;
        for message in findings.messages.iter().filter(|message| checker::verbosity(message.level) <= 2) {
            if message.text.starts_with(Message::NO_FENCE_DEVICE) {
                lines.extend(NO_FENCING.map(str::to_owned));
            } else {
                lines.push(format!("(crm_verify) \t{}: {}", checker::word(message.level), message.text));
            }
        }
        lines.extend(verdict.text().map(|verdict| format!("crm_verify: {verdict}")));
        // If the check has failed, only the first line can be a warning. The others belong to it.
        for (i, line) in lines.iter().enumerate() {
            if (i == 0 || verdict == Verdict::Fine) && line.contains("warning:") {
                self.warn(line);
            } else {
                self.print_error(Error::general(line));
            }
        }
        verdict == Verdict::Fine
    }
}
