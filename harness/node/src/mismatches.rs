//! Publishes configuration mismatches between this node and its peers in a node attribute, which all tools show.

use super::Services;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::CONFIGURATION_DIFFERS;
use std::time::Duration;

/// How long to wait before the attribute is set again.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The mismatches that the ring has detected.
#[derive(Debug, Default)]
pub(super) struct Mismatches {
    text: Option<String>,
    announced_at: Option<Duration>,
}

impl Services {
    /// Handles the ring's current list of mismatches. Empty text means that there are none.
    pub(super) fn note_differences(&mut self, now: Duration, text: &str) {
        self.mismatches =
            Mismatches { text: Some(text.to_owned()).filter(|text| !text.is_empty()), announced_at: None };
        self.announce_differences(now);
    }

    /// Updates this node's attribute if it is out of date.
    pub(super) fn announce_differences(&mut self, now: Duration) {
        let name = self.config.name.clone();
        let values = self.attributes.status().get(CONFIGURATION_DIFFERS).map(|attribute| &attribute.values);
        let announced = values.and_then(|values| values.get(&name.to_lowercase())?.value.as_deref());
        let recently = self.mismatches.announced_at.is_some_and(|at| now < at + ANNOUNCE_INTERVAL);
        if recently || !self.in_group.contains(&self.config.id) || announced == self.mismatches.text.as_deref() {
            return;
        }
        self.mismatches.announced_at = Some(now);
        let request = Request::update(CONFIGURATION_DIFFERS, self.mismatches.text.as_deref(), &name);
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(request);
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}
