//! A ring made of a list, without a file.

use std::net::SocketAddr;
use std::time::Duration;
use totem_core::{Config, ConfigError, Identity, Member, NodeId};

fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn member(own: u32, nodes: &[(u32, u16)]) -> Result<Member, ConfigError> {
    let config = Config::new(nodes.iter().map(|(id, port)| (NodeId(*id), at(*port)))).majority();
    Member::new(config, Identity::new(NodeId(own), 1), Duration::ZERO)
}

#[test]
fn a_list_that_can_form_no_ring_is_refused() {
    assert_eq!(member(1, &[(2, 2), (3, 3)]).unwrap_err(), ConfigError::NotListed(NodeId(1)));
    assert_eq!(member(1, &[]).unwrap_err(), ConfigError::NotListed(NodeId(1)));
    assert_eq!(member(1, &[(1, 1), (1, 2)]).unwrap_err(), ConfigError::ListedTwice(NodeId(1)));
    assert_eq!(member(1, &[(1, 1), (2, 1)]).unwrap_err(), ConfigError::SharedAddress(at(1)));
    assert_eq!(member(1, &[(0, 2), (1, 1)]).unwrap_err(), ConfigError::ReservedId);
}

#[test]
fn a_majority_is_more_than_half_of_the_list() {
    for (nodes, needed) in [(1, 1), (2, 2), (3, 2), (4, 3)] {
        let member = member(1, &(1..=nodes).map(|n| (n.into(), n)).collect::<Vec<_>>()).unwrap();
        assert_eq!(member.status().votes.unwrap().info(NodeId(1)).unwrap().quorum, needed, "{member:?}");
    }
}
