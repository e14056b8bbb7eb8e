//! Makes the texts of the result: `corosync.conf`, the configuration for `crm configure load`, and the notes.

use agents::redact;
use cib_core::quoting;
use std::fmt::Write as _;

use super::model::{Cluster, Container, Kind, Logging, Notes, Pairs, Primitive, Resources, Ring};

/// `corosync.conf` [OS-2.1].
pub(super) fn corosync(ring: &Ring) -> String {
    let mut totem = vec![
        ("version", "2".to_owned()),
        ("cluster_name", ring.name.clone().unwrap_or_else(|| "hacluster".to_owned())),
        ("transport", "knet".to_owned()),
        ("crypto_cipher", "aes256".to_owned()),
        ("crypto_hash", "sha256".to_owned()),
    ];
    totem.extend(ring.token.map(|token| ("token", token.to_string())));
    totem.extend(ring.consensus.map(|consensus| ("consensus", consensus.to_string())));
    totem.extend(ring.active.then(|| ("link_mode", "active".to_owned())));
    let mut out = Sections::default();
    out.open("totem", &totem);
    for (link, port) in &ring.ports {
        out.open("interface", &[("linknumber", link.to_string()), ("mcastport", port.to_string())]);
        out.close();
    }
    out.close();
    out.open("nodelist", &[]);
    for node in &ring.nodes {
        out.open("node", &[("name", node.name.clone()), ("nodeid", node.id.to_string())]);
        for (link, address) in node.addresses.iter().enumerate() {
            out.key(&format!("ring{link}_addr"), address);
        }
        if let Some(votes) = node.votes.filter(|votes| *votes != 1) {
            out.key("quorum_votes", &votes.to_string());
        }
        out.close();
    }
    out.close();
    out.open("quorum", &[("provider", "corosync_votequorum".to_owned())]);
    if ring.nodes.len() == 2 {
        out.key("two_node", "1");
    }
    for (key, value) in &ring.quorum {
        out.key(key, value);
    }
    out.close();
    if let Some(logging) = &ring.logging {
        out.logging(logging);
    }
    out.text
}

#[derive(Default)]
struct Sections {
    text: String,
    depth: usize,
}

impl Sections {
    fn line(&mut self, line: &str) {
        self.text.push_str(&"    ".repeat(self.depth));
        self.text.push_str(line);
        self.text.push('\n');
    }

    fn key(&mut self, key: &str, value: &str) {
        self.line(&format!("{key}: {value}"));
    }

    fn open(&mut self, name: &str, keys: &[(&str, String)]) {
        if self.depth == 0 && !self.text.is_empty() {
            self.text.push('\n');
        }
        self.line(&format!("{name} {{"));
        self.depth += 1;
        for (key, value) in keys {
            self.key(key, value);
        }
    }

    fn close(&mut self) {
        self.depth -= 1;
        self.line("}");
    }

    fn logging(&mut self, logging: &Logging) {
        let word = |yes: bool| if yes { "yes" } else { "no" };
        self.open("logging", &[]);
        if let Some(syslog) = logging.syslog {
            self.key("to_syslog", word(syslog));
        }
        if let Some(facility) = &logging.facility {
            self.key("syslog_facility", facility);
        }
        if let Some(file) = logging.file {
            self.key("to_logfile", word(file));
            if file {
                // The directory of the old file may not exist [OS-2.7].
                self.key("logfile", "/var/log/corosync/corosync.log");
            }
        }
        if logging.debug {
            self.key("debug", "on");
        }
        self.close();
    }
}

/// The text for `crm configure load` [OS-2.1].
pub(super) fn resources(mut cluster: Cluster) -> Resources {
    let mut out = String::new();
    for primitive in &cluster.primitives {
        statement(&mut out, &format!("primitive {} {}", primitive.id, primitive.agent), &parts(primitive));
    }
    for (word, containers) in [("group", &cluster.groups), ("clone", &cluster.clones)] {
        for Container { id, members, meta } in containers {
            statement(&mut out, &format!("{word} {id} {}", members.join(" ")), &set("meta", meta));
        }
    }
    for constraint in cluster.locations.iter().chain(&cluster.colocations).chain(&cluster.orders) {
        statement(&mut out, constraint, &[]);
    }
    if !cluster.topology.is_empty() {
        let targets = cluster.topology.iter().map(|(node, levels)| format!("{node}: {}", levels.join(" ")));
        statement(&mut out, "fencing_topology", &targets.collect::<Vec<_>>());
    }
    cluster.properties.sort();
    statement(&mut out, "property cib-bootstrap-options:", &[pairs(&cluster.properties)]);
    statement(&mut out, "rsc_defaults rsc-options:", &[format!("resource-stickiness={}", cluster.stickiness)]);
    // The old programs gave scripts minutes, and the default here is 20 s [OS-2.3].
    statement(&mut out, "op_defaults op-options:", &["timeout=120s".to_owned()]);
    Resources { text: out, homes: cluster.homes }
}

fn parts(primitive: &Primitive) -> Vec<String> {
    let mut parts = set("params", &primitive.params);
    parts.extend(set("meta", &primitive.meta));
    parts.extend(primitive.operations.iter().map(|(name, attributes)| format!("op {name} {}", pairs(attributes))));
    parts
}

fn set(word: &str, values: &Pairs) -> Vec<String> {
    if values.is_empty() { Vec::new() } else { vec![format!("{word} {}", pairs(values))] }
}

fn pairs(values: &Pairs) -> String {
    values.iter().map(|(name, value)| format!("{name}={}", quoting::crm(value))).collect::<Vec<_>>().join(" ")
}

fn statement(out: &mut String, head: &str, parts: &[String]) {
    out.push_str(head);
    for part in parts {
        // Writing to a string cannot fail.
        let _ = write!(out, " \\\n\t{part}");
    }
    out.push('\n');
}

/// One line for each note [OS-2.6].
pub(super) fn notes(notes: &Notes) -> String {
    let mut out = String::new();
    for (kind, subject, text) in &notes.all {
        let kind = match kind {
            Kind::Lost => "lost",
            Kind::Changed => "changed",
            Kind::Check => "check",
        };
        let _ = writeln!(out, "{kind} {subject}: {text}");
    }
    out
}

/// Replaces secrets in a text of the crm language by asterisks.
pub(super) fn without_secrets(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find('=') {
        let (before, after) = (&rest[..at + 1], &rest[at + 1..]);
        let name = before[..at].rsplit(|c: char| c.is_whitespace()).next().unwrap_or_default().to_ascii_lowercase();
        let end = end_of_word(after);
        out.push_str(before);
        // The name of a script that fetches a password is not a secret.
        let is_secret = redact::is_secret_name(name.as_bytes()) || (name.contains("pwd") && !name.ends_with("_script"));
        out.push_str(&if is_secret && end > 0 { "******".to_owned() } else { redact::exit_reason(&after[..end], &[]) });
        rest = &after[end..];
    }
    out + rest
}

/// The end of the first word.
fn end_of_word(text: &str) -> usize {
    let (mut quote, mut escaped) = (None, false);
    for (at, c) in text.char_indices() {
        match (quote, c) {
            _ if escaped => escaped = false,
            (None | Some('"'), '\\') => escaped = true,
            (None, '"' | '\'') => quote = Some(c),
            (Some(open), c) if c == open => quote = None,
            (None, c) if c.is_whitespace() => return at,
            _ => {}
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::super::model::pair;
    use super::*;
    use cib_core::crmsh;

    #[test]
    fn every_value_survives_the_crm_language() {
        for value in ["a b", "say \"x\"", r"back\slash", r"two\\", r"end\", "it's", "#1", "a;b&c$d", "höhe", "", "@x"]
        {
            let mut cluster = Cluster::new("1");
            cluster.add(Primitive::new("p", "stonith:x", vec![pair("v", value)], 10));
            let text = resources(cluster).text;
            let primitive = crmsh::logical_lines(&text).into_iter().next().expect("a line");
            let words: Vec<String> = primitive.tokens().expect("words").into_iter().map(|token| token.text).collect();
            assert!(words.contains(&format!("v={value}")), "{text}");
        }
    }

    #[test]
    fn secrets_are_not_shown() {
        let text =
            "primitive a stonith:x \\\n\tparams ip=1 password=\"x \\\" y\" community=z snmp_priv_passwd='u v' last=1\n";
        let shown =
            "primitive a stonith:x \\\n\tparams ip=1 password=****** community=****** snmp_priv_passwd=****** last=1\n";
        assert_eq!(without_secrets(text), shown);
        assert_eq!(without_secrets("bindpw=x url=amqp://app:y@mq/"), "bindpw=****** url=amqp://app:****@mq/");
    }
}
