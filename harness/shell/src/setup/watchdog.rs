//! The warning about a change after which a watchdog does not count as fencing.

use super::files::check;
use crate::ring::conf;
use cib_core::cib::settings::cluster_value;
use cib_core::rules::parse_milliseconds;
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_client::history::History;
use harness_drive::transport::host_called;
use harness_tool::reading;
use totem_core::config::{Config, Overlap, Voting};

/// The warning for a `cib` that relies on watchdogs in vain in the cluster of `node`. There is none if the CIB `before`
/// had the same timeout, or if no valid `corosync.conf` is found. `file` is read only if the node cannot give its own.
#[doc(hidden)]
pub fn watchdog_warning(before: Option<&Document>, cib: &Document, node: &NodeClient, file: &str) -> Option<String> {
    timeout(cib).filter(|&new| before.and_then(timeout) != Some(new))?;
    let own = History { live: Some(node.clone()), ..History::default() }.corosync_conf();
    let text = own.or_else(|| conf::text(&reading::bytes(file).ok()?).ok())?;
    warning(&check(&text, &host_called(node.name()?)).ok()?)
}

/// The warning for a change of `corosync.conf`, unless it was already due. `cib` is called only if it matters.
pub(super) fn warning_for_change(old: &Config, new: &Config, cib: impl FnOnce() -> Option<Document>) -> Option<String> {
    let text = warning(new).filter(|text| warning(old).as_ref() != Some(text))?;
    timeout(&cib()?).map(|_| text)
}

/// The value of `stonith-watchdog-timeout`, unless that is off.
fn timeout(cib: &Document) -> Option<&str> {
    cluster_value(cib, "fencing-watchdog-timeout").filter(|text| !matches!(parse_milliseconds(text), Ok(0)))
}

fn warning(config: &Config) -> Option<String> {
    let with = |voting, effect: &str| match config.quorum_overlap(voting) {
        Overlap::Unbounded { cause, remedy } => Some(format!(
            "stonith-watchdog-timeout {effect}: with {cause}, both sides of a split network may have quorum, so a \
             watchdog does not count as fencing. Configure a fence device, or {remedy}"
        )),
        Overlap::None | Overlap::Bounded(_) => None,
    };
    // The file does not say which program the arbiter is.
    with(Voting::CURRENT, "has no effect")
        .or_else(|| with(Voting { has_leases: false }, "may have no effect, depending on the arbiter"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Host, Mode};

    const LMS: &str = "device {\nmodel: net\nnet {\nhost: 192.0.2.99\nalgorithm: lms\n}\n}";

    fn config(nodes: u32, quorum: &str) -> Config {
        let node = |n| format!("node {{\nname: n{n}\nnodeid: {n}\nring0_addr: 192.0.2.{n}\n}}\n");
        let list: String = (1..=nodes).map(node).collect();
        let text = format!(
            "totem {{\nversion: 2\ncluster_name: web\n}}\n\
             quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{list}}}\n"
        );
        Config::read(&text, Mode::Legacy, &Host::new("n1", [])).unwrap()
    }

    fn cib(name: &str, value: &str) -> Option<Document> {
        let text = format!(
            "<cib><configuration><crm_config><cluster_property_set id='s'><nvpair id='p' name='{name}' \
             value='{value}'/></cluster_property_set></crm_config></configuration></cib>"
        );
        Document::parse(&text).ok()
    }

    #[test]
    fn the_warning_is_conditional_if_only_the_arbiter_decides() {
        let certain = warning(&config(3, &format!("wait_for_all: 1\n{LMS}"))).unwrap();
        assert!(certain.contains("has no effect: with the algorithm lms and wait_for_all"), "{certain}");
        let conditional = warning(&config(3, LMS)).unwrap();
        assert!(conditional.contains("may have no effect") && conditional.contains("corosync-qnetd"), "{conditional}");
        assert_eq!(warning(&config(2, LMS)), None);
    }

    #[test]
    fn only_a_change_that_ends_watchdog_fencing_gets_a_warning() {
        let (three, two) = (config(3, ""), config(2, "two_node: 1"));
        for name in ["stonith-watchdog-timeout", "fencing-watchdog-timeout"] {
            let warns = |old, new, value| warning_for_change(old, new, || cib(name, value)).is_some();
            assert!(warns(&three, &two, "10s") && warns(&three, &two, "-1"));
            assert!(!warns(&three, &two, "0s") && !warns(&two, &two, "10s") && !warns(&two, &three, "10s"));
        }
    }
}
