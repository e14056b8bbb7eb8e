//! Whether a configuration says how its ring is protected.

use super::{Config, Transport};

impl Config {
    /// Whether the ring would cross a network in plain text although the file does not ask for that. It does with
    /// `none`, with `secauth: off`, or with a transport that Corosync cannot encrypt, unless `secauth` is mistyped.
    pub fn is_unencrypted_by_default(&self) -> bool {
        let value = |key| self.map.get_str(key);
        let is_said = self.totem.crypto_model == super::CryptoModel::Metronome
            || value("totem.crypto_cipher").is_some()
            || value("totem.crypto_hash") == Some("none")
            || matches!(value("totem.secauth"), Some("on" | "off"));
        let is_implied = self.totem.transport != Transport::Knet
            && value("totem.transport").is_some()
            && value("totem.secauth").is_none();
        let is_local = self.nodes.iter().flat_map(|node| node.addresses.values()).all(|it| it.is_loopback());
        !(is_said || is_implied || is_local)
    }
}

impl super::Totem {
    /// The bytes of an inline `key`: its text and a zero byte.
    pub fn inline_key(&self) -> Option<Vec<u8>> {
        self.key.as_ref().map(|text| [text.as_bytes(), &[0]].concat())
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Config, Host, Mode};

    #[test]
    fn plain_text_on_a_network_needs_a_setting() {
        let is_default = |totem: &str, address: &str| {
            let text = format!(
                "totem {{\nversion: 2\ncluster_name: c\n{totem}\n}}\n\
                 nodelist {{\nnode {{\nnodeid: 1\nname: a\nring0_addr: {address}\n}}\n}}\n"
            );
            Config::read(&text, Mode::default(), &Host::new("a", [])).unwrap().is_unencrypted_by_default()
        };
        let silent = ["", "keyfile: /key", "crypto_model: nss", "crypto_hash: sha256", "crypto_ciper: aes256"];
        for totem in silent.into_iter().chain(["secauth: yes", "transport: udpu\nsecauth: yes"]) {
            assert!(is_default(totem, "192.0.2.1") && !is_default(totem, "127.0.0.1"), "{totem}");
        }
        let encrypted = ["secauth: on", "crypto_model: metronome", "crypto_cipher: aes256\ncrypto_hash: sha256"];
        let plain = ["secauth: off", "crypto_cipher: none", "crypto_hash: none", "transport: udpu"];
        for totem in encrypted.into_iter().chain(plain) {
            assert!(!is_default(totem, "192.0.2.1"), "{totem}");
        }
    }
}
