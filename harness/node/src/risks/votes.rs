//! The choice that only `corosync.conf` shows.

use policy_core::scheduler::choices::{Chosen, UNSAFE_VOTES};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use totem_core::config::{Accounts, Config, Host, Mode, Parsed, Remark, names_to_resolve, parse};

/// The setting in this text of `corosync.conf` by which both sides of a partition can have quorum, if there is one.
pub fn unsafe_votes(conf: &str) -> Option<Chosen> {
    let parsed = parse(conf, Mode::default(), &Accounts::default()).ok()?;
    let families: [fn(u32) -> IpAddr; 2] = [
        |n| Ipv4Addr::from_bits(0x0a00_0000 | n).into(),
        |n| Ipv6Addr::from_bits((0xfd << 120) | u128::from(n)).into(),
    ];
    let resolve = |address| Config::resolve(parsed.clone(), Mode::default(), &first_node(&parsed, address)?).ok();
    let remarks = parsed.remarks_in(&families.into_iter().find_map(resolve)?);
    let remark = remarks.iter().find(|remark| matches!(remark, Remark::Unsafe { .. }))?;
    Some(UNSAFE_VOTES.by(format!("{} (corosync.conf)", remark.key())))
}

/// The first listed host, with made-up addresses for all names. Votes do not depend on them, the file may be that of
/// another machine, and a name server may be down.
fn first_node(parsed: &Parsed, address: fn(u32) -> IpAddr) -> Option<Host> {
    let own = |key| parsed.map.get_str(&format!("nodelist.node.0.{key}"));
    let mut host = Host::new(own("name").or(own("ring0_addr"))?, own("ring0_addr").and_then(|it| it.parse().ok()));
    host.resolved = names_to_resolve(&parsed.map).into_iter().zip((1..).map(|n| vec![address(n)])).collect();
    Some(host)
}
