//! Digests of operation parameters, which show whether the configuration has changed since an operation ran [ST-16].

use crate::scheduler::actions;
use crate::scheduler::config::{self, FEATURE_SET};
use crate::scheduler::holdings::SECRET;
use crate::scheduler::model::{
    Entry, EntryIx, Model, NodeIx, ResourceFlags, ResourceIx, Symbol, Symbols, Task, TextMap, sym,
};
use crate::scheduler::placement::hashing::table_order;
use cib_core::rules::compare_versions;
use std::cmp::Ordering;

pub(crate) use crate::scheduler::model::caches::{Match, Record};

/// Parameters that are filtered for a digest: names and values, sorted by name.
type Parameters = Vec<(Symbol, Symbol)>;

/// Whether a connection's address is the host of its container [ST-19.8].
pub(crate) fn needs_host_address(m: &mut Model, r: ResourceIx) -> bool {
    if !m[r].is(ResourceFlags::REMOTE_CONNECTION) {
        return false;
    }
    let parameters = config::parameters(m, r, None);
    parameters.get(sym::ADDR).is_some_and(|a| m.text(a).eq_ignore_ascii_case("#uname"))
}

/// The name to use for a connection's address, if it is the host of its container and that is known.
pub(crate) fn host_address(m: &mut Model, r: ResourceIx) -> Option<Symbol> {
    if !needs_host_address(m, r) {
        return None;
    }
    let container = m[r].launcher?;
    let node = m[container].assigned_node().or_else(|| m.current_node(container))?;
    Some(m[node].name)
}

/// The parameters of an operation, filtered and sorted [ST-16.1], and whether the operation has parameters of its own.
fn all_parameters(m: &mut Model, r: ResourceIx, task: Task, interval_ms: u32, node: NodeIx) -> (Parameters, bool) {
    let (mut pairs, extra) = found_parameters(m, r, task, interval_ms, node, &TextMap::new());
    pairs.sort_by(|a, b| m.text(a.0).cmp(m.text(b.0)));
    (pairs, extra)
}

/// The same in the order in which the parameters are found. Those in `given` replace configured ones.
fn found_parameters(
    m: &mut Model,
    r: ResourceIx,
    task: Task,
    interval_ms: u32,
    node: NodeIx,
    given: &TextMap,
) -> (Parameters, bool) {
    let mut table = TextMap::new();
    if let Some(host) = host_address(m, r) {
        table.set(sym::ADDR, host);
    }
    for (name, value) in given.iter().chain(config::parameters(m, r, Some(node)).iter()) {
        table.set_if_absent(name, value);
    }
    let op = actions::find_op(m, r, task, interval_ms);
    let mut extra = false;
    if let Some(op) = op {
        for (name, value) in config::op_parameters(m, op, Some(node)).iter() {
            extra |= interval_ms == 0;
            table.set_if_absent(name, value);
        }
    }
    let mut pairs: Parameters = table.iter().filter(|&(name, _)| !is_excluded(m.text(name))).collect();
    if interval_ms != 0 {
        let name = m.symbols.intern("CRM_meta_timeout");
        let configured = actions::op_meta(m, r, task, interval_ms, op, Some(node)).get(sym::TIMEOUT);
        pairs.extend(given.get(name).or(configured).map(|timeout| (name, timeout)));
    }
    (pairs, extra)
}

/// Names that are never part of a digest.
pub(crate) fn is_excluded(name: &str) -> bool {
    name.starts_with("CRM_meta_")
        || matches!(name, "id" | "crm_feature_set" | "op-digest" | "on_node" | "on_node_uuid" | "pcmk_external_ip")
}

/// The digest of sorted parameters [ST-16.2].
fn hash(symbols: &Symbols, parameters: &[(Symbol, Symbol)]) -> String {
    let pairs = parameters.iter().map(|&(name, value)| (symbols.text(name), symbols.text(value)));
    hash_text(pairs)
}

/// As [`hash`], computed once for equal parameters.
fn cached_hash(m: &mut Model, parameters: Parameters) -> String {
    m.parameter_digests.entry(parameters).or_insert_with_key(|parameters| hash(&m.symbols, parameters)).clone()
}

/// The digest of pairs of names and values [ST-16.2].
pub(crate) fn hash_text<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    cib_core::patch::digest::operation("parameters", pairs)
}

/// The names in a recorded list.
fn listed(list: &str) -> impl Iterator<Item = &str> {
    list.split(' ').filter(|name| !name.is_empty())
}

/// The digest without private parameters [ST-16.3]; `entry` is none for unfencing.
fn secure(m: &mut Model, r: ResourceIx, node: NodeIx, all: &Parameters, entry: Option<&Entry>) -> String {
    let public = public_parameters(m, r, node, all, entry);
    cached_hash(m, public)
}

/// The parameters that are not private.
fn public_parameters(
    m: &mut Model,
    r: ResourceIx,
    node: NodeIx,
    all: &Parameters,
    entry: Option<&Entry>,
) -> Parameters {
    let version = entry.and_then(|e| e.feature_set).or(m.feature_set).map_or(FEATURE_SET, |v| m.text(v));
    let modern = compare_versions(version, "3.16.0") != Ordering::Less;
    let drop: Vec<String> = match entry {
        None => ["passwd", "password", "user"].map(str::to_owned).to_vec(),
        Some(e) => e.secure_params.map_or(Vec::new(), |list| listed(m.text(list)).map(str::to_owned).collect()),
    };
    let mut pairs = if modern {
        all.clone()
    } else {
        let mut own: Parameters = config::parameters(m, r, Some(node)).iter().collect();
        own.sort_by(|a, b| m.text(a.0).cmp(m.text(b.0)));
        own
    };
    let fence_device = m[r].is(ResourceFlags::FENCE_DEVICE);
    pairs.retain(|&(name, _)| {
        let name = m.text(name);
        !is_excluded(name)
            && !drop.iter().any(|d| d == name)
            && (modern || !fence_device || !is_fencing_parameter(name))
    });
    pairs
}

/// Parameters that belong to the fencer, not to the agent.
fn is_fencing_parameter(name: &str) -> bool {
    const NAMES: [&str; 9] = [
        "provides",
        "stonith-timeout",
        "pcmk_action_limit",
        "pcmk_delay_base",
        "pcmk_delay_max",
        "pcmk_host_argument",
        "pcmk_host_check",
        "pcmk_host_list",
        "pcmk_host_map",
    ];
    NAMES.contains(&name)
        || name.strip_prefix("pcmk_").is_some_and(|rest| {
            rest.find('_').is_some_and(|at| matches!(&rest[at..], "_action" | "_timeout" | "_retries"))
        })
}

/// A digest with its inputs.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Digested {
    /// The digest.
    pub hash: String,
    /// Names and values in the order in which they are found.
    pub parameters: Vec<(String, String)>,
}

impl Digested {
    fn of(m: &Model, parameters: &Parameters) -> Self {
        let mut sorted = parameters.clone();
        sorted.sort_by(|a, b| m.text(a.0).cmp(m.text(b.0)));
        let text = |&(name, value): &(Symbol, Symbol)| (m.text(name).to_owned(), m.text(value).to_owned());
        Self { hash: hash(&m.symbols, &sorted), parameters: parameters.iter().map(text).collect() }
    }
}

/// The digests of an operation on a node with the current configuration, for people who want to know why a resource was
/// restarted [TR-5.11].
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Digests {
    /// The digest of all parameters.
    pub all: Digested,
    /// The digest of the parameters that are not private.
    pub nonprivate: Digested,
    /// The digest of the parameters whose change needs a restart, if the history lists them.
    pub nonreloadable: Option<Digested>,
}

/// Computes the digests of an operation, with an entry of the history if there is one. Parameters in `given` replace
/// configured ones.
pub fn digests(
    m: &mut Model,
    r: ResourceIx,
    node: NodeIx,
    (task, interval_ms): (Task, u32),
    entry: Option<&Entry>,
    given: &TextMap,
) -> Digests {
    let (all, _) = found_parameters(m, r, task, interval_ms, node, given);
    let all = shown_order(m, all, given);
    let public = public_parameters(m, r, node, &all, entry);
    let restart = entry.filter(|entry| entry.restart_digest.is_some()).map(|entry| needing_restart(m, &all, entry));
    Digests {
        all: Digested::of(m, &all),
        nonprivate: Digested::of(m, &public),
        nonreloadable: restart.map(|restart| Digested::of(m, &restart)),
    }
}

/// The order for output: given parameters, then configured ones in the order of Pacemaker's tables [PL-A], and the
/// timeout last.
fn shown_order(m: &Model, parameters: Parameters, given: &TextMap) -> Parameters {
    let (mut first, rest): (Parameters, Parameters) =
        parameters.into_iter().partition(|&(name, _)| given.contains(name) && !is_excluded(m.text(name)));
    let (last, configured): (Parameters, Parameters) =
        rest.into_iter().partition(|&(name, _)| is_excluded(m.text(name)));
    let names: Vec<&str> = configured.iter().map(|&(name, _)| m.text(name)).collect();
    first.extend(table_order(&names, 0).into_iter().map(|at| configured[at]));
    first.extend(last);
    first
}

/// The parameters whose change needs a restart, by an entry with such a digest [ST-16.4].
fn needing_restart(m: &Model, all: &Parameters, entry: &Entry) -> Parameters {
    let mut kept = all.clone();
    if let Some(list) = entry.force_restart {
        let names: Vec<&str> = listed(m.text(list)).collect();
        kept.retain(|&(name, _)| names.contains(&m.text(name)));
    }
    kept
}

fn record(m: &mut Model, r: ResourceIx, task: Task, interval_ms: u32, node: NodeIx, entry: &Entry) -> Record {
    let (parameters, extra) = all_parameters(m, r, task, interval_ms, node);
    let restart = entry.restart_digest.map(|_| cached_hash(m, needing_restart(m, &parameters, entry)));
    let secure = m.sanitized.then(|| secure(m, r, node, &parameters, Some(entry)));
    Record {
        all: cached_hash(m, parameters),
        restart,
        secure,
        result: if extra { Match::Restart } else { Match::Same },
    }
}

/// Compares an entry with the configuration [ST-16.5]. The first entry of an operation decides which parameters are
/// compared.
pub(crate) fn compare(m: &mut Model, r: ResourceIx, node: NodeIx, entry: EntryIx) -> Match {
    let e = m[entry].clone();
    let Some(task) = e.task else { return Match::Unknown };
    let key = (r, task, e.interval_ms, node);
    if !m.digests.contains_key(&key) {
        let new = record(m, r, task, e.interval_ms, node, &e);
        m.digests.insert(key, new);
    }
    let text = |s: Option<Symbol>| s.map(|s| m.symbols.text(s));
    let Some(known) = m.digests.get_mut(&key) else { return Match::Unknown };
    known.result = match (text(e.restart_digest), &known.restart) {
        (Some(recorded), Some(calculated)) if recorded != calculated => Match::Restart,
        _ => match text(e.digest) {
            None => Match::Unknown,
            Some(recorded) if recorded == known.all => Match::Same,
            Some(_) if e.interval_ms == 0 && known.result == Match::Restart => Match::Restart,
            Some(_) => Match::Different,
        },
    };
    known.result
}

/// Whether only private parameters differ: the entry's digest without them is equal [ST-16.7]. After [`compare`].
#[must_use]
pub(crate) fn only_private_changed(m: &Model, r: ResourceIx, node: NodeIx, entry: EntryIx) -> bool {
    let e = &m[entry];
    let (Some(task), Some(recorded)) = (e.task, e.secure_digest) else { return false };
    let known = m.digests.get(&(r, task, e.interval_ms, node)).and_then(|known| known.secure.as_deref());
    known == Some(m.text(recorded))
}

/// Whether the configuration hides the private parameters of an entry: one is masked, as in a report, or `cibsecret`
/// keeps them all now, and the operation had values for them.
pub(crate) fn hides_private(m: &mut Model, r: ResourceIx, node: NodeIx, entry: EntryIx) -> bool {
    let parameters = config::parameters(m, r, Some(node));
    let names = Vec::from_iter(m[entry].secure_params.into_iter().flat_map(|list| listed(m.text(list))));
    let private = parameters.iter().filter(|&(name, _)| names.contains(&m.text(name)));
    let values = Vec::from_iter(private.map(|(_, value)| m.text(value)));
    values.iter().any(|value| value.starts_with("****") && value.bytes().all(|it| it == b'*'))
        || m[entry].digest != m[entry].secure_digest
            && !values.is_empty()
            && values.iter().all(|&value| value == SECRET)
}

/// The digests of a fence device's unfencing of a node [ST-16.9]: over all parameters, and without private ones.
pub(crate) fn of_unfencing(m: &mut Model, device: ResourceIx, node: NodeIx) -> (String, String) {
    let task = Task::parse("stonith-on", &mut m.symbols);
    let (parameters, _) = all_parameters(m, device, task, 0, node);
    let secure = secure(m, device, node, &parameters, None);
    (cached_hash(m, parameters), secure)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The vectors of [ST-16.2].
    #[test]
    fn digests() {
        let of = |pairs: &[(&str, &str)]| hash_text(pairs.iter().copied());
        assert_eq!(of(&[]), "f2317cad3d54cec5d7d7aa7d0bf35cf8");
        assert_eq!(of(&[("CRM_meta_timeout", "20000")]), "4811cef7f7f94e3a35a70be7916cb2fd");
        assert_eq!(of(&[("Z", ""), ("a", "é 1"), ("b", "x&<\"y")]), "a8d92c6123b1736a83d13ae40911537f");
    }

    #[test]
    fn cached_digests_equal_computed_ones() {
        let mut m = Model::new();
        for value in [sym::ON, sym::OFF, sym::ON] {
            assert_eq!(cached_hash(&mut m, vec![(sym::NAME, value)]), hash(&m.symbols, &[(sym::NAME, value)]));
        }
    }

    #[test]
    fn fencing_parameters() {
        assert!(is_fencing_parameter("pcmk_reboot_action") && is_fencing_parameter("pcmk_host_list"));
        assert!(!is_fencing_parameter("pcmk_x_y_action") && !is_fencing_parameter("ipaddr"));
    }
}
