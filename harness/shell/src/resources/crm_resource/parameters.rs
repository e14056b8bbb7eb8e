//! Shows and changes parameters, meta-attributes and utilization of a resource [TR-6].

use super::super::state::change;
use super::{Call, Subject};
use crate::failure::{BAD_DATA, Failure, MULTIPLE, NO_SUCH};
use cib_core::cib::{CallOptions, Operation, Request, pairs};
use cib_core::xml::{Document, XmlNode as Element, check_text};
use policy_core::scheduler::config::{constraints, parameters};
use policy_core::scheduler::model::{Kind, Model, ResourceIx, Score, base_name};
use std::collections::BTreeSet;

/// The kind of values. If several options select one, the last counts.
fn kind(call: &Call<'_>) -> &'static str {
    let named = call.args.options.iter().rev().find_map(|(name, _)| match *name {
        "meta" => Some("meta_attributes"),
        "utilization" => Some("utilization"),
        "element" | "get-property" | "set-property" => Some("element"),
        _ => None,
    });
    named.unwrap_or("instance_attributes")
}

pub(super) fn get(call: &mut Call<'_>, subject: &mut Subject, name: &str) -> Result<(), Failure> {
    let r = subject.resource()?;
    let m = &mut subject.reading.model;
    let id = m.id(r).to_owned();
    let value = match kind(call) {
        "meta_attributes" => m.meta(r, name).map(str::to_owned),
        "utilization" => {
            m[r].utilization.iter().find(|(other, _)| m.text(*other) == name).map(|(_, value)| value.clone())
        }
        "element" => m.config.attr(m[r].element, name).map(str::to_owned),
        _ => {
            let nodes = m.locations_of(r, true, false, false);
            if nodes.len() > 1 && m[r].is_primitive() {
                call.output
                    .complain(&format!("{id} is active on more than one node, returning the default value for {name}"));
            }
            let node = if let [node] = nodes[..] { Some(node) } else { None };
            let values = parameters(m, r, node);
            m.symbols.find(name).and_then(|name| values.get(name)).map(|value| m.text(value).to_owned())
        }
    };
    let Some(value) = value else {
        // This is no failure, because scripts use the output.
        call.output.complain(&format!("Attribute '{name}' not found for '{id}'"));
        return Ok(());
    };
    call.output.line(&value);
    let list = call.output.element("list", &[("name", "attributes"), ("count", "1")]);
    call.output.text_in(Some(list), "item", &[("name", name)], &value);
    Ok(())
}

/// A value to look for in the sets of a resource.
#[derive(Clone, Copy)]
struct Wanted<'a> {
    name: &'a str,
    /// The element name of the sets.
    kind: &'static str,
    /// Only in the set with this id.
    set: Option<&'a str>,
    /// Only the pair with this id.
    pair: Option<&'a str>,
}

impl Wanted<'_> {
    /// The matching pairs in a resource's own sets.
    fn in_sets(&self, cib: &Document, owner: Element) -> Vec<Element> {
        let sets =
            cib.children_named(owner, self.kind).filter(|&set| self.set.is_none_or(|id| cib.id(set) == Some(id)));
        sets.flat_map(|set| cib.children_named(set, "nvpair")).filter(|&pair| self.is(cib, pair)).collect()
    }

    fn is(&self, cib: &Document, pair: Element) -> bool {
        cib.attr(pair, "name") == Some(self.name) && self.pair.is_none_or(|id| cib.id(pair) == Some(id))
    }
}

/// The element of a resource in the stored document. Resources that the cluster creates itself have none.
fn owner(cib: &Document, m: &Model, r: ResourceIx) -> Option<Element> {
    let resources = cib.path(cib.root(), &["configuration", "resources"])?;
    cib.find_id(resources, base_name(m.id(r)))
}

/// A change that was made.
struct Changed {
    element: String,
    owner: String,
    pair: String,
    /// The set, if it is to be reported.
    set: Option<String>,
}

/// A change to a resource, with everything that it changes.
struct Change<'a, 'c> {
    call: &'a mut Call<'c>,
    cib: &'a Document,
    m: &'a Model,
    /// The new value; `None` to delete it.
    value: Option<&'a str>,
    changed: Vec<Changed>,
    visited: BTreeSet<usize>,
}

impl Change<'_, '_> {
    /// Lists all matching places, if there may be only one [TR-6.3].
    fn tell_several(&mut self, name: &str, pairs: &[Element]) {
        self.call.output.info(&format!("Multiple attributes match name={name}"));
        for &pair in pairs {
            let (value, id) = (self.cib.attr(pair, "value").unwrap_or_default(), self.cib.id(pair).unwrap_or_default());
            self.call.output.info(&format!("  Value: {value} \t(id={id})"));
        }
        self.call.output.blank();
    }

    /// Warns if several resources below the outermost one have this value.
    fn warn_of_several(&mut self, r: ResourceIx, wanted: Wanted<'_>) {
        if wanted.pair.is_some() || self.call.force() {
            return;
        }
        let cib = self.cib;
        let pairs = owner(cib, self.m, self.m.top(r)).into_iter().flat_map(|top| cib.descendants(top));
        let pairs: Vec<Element> =
            pairs.filter(|&pair| cib.name(pair) == "nvpair" && cib.attr(pair, "name") == Some(wanted.name)).collect();
        if pairs.len() > 1 {
            self.tell_several(wanted.name, &pairs);
        }
    }

    /// Whether a resource itself has exactly one such value.
    fn has(&mut self, r: ResourceIx, wanted: Wanted<'_>) -> bool {
        let pairs = owner(self.cib, self.m, r).map(|owner| wanted.in_sets(self.cib, owner)).unwrap_or_default();
        if pairs.len() > 1 {
            self.tell_several(wanted.name, &pairs);
        }
        pairs.len() == 1
    }

    /// The resources to change when the value of `r` is to change [TR-6.4].
    fn targets(&mut self, r: ResourceIx, given: &str, wanted: Wanted<'_>) -> Vec<ResourceIx> {
        let m = self.m;
        let direct = match wanted.kind {
            "instance_attributes" => true,
            "utilization" => self.value.is_none(),
            _ => false,
        };
        if direct || self.call.force() {
            return vec![r];
        }
        let (verb, name) = (if self.value.is_some() { "update" } else { "delete" }, wanted.name);
        if let Some(clone) = m[r].parent.filter(|&parent| m[parent].kind() == Kind::Clone) {
            if self.has(r, wanted) {
                return vec![r];
            }
            let id = m.id(clone);
            self.call.output.info(&format!("Performing {verb} of '{name}' on '{id}', the parent of '{given}'"));
            return vec![clone];
        }
        if m[r].kind() == Kind::Clone && m[r].parent.is_none() {
            let child = m[r].children.first().copied().filter(|&child| m[child].is_primitive());
            let Some(child) = child.filter(|&child| self.has(child, wanted)) else { return vec![r] };
            let id = base_name(m.id(child));
            self.call.output.info(&format!(
                "A value for '{name}' already exists in child '{id}', performing {verb} on that instead of '{given}'"
            ));
            return vec![child];
        }
        let mut targets = Vec::new();
        self.members_with(r, wanted, &mut targets);
        targets.push(r);
        if wanted.set.is_some() || wanted.pair.is_some() {
            targets.drain(..targets.len() - 1);
        }
        targets
    }

    /// Collects all resources inside one that have their own value, members before their containers.
    fn members_with(&mut self, r: ResourceIx, wanted: Wanted<'_>, found: &mut Vec<ResourceIx>) {
        let clone = self.m[r].kind() == Kind::Clone;
        for &child in self.m[r].children.iter().take(if clone { 1 } else { usize::MAX }) {
            self.members_with(child, wanted, found);
            if self.has(child, wanted) {
                found.push(child);
            }
        }
    }

    /// Changes a resource. Returns whether there was something to change.
    fn apply(&mut self, r: ResourceIx, wanted: Wanted<'_>) -> Result<bool, Failure> {
        let (cib, id) = (self.cib, base_name(self.m.id(r)).to_owned());
        let owner = owner(cib, self.m, r).ok_or(Failure::silent(NO_SUCH))?;
        let pairs = wanted.in_sets(cib, owner);
        let (pair, request) = match (&pairs[..], self.value) {
            ([_, _, ..], _) => {
                self.tell_several(wanted.name, &pairs);
                return Err(Failure::silent(MULTIPLE));
            }
            ([], None) => return Ok(false),
            ([found], value) => {
                let pair = cib.id(*found).unwrap_or_default().to_owned();
                let operation = if value.is_some() { Operation::Modify } else { Operation::Delete };
                (pair.clone(), Request::new(operation).input(nvpair(&pair, wanted.name, value)?))
            }
            ([], Some(value)) => {
                let set = wanted.set.map_or_else(|| format!("{id}-{}", wanted.kind), str::to_owned);
                let is_taken = |id: &str| cib.descendants(owner).any(|it| cib.id(it) == Some(id));
                let pair = wanted.pair.map_or_else(|| pairs::new_id(&set, wanted.name, is_taken), str::to_owned);
                let mut input = Document::new(cib.name(owner));
                let root = input.root();
                input.set_attr(root, "id", &id);
                let element = input.append(root, wanted.kind);
                input.try_set_attr(element, "id", &set).map_err(|error| Failure::new(error, BAD_DATA))?;
                let made = nvpair(&pair, wanted.name, Some(value))?;
                input.copy(element, &made, made.root());
                (pair, Request::new(Operation::Modify).options(CallOptions::MAY_CREATE).input(input))
            }
        };
        change(&self.call.source, request.section("resources"), "crm_resource")
            .map_err(|code| Failure::of(&format!("Could not change '{}' of '{id}'", wanted.name), code))?;
        let said = self.call.source.enforce("crm_resource", &pair, wanted.name);
        let said =
            said.map_err(|error| Failure::unavailable("Could not remove the value that overrules it", &error))?;
        said.iter().for_each(|text| self.call.output.info(text));
        let made = pairs.is_empty().then(|| format!("{id}-{}", wanted.kind));
        let set = wanted.set.map(str::to_owned).or(made);
        self.changed.push(Changed { element: cib.name(owner).to_owned(), owner: id, pair, set });
        Ok(true)
    }

    /// Changes the resources that are meant by `r`, and with `recursive` all that depend on them. Returns whether there
    /// was something to change in the last one.
    fn change(&mut self, r: ResourceIx, given: &str, wanted: Wanted<'_>, recursive: bool) -> Result<bool, Failure> {
        let mut any = true;
        for target in self.targets(r, given, wanted) {
            any = self.apply(target, wanted)?;
            if !recursive || !self.visited.insert(target.index()) {
                continue;
            }
            let m = self.m;
            for c in m[target].with_this.iter().map(|&c| &m[c]).filter(|c| c.explicit && c.score > Score::ZERO) {
                if self.visited.contains(&c.dependent.index()) {
                    continue;
                }
                let wanted = Wanted { set: None, pair: None, ..wanted };
                self.warn_of_several(c.dependent, wanted);
                self.change(c.dependent, m.id(c.dependent), wanted, recursive)?;
            }
        }
        Ok(any)
    }
}

fn nvpair(id: &str, name: &str, value: Option<&str>) -> Result<Document, Failure> {
    for (what, text) in [("id", id), ("name", name), ("value", value.unwrap_or_default())] {
        check_text(what, text).map_err(|error| Failure::new(error, BAD_DATA))?;
    }
    let mut doc = pairs::alone(id, name, value.unwrap_or_default());
    if value.is_none() {
        doc.remove_attr(doc.root(), "value");
    }
    Ok(doc)
}

/// Changes a value, and reports all changes.
pub(super) fn alter(
    call: &mut Call<'_>,
    subject: &mut Subject,
    (name, kind, value): (&str, &'static str, Option<&str>),
) -> Result<bool, Failure> {
    let r = subject.resource()?;
    let recursive = call.args.has("recursive") && kind == "meta_attributes" && value.is_some();
    if recursive {
        constraints::unpack(&mut subject.reading.model);
    }
    let (given, args) = (call.name().to_owned(), call.args);
    let wanted = Wanted { name, kind, set: args.value("set-name"), pair: args.value("nvpair") };
    let (cib, m) = (&subject.reading.stored, &subject.reading.model);
    let mut change = Change { call, cib, m, value, changed: Vec::new(), visited: BTreeSet::new() };
    change.warn_of_several(r, wanted);
    if value.is_some() && kind == "instance_attributes" && !change.call.force() {
        change.refuse_meta(r, wanted)?;
    }
    let done = change.change(r, &given, wanted, recursive);
    let changed = std::mem::take(&mut change.changed);
    tell(call, &changed, (name, kind, value));
    done
}

impl Change<'_, '_> {
    /// Refuses a parameter with the name of an existing meta-attribute, because that is probably what was meant.
    fn refuse_meta(&mut self, r: ResourceIx, wanted: Wanted<'_>) -> Result<(), Failure> {
        let (top, wanted) = (self.m.top(r), Wanted { kind: "meta_attributes", ..wanted });
        let pairs = owner(self.cib, self.m, top).map(|top| wanted.in_sets(self.cib, top)).unwrap_or_default();
        let Some(&first) = pairs.first() else { return Ok(()) };
        if pairs.len() > 1 {
            self.tell_several(wanted.name, &pairs);
        }
        if !self.call.output.is_quiet() {
            let (top, name, id) = (base_name(self.m.id(top)), wanted.name, self.cib.id(first).unwrap_or_default());
            self.call.output.complain(&format!(
                "WARNING: There is already a meta attribute for '{top}' called '{name}' (id={id})\n         \
                 Delete '{id}' first or use the force option to override"
            ));
        }
        Err(Failure::silent(MULTIPLE))
    }
}

fn tell(call: &mut Call<'_>, changed: &[Changed], (name, kind, value): (&str, &str, Option<&str>)) {
    let list = (value.is_some() && !changed.is_empty()).then(|| call.output.element("resource-settings", &[]));
    for Changed { element, owner, pair, set } in changed {
        let told = set.as_ref().map(|set| format!(" set={set}")).unwrap_or_default();
        call.output.info(&match value {
            Some(value) => format!("Set '{owner}' option: id={pair}{told} name={name} value={value}"),
            None => format!("Deleted '{owner}' option: id={pair}{told} name={name}"),
        });
        if let (Some(list), Some(value)) = (list, value) {
            let resource = call.output.element_in(list, element, &[("id", owner)]);
            let id: Vec<(&str, &str)> = set.iter().map(|set| ("id", set.as_str())).collect();
            let set = call.output.element_in(resource, kind, &id);
            call.output.element_in(set, "nvpair", &[("id", pair), ("value", value), ("name", name)]);
        }
    }
}

pub(super) fn set(call: &mut Call<'_>, subject: &mut Subject, name: &str) -> Result<(), Failure> {
    let value = call.args.value("parameter-value").filter(|value| !value.is_empty());
    let value = value.ok_or_else(|| Failure::usage("You need to supply a value with the -v option"))?.to_owned();
    match kind(call) {
        "element" => attribute(call, subject, name, Some(&value)),
        kind => alter(call, subject, (name, kind, Some(&value))).map(|_| ()),
    }
}

pub(super) fn delete(call: &mut Call<'_>, subject: &mut Subject, name: &str) -> Result<(), Failure> {
    match kind(call) {
        "element" => attribute(call, subject, name, None),
        kind => {
            let any = alter(call, subject, (name, kind, None))?;
            if any { Ok(()) } else { Err(Failure::silent(NO_SUCH)) }
        }
    }
}

/// Shows or changes an attribute of the resource's element [TR-6.7].
fn attribute(call: &mut Call<'_>, subject: &Subject, name: &str, value: Option<&str>) -> Result<(), Failure> {
    let (cib, m) = (&subject.reading.stored, subject.model());
    let owner = owner(cib, m, subject.resource()?).ok_or(Failure::silent(NO_SUCH))?;
    let mut input = cib.fragment(owner);
    let root = input.root();
    match value {
        Some(value) => {
            input.try_set_attr(root, name, value).map_err(|error| Failure::new(error, BAD_DATA))?;
        }
        None => input.remove_attr(root, name),
    }
    let request = Request::new(Operation::Replace).section("resources").input(input);
    change(&call.source, request, "crm_resource").map_err(|code| Failure::new("", code.exit()))?;
    call.output.info(&match value {
        Some(value) => format!("Set attribute: name={name} value={value}"),
        None => format!("Deleted attribute: {name}"),
    });
    Ok(())
}
