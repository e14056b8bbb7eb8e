//! The check that a machine can be removed, before anything is changed.

use super::Problem;
use cib_core::quoting::shell;
use cib_core::xml::Document;
use harness_client::NodeClient;
use policy_core::scheduler::model::{Model, NodeFlags, ResourceFlags, ResourceIx, base_name};
use policy_core::{Options, prepare};
use std::time::SystemTime;

/// Fails if a node or remote host of the running cluster would keep services running.
pub(super) fn check(name: &str) -> Result<(), Problem> {
    let now = SystemTime::UNIX_EPOCH.elapsed()?.as_secs().cast_signed();
    check_in(NodeClient::at(None).read()?, name, now)
}

fn check_in(cib: Document, name: &str, now: i64) -> Result<(), Problem> {
    let m = Model::read(&prepare(cib)?, &Options::at(now))?;
    let Some(node) = m.node(name).map(|node| &m[node]) else { return Ok(()) };
    let confirm = format!("switch {name} off and run `stonith_admin --confirm {}`", shell(name));
    if node.unclean() && m.options.fencing_enabled && !m.top.is_empty() {
        return Err(format!("{name} may still run services: first let the cluster fence it, or {confirm}").into());
    }
    let services = node.active.iter().copied().filter(|&r| !m[r].is(ResourceFlags::FENCE_DEVICE));
    let stays = |&r: &ResourceIx| node.is(NodeFlags::MAINTENANCE) || !m[r].is(ResourceFlags::MANAGED);
    let Some(id) = services.filter(stays).map(|r| base_name(m.id(r))).min() else { return Ok(()) };
    let start = if node.online() { String::new() } else { format!("start {name} and ") };
    Err(format!(
        "{id} is unmanaged, and would keep running on {name}: first {start}let the cluster manage it, as by ending \
        the maintenance, or {confirm}"
    )
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(configuration: &str, state: &str) -> String {
        let mut cib = Document::parse(&format!(
            "<cib validate-with='pacemaker-3.9' have-quorum='1' epoch='1' admin_epoch='0' num_updates='0'>\
            <configuration><crm_config/><nodes><node id='3' uname='n3'/></nodes><resources/><constraints/>\
            </configuration><status><node_state id='3' uname='n3' expected='member' {state}><lrm id='3'><lrm_resources>\
            <lrm_resource id='db' class='systemd' type='db'><lrm_rsc_op id='db_last_0' operation='start' call-id='1' \
            rc-code='0' op-status='0' interval='0' transition-key='1:1:0:x' transition-magic='0:0;1:1:0:x'/>\
            </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        ))
        .unwrap();
        let text = format!("primitive db systemd:db\nprimitive power stonith:fence_dummy\n{configuration}");
        cib_core::crmsh::configure(&mut cib, &text).unwrap();
        check_in(cib, "n3", 1_800_000_000).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn only_a_node_whose_services_can_be_stopped_is_removed() {
        let (online, lost) = ("in_ccm='true' crmd='online' join='member'", "in_ccm='false' crmd='offline' join='down'");
        assert_eq!(refusal("", online), "");
        assert!(refusal("property maintenance-mode=true", online).starts_with("db is unmanaged"));
        assert!(refusal("", lost).ends_with("`stonith_admin --confirm n3`"));
        assert_eq!(refusal("property stonith-enabled=false", lost), "");
    }
}
