//! The settings that protect only if every node that can get quorum has them [CB-14.15].

use super::choices::{configured, ignores_failed_stop, skips_fencing};
use super::model::{Kind, Model, QuorumPolicy, base_name};
use super::{Options, prepare};
use cib_core::xml::Document;
use std::collections::{BTreeMap, BTreeSet};

/// The names of the safety settings that a change makes stricter. A CIB that cannot be read starts nothing, so it has
/// none. If only one node is `absent`, its own fencing levels do not count, because it does not fence itself.
pub fn tightened(before: &Document, after: &Document, options: &Options, absent: &[String]) -> Vec<String> {
    let read = |cib: &Document| Model::read(&prepare(cib.clone()).ok()?, options).ok().filter(|m| !m.unreadable);
    let Some((mut old, mut new)) = read(before).zip(read(after)) else { return Vec::new() };
    let (old, mut allowed) = (allowances(&mut old), allowances(&mut new));
    // The default of `clone-max` is the number of nodes, and falls when one is deleted.
    for clone in configured(&new, Kind::Clone).into_iter().filter(|&r| new.meta(r, "clone-max").is_none()) {
        allowed.remove(&format!("clone-max of {}", base_name(new.id(clone))));
    }
    allowed.retain(|name, now| old.get(name).is_some_and(|earlier| *earlier > *now));
    let known = joint_levels(before);
    let is_new = |(target, devices): &Level<'_>| {
        let is_own = matches!(absent, [node] if target[0].is_some_and(|it| it.eq_ignore_ascii_case(node)));
        !is_own && !known.keys().any(|old| old.0 == *target && old.1.is_superset(devices))
    };
    let levels = joint_levels(after).into_iter().filter(|(level, _)| is_new(level));
    allowed.into_keys().chain(levels.map(|(_, id)| format!("fencing level {id}"))).collect()
}

/// How much each setting allows. A higher number allows more. Of the number of copies, it only matters whether a
/// service may run twice.
fn allowances(m: &mut Model) -> BTreeMap<String, i64> {
    let mut all = BTreeMap::new();
    let mut add = |name: &str, value: i64| all.insert(name.to_owned(), value);
    let has_fencing = m.options.fencing_enabled;
    add("stonith-enabled", (!has_fencing).into());
    add("enable-startup-probes", (!m.options.enable_startup_probes).into());
    add("no-quorum-policy", (m.options.no_quorum_policy == QuorumPolicy::Ignore).into());
    if has_fencing {
        add("startup-fencing", (!m.options.startup_fencing).into());
    }
    for r in configured(m, Kind::Primitive) {
        let id = base_name(m.id(r)).to_owned();
        add(&format!("on-fail of the stop of {id}"), ignores_failed_stop(m, r).into());
        if has_fencing {
            add(&format!("requires of {id}"), skips_fencing(m, r).into());
        }
    }
    for r in [Kind::Clone, Kind::Bundle].into_iter().flat_map(|kind| configured(m, kind)) {
        let mut limit = |name: &str, value: i64| add(&format!("{name} of {}", base_name(m.id(r))), value);
        if let Some(clone) = m[r].clone_state() {
            limit("clone-max", (clone.clone_max > 1).into());
            limit("promoted-max", clone.promoted_max.into());
            limit("promoted-node-max", clone.promoted_node_max.into());
        } else if let Some(bundle) = m[r].bundle() {
            limit("replicas", (bundle.replicas.len() > 1).into());
            limit("promoted-max", bundle.promoted_max.into());
        }
    }
    all
}

/// The attributes that name the target of a fencing level, and its devices.
type Level<'d> = ([Option<&'d str>; 4], BTreeSet<&'d str>);

/// The ids of the fencing levels that need several devices, as for two power supplies, by their target and devices.
fn joint_levels(cib: &Document) -> BTreeMap<Level<'_>, &str> {
    let levels = cib.path(cib.root(), &["configuration", "fencing-topology"]).into_iter();
    let read = |level| {
        let target = ["target", "target-pattern", "target-attribute", "target-value"].map(|it| cib.attr(level, it));
        let devices: BTreeSet<&str> = cib.attr(level, "devices")?.split(',').map(str::trim).collect();
        (devices.len() > 1).then_some(((target, devices), cib.id(level)?))
    };
    levels.flat_map(|all| cib.children(all)).filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tightened_by(before: &str, after: &str) -> Vec<String> {
        let cib = |text: &str| {
            let mut cib = cib_core::cib::empty(Some("pacemaker-3.9"), 1);
            cib_core::crmsh::configure(&mut cib, &format!("node 1: n1\n{}", text.replace("; ", "\n"))).unwrap();
            cib
        };
        tightened(&cib(before), &cib(after), &Options::default(), &["n2".to_owned()])
    }

    #[test]
    fn a_setting_counts_only_when_it_becomes_stricter() {
        let clone = |meta: &str| format!("primitive a Dummy; clone c a meta promotable=true {meta}");
        let level = |devices| format!("primitive a stonith:x; primitive b stonith:x; fencing_topology n1: {devices}");
        let changes = [
            ("property stonith-enabled=false", "", "stonith-enabled"),
            ("property startup-fencing=false", "property startup-fencing=true", "startup-fencing"),
            ("property enable-startup-probes=no", "", "enable-startup-probes"),
            ("property no-quorum-policy=ignore", "property no-quorum-policy=freeze", "no-quorum-policy"),
            ("primitive a Dummy; rsc_defaults requires=quorum", "primitive a Dummy", "requires of a"),
            ("primitive a Dummy op stop on-fail=ignore", "primitive a Dummy", "on-fail of the stop of a"),
            (&clone("promoted-max=2"), &clone(""), "promoted-max of c"),
            (&clone("clone-max=3"), &clone("clone-max=1"), "clone-max of c"),
            (&level("a"), &level("a,b"), "fencing level"),
        ];
        for (lax, strict, name) in changes {
            std::assert_matches!(&tightened_by(lax, strict)[..], [found] if found.starts_with(name), "{lax}");
            assert_eq!(tightened_by(strict, lax), [""; 0], "{strict}");
        }
    }

    #[test]
    fn deletions_and_fewer_copies_do_not_count() {
        assert_eq!(tightened_by("primitive a Dummy meta requires=nothing", ""), [""; 0]);
        let levels = |text| {
            format!(
                "node 2: n2; primitive a stonith:x; primitive b stonith:x; primitive c stonith:x; fencing_topology {text}"
            )
        };
        assert_eq!(tightened_by(&levels("n1: a,b,c n2: a,b"), &levels("n1: a,b n2: a,b a,c")), [""; 0]);
        let clone = "primitive a Dummy; clone c a";
        assert_eq!(tightened_by(&format!("{clone} meta clone-max=3"), &format!("{clone} meta clone-max=2")), [""; 0]);
        assert_eq!(tightened_by(&format!("node 2: n2; {clone}"), clone), [""; 0]);
    }
}
