//! Publishes problems of this node, such as configuration mismatches, in node attributes, which all tools show.

use crate::context::Context;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::{BAD_PATH, CONFIGURATION_DIFFERS, EXCLUDED};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::member::{BAD_PATHS, DIFFERENCES, EXCLUSIONS};

/// How long to wait before the attributes are set again.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The values that the attributes should have.
#[derive(Clone, Debug)]
pub(crate) struct Problems {
    texts: BTreeMap<String, Option<String>>,
    announced_at: Option<Duration>,
}

impl Default for Problems {
    fn default() -> Self {
        Problems { texts: [(CONFIGURATION_DIFFERS.to_owned(), None)].into(), announced_at: None }
    }
}

impl Problems {
    /// Handles a run-time key of the ring. Empty text means that the problem is over. Returns whether that is a change.
    pub(crate) fn handle_ring_key(&mut self, key: &str, text: &str) -> bool {
        let attribute = match key.strip_prefix(EXCLUSIONS) {
            Some(node) => format!("{EXCLUDED}{node}"),
            None if key == DIFFERENCES => CONFIGURATION_DIFFERS.to_owned(),
            None if key == BAD_PATHS => BAD_PATH.to_owned(),
            None => return false,
        };
        self.set(&attribute, Some(text).filter(|text| !text.is_empty()))
    }

    /// Sets or deletes an attribute of this node. Returns whether that is a change.
    pub(crate) fn set(&mut self, attribute: &str, text: Option<&str>) -> bool {
        let is_new = self.texts.get(attribute).and_then(Option::as_deref) != text;
        if is_new {
            self.texts.insert(attribute.to_owned(), text.map(str::to_owned));
            self.announced_at = None;
        }
        is_new
    }

    /// The requests that bring this node's attributes up to date.
    pub(crate) fn announce(&mut self, cx: &Context<'_>) -> Vec<Request> {
        debug_assert!(self.texts.contains_key(CONFIGURATION_DIFFERS), "that of an earlier process is deleted, too");
        let recently = self.announced_at.is_some_and(|at| cx.now < at + ANNOUNCE_INTERVAL);
        if recently || !cx.group().contains(&cx.config.id) {
            return Vec::new();
        }
        let (name, attributes) = (&cx.config.name, cx.attributes.status());
        let announced = |attribute: &str| attributes.get(attribute)?.values.get(&name.to_lowercase())?.value.as_deref();
        let outdated = self.texts.iter().filter(|(attribute, text)| announced(attribute) != text.as_deref());
        let requests: Vec<_> =
            outdated.map(|(attribute, text)| Request::update(attribute, text.as_deref(), name)).collect();
        if !requests.is_empty() {
            self.announced_at = Some(cx.now);
        }
        requests
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_problem_is_announced_each_second_until_its_attribute_shows_it() {
        let (node, mut problems) = (Fixture::new(2, "").with_group(&[1, 2]), Problems::default());
        assert!(problems.handle_ring_key(BAD_PATHS, "n2"));
        assert_eq!([0, 0, 1].map(|second| problems.announce(&node.at(second)).len()), [1, 0, 1]);
    }
}
