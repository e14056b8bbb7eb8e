//! Hides passwords, keys and other secrets in reports. They are recognised by the names of their settings, and their
//! values are hidden everywhere.

use super::regex;
use agents::redact::{SECRET_NAMES, is_odbc_password, secrets_in};
use cib_core::xml::{Document, Limits, escape_attribute};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Why the patterns for secret names cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum PatternError {
    #[error("'{pattern}' is not a regular expression")]
    Invalid { pattern: String },
    #[error(transparent)]
    Combined(#[from] regex::Error),
}

const MASK: &str = "****";
/// Shorter values are hidden only where they are defined, because too many words contain them.
const SHORTEST: usize = 5;

/// A copy of a CIB with its secrets masked, for display.
pub fn without_secrets(cib: &Document) -> Document {
    let hidden = Secrets::new(&[]).map(|mut secrets| secrets.hide_in_xml(&cib.write()));
    hidden
        .ok()
        .and_then(|text| Document::parse_with(&text, &Limits::file()).ok())
        .unwrap_or_else(|| Document::new("cib"))
}

/// Whether a parameter with this name holds a secret.
pub fn is_secret(name: &str) -> bool {
    static KNOWN: LazyLock<Option<Secrets>> = LazyLock::new(|| Secrets::new(&[]).ok());
    KNOWN.as_ref().is_none_or(|secrets| secrets.names.is_match(name))
}

/// Hides secrets, and counts them.
pub struct Secrets {
    names: Regex,
    label: Regex,
    value: Regex,
    urls: Regex,
    values: BTreeSet<String>,
    /// How often each secret was hidden, by name.
    pub hidden: BTreeMap<String, usize>,
}

impl Secrets {
    /// `more` are further expressions for names.
    ///
    /// # Errors
    /// One of them is not a regular expression.
    pub fn new(more: &[String]) -> Result<Secrets, PatternError> {
        let more = more.iter().flat_map(|list| list.split('|')).map(|pattern| pattern.trim_end_matches(":raw"));
        let mut names = SECRET_NAMES.to_owned();
        for pattern in more.filter(|pattern| !pattern.is_empty()) {
            regex(pattern).map_err(|_| PatternError::Invalid { pattern: pattern.to_owned() })?;
            names += &format!("|(?:{pattern})");
        }
        Ok(Secrets {
            names: regex(&format!("(?i:{names})"))?,
            label: regex(r"([\w.-]+)(?:\s*=\s*|:[ \t]+)|--([\w-]+) +")?,
            value: regex(r#"^(?:"[^"\n]*"|'[^'\n]*'|(?:&amp;|[^\s,;<>"'|])+)"#)?,
            urls: regex(r#"(://[^\s/:"<>]*:)[^\s/"<>]+@"#)?,
            values: BTreeSet::new(),
            hidden: BTreeMap::new(),
        })
    }

    fn count(&mut self, name: &str) {
        *self.hidden.entry(name.to_owned()).or_default() += 1;
    }

    fn learn(&mut self, value: &str) {
        let ordinary =
            value.parse::<f64>().is_ok() || matches!(value, "false" | "local" | "default") || value.contains("://");
        if value.len() >= SHORTEST && !ordinary && value != MASK {
            self.values.insert(value.to_owned());
        }
    }

    /// Hides secrets in a configuration, and remembers their values. If the text is not XML, it is treated as plain
    /// text.
    pub fn hide_in_xml(&mut self, text: &str) -> String {
        let Ok(mut doc) = Document::parse_with(text, &Limits::file()) else { return self.hide(text) };
        let nodes: Vec<_> = std::iter::once(doc.root()).chain(doc.descendants(doc.root())).collect();
        for node in nodes {
            let is_pair = doc.name(node) == "nvpair";
            let mut secret = Vec::new();
            if is_pair {
                let name = doc.attr(node, "name").unwrap_or_default().to_owned();
                secret.extend(self.names.is_match(&name).then_some(("value".to_owned(), name)));
            } else {
                let names: Vec<String> = doc.attrs(node).map(|(name, _)| name.to_owned()).collect();
                secret.extend(
                    names.into_iter().filter(|name| self.names.is_match(name)).map(|name| (name.clone(), name)),
                );
            }
            for (attribute, name) in secret {
                let Some(value) = doc.attr(node, &attribute).map(str::to_owned) else { continue };
                self.learn(&value);
                self.count(&name);
                doc.set_attr(node, &attribute, MASK);
            }
            let Some(value) = doc.attr(node, "value").map(str::to_owned) else { continue };
            let mut parents = std::iter::successors(Some(node), |&it| doc.parent(it));
            let is_of_alert = parents.any(|it| matches!(doc.name(it), "alert" | "recipient"));
            if let Some((_, address)) = value.split_once("://").filter(|_| is_of_alert) {
                // The URL of a webhook is its password.
                self.learn(address);
            } else {
                // Mount options, a connection string or a command line.
                secrets_in(&value).for_each(|secret| self.learn(secret));
                let hidden = self.hide_pairs(&value);
                doc.set_attr(node, "value", &hidden);
            }
        }
        self.replaced(doc.write())
    }

    /// Hides secrets in a text: `password=…`, `db_password: …`, and all remembered values.
    pub fn hide(&mut self, text: &str) -> String {
        let hidden = self.hide_pairs(text);
        self.replaced(hidden)
    }

    fn hide_pairs(&mut self, text: &str) -> String {
        let (mut hidden, mut copied, mut at) = (String::new(), 0, 0);
        // Any other value can hold pairs itself, as in `options="user=a,password=b"`.
        while let Some(label) = self.label.captures_at(text, at) {
            let name = label.get(1).or(label.get(2)).map_or("", |name| name.as_str());
            at = label.get(0).map_or(text.len(), |label| label.end());
            let is_secret = self.names.is_match(name) || is_odbc_password(name.as_bytes(), &text.as_bytes()[at..]);
            let Some(found) = is_secret.then(|| self.value.find(&text[at..])).flatten() else { continue };
            let value = found.as_str().trim_matches(['"', '\'']);
            // Numbers are not secrets, for instance `token: 3000` in corosync.conf.
            let is_number = value.parse::<f64>().is_ok() && !name.to_ascii_lowercase().contains("pass");
            if !is_number && value != MASK && !value.is_empty() {
                hidden.extend([&text[copied..at], MASK]);
                at += found.end();
                copied = at;
                self.count(name);
            }
        }
        hidden + &text[copied..]
    }

    /// Replaces the passwords of URLs, and remembered values: the longest first, because one may be part of another.
    fn replaced(&mut self, text: String) -> String {
        let mut text = match self.urls.find_iter(&text).count() {
            0 => text,
            times => {
                *self.hidden.entry("passwords in URLs".to_owned()).or_default() += times;
                self.urls.replace_all(&text, format!("${{1}}{MASK}@")).into_owned()
            }
        };
        let mut values: Vec<String> = self.values.iter().cloned().collect();
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        for value in values {
            let escaped = escape_attribute(&value).into_owned();
            for form in [value, escaped] {
                let times = text.matches(&form).count();
                if times > 0 {
                    text = text.replace(&form, MASK);
                    *self.hidden.entry("values of these elsewhere".to_owned()).or_default() += times;
                }
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden_by_name_and_by_value() {
        let mut secrets = Secrets::new(&["ip.*:raw".to_owned()]).unwrap();
        let pair = |name: &str, value: &str| format!(r#"<nvpair id="{name}" name="{name}" value="{value}"/>"#);
        let cib = |inner: String| format!("<cib>{inner}</cib>");
        let names = ["password", "db_passwd", "Password", "Secret_Key", "ip_user", "port"];
        let text = secrets.hide_in_xml(&cib(names.map(|name| pair(name, &format!("hunter-{name}"))).concat()));
        assert_eq!(text.matches("****").count(), 5, "{text}");
        assert!(text.contains("hunter-port"));
        assert_eq!(
            secrets.hide_in_xml(r#"<cib><parameters passwd="x&amp;yz12" port="7"/></cib>"#).matches("****").count(),
            1
        );
        let hook = r#"<recipient id="r" value="https://chat.example/hooks/T0K3N"/>"#;
        let text = secrets.hide_in_xml(&cib(pair("options", "username=app,password=Wq7,ro") + hook));
        assert!(text.contains("username=app,password=****,ro") && text.contains("https://****"), "{text}");
        let alert = format!("<alert>{}</alert>", pair("url", "https://chat.example/hooks/H00K"));
        let inside =
            [("a", "run --password S3CRET1 -v"), ("b", "Uid=app;Pwd=S3CRET2"), ("c", "password=x&amp;S3CRET3")];
        let text = secrets.hide_in_xml(&cib(inside.map(|(name, value)| pair(name, value)).concat() + &alert));
        assert!(!text.contains("S3CRET") && !text.contains("H00K") && text.contains("Uid=app;Pwd=****"), "{text}");
        for (text, left) in [
            ("login with S3CRET1 failed", "login with **** failed"),
            ("GET /?user=a&password=b&c", "GET /?user=a&password=****"),
            ("options=\"user=a,password=b\" PWD=/srv", "options=\"user=a,password=****\" PWD=/srv"),
            ("agent called with x&yz12 and port", "agent called with **** and port"),
            ("OCF_RESKEY_passwd=abc OCF_RESKEY_port=80", "OCF_RESKEY_passwd=**** OCF_RESKEY_port=80"),
            ("db_password: \"a b\" x", "db_password: **** x"),
            ("url=\"amqp://app:p@ss@mq:5672/a\" http://b:80/c@d", "url=\"amqp://app:****@mq:5672/a\" http://b:80/c@d"),
            ("    token: 3000", "    token: 3000"),
            ("Token has not been received", "Token has not been received"),
        ] {
            assert_eq!(secrets.hide(text), left);
        }
        assert!(Secrets::new(&["(".to_owned()]).is_err());
    }
}
