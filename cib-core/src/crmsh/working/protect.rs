//! Protects running resources against accidental deletion [SH-7.4, SH-7.6, SH-7.8].

use super::{Configuration, Object};
use crate::crmsh::keyword::Keyword;
use crate::crmsh::running::Running;
use crate::rules::parse_boolean;

impl Configuration<'_> {
    /// From now on, resources that run according to these histories are neither deleted nor renamed unless forced. A
    /// new copy protects nothing.
    pub fn protect(&mut self, running: Running) {
        self.running = running;
    }

    /// The objects that are running resources under the cluster's control. Groups are not among them, because their
    /// members survive them; a template counts as the primitives that use it.
    #[must_use]
    pub fn running_among(&self, ids: &[&str]) -> Vec<String> {
        let mut found = Vec::new();
        for id in ids {
            let Some(object) = self.find_other(id) else { continue };
            let objects = match object.keyword {
                Keyword::Template => self.users_of_template(id),
                Keyword::Group => continue,
                _ => vec![object],
            };
            let running = objects
                .into_iter()
                .filter(|object| object.keyword.is_resource())
                .filter(|object| !self.running.places(self.object_id(*object)).is_empty() && self.is_managed(*object));
            found.extend(running.map(|object| self.object_id(object).to_owned()));
        }
        found
    }

    fn is_managed(&self, resource: Object) -> bool {
        let says = |node, name: &str, wanted: bool| {
            let sets = self.doc.children(node).filter(|set| self.doc.name(*set) != "instance_attributes");
            let mut pairs = sets.flat_map(|set| self.doc.children_named(set, "nvpair"));
            pairs.any(|pair| {
                self.doc.attr(pair, "name") == Some(name)
                    && self.doc.attr(pair, "value").and_then(parse_boolean) == Some(wanted)
            })
        };
        let mut around = Some(resource);
        while let Some(object) = around {
            if says(object.node, "is-managed", false) || says(object.node, "maintenance", true) {
                return false;
            }
            around = self.container(object);
        }
        let configuration = self.doc.child(self.doc.root(), "configuration");
        let options = configuration.and_then(|node| self.doc.child(node, "crm_config"));
        !options.is_some_and(|options| says(options, "maintenance-mode", true))
    }
}
