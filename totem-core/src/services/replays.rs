//! Detects a program that replays stored commands to another result. [SV-20.4]
//!
//! The last agreed report on each state is an entry of the map, so disks, backups and members of every release carry
//! it. A state that replays those commands repeats that check by itself.

use super::codec::{Wire, take_format, wire};
use super::fingerprint::{LARGEST_SNAPSHOT, Outline};
use super::ledger::Map;
use super::{Batch, Check, Fingerprint, Position, Report, Request, Services};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

const FORMAT: u8 = 1;
pub(super) const REPORT_PREFIX: &[u8] = b"\0report\0";
pub(super) const SENDER_PREFIX: &[u8] = b"\0sender\0";

fn key(state: &str) -> Vec<u8> {
    [REPORT_PREFIX, state.as_bytes()].concat()
}

/// Its value is the state version of that member's commands after the entry, and of those before it.
fn sender_key(node: NodeId) -> Vec<u8> {
    [SENDER_PREFIX, &node.encoded()].concat()
}

/// The state version of the program that sent, and so acknowledged, a command.
fn sender_version(map: &Map, node: NodeId, at: Position) -> Option<u32> {
    let entry = map.entries().get(&sender_key(node)[..])?;
    let mut bytes = entry.value.clone();
    let (after, before) = take_format(&mut bytes, FORMAT).and_then(|()| Wire::take(&mut bytes)).ok()?;
    if at >= entry.version { Some(after) } else { before }
}

/// A replayed command of another state version, which no record covers.
struct Unrecorded {
    at: Position,
    version: u32,
    /// A comparison has ended without a member that can verify it.
    is_reported: bool,
}

/// A report, and the members whose programs encoded the state like its writer.
struct Recorded {
    members: BTreeSet<NodeId>,
    report: Report,
}

wire!(struct Recorded { members, report });

/// The verification of one state.
#[derive(Default)]
struct Replay {
    /// The digest of the snapshot that it was registered with.
    base: Option<u64>,
    /// This program writes that snapshot as it was.
    keeps_encoding: bool,
    /// A record that the replay has not reached yet.
    expected: Option<Recorded>,
    /// The next report covers replayed commands.
    is_unreported: bool,
    /// That report, until the others' record of those commands arrives.
    unverified: Option<Report>,
    has_changed: bool,
    unrecorded: Option<Unrecorded>,
}

impl Replay {
    fn compare(&mut self, me: NodeId, own: &Report, Recorded { members, report }: &Recorded) {
        // The snapshot says nothing about the encoding of another member's program, or of a later one.
        let is_own_encoding = members.contains(&me) && report.state_version <= own.state_version;
        self.has_changed |= own.contradicts(report, self.keeps_encoding && is_own_encoding);
    }
}

#[derive(Default)]
pub(super) struct Replays(BTreeMap<String, Replay>);

impl Replays {
    pub(super) fn are_sound(&self) -> bool {
        self.0.values().all(|replay| replay.expected.is_none() && !replay.has_changed)
    }

    /// Whether a snapshot of the states may hold another result than the acknowledged one.
    pub(super) fn may_have_changed(&self) -> bool {
        !self.are_sound() || self.0.values().any(|replay| replay.is_unreported)
    }

    /// The states whose result has changed.
    pub(super) fn changed(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, replay)| replay.has_changed).map(|(state, _)| state)
    }

    /// The states whose result may have changed.
    pub(super) fn unverifiable(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter_map(|(state, replay)| replay.unrecorded.as_ref()?.is_reported.then_some(state))
    }

    pub(super) fn note_comparison(&mut self, state: &str) {
        if let Some(unrecorded) = self.0.get_mut(state).and_then(|replay| replay.unrecorded.as_mut()) {
            unrecorded.is_reported = true;
        }
    }
}

fn recorded(map: &Map, state: &str) -> Option<Recorded> {
    let mut bytes = map.entries().get(&key(state)[..])?.value.clone();
    take_format(&mut bytes, FORMAT).and_then(|()| Recorded::take(&mut bytes)).ok()
}

fn last_command(report: &Report) -> Option<Position> {
    Some(report.outline?.last)
}

impl Services {
    /// Whether a state has replayed commands to another result here, and not at some other member. This member then
    /// gives no [backup](Self::backup), and [feeds](Self::feed) no whole state.
    pub fn has_worse_replay(&self) -> bool {
        self.replays.changed().any(|state| self.runs_unchanged_elsewhere(state))
    }

    /// Precedes each command of this member.
    pub(super) fn record_own_version(&mut self) {
        if self.config.check_interval.is_none() || !self.view.note_command() {
            return;
        }
        let before = sender_version(&self.replica.ledger.map, self.me, self.delivered());
        if before != Some(self.config.state_version) {
            let value = (FORMAT, (self.config.state_version, before)).encoded();
            self.request_quietly(Request::write(Batch::new().put(sender_key(self.me), value)));
        }
    }

    /// A report verifies a replay if its member has run since the command, or has the version that sent it.
    pub(super) fn note_witness(&mut self, state: &str, from: NodeId, report: &Report) {
        let session =
            self.view.hellos().get(&from).and_then(|hello| self.replica.ledger.session(from, hello.incarnation));
        let Some(Replay { unrecorded, .. }) = self.replays.0.get_mut(state) else { return };
        unrecorded.take_if(|it| it.version == report.state_version || session.is_some_and(|own| own.opened < it.at));
    }

    fn last_unrecorded(&self, state: &str) -> Option<Unrecorded> {
        let map = &self.replica.ledger.map;
        let covered = recorded(map, state).and_then(|it| last_command(&it.report));
        self.replica.copies.unapplied(state).rev().take_while(|it| Some(it.at) > covered).find_map(|it| {
            let version = sender_version(map, it.from.node, it.at)?;
            (version != self.config.state_version).then_some(Unrecorded { at: it.at, version, is_reported: false })
        })
    }

    /// Records a report, unless it would replace the evidence of an earlier program.
    pub(super) fn record_report(&mut self, state: &str, report: Report, members: BTreeSet<NodeId>) {
        let before = recorded(&self.replica.ledger.map, state).and_then(|it| last_command(&it.report));
        if last_command(&report) > before && self.replays.changed().all(|changed| changed != state) {
            let value = (FORMAT, Recorded { members, report }).encoded();
            self.request_quietly(Request::write(Batch::new().put(key(state), value)));
        }
    }

    /// A state has been registered with this snapshot.
    pub(super) fn begin_replay(&mut self, state: &str, base: Option<Bytes>) {
        let base = base.filter(|base| base.len() <= LARGEST_SNAPSHOT && self.config.check_interval.is_some());
        let base = base.and_then(|base| Fingerprint::of_snapshot(base.into()));
        if base.is_some() {
            self.replica.copies.insert_check(state, Check::local(Position::default()));
        }
        self.replays.0.insert(state.to_owned(), Replay { base, ..Replay::default() });
        self.verify_replay(state);
    }

    /// The states have got commands from another member, `by_snapshot` or by catching up.
    pub(super) fn verify_replays(&mut self, by_snapshot: bool) {
        if by_snapshot {
            self.replays = Replays::default();
        }
        self.replica.copies.registered().iter().for_each(|state| self.verify_replay(state));
    }

    /// Queues the recorded check, if a state has yet to apply its last command.
    fn verify_replay(&mut self, state: &str) {
        let Some(next) = self.replica.copies.unapplied(state).next().map(|it| it.at) else { return };
        self.note_replay();
        let unrecorded = self.last_unrecorded(state);
        let replay = self.replays.0.entry(state.to_owned()).or_default();
        replay.is_unreported = true;
        replay.unrecorded = replay.unrecorded.take().or(unrecorded);
        if replay.expected.is_none()
            && self.config.check_interval.is_some()
            && let Some(recorded) = recorded(&self.replica.ledger.map, state)
            && let Some(Outline { first, last, .. }) = recorded.report.outline.filter(|it| next <= it.last)
        {
            let before = Position { number: first.number.saturating_sub(1), ..first };
            [before, last].into_iter().for_each(|at| self.replica.copies.insert_check(state, Check::local(at)));
            replay.expected = Some(recorded);
        }
    }

    pub(super) fn note_own_report(&mut self, state: &str, check: Check, report: &Report) {
        let Some(replay) = self.replays.0.get_mut(state) else { return };
        if check.at == Position::default() {
            replay.keeps_encoding = replay.base.is_some() && replay.base == report.content;
        } else if let Some(recorded) = replay.expected.take_if(|it| last_command(&it.report) == Some(check.at)) {
            replay.compare(self.me, report, &recorded);
        } else if !check.is_local() && std::mem::take(&mut replay.is_unreported) {
            replay.unverified = Some(*report);
            self.verify_reports();
        }
    }

    /// A record may have been written.
    pub(super) fn verify_reports(&mut self) {
        let mut has_changed = false;
        for (state, replay) in self.replays.0.iter_mut().filter(|(_, replay)| replay.unverified.is_some()) {
            if let Some(recorded) = recorded(&self.replica.ledger.map, state)
                && let Some(own) = replay.unverified.take_if(|own| last_command(own) <= last_command(&recorded.report))
            {
                replay.compare(self.me, &own, &recorded);
                has_changed |= replay.has_changed;
            }
        }
        // The others learn of it from the next report.
        if has_changed {
            self.check_soon();
        }
    }
}
