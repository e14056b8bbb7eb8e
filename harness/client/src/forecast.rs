//! What the tools that predict the state of a cluster have in common.

use cib_core::xml::{Document, XmlNode};

/// Records success for the pending operations, except monitors. A plan leaves out all that depends on them, so a
/// prediction would otherwise end halfway.
pub fn complete_pending(cib: &mut Document) {
    let is_pending = |&entry: &XmlNode| {
        cib.attr(entry, "op-status") == Some("-1") && cib.attr(entry, "operation") != Some("monitor")
    };
    let status = || cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.descendants(status));
    let pending: Vec<XmlNode> = status().filter(is_pending).collect();
    let last_call = status().filter_map(|entry| cib.attr(entry, "call-id")?.parse::<u32>().ok()).max().unwrap_or(0);
    for (entry, call) in pending.into_iter().zip(u64::from(last_call) + 1..) {
        let magic = format!("0:0;{}", cib.attr(entry, "transition-key").unwrap_or_default());
        cib.set_attr(entry, "transition-magic", &magic);
        cib.set_attr(entry, "call-id", &call.to_string());
        cib.set_attr(entry, "op-status", "0");
        cib.set_attr(entry, "rc-code", "0");
    }
}
