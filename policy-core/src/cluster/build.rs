//! Applies the calls of a cluster to its base.
//!
//! The calls are written in batches: first the configuration of a batch, then its facts. So the order of calls matters
//! only where a new batch begins.

use super::declaration::{Call, Declaration, Edit, Fact, Object, Set};
use super::memory::Memory;
use super::time::EARLIEST;
use super::{Cluster, ClusterError, Origin, State, configuration, status};
use crate::prepare;
use cib_core::Document;
use rustc_hash::FxHashSet;

impl Cluster {
    /// The state after all calls. `now` is the time of the plan that needs it.
    pub(super) fn build(&self, now: Option<i64>) -> Result<State, ClusterError> {
        if let Some(planned) = self.planned.get() {
            return Ok(planned.clone());
        }
        let (mut cib, origin, mut written) = (Document::clone(&self.base.cib), self.base.origin, 0);
        for at in boundaries(&self.calls) {
            if written < at {
                // Later calls may supply what is missing. If not, the error is reported below.
                let Ok(next) = write(cib.clone(), &self.calls[written..at], origin, now) else { continue };
                (cib, written) = (next, at);
            }
            if let Call::Declaration(Declaration::Edit(edit @ Edit::Remove(name))) = &self.calls[at] {
                configuration::edit(&mut cib, edit, origin, now.unwrap_or(EARLIEST))?;
                let mut memory = Memory::read(&cib)?;
                memory.note_removal(name);
                memory.write(&mut cib);
                written = at + 1;
            }
        }
        Ok(State::new(write(cib, &self.calls[written..], origin, now)?, origin))
    }
}

fn write(mut cib: Document, calls: &[Call], origin: Origin, now: Option<i64>) -> Result<Document, ClusterError> {
    let facts = Vec::from_iter(calls.iter().filter_map(Call::fact));
    status::add_nodes(&mut cib, &facts)?;
    configuration::write(&mut cib, calls, origin, now.unwrap_or(EARLIEST))?;
    let mut cib = prepare(cib)?;
    status::write(&mut cib, &facts, origin, now)?;
    Ok(cib)
}

/// The calls that begin a batch, because an earlier fact must be recorded with the configuration before them.
fn boundaries(calls: &[Call]) -> Vec<usize> {
    let mut services = FxHashSet::default();
    // The resources with a fact in this batch, and whether one of them may have members.
    let (mut stated, mut has_members, mut has_step) = (FxHashSet::default(), false, false);
    let mut found = Vec::new();
    for (at, call) in calls.iter().enumerate() {
        let declaration = match call {
            Call::Declaration(declaration) => declaration,
            Call::Fact(fact) => {
                has_step |= matches!(fact, Fact::Step { .. });
                if let Fact::Resource { name, .. } = fact {
                    has_members |= !services.contains(name);
                    stated.insert(name);
                }
                continue;
            }
        };
        let changes_what_runs = match declaration {
            // A state can be recorded only while its node and resource are configured.
            Declaration::Edit(Edit::Remove(_) | Edit::Forget(_)) => true,
            Declaration::Edit(Edit::Text(_)) => !stated.is_empty(),
            Declaration::Setting(setting) => matches!(&setting.set, Set::Parameters(name)
                if has_members || stated.contains(name) || !stated.is_empty() && !services.contains(name)),
            Declaration::Object(Object::Service { name, .. }) => {
                services.insert(name);
                false
            }
            _ => false,
        };
        if changes_what_runs || has_step {
            found.push(at);
            (stated, has_members, has_step) = (FxHashSet::default(), false, false);
        }
    }
    found
}
