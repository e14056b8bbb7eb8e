//! The names that have the same number in every document.
//!
//! Each change of a cluster's status is a small document, and so is its patch set. With these names such documents need
//! no table of names, and copies between documents translate none. Those of the configuration are looked up for every
//! resource.

/// The names, by number.
#[rustfmt::skip]
pub(super) const NAMES: [&str; 102] = [
    "id", "name", "value", "type", "class", "provider", "nvpair", "instance_attributes",
    // The root.
    "cib", "configuration", "status", "admin_epoch", "epoch", "num_updates", "validate-with", "crm_feature_set",
    "have-quorum", "dc-uuid", "cib-last-written", "update-origin", "update-client", "update-user",
    // The state of a node.
    "node_state", "uname", "remote_node", "in_ccm", "crmd", "join", "expected", "crm-debug-origin",
    "transient_attributes",
    // Its history.
    "lrm", "lrm_resources", "lrm_resource", "lrm_rsc_op", "operation_key", "operation", "transition-key",
    "transition-magic", "exit-reason", "on_node", "call-id", "rc-code", "op-status", "interval", "last-rc-change",
    "exec-time", "queue-time", "op-digest", "op-force-restart", "op-restart-digest", "op-secure-params",
    "op-secure-digest",
    // Patch sets.
    "diff", "format", "version", "source", "target", "change", "path", "position", "change-list", "change-attr",
    "change-result",
    // Requests.
    "cib_command", "t", "cib_op", "cib_section", "cib_clientname", "cib_delegated_from", "cib_callid", "cib_callopt",
    "cib_calldata", "cib_transaction", "view", "number",
    // The configuration.
    "crm_config", "cluster_property_set", "nodes", "node", "resources", "constraints", "rsc_defaults", "op_defaults",
    "primitive", "group", "clone", "template", "meta_attributes", "utilization", "operations", "op", "timeout", "role",
    "on-fail", "enabled", "id-ref", "rule", "score", "rsc_location", "rsc_colocation", "rsc_order",
];

/// Marks a slot without a name.
const VACANT: u8 = u8::MAX;

/// A hash table of the numbers. A name whose slot is taken is in the next vacant one.
const SLOTS: [u8; 1024] = {
    assert!(NAMES.len() < VACANT as usize);
    let mut slots = [VACANT; 1024];
    let mut number = 0;
    while number < NAMES.len() {
        let mut at = slot(NAMES[number].as_bytes());
        while slots[at] != VACANT {
            at = (at + 1) % slots.len();
        }
        slots[at] = number as u8;
        number += 1;
    }
    slots
};

#[inline]
const fn slot(name: &[u8]) -> usize {
    let ([first, ..], [.., last]) = (name, name) else { return 0 };
    (name.len() * 131 + *first as usize * 31 + name[name.len() / 2] as usize * 7 + *last as usize) % 1024
}

/// Compares short texts by their first and last bytes, which takes a few instructions and no call.
#[inline]
fn is_same(a: &[u8], b: &[u8]) -> bool {
    fn ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
        a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
    }
    a.len() == b.len()
        && match a.len() {
            2..4 => ends::<2>(a, b),
            4..8 => ends::<4>(a, b),
            8..=16 => ends::<8>(a, b),
            _ => a == b,
        }
}

/// The number of a name, if it is one of [`NAMES`].
#[inline]
pub(super) fn number(name: &str) -> Option<u32> {
    let mut at = slot(name.as_bytes());
    while !is_same(NAMES.get(usize::from(SLOTS[at]))?.as_bytes(), name.as_bytes()) {
        at = (at + 1) % SLOTS.len();
    }
    Some(u32::from(SLOTS[at]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_has_its_number_and_no_other_has_one() {
        for (at, name) in NAMES.iter().enumerate() {
            assert_eq!(number(name), Some(at as u32), "{name}");
            for at in 0..name.len() {
                assert_eq!(number(&format!("{}?{}", &name[..at], &name[at + 1..])), None);
            }
        }
        assert_eq!(number(""), None);
    }
}
