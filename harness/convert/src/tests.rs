//! Tests that no setting is dropped silently, and that the result is equivalent to the old configuration.

/// Asserts that the result for these files has all the parts, and returns it.
fn says(files: &[&str], parts: &[&str]) -> String {
    let contents: Vec<&[u8]> = files.iter().map(|text| text.as_bytes()).collect();
    let result = super::convert_contents(&contents).unwrap().replace(" \\\n\t", " ");
    for part in parts {
        assert!(result.contains(part), "{part}\nis not in\n{result}");
    }
    assert!(!result.contains("check cluster.crm"), "{result}");
    result
}

/// Puts a setting that no reader knows at each `@` in turn: it must be named.
fn names_the_unknown(text: &str, setting: &str) {
    for (at, _) in text.match_indices('@') {
        says(&[&format!("{}{setting}{}", &text[..at], &text[at..]).replace('@', "")], &["wonder"]);
    }
}

#[test]
fn a_setting_at_any_place_is_accounted_for() {
    names_the_unknown("node a b\nbcast eth0\n@", "wonder 1\n");
    names_the_unknown("@totem {\n@interface {\n@}\n}\nlogging {\n@}\nquorum {\n@}\namf {\n@}\n", "wonder: 1\n");
    names_the_unknown(
        "<cluster@><cman@/><totem@/><dlm@/><clusternodes><clusternode name='a'@/></clusternodes><rm@><service \
         name='s'@><ip address='10.0.0.1'@><action name='status'@/></ip><mysql name='m'@/></service><vm \
         name='v'@/></rm></cluster>",
        " wonder='1'",
    );
    names_the_unknown(
        "@global_defs {\n@}\nvrrp_script s {\n@}\nvrrp_instance V {\n@virtual_ipaddress {\n10.0.0.1 @}\n}\n\
         virtual_server 10.0.0.1 80 {\n@real_server 10.0.1.1 80 {\n@HTTP_GET {\n@url {\n@}\n}\n}\n}\n",
        "wonder 1\n",
    );
}

#[test]
fn every_interface_of_a_gateway_is_watched() {
    let text = "vrrp_sync_group G {\ngroup { A B C }\n\
        track_interface { e3 weight 5 }\n\
        }\nvrrp_instance A {\ninterface e0\n\
        virtual_ipaddress { 10.0.0.1 }\n\
        }\nvrrp_instance B {\ninterface e1\n\
        virtual_ipaddress { 10.0.1.1 }\n\
        virtual_ipaddress { 10.0.1.2 }\n\
        }\nvrrp_instance C {\ninterface e2\n\
        dont_track_primary\nvirtual_routes { 10.9.0.0/16 dev e2 metric 5 }\n\
        }\n";
    let parts = [
        "-inf: ethmonitor-e0",
        "-inf: ethmonitor-e1",
        "-10000: ethmonitor-e3",
        "ip-10.0.1.1 ip-10.0.1.2",
        "lost metric",
        "only node2 has 10.0.0.7",
    ];
    assert!(!says(&[text, &text.replace("10.0.0.1", "10.0.0.7")], &parts).contains("ethmonitor-e2"));
}

#[test]
fn successors_of_old_agents_get_what_they_need() {
    let text = "primitive p ocf:pacemaker:pingd params host_list=gw interval=5 user=root\n\
        configure primitive ip IPaddr params ip=10.0.0.1 ARP_REPEAT=3 meta resource-failure-stickiness=-INFINITY\n\
        crm resource stop ip\n";
    says(
        &[text],
        &[
            "ping params host_list=gw op monitor interval=5s",
            "lost user",
            "arp_count=3 meta migration-threshold=1",
            "lost command: input:3",
        ],
    );
}

#[test]
fn heartbeat_loses_nothing_unnoticed() {
    says(
        &["node a b\nbcast e0\nhbaping fc\nudpport 1\n", "a 10.0.0.1 Delay apache::a::b\n"],
        &["lost hbaping", "ha.cf: udpport", "ocf:heartbeat:Delay", "lost apache"],
    );
    says(&["node a b\nbcast e0\ncrm on\nping gw\nstonith_host * baytech a b c\n"], &["lost stonith_host", "ping: gw"]);
}

#[test]
fn a_subtree_that_was_restarted_alone_is_named() {
    let text = "<cluster><clusternodes><clusternode name='a'/></clusternodes><rm><service name='s'>\
                <ip address='10.0.0.1' __independent_subtree='1'/><mysql name='m'/></service></rm></cluster>";
    says(&[text], &["lost __independent_subtree"]);
}

#[test]
fn a_fenced_node_stays_off_and_a_cycle_terminates() {
    let text = "<cluster><clusternodes><clusternode name='a'><fence><method><device name='san' \
        action='off'/></method></fence><unfence><device name='san' \
        action='on'/></unfence></clusternode></clusternodes><fencedevices><fencedevice name='san' \
        agent='fence_brocade'/></fencedevices><rm><resources><script name='spare'/><script name='s'><script \
        ref='s'/></script></resources><service name='x'><script ref='s'/></service></rm></cluster>";
    says(&[text], &["pcmk_reboot_action=off", "provides=unfencing", "contains itself", "script spare"]);
}
