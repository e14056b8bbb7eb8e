use super::*;
use crate::Reply;
use cib_core::cib::{CallOptions, Code, Holder, Operation, Request as CibRequest};

const CONFIGURATION: &str = "node 1: n1
property stonith-enabled=true
primitive power stonith:fence_ipmilan params ip=10.0.0.9 password=FENCE pcmk_host_list=far
primitive far ocf:pacemaker:remote params server=10.0.0.7
primitive vm VirtualDomain meta remote-node=guest
rsc_template database ocf:heartbeat:pgsql params repuser=TEMPLATE
primitive db @database params password=OWN
clone dbs db meta promotable=true
primitive db-2 Dummy params fake=OTHER
primitive ip Dummy params fake=SIBLING
primitive web Dummy
group site ip web
alert mail /bin/true to https://hook/ALERT
fencing_topology attr:rack=1 power
";
const STATUS: &str = r#"<node_state id="far" uname="far" remote_node="true"><lrm id="far"><lrm_resources>
    <lrm_resource id="db"><lrm_rsc_op id="a" operation="start" interval="0" rc-code="0"/></lrm_resource>
    <lrm_resource id="db-2"><lrm_rsc_op id="b" operation="monitor" interval="0" rc-code="7"/></lrm_resource>
    </lrm_resources></lrm></node_state>"#;

fn cib(more: &str) -> Cib {
    let mut doc = crate::empty_cib();
    cib_core::crmsh::configure(&mut doc, &format!("{CONFIGURATION}{more}")).unwrap();
    let (state, status) = (Document::parse(STATUS).unwrap(), doc.child(doc.root(), "status").unwrap());
    doc.copy(status, &state, state.root());
    Cib::from_document(doc)
}

/// The rights of `far`, where `web` is being started.
fn rights(cib: &Cib) -> HostRights {
    HostRights::of(Arc::new(cib.clone()), "far", &Caller::default(), ["web"].into_iter()).unwrap()
}

fn modify(section: &str, xml: &str) -> CibRequest {
    let input = Document::parse(&format!("<{section}>{xml}</{section}>")).unwrap();
    CibRequest::new(Operation::Modify).section(section).options(CallOptions::MAY_CREATE).input(input)
}

fn set(kind: &str, name: &str) -> String {
    format!(r#"<{kind} id="new"><nvpair id="new-1" name="{name}" value="7"/></{kind}>"#)
}

fn of_node(attributes: &str, name: &str) -> CibRequest {
    modify("nodes", &format!("<node {attributes}>{}</node>", set("instance_attributes", name)))
}

fn of_resource(id: &str, kind: &str, name: &str) -> CibRequest {
    let input = Document::parse(&format!(r#"<primitive id="{id}">{}</primitive>"#, set(kind, name))).unwrap();
    CibRequest::new(Operation::Modify).section("resources").input(input)
}

fn constraint(id: &str, resource: &str) -> CibRequest {
    let rule = r##"<rule id="new-1" score="-INFINITY">
        <expression id="e" attribute="#uname" operation="ne" value="far"/></rule>"##;
    modify("constraints", &format!(r#"<rsc_location id="{id}" rsc="{resource}">{rule}</rsc_location>"#))
}

const FAR: &str = r#"id="far" uname="far" type="remote""#;

#[test]
fn a_host_reads_the_values_of_its_own_resources_only() {
    let rights = rights(&cib(""));
    let query = |request| match rights.query(request) {
        Reply::Cib { result, output } => result.map(|()| output.unwrap().write()),
        other => panic!("{other:?}"),
    };
    let all = query(CibRequest::new(Operation::Query)).unwrap();
    for shown in ["OWN", "TEMPLATE", r#"name="pcmk_host_list" value="far""#, "lrm_rsc_op"] {
        assert!(all.contains(shown), "{shown}");
    }
    for hidden in ["FENCE", "10.0.0.9", "OTHER", "SIBLING", "ALERT"] {
        assert!(!all.contains(hidden), "{hidden}");
    }
    let guess = "//nvpair[starts-with(@value,'FEN')]";
    assert_eq!(query(CibRequest::new(Operation::Query).xpath(guess)), Err(Code::Enxio));
    std::assert_matches!(rights.reduce(CibRequest::new(Operation::Delete).xpath(guess)), Ok(None));
}

#[test]
fn a_host_writes_and_deletes_what_agents_need() {
    let requests = [
        (of_node(FAR, "colour"), "new-1"),
        (of_node(r#"id="1""#, "db-data-status"), "new-1"),
        (of_node(r#"id="1""#, "master-db"), "new-1"),
        (modify("crm_config", &set("cluster_property_set", "db_REPL_INFO")), "new-1"),
        (of_resource("db", "utilization", "cpu"), "new-1"),
        (constraint("drbd-fence-by-handler-r0-dbs", "dbs"), "drbd-fence-by-handler-r0-dbs"),
    ];
    for (request, id) in requests {
        let (mut direct, mut reduced) = (cib(""), cib(""));
        for request in [request, CibRequest::new(Operation::Delete).xpath(format!("//*[@id='{id}']"))] {
            let passed_on = rights(&reduced).reduce(request.clone()).unwrap().unwrap();
            assert_eq!(reduced.perform(&passed_on, Holder::Member).result, Ok(()));
            assert_eq!(direct.perform(&request, Holder::Member).result, Ok(()));
            assert_eq!(reduced.write(), direct.write());
        }
    }
}

#[test]
fn a_host_changes_nothing_else() {
    let requests = [
        modify("crm_config", &set("cluster_property_set", "startup-fencing")),
        modify("crm_config", &set("cluster_property_set", "db-2_REPL_INFO")),
        CibRequest::new(Operation::Delete).xpath("//nvpair[@name='stonith-enabled']"),
        CibRequest::new(Operation::Delete).xpath("//fencing-topology"),
        of_resource("far", "meta_attributes", "remote-access"),
        of_resource("db", "instance_attributes", "pgctl"),
        of_resource("db", "meta_attributes", "requires"),
        of_node(FAR, "maintenance"),
        of_node(FAR, "rack"),
        of_node(r#"id="1""#, "standby"),
        of_node(r#"id="1""#, "master-db-2"),
        of_node(r#"id="1" uname="far""#, "colour"),
        of_node(r#"id="9" uname="n9""#, "master-db"),
        constraint("drbd-fence-by-handler-r0-power", "power"),
        constraint("mine", "dbs"),
        modify("status", r#"<node_state id="1" expected="down"/>"#),
        CibRequest::new(Operation::Bump),
        CibRequest::new(Operation::Erase),
    ];
    let rights = rights(&cib(""));
    for request in requests {
        assert_eq!(rights.reduce(request.clone()).err(), Some(Code::Eperm), "{}", request.to_message().write());
    }
}

#[test]
fn a_host_changes_its_own_attributes_and_those_of_its_resources() {
    let rights = rights(&cib(""));
    let may = |update| rights.may_change_attributes(&Request::Update(vec![update]));
    for (node, name) in [("far", "shutdown"), ("FAR", "#health-disk"), ("n1", "master-db:1"), ("n1", "opa-web")] {
        assert!(may(Update::new(name, Some("1"), node)), "{node} {name}");
    }
    for (node, name) in [("n1", "terminate"), ("n1", "pingd"), ("n1", "master-db-2"), ("far", "#node-unfenced")] {
        assert!(!may(Update::new(name, Some("1"), node)), "{node} {name}");
    }
    assert!(may(Update { delay_ms: Some(5000), ..Update::new("pingd", Some("1"), "far") }));
    assert!(!may(Update { private: true, ..Update::new("terminate", None, "far") }));
    assert!(rights.may_clean_up(Some("db"), None) && rights.may_clean_up(None, Some("far")));
    assert!(!rights.may_clean_up(Some("power"), None) && !rights.may_clean_up(None, Some("n1")));
}

#[test]
fn the_command_of_the_refusal_gives_that_host_all_rights() {
    let bundle =
        r#"xml <bundle id="box"><podman image="i"/><primitive id="in" class="ocf" provider="p" type="t"/></bundle>"#;
    let mut doc = cib(bundle).into_document();
    for (left, host) in ["box-0", "guest", "far"].into_iter().enumerate().rev() {
        let rights = |doc: &Document| {
            HostRights::of(Arc::new(Cib::from_document(doc.clone())), host, &Caller::default(), [].into_iter())
        };
        let (restricted, (_, command)) = (rights(&doc).unwrap(), restricted_hosts(&doc).remove(0));
        assert!(restricted.refusal().ends_with(&command), "{command}");
        assert_eq!(restricted.may_clean_up(Some("in"), None), host == "box-0");
        let words: Vec<&str> = command.split(' ').skip(1).collect();
        assert!(cib_core::crmsh::command(&mut doc, &words, &mut Default::default()).unwrap().done);
        assert_eq!((rights(&doc).is_none(), restricted_hosts(&doc).len()), (true, left));
    }
}

#[test]
fn a_guest_writes_the_attributes_of_its_machines_node_only_if_that_is_their_target() {
    for (more, is_allowed) in [("", false), ("rsc_defaults container-attribute-target=host", true)] {
        let mut doc = cib(more).document().clone();
        let state = Document::parse(&STATUS.replace("far", "n1").replace(r#""db""#, r#""vm""#)).unwrap();
        doc.copy(doc.child(doc.root(), "status").unwrap(), &state, state.root());
        let rights =
            HostRights::of(Arc::new(Cib::from_document(doc)), "guest", &Caller::default(), [].into_iter()).unwrap();
        assert_eq!(rights.may_set_attribute("n1", "pingd"), is_allowed);
        for (node, name) in [("n2", "pingd"), ("n1", "standby"), ("n1", "master-db"), ("n1", "rack")] {
            assert!(!rights.may_set_attribute(node, name), "{name} of {node}");
        }
    }
}
