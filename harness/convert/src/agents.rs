//! Kinds of resources that several old cluster programs have, and today's agents for them.

use super::model::{Notes, Pairs, pair};

/// The systemd unit for an init script, with its present name if distributions have renamed it [OS-2.5].
pub(super) fn unit(script: &str) -> String {
    let name = match script {
        "nfs" => "nfs-server",
        "nfslock" => "rpc-statd",
        "portmap" => "rpcbind",
        other => other,
    };
    format!("systemd:{name}")
}

/// The agent for an init script, from its path [OS-2.5].
pub(super) fn script(path: &str, notes: &mut Notes) -> String {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    match folder.trim_end_matches('/') {
        "" | "/etc/init.d" | "/etc/rc.d/init.d" => unit(name),
        _ => {
            notes.check("script", format!("copy {path} to /etc/init.d on every node"));
            format!("lsb:{name}")
        }
    }
}

/// A virtual address, as old cluster programs write it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) ip: String,
    /// The length of the network's prefix, or a mask with dots.
    pub(super) mask: Option<String>,
    pub(super) device: Option<String>,
    /// Name of the interface's alias, with or without the interface before it.
    pub(super) label: Option<String>,
    pub(super) broadcast: Option<String>,
}

impl Address {
    /// `ADDRESS[/MASK][/INTERFACE[:LABEL]][/BROADCAST]` [OS-4.2].
    pub(super) fn read(text: &str) -> Address {
        let mut parts = text.split('/').filter(|part| !part.is_empty());
        let mut address = Address { ip: parts.next().unwrap_or_default().to_owned(), ..Address::default() };
        for part in parts {
            let is_mask = part.bytes().all(|b| b.is_ascii_digit()) || bits(part).is_some();
            if is_mask && address.mask.is_none() && address.device.is_none() {
                address.mask = Some(part.to_owned());
            } else if part.parse::<std::net::IpAddr>().is_ok() {
                address.broadcast = Some(part.to_owned());
            } else {
                let (device, label) = part.split_once(':').map_or((part, None), |(d, l)| (d, Some(l.to_owned())));
                (address.device, address.label) = (Some(device.to_owned()), label);
            }
        }
        address
    }

    /// The parameters of `IPaddr2`.
    pub(super) fn params(&self) -> Pairs {
        let mask = self.mask.as_deref().map(|mask| bits(mask).map_or_else(|| mask.to_owned(), |bits| bits.to_string()));
        let label = self.label.as_deref().map(|label| label.rsplit(':').next().unwrap_or(label).to_owned());
        let rest = [
            ("cidr_netmask", mask),
            ("nic", self.device.clone()),
            ("iflabel", label.filter(|label| !label.is_empty())),
            ("broadcast", self.broadcast.clone()),
        ];
        let given = rest.into_iter().filter_map(|(name, value)| Some(pair(name, value?)));
        std::iter::once(pair("ip", &*self.ip)).chain(given).collect()
    }
}

/// The prefix length of a mask with dots; `None` for anything else.
pub(super) fn bits(mask: &str) -> Option<u32> {
    let mask = u32::from(mask.parse::<std::net::Ipv4Addr>().ok()?);
    (mask.leading_ones() == mask.count_ones() && mask != 0).then_some(mask.count_ones())
}

/// An id for a mount point.
pub(super) fn mount_id(directory: &str) -> String {
    match directory.trim_matches('/') {
        "" => "fs-root".to_owned(),
        path => format!("fs-{path}"),
    }
}

/// A boolean, as old cluster programs write it.
pub(super) fn parse_bool(text: &str) -> bool {
    let text = text.trim().to_ascii_lowercase();
    matches!(&*text, "true" | "on" | "yes" | "y" | "enable" | "enabled") || text.parse::<i64>().is_ok_and(|n| n > 0)
}

/// A time in seconds. Adds `s` if it has no unit.
pub(super) fn seconds(text: &str) -> String {
    let text = text.trim();
    if text.bytes().all(|b| b.is_ascii_digit()) { format!("{text}s") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn params(text: &str) -> String {
        let params = Address::read(text).params();
        params.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn addresses_in_all_their_forms() {
        assert_eq!(params("10.0.0.1"), "ip=10.0.0.1");
        assert_eq!(params("10.0.0.1/eth0"), "ip=10.0.0.1 nic=eth0");
        assert_eq!(
            params("10.0.0.1/255.255.252.0/eth0:7/10.0.3.255"),
            "ip=10.0.0.1 cidr_netmask=22 nic=eth0 iflabel=7 broadcast=10.0.3.255"
        );
        assert_eq!(params("10.0.0.1/24/10.0.0.255"), "ip=10.0.0.1 cidr_netmask=24 broadcast=10.0.0.255");
        assert_eq!(params("2001:db8::5/64/bond0"), "ip=2001:db8::5 cidr_netmask=64 nic=bond0");
    }

    #[test]
    fn masks_are_counted() {
        assert_eq!(
            ["255.255.255.0", "255.255.255.255", "255.0.255.0", "24"].map(bits),
            [Some(24), Some(32), None, None]
        );
    }

    #[test]
    fn scripts_are_units_where_they_can() {
        let mut notes = Notes::default();
        let agents = ["/etc/rc.d/init.d/nfs", "httpd", "/opt/x/run.sh"].map(|path| script(path, &mut notes));
        assert_eq!(agents, ["systemd:nfs-server", "systemd:httpd", "lsb:run.sh"]);
        assert_eq!(notes.subjects(), ["check script"]);
    }
}
