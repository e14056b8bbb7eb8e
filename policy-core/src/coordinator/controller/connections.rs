//! The connections of one node to remote nodes. There may be hundreds, so their timers are indexed by deadline.

use super::connection::Connection;
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Connections by the names of their nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct Connections {
    /// Each with the time under which it is in `by_time`.
    by_name: BTreeMap<String, (Connection, Option<Duration>)>,
    by_time: BTreeSet<(Duration, String)>,
    /// Those that may have changed since their time was noted. They are not in `by_time`.
    changed: BTreeSet<String>,
    /// The port of those that have no such parameter, unless it is the usual one.
    pub(super) default_port: Option<u16>,
}

impl Connections {
    pub(super) fn get(&self, name: &str) -> Option<&Connection> {
        self.by_name.get(name).map(|(connection, _)| connection)
    }

    pub(super) fn get_mut(&mut self, name: &str) -> Option<&mut Connection> {
        let (connection, noted) = self.by_name.get_mut(name)?;
        if let Some(at) = noted.take() {
            self.by_time.remove(&(at, name.to_owned()));
        }
        self.changed.insert(name.to_owned());
        Some(connection)
    }

    /// The connection of that name, which is created if there is none.
    pub(super) fn get_or_new(&mut self, name: &str) -> &mut Connection {
        self.by_name.entry(name.to_owned()).or_default();
        self.get_mut(name).expect("just created")
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Connection> {
        self.get_mut(name)?;
        self.by_name.remove(name).map(|(connection, _)| connection)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &Connection)> {
        self.by_name.iter().map(|(name, (connection, _))| (name, connection))
    }

    /// Indexes the deadlines of the connections that have changed.
    pub(super) fn note_times(&mut self) {
        while let Some(name) = self.changed.pop_first() {
            let Some((connection, noted)) = self.by_name.get_mut(&name) else { continue };
            *noted = connection.wakes_at();
            self.by_time.extend(noted.map(|at| (at, name)));
        }
    }

    /// When the first timer is due.
    pub(super) fn wakes_at(&self) -> Option<Duration> {
        let changed = self.changed.iter().filter_map(|name| self.get(name)?.wakes_at());
        changed.chain(self.by_time.first().map(|(at, _)| *at)).min()
    }

    /// The names of those that have a timer due, in order.
    pub(super) fn due(&mut self, now: Duration) -> BTreeSet<String> {
        self.note_times();
        self.by_time.iter().take_while(|(at, _)| *at <= now).map(|(_, name)| name.clone()).collect()
    }
}
