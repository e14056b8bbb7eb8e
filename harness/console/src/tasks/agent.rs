//! Forms for the parameters of any agent, made from its meta-data.

use super::{Check, Field, Form, Input};
use crate::pages::parts::resource_address;
use crate::snapshot::Snapshot;
use crate::texts::t;
use agents::process::{Listing, Places};
use agents::standard::metadata::Parameter;
use agents::standard::{AgentName, Metadata, Standard};
use cib_core::quoting;
use harness_client::history::is_secret;
use harness_client::resource_agents::metadata;
use maud::{Html, html};
use std::collections::BTreeMap;

/// The prefix of the field names for agent parameters.
const PARAMETER: &str = "p.";
/// The number of parameters shown expanded, unless the agent requires more.
const FEW: usize = 6;
/// What the cluster itself tells a fence agent.
const GIVEN: [&str; 3] = ["action", "plug", "port"];

/// The full names of the agents on this machine.
pub(crate) fn installed(places: &Places) -> Vec<String> {
    let listing = Listing::new(places);
    let mut names = Vec::new();
    for provider in listing.providers() {
        names.extend(
            listing.agents(&Standard::Ocf, Some(&provider)).iter().map(|name| format!("ocf:{provider}:{name}")),
        );
    }
    for class in ["stonith", "systemd", "lsb"] {
        names.extend(listing.agents(&Standard::parse(class), None).iter().map(|name| format!("{class}:{name}")));
    }
    names.sort();
    names.dedup();
    names
}

/// The meta-data of an installed agent. No other program is ever run.
fn described(places: &Places, agent: &str) -> Option<Metadata> {
    installed(places).iter().find(|known| *known == agent)?;
    let text = metadata(places, &AgentName::parse(agent).ok()?).ok()?;
    Metadata::parse(&text).ok()
}

/// Meta-data know few types, and none for addresses: the usual names of parameters tell more.
fn check(agent: &Metadata, parameter: &Parameter) -> Check {
    // A default that its own type does not allow shows that the type is not meant strictly.
    let is_plain = parameter.default.as_deref().is_none_or(|it| it.is_empty() || it.parse::<i64>().is_ok());
    match (parameter.name.as_str(), parameter.content_type.as_deref()) {
        ("ip" | "ipv6addr", _) if agent.name.starts_with("IP") => Check::Address,
        ("cidr_netmask", _) => Check::Prefix,
        (_, Some("boolean")) => Check::Boolean,
        (_, Some("integer")) if is_plain => Check::Number(i64::MIN, i64::MAX),
        ("ip" | "ipaddr" | "address" | "host" | "hostname" | "gateway" | "broadcast" | "server", _) => Check::Host,
        _ => Check::Any,
    }
}

/// `set`: its present value.
fn field(agent: &Metadata, parameter: &Parameter, set: Option<&String>) -> Field {
    let (name, default) = (&parameter.name, parameter.default.as_deref().filter(|default| !default.is_empty()));
    let has_secret = set.is_some_and(|value| agents::redact::secrets_in(value).next().is_some());
    let is_hidden = (is_secret(name) || has_secret) && parameter.content_type.as_deref() != Some("boolean");
    let input = match parameter.content_type.as_deref() {
        _ if is_hidden => Input::Secret,
        Some("boolean") => Input::Proposed(vec!["true".to_owned(), "false".to_owned()]),
        _ if parameter.options.is_empty() => Input::Text,
        _ => {
            let values = std::iter::once("").chain(parameter.options.iter().map(String::as_str));
            let other = set.map(String::as_str).filter(|set| !parameter.options.iter().any(|known| known == set));
            Input::Choice(values.chain(other).map(|value| (value.to_owned(), html! { (value) })).collect())
        }
    };
    let (short, long) = (parameter.shortdesc.trim(), parameter.longdesc.trim());
    let help = html! {
        span lang="en" { (if long.is_empty() { short } else { long }) }
        @if let Some(default) = default { br; (t!("default-is", value = default)) }
        @if is_hidden && set.is_some() { " " (t!("secret-kept")) }
    };
    let required = parameter.required && default.is_none() && !(is_hidden && set.is_some());
    Field {
        help,
        value: set.filter(|_| !is_hidden).cloned().unwrap_or_default(),
        input,
        required,
        rare: !required && set.is_none() && agent.parameters.len() > FEW && name != "cidr_netmask",
        ..Field::new(&format!("{PARAMETER}{name}"), html! { (name) }, check(agent, parameter))
    }
}

fn fields(name: &str, agent: &Metadata, set: &BTreeMap<String, String>) -> Vec<Field> {
    let fences = name.starts_with("stonith:");
    let is_asked = |parameter: &&Parameter| {
        set.contains_key(&parameter.name)
            || !(parameter.deprecated || fences && GIVEN.contains(&parameter.name.as_str()))
    };
    let one = |parameter: &Parameter| {
        let field = field(agent, parameter, set.get(&parameter.name));
        // Its older name will do, too.
        let is_set = parameter.obsoletes.as_ref().is_some_and(|older| set.contains_key(older));
        Field { required: field.required && !is_set, ..field }
    };
    let mut fields: Vec<Field> = agent.parameters.iter().filter(is_asked).map(one).collect();
    let of_cluster = [("pcmk_host_list", "host-list-help"), ("pcmk_host_map", "host-map-help")];
    for (name, help) in of_cluster.into_iter().filter(|(name, _)| fences && agent.parameter(name).is_none()) {
        let field = Field::new(&format!("{PARAMETER}{name}"), html! { (name) }, Check::Any);
        fields.push(Field {
            help: t!(help),
            value: set.get(name).cloned().unwrap_or_default(),
            required: false,
            ..field
        });
    }
    fields
}

fn about(agent: &Metadata) -> Html {
    html! { span lang="en" { (if agent.longdesc.trim().is_empty() { &agent.shortdesc } else { &agent.longdesc }) } }
}

/// The names of the parameters among these fields, with what the fields hold at first and whether that is hidden.
fn parameters(fields: &[Field]) -> Vec<(String, String, bool)> {
    let one = |field: &Field| {
        Some((
            field.name.strip_prefix(PARAMETER)?.to_owned(),
            field.value.clone(),
            matches!(field.input, Input::Secret),
        ))
    };
    fields.iter().filter_map(one).collect()
}

/// Makes a resource, with the timeouts that its agent advises.
pub(super) fn create<'s>(places: &Places, name: &str) -> Option<Form<'s>> {
    let agent = described(places, name.trim())?;
    let advice = |action: &str, name: &str| Some(quoting::crm(agent.action(action)?.attribute(name)?).into_owned());
    let timeout = |action: &str| advice(action, "timeout").map(|time| format!(" timeout={time}")).unwrap_or_default();
    let once = ["start", "stop"].into_iter().filter(|action| advice(action, "timeout").is_some());
    let once: String = once.map(|action| format!(" op {action} interval=0s{}", timeout(action))).collect();
    let monitor = timeout("monitor");
    let mut all = vec![Field::new("id", t!("field-name"), Check::NewId)];
    all.extend(fields(name, &agent, &BTreeMap::new()));
    all.push(Field {
        value: advice("monitor", "interval").unwrap_or_else(|| "60s".to_owned()),
        help: t!("interval-help"),
        required: false,
        ..Field::new("interval", t!("field-interval"), Check::Duration)
    });
    let (known, agent_name) = (parameters(&all), quoting::crm(name.trim()).into_owned());
    let lines = move |answer: &dyn Fn(&str) -> String| {
        let given = known.iter().map(|(name, ..)| (name, answer(&format!("{PARAMETER}{name}"))));
        let given = given.filter(|(_, value)| !value.is_empty());
        let pairs: String =
            given.map(|(name, value)| format!(" {}", quoting::crm(&format!("{name}={value}")))).collect();
        let params = if pairs.is_empty() { pairs } else { format!(" params{pairs}") };
        let monitor = match answer("interval") {
            interval if interval.is_empty() => interval,
            interval => format!(" op monitor {}{monitor}", quoting::crm(&format!("interval={interval}"))),
        };
        Ok(format!("configure primitive {} {agent_name}{params}{once}{monitor}", quoting::crm(&answer("id"))))
    };
    let title = t!("create-title", agent = name);
    Some(Form { title, about: about(&agent), fields: all, back: "/set-up".to_owned(), lines: Box::new(lines) })
}

/// Changes the parameters of a resource. Those that depend on rules are left alone.
pub(super) fn edit<'s>(places: &Places, snapshot: &Snapshot, id: &str) -> Option<Form<'s>> {
    let (name, cib) = (snapshot.state.resource(id)?.agent.replace("::", ":"), &snapshot.cib);
    let agent = described(places, &name)?;
    let element = cib.find_id(cib.path(cib.root(), &["configuration", "resources"])?, id)?;
    let sets = cib.children_named(element, "instance_attributes").filter(|&set| cib.child(set, "rule").is_none());
    let pair = |pair| Some((cib.attr(pair, "name")?.to_owned(), cib.attr(pair, "value")?.to_owned()));
    let set = sets.flat_map(|set| cib.children_named(set, "nvpair")).filter_map(pair).collect();
    let fields = fields(&name, &agent, &set);
    let (known, resource) = (parameters(&fields), quoting::crm(id).into_owned());
    let lines = move |answer: &dyn Fn(&str) -> String| {
        let line = |(name, old, is_hidden): &(String, String, bool)| match answer(&format!("{PARAMETER}{name}")) {
            new if new == old.trim() || *is_hidden && new.is_empty() => None,
            new if new.is_empty() => Some(format!("resource param {resource} delete {}\n", quoting::crm(name))),
            new => Some(format!("resource param {resource} set {} {}\n", quoting::crm(name), quoting::crm(&new))),
        };
        Some(known.iter().filter_map(line).collect::<String>())
            .filter(|it| !it.is_empty())
            .ok_or_else(|| ("", t!("wrong-unchanged")))
    };
    let title = t!("parameters-title", resource = id);
    Some(Form { title, about: about(&agent), fields, back: resource_address(id), lines: Box::new(lines) })
}
