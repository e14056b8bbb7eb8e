//! Limits what a configuration that is read again can change while the ring runs [QG-12.1].

use super::Parsed;

/// Keys that only count at the start. Those of the section `system` are about the process itself.
const FIXED: &[&str] = &[
    "quorum.allow_downscale",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
    "quorum.expected_votes_tracking",
    "quorum.last_man_standing",
    "quorum.last_man_standing_window",
    "quorum.provider",
    "quorum.wait_for_all",
    "resources.watchdog_device",
    "resources.watchdog_timeout",
    "totem.cluster_name",
    "totem.ip_dscp",
    "totem.ip_version",
    "totem.netmtu",
    "totem.rrp_mode",
    "totem.threads",
    "totem.transport",
    "totem.version",
];

/// The same for links, below `totem.interface.N`.
const FIXED_OF_LINKS: &[&str] = &["bindnetaddr", "broadcast", "mcastaddr", "mcastport", "ttl"];

/// Encryption can only change with redundant links, where the nodes agree on the time.
const CRYPTO: &[&str] =
    &["totem.crypto_cipher", "totem.crypto_hash", "totem.crypto_model", "totem.key", "totem.keyfile", "totem.secauth"];

fn is_fixed(key: &str, over_links: bool) -> bool {
    let of_link = || {
        let rest = key.strip_prefix("totem.interface.")?;
        let (_, name) = rest.split_once('.')?;
        Some(FIXED_OF_LINKS.contains(&name))
    };
    key.starts_with("system.")
        || FIXED.contains(&key)
        || (!over_links && CRYPTO.contains(&key))
        || of_link().unwrap_or(false)
}

impl Parsed {
    /// Restores settings that cannot change while a node runs, from `started`, with which it was started. Returns the
    /// keys that would have changed. They take effect at the next start.
    pub fn keep_fixed(&mut self, started: &Parsed) -> Vec<String> {
        // Without a node list and a transport, it is `udp`.
        let listed = started.map.prefixed("nodelist.node.").next().is_some();
        let over_links = started.map.get_str("totem.transport").map_or(listed, |transport| transport == "knet");
        self.keep(started, |key| is_fixed(key, over_links))
    }

    /// Restores fixed settings except the links' ports and keys, for a driver whose sockets follow its links.
    pub fn keep_fixed_but_links(&mut self, started: &Parsed) -> Vec<String> {
        self.keep(started, |key| is_fixed(key, true) && !key.starts_with("totem.interface."))
    }

    fn keep(&mut self, started: &Parsed, fixed: impl Fn(&str) -> bool) -> Vec<String> {
        let keys = started.map.iter().chain(self.map.iter()).map(|(key, _)| key.to_owned());
        let mut changed: Vec<String> =
            keys.filter(|key| fixed(key) && started.map.get(key) != self.map.get(key)).collect();
        changed.sort();
        changed.dedup();
        for key in &changed {
            match started.map.get(key) {
                // The key exists, so its name is valid.
                Some(value) => drop(self.map.set(key, value.clone())),
                None => drop(self.map.remove(key)),
            }
        }
        self.map.take_changes();
        changed
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Accounts, Config, Host, Mode, Parsed, Transport, parse};

    const TEXT: &str = "totem {\nversion: 2\ntransport: knet\n\
        cluster_name: a\ntoken: 3000\n}\n\
        nodelist {\nnode {\nnodeid: 1\n\
        name: n1\nring0_addr: 10.0.0.1\n\
        }\nnode {\nnodeid: 2\nname: n2\n\
        ring0_addr: 10.0.0.2\n}\n}\n";

    fn parsed(text: &str) -> Parsed {
        parse(text, Mode::Legacy, &Accounts::default()).unwrap()
    }

    fn resolved(parsed: Parsed) -> Config {
        let host = Host::new("n1", ["10.0.0.1", "10.0.0.9", "10.1.0.1"].map(|a| a.parse().unwrap()));
        Config::resolve(parsed, Mode::Legacy, &host).unwrap()
    }

    #[test]
    fn what_only_a_start_takes_in_stays_and_is_named() {
        let started = parsed(TEXT);
        let changes = [
            ("cluster_name: a", "cluster_name: b", "totem.cluster_name"),
            ("transport: knet", "transport: udpu", "totem.transport"),
            ("transport: knet\n", "", "totem.transport"),
            ("token: 3000", "netmtu: 1400", "totem.netmtu"),
        ];
        for (from, to, key) in changes {
            let mut again = parsed(&TEXT.replace(from, to));
            assert_eq!(again.keep_fixed(&started), [key], "{to}");
            assert_eq!(resolved(again).totem.transport, Transport::Knet);
        }
        let mut again = parsed(&TEXT.replace("token: 3000", "token: 5000\ncrypto_hash: sha256"));
        assert_eq!(again.keep_fixed(&started), [""; 0], "timers and keys of links may change");
        assert_eq!(resolved(again).totem.timers.token.as_millis(), 5000);
        let mut again = parsed(&TEXT.replace("token: 3000", "crypto_hash: sha256"));
        let started = parsed(&TEXT.replace("knet", "udpu"));
        assert_eq!(again.keep_fixed(&started), ["totem.crypto_hash", "totem.transport"]);
    }
}
