//! Checks a whole configuration: first against its schema, then by the messages of the scheduler that reads it.

use cib_core::rules::DateTime;
use cib_core::schema;
use cib_core::xml::Document;
use policy_core::Options;
use policy_core::scheduler::model::{Level, Message};

/// The result of a check.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Verdict {
    /// Nothing is wrong.
    Fine,
    /// The configuration works, but perhaps not as intended.
    Doubtful,
    /// It is wrong.
    Wrong,
}

impl Verdict {
    /// The last line of `crm_verify`, if there is one.
    pub fn text(self) -> Option<&'static str> {
        match self {
            Verdict::Fine => None,
            Verdict::Doubtful => Some("Warnings found during check: config may not be valid"),
            Verdict::Wrong => Some("Errors found during check: config not valid"),
        }
    }
}

/// The findings of a check.
#[derive(Clone, Debug)]
pub struct Findings {
    /// Lines about the schema.
    pub schema: Vec<String>,
    /// Messages of the scheduler, in their order.
    pub messages: Vec<Message>,
}

impl Findings {
    /// The verdict. Only messages about the configuration itself count.
    pub fn verdict(&self) -> Verdict {
        let has = |level| self.messages.iter().any(|message| message.level == level);
        match (has(Level::ConfigError), has(Level::ConfigWarning)) {
            (true, _) => Verdict::Wrong,
            (false, true) => Verdict::Doubtful,
            (false, false) => Verdict::Fine,
        }
    }
}

/// Whether a message is about something outdated that still works, such as an old name.
pub fn is_deprecation(message: &Message) -> bool {
    message.text.contains("is deprecated and will be removed in a future release")
}

/// The message for the schema `none` [CB-5.7], [SM-2.5].
pub(crate) const NO_SCHEMA: &str = "Schema validation of configuration is disabled (support for validate-with set to \
    \"none\" is deprecated and will be removed in a future release)";

/// Adds a status section in which every node is online. Without it, all would seem lost, and the messages would not
/// be about the configuration.
pub fn add_states(doc: &mut Document) {
    let root = doc.root();
    let nodes = doc.path(root, &["configuration", "nodes"]);
    let nodes = nodes.into_iter().flat_map(|nodes| doc.children_named(nodes, "node"));
    let members: Vec<[String; 2]> = nodes
        .filter(|&node| doc.attr(node, "type") != Some("remote"))
        .filter_map(|node| Some([doc.id(node)?.to_owned(), doc.attr(node, "uname")?.to_owned()]))
        .collect();
    let status = doc.append(root, "status");
    for [id, name] in &members {
        let up = [("in_ccm", "true"), ("crmd", "online"), ("join", "member"), ("expected", "member")];
        doc.append_with(status, "node_state", &[&[("id", id.as_str()), ("uname", name)][..], &up].concat());
    }
}

/// Checks a document from `name`, which has a status section, for the time `now`.
pub fn check(doc: &mut Document, name: &str, now: DateTime) -> Findings {
    let wrong = |schema, text: String| Findings { schema, messages: vec![Message { level: Level::ConfigError, text }] };
    if let Err(invalid) = schema::validate(doc) {
        let lines = invalid.to_string().lines().map(|line| format!("{name}: {line}")).collect();
        return wrong(lines, "CIB did not pass schema validation".into());
    }
    match policy_core::prepare(doc.clone()) {
        Ok(prepared) => *doc = prepared,
        Err(error) => return wrong(Vec::new(), error.to_string()),
    }
    let unchecked = doc.attr(doc.root(), "validate-with") == Some("none");
    let schema = if unchecked { vec![NO_SCHEMA.to_owned()] } else { Vec::new() };
    let options = Options { clock: now.epoch_seconds(), utc_offset: now.offset(), ..Options::default() };
    match policy_core::pacemaker::schedule(doc, &options) {
        Ok(schedule) => Findings { schema, messages: schedule.model.messages },
        Err(error) => wrong(schema, error.to_string()),
    }
}

/// The word for a level at the beginning of a line.
pub fn word(level: Level) -> &'static str {
    match level {
        Level::ConfigError | Level::Error => "error",
        Level::ConfigWarning | Level::Warning => "warning",
        Level::Notice => "notice",
        Level::Info => "info",
    }
}

/// How many `--verbose` it takes to show messages of a level.
pub fn verbosity(level: Level) -> usize {
    match word(level) {
        "error" => 1,
        "warning" => 2,
        "notice" => 3,
        _ => 4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fails if the scheduler rewords one of these messages.
    #[test]
    fn every_outdated_setting_is_recognised() {
        let dummy = |id: &str, inside: &str| {
            format!(r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy">{inside}</primitive>"#)
        };
        let meta = |name: &str, value: &str| {
            let pair = format!(r#"<nvpair id="{name}-0" name="{name}" value="{value}"/>"#);
            format!(r#"<meta_attributes id="{name}">{pair}</meta_attributes>"#)
        };
        let resources = [
            dummy("a", &meta("is-managed", "default")),
            dummy("b", &meta("priority", "#default")),
            format!(r#"<group id="g">{}{}</group>"#, meta("ordered", "false"), dummy("c", "")),
            format!(
                r#"<clone id="k">{}{}{}</clone>"#,
                meta("promotable", "true"),
                meta("master-max", "1"),
                dummy("d", "")
            ),
        ];
        let text = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
              <configuration>
                <crm_config><cluster_property_set id="o">
                  <nvpair id="o-0" name="stonith-enabled" value="false"/>
                  <nvpair id="o-1" name="concurrent-fencing" value="false"/>
                </cluster_property_set></crm_config>
                <nodes><node id="1" uname="n1"/></nodes><resources>{}</resources>
                <constraints><rsc_order id="x" first="k" then="a" score="INFINITY" require-all="false"/></constraints>
              </configuration></cib>"#,
            resources.concat()
        );
        let mut cib = Document::parse(&text).unwrap();
        add_states(&mut cib);
        let messages = check(&mut cib, "-", DateTime::from_epoch(1_700_000_000, 0)).messages;
        let names = [
            "'default'",
            "'#default'",
            "'ordered'",
            "master-max",
            "stonith-enabled",
            "concurrent-fencing",
            "'score'",
            "require-all",
        ];
        for name in names {
            assert!(messages.iter().any(|it| it.text.contains(name) && is_deprecation(it)), "{name}: {messages:#?}");
        }
    }
}
