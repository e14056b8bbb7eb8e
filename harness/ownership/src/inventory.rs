//! What may be active on one machine ([OW-9]).

use crate::rules::{Rule, Rules};
use crate::{Name, Outcome, Role};
use std::collections::{BTreeMap, BTreeSet};

/// What the cluster knows of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// It has an operation or a result.
    Known,
    /// An earlier process or connection has left it, and no agent has reported on it since.
    Inherited,
    /// Its history was deleted, and no agent has reported on it since.
    Unprobed,
    /// A live migration may bring it here.
    Incoming,
    /// Its id has left the configuration, and it ends with its history ([OW-9.4]).
    Released,
}

/// A resource that may be active. `D` is its agent with its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry<D> {
    /// With what it was started or found.
    pub definition: D,
    /// The highest role that it may have.
    pub role: Role,
    /// What the cluster knows of it.
    pub state: State,
    /// Whether an agent has started or found it since the machine booted.
    pub has_run: bool,
}

/// The entries of one machine, by the names of their resources.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Inventory<D> {
    entries: BTreeMap<Name, Entry<D>>,
    changed: BTreeSet<Name>,
    pub(crate) rules: Rules,
}

impl<D> Default for Inventory<D> {
    fn default() -> Self {
        Inventory { entries: BTreeMap::new(), changed: BTreeSet::new(), rules: Rules::default() }
    }
}

impl<D> Inventory<D> {
    /// All entries.
    pub fn entries(&self) -> &BTreeMap<Name, Entry<D>> {
        &self.entries
    }

    /// The next entry that has changed or ended. Record all of them before an agent runs.
    pub fn poll_change(&mut self) -> Option<(Name, Option<&Entry<D>>)> {
        let name = self.changed.pop_first()?;
        let entry = self.entries.get(&name);
        Some((name, entry))
    }

    /// Adds or replaces an entry.
    pub fn insert(&mut self, name: &str, entry: Entry<D>) {
        let name = Name::from(name);
        self.changed.insert(name.clone());
        self.entries.insert(name, entry);
    }

    /// Ends an entry without evidence.
    pub fn remove(&mut self, name: &str) {
        self.changed.extend(self.entries.remove_entry(name).map(|(name, _)| name));
    }

    /// Changes the state of an entry, if there is one.
    pub fn set_state(&mut self, name: &str, state: State) {
        let Some(entry) = self.entries.get_mut(name) else { return };
        if (std::mem::replace(&mut entry.state, state) == State::Incoming) != (state == State::Incoming) {
            self.changed.insert(name.into());
        }
    }

    /// An agent is about to give a resource this role.
    pub fn begin(&mut self, name: &str, role: Role, definition: D) {
        if !self.rules.has(Rule::RecordBeforeStart) {
            return;
        }
        let entry = match self.entries.remove(name) {
            Some(old) if role == Role::Promoted => Entry { role, state: State::Known, ..old },
            Some(old) => Entry { definition, state: State::Known, ..old },
            None => Entry { definition, role, state: State::Known, has_run: false },
        };
        debug_assert!(entry.role >= role, "{name} is recorded with a lower role than it may get");
        self.insert(name, entry);
    }

    /// A live migration to this machine is about to begin.
    pub fn expect(&mut self, name: &str, definition: D) {
        if self.rules.has(Rule::RecordTarget) {
            let role = self.entries.get(name).map_or(Role::Started, |entry| entry.role);
            self.insert(name, Entry { definition, role, state: State::Incoming, has_run: true });
        }
    }

    /// What an outcome proves here. A missing agent or program has not stopped a service that ran ([OW-9.2]).
    pub fn judge(&self, name: &str, outcome: Outcome) -> Outcome {
        let has_run = self.entries.get(name).is_some_and(|entry| entry.has_run) && self.rules.has(Rule::NeedEvidence);
        match outcome {
            Outcome::NotInstalled if has_run => Outcome::Active(Role::Started),
            Outcome::NotInstalled => Outcome::Stopped,
            other => other,
        }
    }

    /// An operation has ended. `is_target`: the machine still has its claim as the target of a migration.
    pub fn handle_result(&mut self, name: &str, outcome: Outcome, is_target: bool, definition: impl FnOnce() -> D) {
        let before = self.entries.get(name).map(|entry| entry.role);
        let after = match self.judge(name, outcome) {
            // The migration may still arrive after this result.
            Outcome::Stopped if is_target => return self.set_state(name, State::Incoming),
            Outcome::Stopped => None,
            Outcome::Demoted => before.and(Some(Role::Started)),
            Outcome::Unpromoted => Some(Role::Started),
            Outcome::Active(role) => before.max(Some(role)),
            Outcome::Migrated | Outcome::NotInstalled | Outcome::Unknown => before,
        };
        debug_assert!(
            after >= before || !matches!(outcome, Outcome::Active(_) | Outcome::Migrated | Outcome::Unknown),
            "{outcome:?} is no evidence against the role of {name}"
        );
        let Some(role) = after else { return self.remove(name) };
        let Some(entry) = self.entries.get_mut(name) else {
            return self.insert(name, Entry { definition: definition(), role, state: State::Known, has_run: false });
        };
        if matches!(entry.state, State::Inherited | State::Unprobed) {
            entry.state = State::Known;
        }
        if std::mem::replace(&mut entry.role, role) != role {
            self.changed.insert(name.into());
        }
    }

    /// An agent has started a resource, with or without success, or has found it running.
    pub fn note_run(&mut self, name: &str) {
        self.entries.get_mut(name).into_iter().for_each(|entry| entry.has_run = true);
    }
}
