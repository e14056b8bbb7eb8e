//! Shows a run as a self-contained web page: a lane for each node with its resources, and rings, elections, transitions
//! and faults.

use crate::Line;
use crate::scenario::Scenario;
use crate::scenario::run::Outcome;
use agents::model::Role;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const PAGE: &str = include_str!("report.html");

#[derive(Serialize)]
pub(super) struct Data<'a> {
    pub(super) title: &'a str,
    pub(super) seed: u64,
    pub(super) end: f64,
    pub(super) verdict: String,
    pub(super) ok: bool,
    pub(super) broken: f64,
    pub(super) nodes: &'a [String],
    pub(super) marks: Vec<Mark<'a>>,
    pub(super) bars: Vec<Bar>,
}

#[derive(Serialize)]
pub(super) struct Mark<'a> {
    t: f64,
    node: Option<&'a str>,
    kind: &'static str,
    text: &'a str,
}

/// Something that lasted: a node that was up or was the coordinator, or a resource that was active.
#[derive(Serialize, Debug, PartialEq)]
pub(super) struct Bar {
    node: String,
    kind: Lasting,
    name: String,
    promoted: bool,
    from: f64,
    to: f64,
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Lasting {
    Up,
    Dc,
    Resource,
}

/// The page for a run.
pub fn page(scenario: &Scenario, outcome: &Outcome) -> String {
    let end = outcome.simulation.now().as_secs_f64();
    let lines = outcome.simulation.timeline();
    let verdict = match &outcome.broken {
        None => "All expectations held.".to_owned(),
        Some(b) => format!("{} (at {:.3}s)", b.what, b.time.as_secs_f64()),
    };
    let data = Data {
        title: &scenario.title,
        seed: outcome.seed,
        end,
        verdict,
        ok: outcome.is_ok(),
        broken: outcome.broken.as_ref().map_or(0.0, |b| b.time.as_secs_f64()),
        nodes: &scenario.nodes,
        marks: lines.iter().map(mark).collect(),
        bars: bars(&outcome.simulation.observer.states, end),
    };
    fill(PAGE, &data)
}

/// Puts the data into a page.
pub(super) fn fill(page: &str, data: &impl Serialize) -> String {
    page.replace("/*DATA*/null", &script_literal(data))
}

/// JSON without `<`, so that no text can end a script element early.
pub(super) fn script_literal(data: &impl Serialize) -> String {
    serde_json::to_string(data).expect("plain data").replace('<', "\\u003c")
}

pub(super) fn mark(line: &Line) -> Mark<'_> {
    Mark { t: line.time.as_secs_f64(), node: line.node.as_deref(), kind: line.kind.name(), text: &line.text }
}

/// The beginning or end of a [`Bar`].
#[derive(Clone, Debug)]
pub(crate) struct StateChange {
    pub(crate) time: Duration,
    pub(crate) node: String,
    pub(crate) kind: Lasting,
    /// The resource; empty for other kinds.
    pub(crate) name: String,
    /// `None` at the end.
    pub(crate) role: Option<Role>,
}

/// Bars from the changes that begin and end them.
pub(crate) fn bars<'a>(changes: impl IntoIterator<Item = &'a StateChange>, end: f64) -> Vec<Bar> {
    let mut open: BTreeMap<(String, Lasting, String), (f64, bool)> = BTreeMap::new();
    let mut bars = Vec::new();
    let bar = |(node, kind, name): (String, Lasting, String), (from, promoted), to| Bar {
        node,
        kind,
        name,
        promoted,
        from,
        to,
    };
    for StateChange { time, node, kind, name, role } in changes {
        let (time, key) = (time.as_secs_f64(), (node.clone(), *kind, name.clone()));
        // A node that goes down no longer coordinates.
        let dc = (*kind == Lasting::Up && role.is_none()).then(|| (node.clone(), Lasting::Dc, String::new()));
        for key in std::iter::once(key.clone()).chain(dc) {
            if let Some(begun) = open.remove(&key) {
                bars.push(bar(key, begun, time));
            }
        }
        if let Some(role) = role {
            open.insert(key, (time, *role == Role::Promoted));
        }
    }
    bars.extend(open.into_iter().map(|(key, begun)| bar(key, begun, end)));
    bars
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_begin_and_end_with_their_changes() {
        let change = |s, kind, name: &str, role| StateChange {
            time: Duration::from_secs(s),
            node: "n1".into(),
            kind,
            name: name.into(),
            role,
        };
        let changes = [
            change(0, Lasting::Up, "", Some(Role::Started)),
            change(2, Lasting::Dc, "", Some(Role::Started)),
            change(5, Lasting::Resource, "db", Some(Role::Started)),
            change(6, Lasting::Resource, "db", Some(Role::Promoted)),
            change(9, Lasting::Resource, "db", None),
            change(12, Lasting::Up, "", None),
        ];
        let bars = bars(&changes, 20.0);
        let bar = |kind, name: &str, promoted, from, to| Bar {
            node: "n1".into(),
            kind,
            name: name.into(),
            promoted,
            from,
            to,
        };
        let resource = |promoted, from, to| bar(Lasting::Resource, "db", promoted, from, to);
        let (up, dc) = (bar(Lasting::Up, "", false, 0.0, 12.0), bar(Lasting::Dc, "", false, 2.0, 12.0));
        assert_eq!(bars, [resource(false, 5.0, 6.0), resource(true, 6.0, 9.0), up, dc]);
    }
}
