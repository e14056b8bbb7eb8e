//! Changes, as commands of the shell: carried out on a copy, by the same functions as `crm` has.

use super::snapshot::{HIDDEN, option_in, set_options};
use super::tasks::option_complaint;
use super::texts::{self, t};
use agents::process::Places;
use cib_core::cib::pairs;
use cib_core::crmsh::{
    Agents, Checked, Children, CommandContext, CommandOutput, Configuration, Keyword, Level, Line, Message, Object,
    Preferences, Running, Strictness, command, logical_lines,
};
use cib_core::options::cluster_option;
use cib_core::quoting;
use cib_core::rules::parse_boolean;
use cib_core::schema;
use cib_core::xml::{Document, XmlNode};
use harness_client::clock::local_now;
use harness_client::history::{is_secret, without_secrets};
use harness_client::resource_agents::SystemAgents;
use harness_client::{cleanup_requests, instances, risks};
use harness_drive::cluster::Request;
use harness_node::risks::Fault;
use maud::{Html, html};
use std::collections::{BTreeMap, BTreeSet};

/// Lines of the shell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// Each without the program's name.
    pub(super) lines: Vec<String>,
    words: Vec<Vec<String>>,
}

impl Plan {
    /// Reads lines as they are typed, with or without `crm` in front.
    ///
    /// # Errors
    /// What is wrong with one, in the shell's words.
    pub(super) fn read(text: &str) -> Result<Plan, Html> {
        let mut plan = Plan { lines: Vec::new(), words: Vec::new() };
        for line in logical_lines(text).into_iter().filter(|line| !line.is_comment()) {
            let text = line.text.trim();
            let text = text.strip_prefix("crm ").unwrap_or(text).trim();
            let tokens = Line::typed(text).tokens().map_err(|error| html! { (error) })?;
            if !tokens.is_empty() {
                plan.lines.push(text.to_owned());
                plan.words.push(tokens.into_iter().map(|token| token.text).collect());
            }
        }
        if plan.lines.is_empty() { Err(t!("no-command")) } else { Ok(plan) }
    }

    /// The commands for a shell, without their secrets, to be kept and shown later.
    pub(super) fn without_secrets(&self) -> Vec<String> {
        let hidden = |words: &[String]| {
            let mut shown: Vec<String> = Vec::new();
            for (at, word) in words.iter().enumerate() {
                // `resource param db set password VALUE`, and `params password=VALUE`.
                let named = at > 1 && words[at - 2] == "set" && is_secret(&words[at - 1]);
                shown.push(match word.split_once('=') {
                    _ if named => HIDDEN.to_owned(),
                    Some((name, _)) if is_secret(name) => format!("{name}={HIDDEN}"),
                    _ => agents::redact::value("", word),
                });
            }
            quoting::crm_command(&shown)
        };
        self.words.iter().map(|words| hidden(words)).collect()
    }
}

/// The result of applying a change to a copy of the CIB.
pub(super) struct Draft {
    pub(super) after: Document,
    /// The output of its commands.
    pub(super) said: Vec<String>,
    /// Why it cannot be made.
    pub(super) refused: Option<Html>,
    /// Warnings about the result, which the user has to confirm.
    pub(super) doubts: Vec<Html>,
    /// Requests to the node in addition to the CIB change.
    pub(super) orders: Vec<Request>,
    /// Resources that have to be stopped before the rest is done.
    pub(super) halts: Vec<String>,
    /// Nodes that it fences.
    pub(super) fenced: Vec<String>,
}

/// Carries out commands on a copy. `here`: the node that is meant where none is named.
pub(super) fn draft(plan: &Plan, before: &Document, here: Option<&str>, places: &Places) -> Draft {
    let (agents, mut draft) = (SystemAgents::at(places.clone()), Draft::of(before));
    // A resource that is being stopped may be deleted. The deletion waits for the stop.
    let mut stopping = false;
    for (line, words) in plan.lines.iter().zip(&plan.words) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        stopping |= words.starts_with(&["resource", "stop"]);
        let done = match words[..] {
            ["configure", "delete" | "rm", ref ids @ ..] if !stopping => protect_running(&draft.after, ids),
            _ => Ok(()),
        };
        if let Err(refused) = done.and_then(|()| draft.step(&words, here, &agents)) {
            draft.refused = Some(if refused.clone().into_string().is_empty() {
                t!("no-change-command", line = line)
            } else {
                refused
            });
            return draft;
        }
    }
    draft.examine(before, plan.words.iter().any(|words| words[0] == "configure").then_some(&agents));
    draft
}

/// The configuration of a CIB, without its status.
pub(super) fn configuration(cib: &Document) -> Document {
    cib.fragment(cib.child(cib.root(), "configuration").unwrap_or(cib.root()))
}

/// Takes back, on a copy of `cib`, a change from the configuration `old` to `new`. What has been changed since then
/// stays.
pub(super) fn undo(old: &Document, new: &Document, cib: &Document, places: &Places) -> Draft {
    let (mut draft, present) = (Draft::of(cib), configuration(cib));
    match cib_core::merge(new, &present, old) {
        Err(_) => draft.refused = Some(t!("undo-conflict")),
        Ok(merged) if cib_core::diff(&present, &merged).is_empty() => draft.refused = Some(t!("undo-nothing")),
        Ok(merged) => {
            let root = draft.after.root();
            let replaced = draft.after.child(root, "configuration");
            draft.after.copy_before(root, replaced, &merged, merged.root());
            replaced.into_iter().for_each(|replaced| draft.after.remove(replaced));
            draft.examine(cib, Some(&SystemAgents::at(places.clone())));
        }
    }
    draft
}

/// The ids of the primitives in a configuration.
fn primitives(cib: &Document) -> BTreeSet<&str> {
    let all = cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|all| cib.descendants(all));
    all.filter(|&one| cib.name(one) == "primitive").filter_map(|one| cib.id(one)).collect()
}

/// Whether a cluster with these options fences.
fn fences(options: &BTreeMap<String, String>, name: &str) -> bool {
    cluster_option(name).and_then(|option| option_in(options, option)).and_then(parse_boolean) != Some(false)
}

impl Draft {
    fn of(cib: &Document) -> Draft {
        let (said, doubts, orders, halts, fenced) = Default::default();
        Draft { after: cib.clone(), said, refused: None, doubts, orders, halts, fenced }
    }

    /// Validates the result, and collects warnings and the resources that must stop first. With `agents`, also runs the
    /// shell's verification.
    fn examine(&mut self, before: &Document, agents: Option<&SystemAgents>) {
        let (old, new) = (set_options(before), set_options(&self.after));
        let changed = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
        let wrong = changed.filter_map(|(name, value)| Some((name, option_complaint(cluster_option(name)?, value)?)));
        self.refused = wrong.map(|(name, complaint)| html! { (name) ": " (complaint) }).next();
        if schema::validate(&self.after).is_err() {
            self.refused = Some(t!("against-schema"));
        }
        if let Some(fault) = Fault::added(before, &self.after).first() {
            self.refused = Some(texts::untranslated(fault));
        }
        self.doubts.extend(new_risks(before, &self.after));
        let found = agents.map(|agents| doubts(before, &self.after, agents)).unwrap_or_default();
        self.doubts.extend(found.into_iter().map(|doubt| html! { span lang="en" { (doubt) } }));
        let gone: Vec<&str> = primitives(before).difference(&primitives(&self.after)).copied().collect();
        let running = running_among(before, &gone);
        self.halts.extend(running);
    }

    /// A copy of a CIB in which the resources that must stop first are stopped.
    pub(super) fn halted(&self, cib: &Document) -> Document {
        let mut halted = cib.clone();
        for id in &self.halts {
            let mut context = CommandContext::default();
            context.children = Children::Always;
            command(&mut halted, &["resource", "stop", id], &mut context);
        }
        halted
    }

    fn step(&mut self, words: &[&str], here: Option<&str>, agents: &dyn Agents) -> Result<(), Html> {
        match words {
            ["resource", verb @ ("cleanup" | "refresh"), rest @ ..] => return self.clean_up(verb, rest),
            ["resource", "restart", id] => return self.restart(id),
            ["node", "fence", name] => return self.fence(name),
            ["node", "online", names @ ..] => self.end_standby_until_reboot(names, here),
            _ => {}
        }
        let mut context = CommandContext::default();
        (context.now, context.agents) = (Some(local_now()), agents);
        // The shell would ask; here the preview shows it.
        (context.here, context.children) = (here.map(str::to_owned), Children::Always);
        let outcome = command(&mut self.after, words, &mut context).ok_or_else(Html::default)?;
        let said: Vec<String> =
            outcome.output.iter().map(CommandOutput::to_string).filter(|text| !text.trim().is_empty()).collect();
        if !outcome.done {
            return Err(if said.is_empty() {
                t!("cannot-be-done")
            } else {
                html! { (said.join("\n")) }
            });
        }
        self.said.extend(said);
        Ok(())
    }

    /// Stops the resource, and then restores the configuration.
    fn restart(&mut self, id: &str) -> Result<(), Html> {
        if Running::new(&self.after).places(id).is_empty() {
            return Err(t!("restart-stopped", resource = id));
        }
        if instances(&self.after, &[id.to_owned()]).iter().any(|one| one.active && !one.managed) {
            return Err(t!("restart-unmanaged", resource = id));
        }
        self.halts.push(id.to_owned());
        Ok(())
    }

    /// As the shell does it: with the attribute `terminate`, which the copy gets for the preview.
    fn fence(&mut self, name: &str) -> Result<(), Html> {
        let cib = &mut self.after;
        let status = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        let state = { status }.find(|&state| cib.attr(state, "uname") == Some(name));
        let state = state.ok_or_else(|| t!("wrong-node", value = name))?;
        let resources = cib.path(cib.root(), &["configuration", "resources"]).into_iter();
        let has_device =
            resources.flat_map(|all| cib.descendants(all)).any(|one| cib.attr(one, "class") == Some("stonith"));
        let options = set_options(cib);
        let has_watchdog = options.get("have-watchdog").and_then(|value| parse_boolean(value)) == Some(true);
        if !fences(&options, "fencing-enabled") || !(has_device || has_watchdog) {
            return Err(t!("fence-impossible"));
        }
        let set = ["transient_attributes", "instance_attributes"].into_iter().fold(state, |above, part| {
            cib.child(above, part).unwrap_or_else(|| cib.append_with(above, part, &[("id", &format!("{part}-{name}"))]))
        });
        pairs::append(cib, set, &format!("terminate-{name}"), "terminate", "true");
        self.orders.push(transient(name, "terminate", "true"));
        self.fenced.push(name.to_owned());
        Ok(())
    }

    /// Clears failures and probes the resource again. In the copy they are simply removed.
    fn clean_up(&mut self, verb: &str, arguments: &[&str]) -> Result<(), Html> {
        let words: Vec<&str> = arguments.iter().copied().filter(|word| *word != "force").collect();
        let (resource, node) = (words.first().copied(), words.get(1).copied());
        if let Some(id) = resource.filter(|id| Configuration::new(&self.after).find_resource(id).is_none()) {
            return Err(t!("wrong-resource", value = id));
        }
        let orders = cleanup_requests(&self.after, verb == "refresh", arguments).map_err(|error| html! { (error) })?;
        let cib = &mut self.after;
        let status = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        let states = status.filter(|&state| {
            node.is_none_or(|node| cib.attr(state, "uname").is_some_and(|own| own.eq_ignore_ascii_case(node)))
        });
        let is_of = |id: &str| {
            let clears = |order: &Request| matches!(order, Request::ClearFailures { resource: Some(r), .. } if r == id);
            resource.is_none() || orders.iter().any(clears)
        };
        let is_past = |part: &XmlNode| {
            let attr = |name: &str| cib.attr(*part, name).unwrap_or_default();
            match cib.name(*part) {
                "nvpair" => ["fail-count-", "last-failure-"].iter().any(|kind| {
                    let rest = attr("name").strip_prefix(kind);
                    rest.is_some_and(|rest| is_of(rest.split('#').next().unwrap_or_default()))
                }),
                "lrm_rsc_op" => attr("id").strip_suffix("_last_failure_0").is_some_and(is_of),
                _ => false,
            }
        };
        let past: Vec<XmlNode> = states.flat_map(|state| cib.descendants(state)).filter(is_past).collect();
        past.into_iter().for_each(|part| cib.remove(part));
        self.orders.extend(orders);
        Ok(())
    }

    /// Standby may also be a transient attribute, which is not changed through the CIB.
    fn end_standby_until_reboot(&mut self, names: &[&str], here: Option<&str>) {
        let cib = &self.after;
        let names: Vec<&str> = if names.is_empty() { here.into_iter().collect() } else { names.to_vec() };
        let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        for state in states {
            let Some(name) = cib.attr(state, "uname").filter(|name| names.contains(name)) else { continue };
            let mut pairs = cib.descendants(state).filter(|&pair| cib.name(pair) == "nvpair");
            if pairs.any(|pair| cib.attr(pair, "name") == Some("standby")) {
                self.orders.push(transient(name, "standby", "off"));
            }
        }
    }
}

/// The choices that give up a guarantee, and the nodes that cannot be fenced, if a change brings them about.
fn new_risks(before: &Document, after: &Document) -> Vec<Html> {
    let mut new = risks::of(after, None);
    if new.lines().next().is_some() {
        let old = risks::of(before, None);
        new.choices.retain(|it| old.choices.iter().all(|known| known.settings != it.settings));
        new.unfenceable.retain(|it| old.unfenceable.iter().all(|known| known.node != it.node));
    }
    new.choices.iter().map(texts::choice).chain(new.unfenceable.iter().map(texts::untranslated)).collect()
}

/// The request that sets a transient attribute.
fn transient(node: &str, name: &str, value: &str) -> Request {
    let (node, value) = (Some(node.to_owned()), Some(value.to_owned()));
    Request::SetAttribute { node, name: name.to_owned(), value, delay_ms: None, permanent: false }
}

/// Those of these resources that run, and that the cluster would stop.
fn running_among(cib: &Document, ids: &[&str]) -> Vec<String> {
    let mut copy = Configuration::new(cib);
    copy.protect(Running::new(cib));
    copy.running_among(ids)
}

/// Like the shell, requires running resources to be stopped first.
fn protect_running(cib: &Document, ids: &[&str]) -> Result<(), Html> {
    match running_among(cib, ids) {
        running if running.is_empty() => Ok(()),
        running => Err(t!("delete-running", resource = running.join(", "))),
    }
}

/// The objects of a configuration by id, each as XML.
fn objects(copy: &Configuration<'_>) -> BTreeMap<String, String> {
    let xml = |object: Object| (copy.object_id(object).to_owned(), copy.document().fragment(object.node).write());
    copy.objects().into_iter().map(xml).collect()
}

/// An object in the shell's language; `None` if there is none.
fn written(copy: &Configuration<'_>, id: &str) -> Option<String> {
    Some(copy.save_selection(&copy.select(&[id]))).filter(|text| !text.trim().is_empty())
}

/// The ids of the objects that are new, gone or different. One is not different because a member of it is.
fn changed(old: &Configuration<'_>, new: &Configuration<'_>) -> BTreeSet<String> {
    let (was, is) = (objects(old), objects(new));
    let ids = was.keys().chain(is.keys()).filter(|id| was.get(*id) != is.get(*id));
    ids.filter(|id| written(old, id) != written(new, id)).cloned().collect()
}

/// What the shell's check finds in the objects that are new or different.
fn doubts(before: &Document, after: &Document, agents: &dyn Agents) -> Vec<String> {
    let mut copy = Configuration::with_agents(after, agents, Preferences::default());
    let ids = changed(&Configuration::new(before), &copy);
    copy.take_messages();
    let mut changed = copy.objects();
    changed.retain(|&object| object.keyword != Keyword::Node && ids.contains(copy.object_id(object)));
    let found = copy.check(&changed, Strictness::Strict);
    let grave = |message: &Message| matches!(message.level, Level::Error | Level::Warning);
    let messages = copy.take_messages().into_iter().filter(grave).map(|message| message.to_string());
    if found == Checked::Fine { Vec::new() } else { messages.collect() }
}

/// What differs between two configurations, in the shell's language and without secrets: what was there, and what is
/// there.
pub(super) fn difference(before: &Document, after: &Document) -> Vec<(Option<String>, Option<String>)> {
    let ids = changed(&Configuration::new(before), &Configuration::new(after));
    let [old, new] = [before, after].map(|cib| Configuration::new(&without_secrets(&without_status(cib))));
    ids.iter().map(|id| (written(&old, id), written(&new, id))).collect()
}

/// A copy of a CIB with an empty status, which is the larger part of most.
pub(super) fn without_status(cib: &Document) -> Document {
    let mut copy = cib.clone();
    copy.child(copy.root(), "status").into_iter().for_each(|status| copy.clear(status));
    copy
}

/// The version of a configuration, without that of its status.
pub(super) fn version(cib: &Document) -> String {
    let attr = |name: &str| cib.attr(cib.root(), name).unwrap_or("0");
    format!("{}.{}", attr("admin_epoch"), attr("epoch"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_words_are_read_as_they_were() {
        for word in ["web", "a b", "it's", "\"", "both ' and \"", "back\\slash", "#1", "a;b", ""] {
            let plan = Plan::read(&format!("crm configure set x {}", quoting::crm(word))).unwrap();
            assert_eq!(plan.words, [["configure", "set", "x", word]], "{word}");
        }
        assert!(Plan::read("# only a remark\n\n").is_err());
        assert!(Plan::read("resource move 'web").is_err());
    }

    fn after(cib: &Document, text: &str) -> Draft {
        draft(&Plan::read(text).unwrap(), cib, None, &Places::default())
    }

    fn cluster() -> Document {
        let empty = "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' \
            admin_epoch='0'><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/>\
            </cib>";
        let mut cib = Document::parse(empty).unwrap();
        cib_core::crmsh::configure(
            &mut cib,
            "primitive a Dummy params x=1\nprimitive b Dummy\ngroup g a b\nproperty dc-deadtime=9s",
        )
        .unwrap();
        cib
    }

    #[test]
    fn a_change_is_taken_back_and_later_ones_stay() {
        let first = cluster();
        let back = |made: &Document, now: &Document| {
            undo(&configuration(&first), &configuration(made), now, &Places::default())
        };
        for text in ["resource stop g", "configure delete g a b", "configure delete g", "resource param a set x 2"] {
            let made = after(&first, text).after;
            let later = |cib: &Document| after(cib, "configure property dc-deadtime=7s").after;
            let undone = back(&made, &later(&made));
            assert!(undone.refused.is_none() && !difference(&first, &made).is_empty(), "{text}");
            assert_eq!(difference(&later(&first), &undone.after), [], "{text}");
            assert!(back(&made, &undone.after).refused.is_some(), "{text}: it is taken back already");
        }
        let made = after(&first, "resource param a set x 2").after;
        assert!(back(&made, &after(&made, "resource param a set x 3").after).refused.is_some());
    }

    #[test]
    fn options_are_checked_however_they_are_set() {
        assert!(after(&cluster(), "configure property dc-deadtime=bananas").refused.is_some());
        assert!(after(&cluster(), "configure property stonith-watchdog-timeout=bananas").refused.is_some());
        let off = after(&cluster(), "configure property stonith-enabled=no");
        assert!(
            off.refused.is_none()
                && off.doubts.iter().any(|doubt| doubt.clone().into_string().starts_with("stonith-enabled=false: "))
        );
    }

    #[test]
    fn secrets_are_not_kept() {
        let text =
            "resource param db set password hunter2\nconfigure primitive db pgsql params password=hunter2 pgport=5432";
        let kept = Plan::read(text).unwrap().without_secrets();
        assert_eq!(
            kept,
            [
                "crm resource param db set password '****'",
                "crm configure primitive db pgsql params password='****' pgport=5432"
            ]
        );
    }

    #[test]
    fn shown_commands_are_quoted_for_a_shell() {
        let plan = Plan::read("resource param web set url http://web/?a&b=$(uname)").unwrap();
        assert_eq!(plan.without_secrets(), ["crm resource param web set url 'http://web/?a&b=$(uname)'"]);
    }
}
