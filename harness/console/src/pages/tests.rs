//! Tests of the pages without a server, mainly that names from the cluster are escaped everywhere.

use super::Site;
use crate::auth::{Authenticator, People};
use crate::error::SourceError;
use crate::exchange::{HttpRequest, Reply};
use crate::snapshot::Snapshot;
use crate::source::Source;
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_client::history::{History, Part, Period};
use harness_drive::cluster::NodeReport;
use harness_node::journal::{Entry, Kind, Severity};
use std::sync::{Arc, Mutex};

const TOKEN: &str = "0123456789abcdef";
/// What a page must never have as an element.
const EVIL: &str = "<script>alert(1)</script>";

const CIB: &str = r#"<cib crm_feature_set="3.19.0" validate-with="pacemaker-3.9" epoch="7" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/><nvpair id="o2" name="cluster-name" value="EVIL"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"><instance_attributes id="a"><nvpair id="a1" name="motto" value="EVIL"/></instance_attributes></node><node id="2" uname="n2"/></nodes>
<resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"><instance_attributes id="p"><nvpair id="p1" name="password" value="hunter2-hunter2"/></instance_attributes></primitive></resources>
<constraints><rsc_location id="cli-prefer-web" rsc="web" node="n1" score="INFINITY"/></constraints></configuration>
<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources><lrm_resource id="web" type="Dummy" class="ocf" provider="pacemaker">
<lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" crm_feature_set="3.19.0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" exit-reason="" on_node="n1" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="x"/>
<lrm_rsc_op id="web_last_failure_0" operation_key="web_monitor_10000" operation="monitor" crm_feature_set="3.19.0" transition-key="2:1:0:x" transition-magic="0:1;2:1:0:x" exit-reason="EVIL" on_node="n1" call-id="6" rc-code="1" op-status="0" interval="10000" last-rc-change="1700000100" exec-time="1" queue-time="0" op-digest="x"/>
</lrm_resource></lrm_resources></lrm></node_state><node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources/></lrm></node_state></status></cib>"#;

struct Fixed {
    snapshot: Mutex<Option<Snapshot>>,
    history: History,
}

impl Source for Fixed {
    fn poll(&self, _known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
        self.snapshot
            .lock()
            .unwrap()
            .clone()
            .ok_or_else(|| harness_client::ClientError::Refused("the node has gone".to_owned()).into())
    }

    fn history(&self, _period: Period) -> Result<History, SourceError> {
        Ok(self.history.clone())
    }

    fn live(&self) -> Option<NodeClient> {
        None
    }
}

fn site() -> (Site, Arc<Fixed>) {
    site_of(CIB)
}

fn site_of(cib: &str) -> (Site, Arc<Fixed>) {
    let cib = Document::parse(&cib.replace("EVIL", &EVIL.replace('<', "&lt;"))).unwrap();
    let online = vec!["n1".to_owned(), "n2".to_owned()];
    let view = NodeReport { name: "n1".to_owned(), quorate: true, idle: true, online, ..NodeReport::default() };
    let mut failed = Entry::new("n1", Kind::Resource, EVIL).about("web");
    failed.severity = Severity::Error;
    let part = Part { node: "n1".to_owned(), entries: vec![failed], inputs: Vec::new() };
    let history = History { parts: vec![part], missing: vec![EVIL.to_owned()], ..History::default() };
    let snapshot = Mutex::new(Some(Snapshot::of(cib, Some(view), None).unwrap()));
    let source = Arc::new(Fixed { snapshot, history });
    let guard = Authenticator::new(TOKEN.to_owned(), "127.0.0.1:1".parse().unwrap(), false, People::default());
    (Site::new(guard, source.clone(), Vec::new(), None), source)
}

fn get(site: &Site, path: &str) -> Reply {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    site.answer(&HttpRequest {
        path: path.to_owned(),
        words: form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
        host: Some("localhost:1".to_owned()),
        cookies: vec![("metronome-1".to_owned(), TOKEN.to_owned())],
        ..HttpRequest::default()
    })
}

#[test]
fn names_are_escaped_on_every_page() {
    let (site, _) = site();
    let evil = "%3Cscript%3Ealert(1)%3C%2Fscript%3E";
    let pages = [
        "/",
        "/resource?id=web",
        "/node?name=n1",
        "/options",
        "/rehearsal",
        "/picture",
        "/constraints",
        "/change?undo=0.7.0",
        "/moment?at=99999999999999",
        "/task?task=move&of=web",
        "/task?option=cluster-name",
        "/changes",
        "/history",
        "/history?detailed=yes&about=web",
        "/set-up",
        "/set-up?name=nfs",
        "/transition?after=1",
        "/change?do=resource+stop+web",
    ];
    for path in pages.map(str::to_owned).into_iter().chain([
        format!("/change?do={evil}"),
        format!("/history?from={evil}"),
        format!("/resource?id={evil}"),
        format!("/picture?q={evil}&node={evil}"),
        format!("/picture?draw={evil}"),
        format!("/constraints?of={evil}"),
        format!("/change?setup=web&ip={evil}"),
        format!("/task?task=create&agent={evil}"),
    ]) {
        let reply = get(&site, &path);
        assert!(reply.body.contains("&lt;script&gt;"), "{path}: nothing to try");
        assert!(!reply.body.contains("<script>"), "{path}");
        assert!(!reply.body.contains("hunter2"), "{path} shows a password");
        assert!(!reply.body.contains(" style="), "{path}: the policy for content forbids styles in a page");
    }
    assert_eq!(get(&site, "/nowhere").status, 404);
}

#[test]
fn a_stopped_resource_is_foreseen() {
    let (site, _) = site();
    let page = get(&site, "/change?do=crm+resource+stop+web").body;
    assert!(page.contains("crm resource stop web") && page.contains("<strong>stopped</strong>"), "{page}");
    let refused = get(&site, "/change?do=configure+delete+web").body;
    assert!(refused.contains("stop it first"), "{refused}");
}

#[test]
fn stale_data_is_marked() {
    let (site, source) = site();
    assert!(!get(&site, "/").body.contains("Old data"));
    *source.snapshot.lock().unwrap() = None;
    let end = std::time::Instant::now() + std::time::Duration::from_secs(20);
    while !get(&site, "/").body.contains("Old data") {
        assert!(std::time::Instant::now() < end);
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    let page = get(&site, "/").body;
    assert!(page.contains("the node has gone") && page.contains("not known") && page.contains(">web<"), "{page}");
}

#[test]
fn ignoring_quorum_gets_a_warning_from_three_nodes_on() {
    let warns = |cib: &str, path| get(&site_of(cib).0, path).body.contains("a service may run twice");
    let three = CIB.replace("</nodes>", r#"<node id="3" uname="n3"/></nodes>"#);
    for (cib, expected) in [(CIB, false), (&three, true)] {
        assert!(!warns(cib, "/"));
        assert_eq!(warns(cib, "/change?do=configure+property+no-quorum-policy%3Dignore"), expected);
        let ignoring = cib.replace(r#""cluster-name" value="EVIL""#, r#""no-quorum-policy" value="ignore""#);
        assert_eq!(warns(&ignoring, "/"), expected);
    }
}

#[test]
fn a_choice_that_gives_up_a_guarantee_is_named_while_it_is_in_effect() {
    let (site, _) = site();
    assert!(get(&site, "/").body.contains("stonith-enabled=false: "));
    let preview = get(&site, "/change?do=configure+property+enable-startup-probes%3Dfalse").body;
    assert!(preview.contains("enable-startup-probes=false: ") && !preview.contains("stonith-enabled=false: "));
}

#[test]
fn a_node_that_cannot_be_fenced_is_named() {
    let with_device = |hosts: &str| {
        let device = format!(
            "<primitive id='power' class='stonith' type='fence_x'><instance_attributes id='h'>\
             <nvpair id='h1' name='pcmk_host_list' value='{hosts}'/></instance_attributes></primitive></resources>"
        );
        site_of(&CIB.replace(r#"value="false""#, r#"value="true""#).replace("</resources>", &device)).0
    };
    assert!(get(&with_device("n1"), "/").body.contains("n2 cannot be fenced: no fence device has it"));
    let site = with_device("n1 n2");
    assert!(!get(&site, "/").body.contains("cannot be fenced"));
    assert!(get(&site, "/change?do=resource+stop+power").body.contains("n1 cannot be fenced: power is disabled"));
}
