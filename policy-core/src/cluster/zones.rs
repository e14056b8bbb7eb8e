//! Constraints on an attribute of nodes, such as their zone.

use super::ClusterError;
use super::error::require;
use super::names::{clone_around, within};
use super::settings::{Sets, section};
use cib_core::XmlNode;
use cib_core::xml::sanitize_id;

impl Sets<'_> {
    /// Bans a resource from the nodes whose attribute does not have this value.
    pub(super) fn only_on(&mut self, resource: &str, attribute: &str, value: &str) -> Result<(), ClusterError> {
        let element = self.names.resource(resource)?;
        let subject = clone_around(self.cib, element).and_then(|it| self.cib.id(it)).unwrap_or(resource).to_owned();
        let expression = self.ban_by(&subject, &format!("{subject}-only-on-{attribute}"), attribute, "ne")?;
        self.cib.set_attr(expression, "value", value);
        Ok(())
    }

    /// Finds or adds the expression that bans a resource from the nodes whose attribute passes this test.
    fn ban_by(&mut self, subject: &str, wanted: &str, attribute: &str, test: &str) -> Result<XmlNode, ClusterError> {
        let expression = |sets: &Self, n| {
            let found = sets.cib.path(n, &["rule", "expression"]);
            found.filter(|&it| {
                sets.cib.attr(n, "rsc") == Some(subject) && sets.cib.attr(it, "attribute") == Some(attribute)
            })
        };
        Ok(match self.earlier(wanted).into_iter().find_map(|n| expression(self, n)) {
            Some(expression) => expression,
            None => {
                let location = self.constraint("rsc_location", wanted, attribute, &[("rsc", subject)])?;
                let rule = self.cib.append_with(location, "rule", &[("score", "-INFINITY")]);
                let expression =
                    self.cib.append_with(rule, "expression", &[("attribute", attribute), ("operation", test)]);
                let id = self.cib.id(location).unwrap_or_default().to_owned();
                self.identify(rule, &format!("{id}-rule"));
                self.identify(expression, &format!("{id}-rule-expression"));
                expression
            }
        })
    }

    /// Keeps a resource from the nodes whose attribute has the same value as that of the node of `other`. If the two
    /// are the same, it bans the resource from the nodes without the attribute, which could be in any zone.
    pub(super) fn spread(&mut self, resource: &str, other: &str, attribute: &str) -> Result<(), ClusterError> {
        let element = self.names.resource(resource)?;
        let is_single = clone_around(self.cib, element).is_none() && self.cib.name(element) != "bundle";
        require(is_single, resource, "a service or group: the copies of a clone cannot be spread")?;
        let has = |resource, other| {
            let pair = [("rsc", resource), ("with-rsc", other), ("node-attribute", attribute)];
            let mut earlier = self.earlier(&format!("{resource}-apart-from-{other}-by-{attribute}")).into_iter();
            earlier.any(|n| pair.iter().all(|&(name, value)| self.cib.attr(n, name) == Some(value)))
        };
        if resource == other {
            self.ban_by(resource, &format!("{resource}-only-with-{attribute}"), attribute, "not_defined")?;
        } else if !has(resource, other) && !has(other, resource) {
            let values =
                [("score", "-INFINITY"), ("rsc", resource), ("with-rsc", other), ("node-attribute", attribute)];
            self.constraint(
                "rsc_colocation",
                &format!("{resource}-apart-from-{other}-by-{attribute}"),
                attribute,
                &values,
            )?;
        }
        Ok(())
    }

    /// The constraints that may have been made for this id.
    fn earlier(&self, wanted: &str) -> Vec<XmlNode> {
        let wanted = sanitize_id(wanted);
        let all =
            self.cib.path(self.cib.root(), &["configuration", "constraints"]).filter(|_| self.ids.contains(&wanted));
        let all = all.into_iter().flat_map(|all| self.cib.children(all));
        all.filter(|&n| self.cib.id(n).is_some_and(|id| id.starts_with(&wanted))).collect()
    }

    /// Adds a constraint on an attribute. Some node must have that, unless there are no nodes yet.
    fn constraint(
        &mut self,
        kind: &str,
        id: &str,
        attribute: &str,
        values: &[(&str, &str)],
    ) -> Result<XmlNode, ClusterError> {
        let cib = &*self.cib;
        let has_nodes = within(cib, "nodes").any(|n| cib.name(n) == "node");
        let transient = super::history::node_states(cib).flat_map(|state| cib.descendants(state));
        let is_known = within(cib, "nodes").chain(transient).any(|n| cib.attr(n, "name") == Some(attribute));
        if has_nodes && !is_known && !attribute.starts_with('#') {
            return Err(ClusterError::UnknownAttribute { name: attribute.into() });
        }
        let all = section(self.cib, "constraints");
        let constraint = self.cib.append_with(all, kind, values);
        self.identify(constraint, id);
        Ok(constraint)
    }
}
