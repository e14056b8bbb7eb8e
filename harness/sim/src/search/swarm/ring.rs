//! Draws `corosync.conf`: members, transport and quorum.

use super::{Cluster, Draw};

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    // Most clusters are small, and a large one costs as much to simulate as ten of them.
    let count = if draw.chance(12) { draw.number(1..=9) } else { draw.one_of(&[2, 2, 2, 3, 3, 3, 3, 4, 4, 5]) };
    cluster.members = (1..=count).map(|id| format!("n{id}")).collect();
    transport(draw, cluster);
    if count > 1 && draw.chance(20) {
        arbiter(draw, cluster);
    } else {
        quorum(draw, cluster);
    }
}

fn transport(draw: &mut Draw, cluster: &mut Cluster) {
    cluster.links = draw.one_of(&[0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 2, 2, 3]);
    if cluster.links > 0 {
        cluster.state(format!("links {}", cluster.links));
        match draw.number(1..=10) {
            1 | 2 => cluster.state("totem crypto_model metronome"),
            3 => cluster.state("totem crypto_cipher aes256\ntotem crypto_hash sha256"),
            _ => {}
        }
    } else if draw.chance(40) {
        cluster.state("totem transport udp");
    }
    if cluster.links > 1 {
        cluster.state(format!("totem link_mode {}", draw.one_of(&["passive", "active", "rr"])));
    }
    if draw.chance(60) {
        cluster.state(format!("totem token {}", draw.one_of(&[1000, 5000, 5000, 5000, 10_000])));
    }
    if draw.chance(15) {
        cluster.state(format!("sequence {}", u32::MAX as usize - draw.number(0..=300)));
    }
    if draw.chance(10) {
        cluster.state(format!("nat {}", draw.one_of(&cluster.members)));
    }
}

fn arbiter(draw: &mut Draw, cluster: &mut Cluster) {
    cluster.has_arbiter = true;
    cluster.state("quorum device.model net");
    if cluster.members.len().is_multiple_of(2) && draw.chance(70) {
        cluster.state("quorum device.net.algorithm ffsplit\nquorum device.votes 1");
    } else {
        cluster.state("quorum device.net.algorithm lms");
    }
    cluster.state(format!("quorum device.net.tie_breaker {}", draw.one_of(&["lowest", "highest", "2"])));
}

fn quorum(draw: &mut Draw, cluster: &mut Cluster) {
    let count = cluster.members.len();
    if count == 2 && draw.chance(70) {
        cluster.has_two_quorums = true;
        cluster.state("quorum two_node 1");
        if draw.chance(20) {
            cluster.state("quorum wait_for_all 0");
        }
        return;
    }
    match draw.number(1..=12) {
        1 => cluster.state("quorum wait_for_all 1"),
        2..=4 => {
            cluster.state("quorum auto_tie_breaker 1");
            cluster.state(format!("quorum auto_tie_breaker_node {}", draw.one_of(&["lowest", "highest", "1"])));
            if draw.chance(30) {
                cluster.state("quorum wait_for_all 1");
            }
        }
        5 => {
            cluster.has_shrinking_quorum = true;
            cluster.state("quorum last_man_standing 1\nquorum wait_for_all 1");
            if draw.chance(50) {
                cluster.state("quorum auto_tie_breaker 1");
            }
        }
        6 => cluster.state(format!("votes {} {}", draw.one_of(&cluster.members), draw.number(2..=3))),
        7 => cluster.state("quorum expected_votes_tracking 1"),
        8 if count > 2 => {
            cluster.has_two_quorums = true;
            cluster.state(format!("quorum allow_downscale 1\nquorum expected_votes {}", count - 1));
        }
        _ => {}
    }
}
