//! What `crm status` reminds of in a running cluster.

use super::cib;
use super::fence_test::TESTED;
use cib_core::rules::parse_boolean;
use cib_core::xml::Document;
use harness_drive::certificates::{self, AUTHORITY, NODE, OF_NODE};
use std::path::Path;

/// The section for `crm status`; empty if there is nothing to do.
pub fn reminders(cib: &Document) -> String {
    let mut lines = String::new();
    if is_untested(cib) {
        lines += "  * Fencing was never tested: crm cluster test-fencing NODE\n";
    }
    let own = [NODE, AUTHORITY].map(|name| certificates::in_file(&Path::new(OF_NODE).join(name))).concat();
    // The files stay when the arbiter goes.
    let in_use = || super::cluster::Cluster::here(false).is_ok_and(|cluster| cluster.config.quorum.device.is_some());
    for warning in certificates::warnings(&own).filter(|_| in_use()) {
        lines += &format!("  * For the arbiter, {warning}: metronome setup --renew --arbiter\n");
    }
    if lines.is_empty() { lines } else { format!("\nReminders:\n{lines}") }
}

fn is_untested(cib: &Document) -> bool {
    let value = |section, name| cib::value(cib, cib.path(cib.root(), &["configuration", section])?, name);
    let enabled = value("crm_config", "fencing-enabled").or(value("crm_config", "stonith-enabled"));
    let mut resources = cib::all(cib, "primitive").chain(cib::all(cib, "template"));
    enabled.and_then(parse_boolean) != Some(false)
        && resources.any(|resource| cib.attr(resource, "class") == Some("stonith"))
        && value("nodes", TESTED).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fencing_that_is_relied_on_wants_a_test() {
        let untested = |class: &str, enabled: &str, attribute: &str| {
            let text = format!(
                "<cib><configuration><crm_config><nvpair name='stonith-enabled' \
                 value='{enabled}'/></crm_config><nodes><nvpair name='{attribute}' value='x'/></nodes><primitive \
                 class='{class}'/></configuration></cib>"
            );
            is_untested(&Document::parse(&text).unwrap())
        };
        assert!(untested("stonith", "yes", "room"));
        assert!(
            !untested("stonith", "yes", TESTED)
                && !untested("stonith", "off", "room")
                && !untested("ocf", "yes", "room")
        );
    }
}
