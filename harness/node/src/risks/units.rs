//! Resources whose systemd units are enabled. Such a unit starts at boot, whether or not it runs on another node.

use crate::cib::configuration_of;
use agents::standard::templates::unit_name;
use cib_core::xml::Document;
use policy_core::Options;
use policy_core::scheduler::model::{Model, Resource, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// The enabled units of machines, each with the arguments of the `systemctl disable` that ends this.
pub type ByMachine = BTreeMap<String, BTreeMap<String, String>>;

/// The name of the record that has those of a node and of its remote hosts, in JSON.
pub const RECORD: &str = "enabled-units";

/// Init scripts count, because systemd makes units of them.
fn is_unit(class: Option<&str>) -> bool {
    class.is_some_and(|class| ["systemd", "service", "lsb"].iter().any(|it| it.eq_ignore_ascii_case(class)))
}

/// A resource that is a unit, and must not run on all nodes. The scheduler makes each clone of a unit anonymous.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LimitedUnit {
    resource: String,
    unit: String,
}

impl LimitedUnit {
    /// Whether a CIB may have any. That is much cheaper than [`all`](Self::all).
    pub fn may_be_in(cib: &Document) -> bool {
        let resources = cib.path(cib.root(), &["configuration", "resources"]);
        resources.is_some_and(|all| cib.descendants(all).any(|n| is_unit(cib.attr(n, "class"))))
    }

    /// Those of a CIB. One that the scheduler cannot read has none, because it starts nothing.
    pub fn all(cib: &Document, options: &Options) -> BTreeSet<LimitedUnit> {
        let model = || {
            let mut cib = LimitedUnit::may_be_in(cib).then(|| configuration_of(cib))?;
            cib.append(cib.root(), "status");
            Model::read(&policy_core::prepare(cib).ok()?, options).ok()
        };
        let Some(m) = model() else { return BTreeSet::new() };
        let machines = m.nodes.iter().filter(|node| !node.is_guest()).count();
        let is_limited = |resource: &Resource| {
            let mut ancestors = std::iter::successors(resource.parent, |&parent| m[parent].parent);
            let clone = ancestors.clone().find_map(|it| m[it].clone_state());
            let is_everywhere = clone.is_some_and(|it| usize::try_from(it.clone_max).is_ok_and(|max| max >= machines));
            // A bundle's unit is one of its containers.
            !ancestors.any(|it| m[it].bundle().is_some()) && !is_everywhere
        };
        let units = m.resources.iter().filter(|it| is_unit(it.class.map(|class| m.text(class))) && is_limited(it));
        let of = |it: &Resource| {
            let resource = base_name(m.text(it.id)).to_owned();
            Some(LimitedUnit { resource, unit: unit_name(m.text(it.agent?), false) })
        };
        units.filter_map(of).collect()
    }

    /// What is wrong and what to do, for each machine on which the unit is enabled.
    pub fn problems(&self, enabled: &ByMachine) -> impl Iterator<Item = String> {
        let LimitedUnit { resource, unit } = self;
        enabled.iter().filter_map(move |(machine, units)| {
            let arguments: Vec<_> = units.get(unit)?.split(' ').map(cib_core::quoting::shell).collect();
            Some(format!(
                "{unit} is enabled on {machine}, so the resource {resource} can run twice after a boot. Run there: \
                 systemctl disable {}",
                arguments.join(" ")
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clone_on_all_nodes_may_be_enabled() {
        let mut cib = crate::empty_cib();
        let text = "node 1: n1\nnode 2: n2\nrsc_template unit systemd:web@a\nprimitive a @unit\nprimitive b service:db
            primitive c systemd:db.service\nclone one c meta clone-max=1
            primitive e systemd:db\ngroup g e\nclone everywhere g
            primitive f ocf:heartbeat:db\nprimitive h systemd:disabled";
        cib_core::crmsh::configure(&mut cib, &text.replace("    ", "")).unwrap();
        let enabled = ["db.service", "web@a.service"].map(|unit| (unit.to_owned(), format!("--runtime {unit}"))).into();
        let enabled = [("n2".to_owned(), enabled)].into();
        let all = LimitedUnit::all(&cib, &Options::at(0));
        let named = all.iter().filter_map(|it| Some((it.resource.as_str(), it.problems(&enabled).next()?)));
        let (resources, problems): (Vec<&str>, Vec<String>) = named.unzip();
        assert_eq!(resources, ["a", "b", "c"]);
        assert!(problems[1].contains("on n2") && problems[1].ends_with("systemctl disable --runtime db.service"));
    }
}
