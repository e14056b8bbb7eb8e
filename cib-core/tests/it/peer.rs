//! The document among nodes of Pacemaker ([CB-18], [CB-19]). The expected results are those of 2.1.5 and 3.0.0.

use cib_core::cib::{CallOptions, Cib, Code, Holder, Operation, Outcome, Request, peer};
use cib_core::xml::Document;

const START: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9"
  epoch="5" num_updates="3" admin_epoch="0"><configuration>
  <crm_config><cluster_property_set id="o"><nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>
    </crm_config>
  <nodes><node id="1" uname="ash"/></nodes><resources><!--first--><primitive id="a" class="lsb" type="a"/></resources>
    <constraints/>
  <acls><acl_target id="fred"><role id="r"/></acl_target>
    <acl_role id="r"><acl_permission id="p" kind="write" xpath="//nvpair[@name='load']"/></acl_role></acls>
      </configuration>
  <status><node_state id="1"><nvpair id="s" name="load" value="1"/><nvpair id="t" name="fail" value="INFINITY"/>
    </node_state></status></cib>"#;

fn start() -> Cib {
    Cib::parse(START).unwrap()
}

fn request(operation: Operation, section: &str, input: &str) -> Request {
    let request = Request { input: Document::parse(input).ok(), ..Request::new(operation) };
    match section {
        "" => request,
        xpath if xpath.starts_with('/') => request.xpath(xpath),
        section => request.section(section),
    }
}

fn after(request: &Request) -> (Outcome, Cib) {
    let mut cib = start();
    (cib.try_perform_as_peer(request).unwrap(), cib)
}

fn after_in_release_3(document: &str, request: &Request) -> (Outcome, Cib) {
    let mut cib = Cib::from_document(document.parse().unwrap());
    (peer::Release::V3_0_0.perform(&mut cib, request).unwrap(), cib)
}

/// Of members that are given as operation, section and input.
fn transaction(members: &[[&str; 3]]) -> Request {
    let member = |[op, section, input]: &[&str; 3]| {
        format!("<cib_command cib_op='{op}' cib_section='{section}'><cib_calldata>{input}</cib_calldata></cib_command>")
    };
    let members: String = members.iter().map(member).collect();
    request(Operation::Commit, "", &format!("<cib_transaction>{members}</cib_transaction>"))
}

fn text(cib: &Cib, xpath: &str) -> String {
    cib.select_or_empty(xpath).iter().map(|found| peer::write(cib, found.element().unwrap())).collect()
}

#[test]
fn versions_are_counted_as_peers_do() {
    use Operation::*;
    for (operation, section, input, version) in [
        (Modify, "nodes", "<node id='2' uname='b'/>", "0.5.4"),
        (Modify, "nodes", "<nodes><node id='2' uname='b'/></nodes>", "0.6.0"),
        (Modify, "nodes", "<node id='2' uname='uname++'/>", "0.6.0"),
        (Modify, "tags", "<tags/>", "0.5.4"),
        (Modify, "resources", "<resources><!--second--></resources>", "0.5.4"),
        (Modify, "resources", "<primitive id='a'><operations/></primitive>", "0.5.3"),
        (Create, "nodes", "<node id='2' uname='b'/>", "0.6.0"),
        (Replace, "nodes", "<node uname='ash' id='1'/>", "0.6.0"),
        (Replace, "//node", "<node id='1' uname='ash'/>", "0.6.0"),
        (Delete, "mistyped", "<node id='1'/>", "0.6.0"),
        (Erase, "", "", "1.6.0"),
    ] {
        let (outcome, cib) = after(&request(operation, section, input).options(CallOptions::MAY_CREATE));
        assert_eq!((outcome.result, outcome.configuration), (Ok(()), true), "{input}");
        assert_eq!(cib.version().to_string(), version, "{input}");
    }
}

#[test]
fn an_equal_replacement_is_no_change_unless_siblings_look_alike() {
    for (section, input) in [("nodes", "<node id='1' uname='ash'/>"), ("", START)] {
        let (outcome, cib) = after(&request(Operation::Replace, section, input));
        assert_eq!((outcome.result, outcome.changed, outcome.configuration), (Ok(()), false, false));
        assert_eq!(cib.version(), start().version());
    }
    let ambiguous = START
        .replace("type=\"a\"/>", "type='a'><meta_attributes id-ref='o'/><meta_attributes id-ref='r'/></primitive>");
    let mut cib = Cib::from_document(ambiguous.parse().unwrap());
    cib.try_perform_as_peer(&request(Operation::Replace, "", &ambiguous)).unwrap();
    assert_eq!(cib.version().to_string(), "0.6.0");
}

#[test]
fn sums_need_no_option_and_no_old_value() {
    for (id, value, sum) in
        [("s", "++", "2"), ("s", "+=2x", "3"), ("s", "+=infinity", "1"), ("t", "+=-1", "999999"), ("new", "+=4", "4")]
    {
        let input = format!("<node_state id='1'><nvpair id='{id}' value='value{value}'/></node_state>");
        let (_, cib) = after(&request(Operation::Modify, "status", &input));
        assert_eq!(cib.attr(cib.find_id(cib.root(), id).unwrap(), "value"), Some(sum), "{value}");
    }
}

#[test]
fn a_sum_without_an_old_value_waits_for_the_end() {
    let twice = "<node_state id='1'><x id='x' n='n++'/><x id='x' n='n++'/></node_state>";
    assert_eq!(text(&after(&request(Operation::Modify, "status", twice)).1, "//x"), r#"<x id="x" n="1"/>"#);
}

#[test]
fn a_merge_deletes_only_with_its_option() {
    let unset = request(Operation::Modify, "status", "<nvpair id='s' value='' __delete__='value'/>");
    assert_eq!(after(&unset).1.select_or_empty("//nvpair[@__delete__]").len(), 1);
    assert_eq!(text(&after(&unset.options(peer::MAY_DELETE)).1, "//nvpair[@id='s']"), "");
}

#[test]
fn a_creation_is_a_merge() {
    let (_, cib) = after(&request(Operation::Create, "status", "<x id='1'><y a='1'/><y b='2'/><!--c-->text</x>"));
    assert_eq!(text(&cib, "//x"), r#"<x id="1"><y a="1" b="2"/><comment/></x>"#);
}

#[test]
fn deletions_compare_exactly_and_take_whole_elements() {
    assert!(!after(&request(Operation::Delete, "nodes", "<node uname='ASH'/>")).0.changed);
    assert_eq!(text(&after(&request(Operation::Delete, "//node/@uname", "")).1, "//nodes"), "<nodes/>");
}

#[test]
fn documents_of_newer_releases_and_older_versions_are_refused() {
    let copy = |from, to| Request { final_versions: true, ..request(Operation::Replace, "", &START.replace(from, to)) };
    assert_eq!(after(&copy("3.16.1", "3.16.2")).0.result, Err(Code::Eprotonosupport));
    assert_eq!(after(&copy("pacemaker-3.9", "pacemaker-3.10")).0.result, Err(Code::SchemaValidation));
    assert_eq!(after(&copy("updates=\"3", "updates=\"2")).0.result, Err(Code::OldData));
    assert_eq!(after(&Request { digest: Some("0".into()), ..copy("ash", "oak") }).0.result, Err(Code::OldData));
    let (outcome, cib) = after(&copy("ash", "oak"));
    assert_eq!((outcome.configuration, cib.version()), (true, start().version()));
}

#[test]
fn patch_sets_of_both_formats() {
    let newer = "<diff format='2'><version><source admin_epoch='0' epoch='6' num_updates='0'/></version></diff>";
    assert_eq!(after(&request(Operation::Patch, "", newer)).0.result, Err(Code::DiffResync));
    let first = "<diff><diff-removed><cib><status><node_state id='1'><nvpair id='s' __crm_diff_marker__='removed:top'/>
        <nvpair id='t' value='INFINITY'/></node_state></status></cib></diff-removed>
        <diff-added><cib><status><node_state id='1'><nvpair id='t' name='x'/></node_state></status></cib></diff-added>
          </diff>";
    let (_, cib) = after(&request(Operation::Patch, "", first));
    assert_eq!(text(&cib, "//node_state/*"), r#"<nvpair value="INFINITY" id="t" name="x"/>"#);
}

#[test]
fn a_replacement_is_judged_by_its_result() {
    let by_fred = |input| after(&request(Operation::Replace, "", input).user("fred")).0.result;
    assert_eq!(by_fred("<nvpair id='s' name='x' value='1'/>"), Err(Code::Eacces));
    assert_eq!(by_fred("<nvpair id='t' name='load' value='1'/>"), Ok(()));
}

#[test]
fn the_status_keeps_what_came_before_a_failure() {
    let half = request(Operation::Modify, "status", "<status><x id='1'/></status>").user("barney");
    let (outcome, cib) = after(&half);
    assert_eq!((outcome.result, outcome.changed), (Err(Code::Eacces), true));
    assert_eq!((text(&cib, "//x").as_str(), cib.version()), ("<x/>", start().version()));
}

#[test]
fn the_status_keeps_the_permitted_part_of_a_replacement() {
    let input = "<node_state id='1' x='1'><y z='1'/><nvpair id='s' name='load' value='5'/></node_state>";
    let (outcome, cib) = after(&request(Operation::Replace, "status", input).user("fred"));
    assert_eq!((outcome.result, outcome.changed), (Err(Code::Eacces), true));
    assert_eq!(cib.write(), start().write().replace("value=\"1", "value=\"5"));
    assert!(!after(&request(Operation::Replace, "", input).user("fred")).0.changed);
    assert!(!after(&request(Operation::Replace, "status", "<node_state x='1'/>").user("fred")).0.changed);
}

#[test]
fn release_3_continues_after_a_refusal() {
    let input = "<node_state id='1' x='1'><nvpair id='s' value='9'/></node_state>";
    let half = |section| request(Operation::Modify, section, input).user("fred");
    let (outcome, cib) = after_in_release_3(START, &half("status"));
    assert_eq!(outcome.result, Err(Code::Eacces));
    assert_eq!(cib.write(), start().write().replace("value=\"1", "value=\"9"));
    assert!(!after(&half("status")).0.changed);
    assert!(!after_in_release_3(START, &half("Status")).0.changed);
}

#[test]
fn each_member_of_a_transaction_is_judged_by_the_acl_that_it_finds() {
    let document = START.replace("//nvpair[@name='load']", "/cib");
    let by_fred = |members| after_in_release_3(&document, &transaction(members).user("fred")).0.result;
    let (resign, rename) = (["cib_delete", "acls", "<role/>"], ["cib_modify", "nodes", "<node id='1' uname='oak'/>"]);
    let (allowed, refused) = ([rename], [resign, rename]);
    assert_eq!((by_fred(&allowed), by_fred(&refused)), (Ok(()), Err(Code::Eacces)));
}

#[test]
fn a_section_must_be_unique_among_the_documents_of_a_transaction() {
    let member = ["cib_modify", "status", "<cib><status a='1'/></cib>"];
    assert_eq!(after_in_release_3(START, &transaction(&[member])).1.version().to_string(), "0.5.5");
    assert_eq!(after_in_release_3(START, &transaction(&[member; 2])).0.result, Err(Code::Einval));
}

#[test]
fn epochs_of_documents_without_a_schema() {
    for (before, expected) in [("5", "6"), ("2x", "3"), ("x", "0")] {
        let document = START.replace("pacemaker-3.9", "none").replace("\"5\"", &format!("'{before}'"));
        let (_, cib) = after_in_release_3(&document, &request(Operation::Delete, "", "<configuration/>"));
        assert_eq!(cib.attr(cib.root(), "epoch"), Some(expected));
    }
}

#[test]
fn digests_are_those_of_the_older_text() {
    let doc = Document::parse("<a b=\"it's&#10;&#9;ä&#127;\"/>").unwrap();
    let written = r#"<a b="it&apos;s\n    ä\177"/>"#;
    assert_eq!(peer::write(&doc, doc.root()), written);
    assert_eq!(peer::digest(&doc, doc.root()), cib_core::patch::digest::md5_hex(written));
}

#[test]
fn what_peers_would_misread_is_sent_in_a_form_with_the_same_effect() {
    use Operation::*;
    let members = [request(Delete, "//primitive", ""), request(Create, "nodes", "<node id='2' uname='b'/>")];
    let members: String = members.iter().map(|member| member.to_message().write()).collect();
    for asked in [
        request(Commit, "", &format!("<cib_transaction>{members}</cib_transaction>")),
        request(Delete, "//nvpair[@id='s']/@value", ""),
        request(Delete, "//comment()", ""),
        request(Replace, "/cib", &START.replace("ash", "oak")),
        request(Create, "status", "<x id='1' replace='y'><y a='1'/><y b='2'/><!--c--></x>"),
    ] {
        let mut meant = start();
        assert_eq!(meant.perform(&asked, Holder::Member).result, Ok(()));
        let sent = start().request_for_peers(asked).unwrap();
        let (outcome, cib) = after(&sent);
        assert_eq!((sent.operation, outcome.result), (Patch, Ok(())));
        assert_eq!((text(&cib, "/cib/*"), cib.version()), (text(&meant, "/cib/*"), meant.version()));
    }
}

#[test]
fn requests_keep_to_what_peers_know() {
    let sent = |request| start().request_for_peers(request);
    let plain = request(Operation::Modify, "nodes", "<node id='1' uname='oak'/>").options(CallOptions::SCORE);
    let plain = sent(Request { final_versions: true, ..plain }).unwrap();
    assert_eq!((plain.operation, plain.options, plain.final_versions), (Operation::Modify, CallOptions::NONE, false));
    assert_eq!(sent(plain.user("fred")).unwrap_err(), Code::Eacces);

    let newer = START.replace("3.16.1", "3.20.5").replace("pacemaker-3.9", "pacemaker-4.0").replace("ash", "oak");
    assert_eq!(after(&sent(request(Operation::Replace, "", &newer)).unwrap()).0.result, Ok(()));

    assert_eq!(sent(Request::new(Operation::Upgrade)).unwrap_err(), Code::SchemaUnchanged);
    let mut older = Cib::parse(&START.replace("pacemaker-3.9", "pacemaker-3.5")).unwrap();
    let upgrade = older.request_for_peers(Request::new(Operation::Upgrade)).unwrap();
    assert_eq!(upgrade.schema_max.as_deref(), Some(peer::HIGHEST_SCHEMA));
    older.try_perform_as_peer(&upgrade).unwrap();
    assert_eq!(older.version().to_string(), "1.1.2");
}

/// Replays all messages that the first node of a real cluster received, and compares the digests that it reported.
#[test]
fn a_replayed_recording_has_the_recorded_digests() {
    let recording = std::fs::read_to_string(testkit::data("pacemaker-talk/life.txt")).unwrap();
    let (mut cib, mut requests, mut digests) = (Cib::empty_as_peer(), 0, 0);
    let lines: Vec<&str> = recording.lines().collect();
    for [head, body] in lines.array_windows().filter(|[head, _]| head.split_whitespace().nth(1) == Some("cib")) {
        let message = Document::parse(body).unwrap();
        let root = message.root();
        if let Some(answer) = message.path(root, &["cib_calldata", "ping_response"]) {
            assert_eq!(Some(cib.digest_as_peer().as_str()), message.attr(answer, "digest"), "{}", head);
            digests += 1;
        } else if message.name(root) != "cib-reply" && (head.contains("-> all") || head.contains("-> rec1")) {
            let request = Request::from_message(&message, root).unwrap();
            cib.try_perform_as_peer(&request).unwrap();
            requests += usize::from(request.operation.modifies());
        }
    }
    println!("{requests} changes, {digests} equal digests");
    assert!(requests > 100 && digests > 10);
}

/// Pacemaker's controller begins the state of a remote node with `remote_node`.
#[test]
fn a_new_element_keeps_the_order_of_its_attributes() {
    let state = r#"<node_state remote_node="true" id="far" uname="far"><lrm z="1" id="far"/></node_state>"#;
    for (operation, input) in
        [(Operation::Modify, format!("<status>{state}</status>")), (Operation::Create, state.to_owned())]
    {
        assert_eq!(text(&after(&request(operation, "status", &input)).1, "//node_state[@id='far']"), state);
    }
}
