//! Changes that an idle cluster has not made.

use cib_core::xml::Document;
use policy_core::display::report::WAITING;
use std::collections::BTreeSet;

/// Why resources wait for an administrator, as the coordinator has recorded it in the status.
#[must_use]
pub fn waiting_reasons(cib: &Document) -> BTreeSet<&str> {
    let all = cib.path(cib.root(), &["status"]).into_iter().flat_map(|status| cib.descendants(status));
    let reasons = all.filter(|&it| cib.attr(it, "name").is_some_and(|name| name.starts_with(WAITING)));
    reasons.filter_map(|it| cib.attr(it, "value")).collect()
}
