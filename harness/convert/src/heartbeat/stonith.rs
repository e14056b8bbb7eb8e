//! The fence devices of `ha.cf`. Their parameters have no names, only an order [OS-4.7].

use super::super::model::{Cluster, Notes, Primitive, pair};

/// `stonith_host HOST TYPE PARAMETER...`
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Device {
    /// The node that used it, or `*`.
    host: String,
    kind: String,
    values: Vec<String>,
}

impl Device {
    /// Reads a device.
    pub(super) fn read(rest: &str) -> Option<Device> {
        let mut words = rest.split_whitespace().map(str::to_owned);
        Some(Device { host: words.next()?, kind: words.next()?, values: words.collect() })
    }
}

fn parameters(kind: &str) -> Option<&'static [&'static str]> {
    Some(match kind {
        "external/ipmi" => &["hostname", "ipaddr", "userid", "passwd", "interface"],
        "external/riloe" => &["hostlist", "ilo_hostname", "ilo_user", "ilo_password"],
        "apcmaster" | "baytech" => &["ipaddr", "login", "password"],
        "apcmastersnmp" => &["ipaddr", "port", "community"],
        "wti_nps" => &["ipaddr", "password"],
        _ => return None,
    })
}

/// Adds the devices. Returns whether there are any.
pub(super) fn add(devices: &[Device], cluster: &mut Cluster, notes: &mut Notes) -> bool {
    let mut any = false;
    for Device { host, kind, values } in devices {
        let Some(names) = parameters(kind) else {
            let text = match &**kind {
                "ssh" | "external/ssh" | "null" | "meatware" => {
                    "is only for tests or manual fencing: use a real fence device"
                }
                _ => "the order of its parameters is not known: write the device with their names",
            };
            notes.lost("stonith_host", format!("{kind}: {text}"));
            continue;
        };
        if values.len() > names.len() {
            notes.lost("stonith_host", format!("{kind}: has more parameters than {}", names.join(" ")));
        }
        let params = names.iter().zip(values).map(|(name, value)| pair(name, &**value)).collect();
        let id = format!("fence-{}", values.first().unwrap_or(kind));
        cluster.add(Primitive::new(&id, &format!("stonith:{kind}"), params, 3600));
        if host != "*" {
            notes.remark(format!("stonith_host: only {host} used {id}; ban it from nodes that cannot reach it"));
        }
        any = true;
    }
    any
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn devices_get_names_for_their_parameters() {
        let lines = [
            "* external/ipmi n1 10.1.1.1 admin pw lan",
            "* apcmaster 10.1.1.2 apc apc",
            "n2 meatware n1",
            "* wonder 1",
        ];
        let devices: Vec<Device> = lines.iter().filter_map(|line| Device::read(line)).collect();
        let (mut cluster, mut notes) = (Cluster::default(), Notes::default());
        assert!(add(&devices, &mut cluster, &mut notes));
        let ids: Vec<&str> = cluster.primitives.iter().map(|device| &*device.id).collect();
        assert_eq!(ids, ["fence-n1", "fence-10.1.1.2"]);
        assert_eq!(cluster.primitives[1].params[1], pair("login", "apc"));
        assert_eq!(notes.subjects(), ["lost stonith_host", "lost stonith_host"]);
    }
}
