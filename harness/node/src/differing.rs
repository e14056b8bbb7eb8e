//! What this node and others were configured differently: said in a node attribute, so that all tools show it.

use super::Services;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::CONFIGURATION_DIFFERS;
use std::time::Duration;

/// How long to wait before the attribute is set again.
const REPEAT: Duration = Duration::from_secs(1);

/// What the ring has found.
#[derive(Debug, Default)]
pub(super) struct Differing {
    text: Option<String>,
    announced_at: Option<Duration>,
}

impl Services {
    /// The ring says what differs now; nothing if the text is empty.
    pub(super) fn note_differences(&mut self, now: Duration, text: &str) {
        self.differing = Differing { text: Some(text.to_owned()).filter(|text| !text.is_empty()), announced_at: None };
        self.tell_differences(now);
    }

    /// Sets this node's attribute, unless it is right.
    pub(super) fn tell_differences(&mut self, now: Duration) {
        let name = self.config.name.clone();
        let values = self.attributes.status().get(CONFIGURATION_DIFFERS).map(|attribute| &attribute.values);
        let said = values.and_then(|values| values.get(&name.to_lowercase())?.value.as_deref());
        let recently = self.differing.announced_at.is_some_and(|at| now < at + REPEAT);
        if recently || !self.in_group.contains(&self.config.id) || said == self.differing.text.as_deref() {
            return;
        }
        self.differing.announced_at = Some(now);
        let request = Request::update(CONFIGURATION_DIFFERS, self.differing.text.as_deref(), &name);
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(request);
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}
