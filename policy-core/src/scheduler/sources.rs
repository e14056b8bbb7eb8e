//! Finds out whether a part of the configuration has changed since it was last read.
//!
//! Every node reads its fence devices and options again when the configuration changes, although most changes affect
//! neither.

use crate::scheduler::model::{Document, Element};
use cib_core::options::cluster_option;
use cib_core::schema;

/// The `wanted` sections of the configuration as one text. As long as it is the same, reading them gives the same
/// result. `None` if they have rules, which depend on more than the configuration, or references, which may lead to
/// other sections.
pub(crate) fn text(cib: &Document, wanted: impl Fn(&str) -> bool) -> Option<String> {
    let root = cib.root();
    let mut text = String::new();
    for name in ["validate-with", "crm_feature_set"] {
        text.extend([cib.attr(root, name).unwrap_or_default(), "\u{1}"]);
    }
    // Older schemas have other names for some options.
    let has_names_of_today =
        cib.attr(root, "validate-with").is_some_and(|s| schema::index(s) >= schema::index("pacemaker-3.0"));
    let sections = cib.child(root, "configuration").into_iter().flat_map(|top| cib.children(top));
    for section in sections.filter(|&s| wanted(cib.name(s))) {
        let options = has_names_of_today && cib.name(section) == "crm_config";
        let mut above: Vec<Element> = Vec::new();
        for element in std::iter::once(section).chain(cib.descendants(section)) {
            if cib.name(element) == "rule" || cib.attr(element, "id-ref").is_some() {
                return None;
            }
            if options && is_note(cib, element) {
                continue;
            }
            while above.last().is_some_and(|&last| cib.parent(element) != Some(last)) {
                above.pop();
            }
            // Attributes cannot contain these control characters, so different trees have different texts.
            text.extend(std::iter::repeat_n('\u{2}', above.len()));
            text.push_str(cib.name(element));
            for (name, value) in cib.attrs(element) {
                text.extend(["\u{3}", name, "\u{4}", value]);
            }
            text.push('\u{1}');
            above.push(element);
        }
    }
    Some(text)
}

/// Whether this is not a real option: people and programs keep notes among the options.
fn is_note(cib: &Document, element: Element) -> bool {
    let name = cib.attr(element, "name").filter(|_| cib.name(element) == "nvpair");
    // These timeouts had such names up to the last schema but one.
    name.is_some_and(|name| cluster_option(name).is_none() && !name.starts_with("crmd-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(configuration: &str) -> Option<String> {
        let cib =
            format!("<cib validate-with='pacemaker-3.9'><configuration>{configuration}</configuration><status/></cib>");
        text(&Document::parse(&cib).unwrap(), |section| section != "alerts")
    }

    #[test]
    fn only_what_is_read_counts() {
        let with = |options: &str, resources: &str, alerts: &str| {
            of(&format!(
                "<crm_config><cluster_property_set id='s'>{options}</cluster_property_set></crm_config>
                <resources>{resources}</resources><alerts>{alerts}</alerts>"
            ))
        };
        let pair = |name: &str| format!("<nvpair id='{name}' name='{name}' value='1'/>");
        let plain = with("", "", "");
        assert!(plain.is_some());
        assert_eq!(with(&pair("note-of-somebody"), "", "<alert id='a' path='p'/>"), plain);
        for option in ["stonith-enabled", "fencing-enabled", "crmd-transition-delay"] {
            assert_ne!(with(&pair(option), "", ""), plain, "{option}");
        }
        let (inner, outer) = ("<group id='g'><primitive id='a'/></group>", "<group id='g'/><primitive id='a'/>");
        assert_ne!(with("", inner, ""), with("", outer, ""));
        assert_eq!(
            with("", "<primitive id='a'><meta_attributes id='m'><rule id='r'/></meta_attributes></primitive>", ""),
            None
        );
    }
}
