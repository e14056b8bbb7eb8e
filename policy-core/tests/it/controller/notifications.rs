//! Whatever an agent answers to `notify`, or if it does not answer, the transition goes on, and nothing is counted
//! ([CT-5.9], [CT-6.3]).

use super::fixture::Cluster;
use policy_core::coordinator::attributes::{Request, Update};
use policy_core::coordinator::controller::{CibWrite, Message, Receiver, Report, op_status};
use policy_core::scheduler::graph::Place;

fn clone(promotable: bool, on_fail: &str) -> String {
    format!(
        r#"<clone id="dbs"><meta_attributes id="dbs-m"><nvpair id="dbs-n" name="notify" value="true"/>
          <nvpair id="dbs-p" name="promotable" value="{promotable}"/></meta_attributes>
          <primitive id="db" class="ocf" provider="pacemaker" type="Stateful"><operations>
          <op id="db-n" name="notify" interval="0" timeout="20s" on-fail="{on_fail}"/></operations></primitive>
          </clone>"#
    )
}

/// Puts n3 in standby, waits for `seconds`, and tells how many transitions that took.
fn standby(cluster: &mut Cluster, value: &str, seconds: u64) -> usize {
    let before = cluster.requests.len();
    let pair = format!(r#"<nvpair id="n3-s" name="standby" value="{value}"/>"#);
    let node = format!(r#"<node id="3" uname="n3"><instance_attributes id="n3-i">{pair}</instance_attributes></node>"#);
    cluster.change(CibWrite::Merge { xml: format!("<nodes>{node}</nodes>") });
    cluster.pass(seconds);
    cluster.requests.len() - before
}

fn failures(cluster: &Cluster) -> usize {
    cluster.cib.select_or_empty("//nvpair[starts-with(@name,'fail-count')]").len()
        + cluster.cib.select_or_empty("//lrm_rsc_op[@id='db_last_failure_0']").len()
}

#[test]
fn no_answer_to_a_notification_ends_a_transition() {
    for (rc, promotable, on_fail) in
        [(3, false, "restart"), (1, true, "fence"), (5, false, "block"), (6, true, "stop"), (7, true, "ignore")]
    {
        let mut cluster = Cluster::new(&clone(promotable, on_fail));
        cluster.failing.insert(("db".into(), "notify".into()), rc);
        let mut cluster = cluster.up(3);
        assert_eq!(cluster.runs_on("db").len(), 3, "rc {rc}");
        assert!(standby(&mut cluster, "on", 10) <= 3, "rc {rc}");
        assert_eq!(cluster.runs_on("db"), ["n1", "n2"]);
        assert!(standby(&mut cluster, "off", 10) <= 3, "rc {rc}");
        assert_eq!(cluster.runs_on("db").len(), 3);
        assert_eq!(failures(&cluster), 0, "rc {rc}");
    }
}

/// An agent that cannot even be killed: its node goes on, and so does the transition, once the answer is overdue.
#[test]
fn a_notification_without_an_end_is_awaited_only_once() {
    let mut cluster = Cluster::new(&clone(false, "restart")).up(3);
    cluster.hanging.push(("db".into(), "notify".into()));
    let plans = standby(&mut cluster, "on", 300);
    assert_eq!(cluster.runs_on("db"), ["n1", "n2"]);
    assert!(plans <= 3, "{plans}");
    assert_eq!((failures(&cluster), cluster.logged("Action lost")), (0, 0));
}

/// A node may report the agent's answer as it is.
#[test]
fn a_reported_notify_failure_is_ignored() {
    let mut cluster = Cluster::new(&clone(false, "restart"));
    cluster.hanging.push(("db".into(), "notify".into()));
    for id in 1..=2 {
        cluster.start(id, 100 - u64::from(id), "3.20.5");
    }
    while cluster.hung.len() < 2 {
        cluster.step();
    }
    for (node, operation) in std::mem::take(&mut cluster.hung) {
        let result = Message::Result {
            place: Place { uuid: node[1..].to_owned(), name: node },
            operation_key: operation.operation_key(),
            resource: operation.resource,
            key: operation.key.unwrap(),
            report: Report { rc: 3, op_status: op_status::NOT_SUPPORTED, ..Report::default() },
        };
        cluster.with(1, |c, now| c.handle_message(now, 2, Receiver::Dc, result));
    }
    cluster.pass(5);
    assert_eq!((cluster.logged("Event failed"), failures(&cluster)), (0, 0));
}

/// The attribute interrupts the transition before the start that the notification is about, and the next transition
/// notifies again.
#[test]
fn an_agent_that_writes_an_attribute_at_each_notification_keeps_nothing_from_starting() {
    let mut cluster = Cluster::new(&clone(false, "restart")).up(3);
    standby(&mut cluster, "on", 10);
    let notified = |cluster: &Cluster| cluster.executed.iter().filter(|(.., task)| task == "notify").count();
    let (plans, mut seen) = (cluster.requests.len(), notified(&cluster));
    standby(&mut cluster, "off", 0);
    while cluster.runs_on("db").len() < 3 && cluster.requests.len() < plans + 100 {
        cluster.step();
        if seen < notified(&cluster) {
            seen = notified(&cluster);
            let update = Update::new("notified", Some(&seen.to_string()), "n1");
            cluster.members.get_mut(&1).unwrap().attributes.request(Request::Update(vec![update])).unwrap();
        }
    }
    let plans = cluster.requests.len() - plans;
    assert!((6..12).contains(&plans), "{plans}");
}
