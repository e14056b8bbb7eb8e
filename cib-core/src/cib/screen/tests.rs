use super::*;
use crate::patch::{Ordered, diff, diff_without_version};

/// `web` runs on n1, `db` ran on n2 when that was lost, and n3 has left with a shutdown lock.
const LIVE: &str = "<cib admin_epoch='0' epoch='5' num_updates='7' validate-with='pacemaker-3.9' dc-uuid='1'>
<configuration><crm_config/><nodes><node id='1' uname='n1'/><node id='2' uname='n2'/><node id='3' uname='n3'/></nodes>
<resources/><constraints/></configuration><status>
<node_state id='1' uname='n1' in_ccm='9' crmd='9' expected='member'><lrm id='1'><lrm_resources><lrm_resource id='web'>
<lrm_rsc_op id='web_last_0' operation='start' rc-code='0'/></lrm_resource></lrm_resources></lrm>
<transient_attributes id='1'><instance_attributes id='s'><nvpair id='p' name='pingd' value='1'/></instance_attributes>
</transient_attributes></node_state>
<node_state id='2' uname='n2' in_ccm='0' crmd='0' expected='member'><lrm id='2'><lrm_resources><lrm_resource id='db'>
<lrm_rsc_op id='db_last_0' operation='start' rc-code='0'/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id='3' uname='n3' in_ccm='0' crmd='0' expected='down'><lrm id='3'><lrm_resources>
<lrm_resource id='ip' shutdown-lock='8'/></lrm_resources></lrm></node_state>
<tickets><ticket_state id='t' granted='false'/></tickets></status></cib>";

fn live() -> Cib {
    Cib::parse_without_schema(LIVE).unwrap()
}

/// Another status, and a new resource.
fn edited() -> String {
    let resources = "<resources><primitive id='new' class='lsb' type='x'/></resources>";
    LIVE.replace("'start'", "'stop'").replace("'false'", "'true'").replace("<resources/>", resources)
}

fn with(operation: Operation, xml: &str) -> Request {
    Request::new(operation).input(Cib::from_document(xml.parse().unwrap()).into_document())
}

fn delete(xpath: &str) -> Request {
    Request::new(Operation::Delete).xpath(xpath).options(CallOptions::MULTIPLE)
}

fn patch() -> Request {
    let patch = diff_without_version(&live(), &Cib::parse_without_schema(&edited()).unwrap(), Ordered::Yes).unwrap();
    Request::new(Operation::Patch).input(patch.document().clone())
}

fn screened(request: &Request) -> Screened {
    live().screen(request.clone(), &|_, name| name == "pingd").unwrap()
}

fn after(request: &Request) -> Cib {
    let mut cib = live();
    assert_eq!(cib.perform(request, Holder::Member).result, Ok(()), "{}", request.to_message().write());
    cib
}

#[test]
fn only_the_configuration_of_a_document_is_taken() {
    let pushed = edited().replace("epoch='5'", "epoch='6'").replace("dc-uuid='1'", "dc-uuid='2'");
    let replace = with(Operation::Replace, &pushed);
    let commit = with(Operation::Commit, &format!("<t>{}</t>", replace.to_message().write()));
    for request in [replace.clone().xpath("/cib"), replace, commit, with(Operation::Modify, &pushed), patch()] {
        let (plain, cib) = (after(&request), after(&screened(&request).request));
        assert!(has_overwritten(&live(), &plain, &request) && has_same_status(&live(), &cib));
        assert_eq!((cib.version(), cib.select_or_empty("/cib[@dc-uuid='1']//primitive").len()), (plain.version(), 1));
    }
}

#[test]
fn what_the_cluster_has_recorded_stays() {
    let of_status = |operation, xml: &str| with(operation, xml).section("status");
    let requests = [
        Request::new(Operation::Erase),
        of_status(Operation::Replace, "<status/>"),
        of_status(Operation::Replace, &LIVE.replace("'false'", "'true'")),
        of_status(Operation::Modify, "<node_state id='2' expected='down'/>"),
        of_status(Operation::Modify, "<nvpair id='p' value='0'/>"),
        of_status(Operation::Create, "<node_state id='4' expected='down'/>"),
        of_status(Operation::Delete, "<node_state id='2'/>"),
        delete("//node_state[@id='1']").from("n1", "crm_node"),
    ];
    let paths = ["//status", "//status/*", "//@in_ccm", "//lrm[@id='2']", "//transient_attributes"];
    for request in requests.into_iter().chain(paths.map(delete)) {
        let Screened { request: sent, ignored, .. } = screened(&request);
        assert!(ignored && has_same_status(&live(), &after(&sent)), "{}", request.to_message().write());
    }
}

#[test]
fn tickets_attributes_locks_and_removed_nodes_are_written() {
    let requests = [
        with(Operation::Modify, "<status><tickets><ticket_state id='t' granted='true'/></tickets></status>"),
        with(Operation::Replace, "<ticket_state id='t'/>").section("status"),
        with(Operation::Replace, &LIVE.replace("'false'", "'true'")),
        with(Operation::Modify, "<instance_attributes id='s'><nvpair id='c' name='colour'/></instance_attributes>"),
        with(Operation::Modify, "<nvpair id='p' value='0'/>").from("n1", "crm_attribute"),
        delete("//lrm_resource[@shutdown-lock]"),
        delete("//node_state[@id='3']"),
        delete("//node_state[@id='2']").from("n1", "crm_node"),
        delete("//*[@uname='n2']"),
    ];
    for request in requests {
        let cib = after(&screened(&request).request);
        let text = request.to_message().write();
        assert!(!has_same_status(&live(), &cib) && !has_overwritten(&live(), &cib, &request), "{text}");
    }
}

#[test]
fn a_deleted_history_asks_for_a_probe() {
    assert_eq!(screened(&delete("//lrm[@id='1']")).reprobe, [("1".to_owned(), "web".to_owned())]);
    assert_eq!(screened(&delete("//node_state")).reprobe, []);
}

#[test]
fn a_later_change_is_not_undone() {
    let mut later = after(&Request::new(Operation::Bump));
    let replace = with(Operation::Replace, &edited());
    assert_eq!(later.screen(replace.clone(), &|_, _| false).unwrap_err(), Code::OldData);
    for request in [replace, patch()] {
        assert!(later.perform(&screened(&request).request, Holder::Member).result.is_err());
    }
}

/// What a tool is shown of a document.
fn shown(text: &str) -> Document {
    let mut copy = Cib::parse_without_schema(text).unwrap().into_document();
    presence::to_words(&mut copy);
    assert!(copy.write().contains(r#"in_ccm="true" crmd="online""#));
    copy
}

#[test]
fn a_copy_with_words_is_written_back_with_the_times() {
    let granted = LIVE.replace("'false'", "'true'");
    let Screened { request, ignored, .. } = screened(&Request::new(Operation::Replace).input(shown(&granted)));
    assert!(!ignored && has_same_status(&Cib::parse_without_schema(&granted).unwrap(), &after(&request)));

    let forged = shown(LIVE).write().replace("offline", "online");
    let Screened { request, ignored, .. } = screened(&with(Operation::Replace, &forged));
    assert!(ignored && has_same_status(&live(), &after(&request)));
}

#[test]
fn the_digest_of_a_patch_may_be_that_of_a_copy_with_words() {
    let text = LIVE.replace("epoch='5'", "epoch='6'").replace("<constraints/>", "<constraints/><tags/>");
    let patch = diff(&shown(LIVE), &shown(&text), Ordered::Yes).unwrap();
    let times = Cib::parse_without_schema(&text).unwrap().into_document();
    for (result, applies) in [(shown(&text), true), (times, true), (shown(LIVE), false)] {
        let request = Request::new(Operation::Patch).input(patch.clone().with_digest(&result).document().clone());
        let mut cib = live();
        assert_eq!(cib.perform(&screened(&request).request, Holder::Member).result.is_ok(), applies);
        assert!(has_same_status(&live(), &cib));
    }
}
