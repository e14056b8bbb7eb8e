//! The risks that only `corosync.conf` shows.

use super::{Fault, Risks};
use policy_core::scheduler::choices::{OTHER_QUORUM, UNSAFE_VOTES};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use totem_core::config::{
    Accounts, Config, DeviceModel, DeviceSettings, Host, Mode, Parsed, Remark, names_to_resolve, parse,
};
use totem_core::quorum::arbiter::Algorithm;

impl Risks {
    /// Adds those of the quorum settings in this text of `corosync.conf`.
    pub fn add_votes(&mut self, conf: &str) {
        let Some((parsed, config)) = read(conf) else { return };
        let placed = |key: &str| format!("{key} (corosync.conf)");
        for remark in parsed.remarks_in(&config) {
            match remark {
                Remark::Unsafe { key, .. } => self.choices.push(UNSAFE_VOTES.by(placed(&key))),
                Remark::Idle { key, why, .. } if key == "quorum.two_node" => self.faults.push(Fault {
                    id: placed(&key),
                    problem: why.to_owned(),
                    effect: "it has no effect".to_owned(),
                }),
                _ => {}
            }
        }
        self.choices.extend(other_quorum(&config).map(|key| OTHER_QUORUM.by(placed(key))));
    }
}

/// The key by which quorum is not a majority, `two_node` or an arbiter with `ffsplit`.
fn other_quorum(config: &Config) -> Option<&'static str> {
    let (quorum, device) = (&config.quorum, DeviceSettings::read(config).ok().flatten());
    let model = device.as_ref().map(|device| &device.model);
    let settings = [
        ("quorum.last_man_standing", quorum.last_man_standing),
        ("quorum.allow_downscale", quorum.allow_downscale),
        ("quorum.auto_tie_breaker", quorum.auto_tie_breaker),
        ("quorum.device.model", model.is_some_and(|it| !matches!(it, DeviceModel::Net(_)))),
        (
            "quorum.device.net.algorithm",
            matches!(model, Some(DeviceModel::Net(it)) if it.algorithm != Algorithm::FfSplit),
        ),
    ];
    settings.into_iter().find_map(|(key, is_set)| is_set.then_some(key))
}

fn read(conf: &str) -> Option<(Parsed, Config)> {
    let parsed = parse(conf, Mode::default(), &Accounts::default()).ok()?;
    let families: [fn(u32) -> IpAddr; 2] = [
        |n| Ipv4Addr::from_bits(0x0a00_0000 | n).into(),
        |n| Ipv6Addr::from_bits((0xfd << 120) | u128::from(n)).into(),
    ];
    let resolve = |address| Config::resolve(parsed.clone(), Mode::default(), &first_node(&parsed, address)?).ok();
    let config = families.into_iter().find_map(resolve)?;
    Some((parsed, config))
}

/// The first listed host, with made-up addresses for all names. Votes do not depend on them, the file may be that of
/// another machine, and a name server may be down.
fn first_node(parsed: &Parsed, address: fn(u32) -> IpAddr) -> Option<Host> {
    let own = |key| parsed.map.get_str(&format!("nodelist.node.0.{key}"));
    let mut host = Host::new(own("name").or(own("ring0_addr"))?, own("ring0_addr").and_then(|it| it.parse().ok()));
    host.resolved = names_to_resolve(&parsed.map).into_iter().zip((1..).map(|n| vec![address(n)])).collect();
    Some(host)
}
