//! The clusters that benchmarks generate match their descriptions. These tests are here because any in `benches` would
//! compile `criterion`.

use benches::cluster::{Cluster, State};
use benches::shapes::Shape;

#[test]
fn a_steady_cluster_needs_nothing() {
    let text = Cluster { nodes: 3, instances: 60, state: State::Steady }.write();
    let cib = cib_core::xml::Document::parse(&text).unwrap();
    let schedule = policy_core::pacemaker::schedule(&cib, &policy_core::Options::default()).unwrap();
    assert_eq!(schedule.graph.synapses.len(), 0);
}

#[test]
fn a_lost_node_is_fenced_and_its_resources_move() {
    let text = Cluster { nodes: 3, instances: 60, state: State::OneNodeLost }.write();
    let cib = cib_core::xml::Document::parse(&text).unwrap();
    let schedule = policy_core::pacemaker::schedule(&cib, &policy_core::Options::default()).unwrap();
    let operations: Vec<&str> = schedule.graph.synapses.iter().map(|s| s.action.element.operation.as_str()).collect();
    assert!(operations.contains(&"stonith") && operations.contains(&"start"));
}

#[test]
fn every_shape_can_be_scheduled() {
    for (name, shape, size) in Shape::ALL {
        let text = shape.write(size / 10 + 8);
        let cib = cib_core::xml::Document::parse(&text).unwrap();
        let made = policy_core::pacemaker::schedule(&cib, &policy_core::Options::default()).unwrap();
        assert!(made.model.resources.len() > 1, "{name}");
    }
}
