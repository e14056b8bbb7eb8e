//! Publishes what the ring has found, such as configuration mismatches, in node attributes, which all tools show.

use crate::Services;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::{BAD_PATH, CONFIGURATION_DIFFERS, EXCLUDED};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::member::{BAD_PATHS, DIFFERENCES, EXCLUSIONS};

/// How long to wait before the attributes are set again.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The values that the attributes should have.
#[derive(Clone, Debug)]
pub(crate) struct Mismatches {
    texts: BTreeMap<String, Option<String>>,
    announced_at: Option<Duration>,
}

impl Default for Mismatches {
    fn default() -> Self {
        Mismatches { texts: [(CONFIGURATION_DIFFERS.to_owned(), None)].into(), announced_at: None }
    }
}

impl Services {
    /// Handles a run-time key of the ring. Empty text means that the problem is over.
    pub(crate) fn note_ring_key(&mut self, now: Duration, key: &str, text: &str) {
        let attribute = match key.strip_prefix(EXCLUSIONS) {
            Some(node) => format!("{EXCLUDED}{node}"),
            None if key == DIFFERENCES => CONFIGURATION_DIFFERS.to_owned(),
            None if key == BAD_PATHS => BAD_PATH.to_owned(),
            None => return,
        };
        self.publish_problem(now, &attribute, Some(text).filter(|text| !text.is_empty()));
    }

    /// Sets or deletes an attribute of this node. Returns whether that is a change.
    pub(crate) fn publish_problem(&mut self, now: Duration, attribute: &str, text: Option<&str>) -> bool {
        let is_new = self.mismatches.texts.get(attribute).and_then(Option::as_deref) != text;
        if is_new {
            self.mismatches.texts.insert(attribute.to_owned(), text.map(str::to_owned));
            self.mismatches.announced_at = None;
            self.announce_differences(now);
        }
        is_new
    }

    /// Updates this node's attributes if they are out of date.
    pub(crate) fn announce_differences(&mut self, now: Duration) {
        let recently = self.mismatches.announced_at.is_some_and(|at| now < at + ANNOUNCE_INTERVAL);
        if recently || !self.membership.group().contains(&self.config.id) {
            return;
        }
        let (name, attributes) = (&self.config.name, self.attributes.status());
        let announced = |attribute: &str| attributes.get(attribute)?.values.get(&name.to_lowercase())?.value.as_deref();
        let outdated = self.mismatches.texts.iter().filter(|(attribute, text)| announced(attribute) != text.as_deref());
        let requests: Vec<_> =
            outdated.map(|(attribute, text)| Request::update(attribute, text.as_deref(), name)).collect();
        for request in requests {
            self.mismatches.announced_at = Some(now);
            // An error would mean that the text is not valid in the CIB.
            let _ = self.attributes.request(request);
            while let Some(output) = self.attributes.poll_output() {
                self.on_attributes(now, output);
            }
        }
    }
}
