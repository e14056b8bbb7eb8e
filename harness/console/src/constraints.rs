//! Constraints as people think of them: sentences such as "web runs where address runs", and what depends on what.

use cib_core::crmsh::Configuration;
use cib_core::quoting;
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

/// The id prefix of constraints that `crm resource move` and `ban` create.
const LEFTOVER: &str = "cli-";
/// Scores from this one on are infinite.
pub(super) const INFINITE: i64 = 1_000_000;

/// The three kinds of constraints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Colocation,
    Order,
    Location,
}

/// What a constraint says of a resource and another one, or a node.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Verb {
    /// In forms and ids.
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// Whether its score is positive.
    pub(super) draws: bool,
    /// Whether it is mandatory, and not a preference.
    pub(super) binds: bool,
}

const fn verb(name: &'static str, kind: Kind, draws: bool, binds: bool) -> Verb {
    Verb { name, kind, draws, binds }
}

/// All of them, in the order of the form.
pub(super) const VERBS: &[Verb] = &[
    verb("with", Kind::Colocation, true, true),
    verb("rather-with", Kind::Colocation, true, false),
    verb("rather-apart", Kind::Colocation, false, false),
    verb("apart", Kind::Colocation, false, true),
    verb("after", Kind::Order, true, true),
    verb("rather-after", Kind::Order, true, false),
    verb("on", Kind::Location, true, true),
    verb("rather-on", Kind::Location, true, false),
    verb("rather-not-on", Kind::Location, false, false),
    verb("never-on", Kind::Location, false, true),
];

impl Verb {
    /// The verb and weight of a constraint or its rule.
    fn read(cib: &Document, node: XmlNode, kind: Kind) -> Option<(&'static Verb, i64)> {
        let written = cib.attr(node, "score");
        let score = match (kind, cib.attr(node, "kind")) {
            (Kind::Order, Some("Optional")) => 0,
            (Kind::Order, Some("Serialize")) => return None,
            (Kind::Order, Some(_)) => INFINITE,
            (Kind::Order, None) => written.and_then(score).filter(|score| *score == 0).unwrap_or(INFINITE),
            (Kind::Colocation, _) => written.map_or(Some(0), score)?,
            (Kind::Location, _) => score(written?)?,
        };
        let says = |verb: &&Verb| (verb.kind, verb.draws, verb.binds) == (kind, score >= 0, score.abs() >= INFINITE);
        Some((VERBS.iter().find(says)?, score.abs()))
    }

    /// The key of its text; `of_rule`: for nodes that meet a condition.
    pub(super) fn key(&self, of_rule: bool) -> String {
        format!("{}.{}", if of_rule { "rule" } else { "verb" }, self.name)
    }
}

/// A constraint that is one sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Relation {
    pub(super) resource: String,
    pub(super) verb: &'static Verb,
    /// A resource; for a location, a node or the condition of a rule.
    pub(super) other: String,
    pub(super) is_rule: bool,
    /// The weight of a preference.
    pub(super) weight: i64,
    /// The role or action of each side, where one is given.
    pub(super) roles: [Option<String>; 2],
    /// Whether the sentence says all that the constraint does.
    pub(super) is_whole: bool,
}

impl Relation {
    /// The shell's line that makes it.
    pub(super) fn line(&self, id: &str) -> String {
        let (id, resource, other) = (quoting::crm(id), quoting::crm(&self.resource), quoting::crm(&self.other));
        let Verb { kind, draws, binds, .. } = *self.verb;
        let size = if binds { "inf".to_owned() } else { self.weight.to_string() };
        let sign = if draws { "" } else { "-" };
        match kind {
            Kind::Colocation => format!("configure colocation {id} {sign}{size}: {resource} {other}"),
            Kind::Location if self.is_rule => {
                format!("configure location {id} {resource} rule {sign}{size}: {}", self.other)
            }
            Kind::Location => format!("configure location {id} {resource} {sign}{size}: {other}"),
            Kind::Order => {
                format!("configure order {id} {}: {other} {resource}", if binds { "Mandatory" } else { "Optional" })
            }
        }
    }

    /// The node that it names.
    pub(super) fn node(&self) -> Option<&str> {
        (self.verb.kind == Kind::Location && !self.is_rule).then_some(&self.other)
    }

    /// `condition`: that of its rule, in the shell's language.
    fn read(cib: &Document, node: XmlNode, kind: Kind, condition: Option<&str>) -> Option<Relation> {
        let attr = |name: &str| cib.attr(node, name);
        let (ends, roles) = match kind {
            Kind::Colocation => (["rsc", "with-rsc"], ["rsc-role", "with-rsc-role"]),
            Kind::Order => (["then", "first"], ["then-action", "first-action"]),
            Kind::Location => (["rsc", "node"], ["role", ""]),
        };
        let rule = match Vec::from_iter(cib.children(node))[..] {
            [] => None,
            [rule] if cib.name(rule) == "rule" => Some(rule),
            _ => return None,
        };
        let (verb, weight) = Verb::read(cib, rule.unwrap_or(node), kind).filter(|_| !has_other_meaning(cib, node))?;
        let (other, rule_role) = match rule {
            Some(rule) => (condition?, cib.attr(rule, "role")),
            None => (attr(ends[1])?, None),
        };
        let is_told = |(name, value): (&str, &str)| {
            ["id", "score", "kind"].contains(&name) || ends.contains(&name) || roles.contains(&name) && is_usual(value)
        };
        let roles = [attr(roles[0]).or(rule_role), attr(roles[1])];
        Some(Relation {
            resource: attr(ends[0])?.to_owned(),
            verb,
            other: other.to_owned(),
            is_rule: rule.is_some(),
            weight,
            roles: roles.map(|role| role.filter(|role| !is_usual(role)).map(str::to_owned)),
            is_whole: cib.attrs(node).all(is_told) && rule_role.is_none(),
        })
    }
}

/// Whether a role or an action is the default.
fn is_usual(role: &str) -> bool {
    matches!(role, "start" | "Started")
}

/// Whether a constraint says something that would make its sentence wrong.
fn has_other_meaning(cib: &Document, node: XmlNode) -> bool {
    let is_special = |(name, value): (&str, &str)| !(matches!(name, "id" | "sequential") || is_usual(value));
    cib.attr(node, "node-attribute").is_some()
        || cib.attr(node, "then-action") == Some("stop")
        || cib.children_named(node, "resource_set").any(|set| cib.attrs(set).any(is_special))
}

fn score(text: &str) -> Option<i64> {
    match text {
        "INFINITY" | "+INFINITY" => Some(INFINITE),
        "-INFINITY" => Some(-INFINITE),
        _ => text.parse::<i64>().ok().map(|score| score.clamp(-INFINITE, INFINITE)),
    }
}

/// A resource depends on another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Dependency {
    pub(super) resource: String,
    pub(super) on: String,
    pub(super) verb: &'static Verb,
}

/// A constraint, with the resources and nodes that it names.
#[derive(Clone, Debug, Default)]
pub(super) struct Constraint {
    pub(super) id: String,
    /// In the shell's language.
    pub(super) text: String,
    pub(super) about: Vec<String>,
    /// None for those with sets, or several rules.
    pub(super) relation: Option<Relation>,
    pub(super) ties: Vec<Dependency>,
    /// Whether the sentences for its dependencies describe it correctly.
    pub(super) ties_tell: bool,
}

impl Constraint {
    /// Whether it is left over from a move, and should be removed.
    pub(super) fn is_leftover(&self) -> bool {
        self.id.starts_with(LEFTOVER)
    }

    /// Whether it has a form. One with remarks takes several lines.
    pub(super) fn is_editable(&self) -> bool {
        !self.is_leftover() && !self.text.contains('\n')
    }
}

/// All constraints of a configuration.
pub(super) fn read(cib: &Document) -> Vec<Constraint> {
    let Some(section) = cib.path(cib.root(), &["configuration", "constraints"]) else { return Vec::new() };
    let copy = Configuration::new(cib);
    let shown: BTreeMap<_, _> =
        copy.show_each().into_iter().map(|(object, text)| (copy.object_id(object), (object, text))).collect();
    let one = |node: XmlNode| {
        let id = cib.id(node)?;
        let ends = ["rsc", "with-rsc", "first", "then"].into_iter().filter_map(|end| cib.attr(node, end));
        let members = cib.descendants(node).filter(|&part| cib.name(part) == "resource_ref");
        let kind = match cib.name(node) {
            "rsc_colocation" => Some(Kind::Colocation),
            "rsc_order" => Some(Kind::Order),
            "rsc_location" => Some(Kind::Location),
            _ => None,
        };
        let text = shown.get(id).map_or("", |(_, text)| text).trim().replace(" \\\n\t", " ");
        let condition = shown.get(id).and_then(|(object, _)| copy.show_condition(*object));
        let tying = kind.filter(|kind| *kind != Kind::Location).and_then(|kind| Verb::read(cib, node, kind));
        Some(Constraint {
            id: id.to_owned(),
            about: ends.chain(members.filter_map(|part| cib.id(part))).map(str::to_owned).collect(),
            relation: kind.and_then(|kind| Relation::read(cib, node, kind, condition.as_deref())),
            ties: tying.map(|(verb, _)| ties(cib, node, verb)).unwrap_or_default(),
            ties_tell: !has_other_meaning(cib, node),
            text,
        })
    };
    cib.children(section).filter_map(one).collect()
}

/// In a set each resource depends on the one before. Of two sets, the later depends on the earlier in an order, and the
/// other way round in a colocation.
fn ties(cib: &Document, node: XmlNode, verb: &'static Verb) -> Vec<Dependency> {
    let ends = if verb.kind == Kind::Order { ["then", "first"] } else { ["rsc", "with-rsc"] };
    let mut pairs: Vec<(&str, &str)> = cib.attr(node, ends[0]).zip(cib.attr(node, ends[1])).into_iter().collect();
    let set = |set| {
        let members: Vec<&str> = cib.children_named(set, "resource_ref").filter_map(|member| cib.id(member)).collect();
        (members, cib.attr(set, "sequential") != Some("false"))
    };
    let mut sets: Vec<_> = cib.children_named(node, "resource_set").map(set).collect();
    if verb.kind == Kind::Colocation {
        sets.reverse();
    }
    let mut before: &[&str] = &[];
    for (members, is_sequence) in &sets {
        let width = if *is_sequence { members.len().min(1) } else { members.len() };
        pairs.extend(members[..width].iter().flat_map(|&member| before.iter().map(move |&on| (member, on))));
        pairs.extend(members.array_windows().filter(|_| *is_sequence).map(|&[on, member]| (member, on)));
        before = &members[members.len() - width..];
    }
    pairs
        .into_iter()
        .map(|(resource, on)| Dependency { resource: resource.to_owned(), on: on.to_owned(), verb })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(line: &str) -> Constraint {
        let mut cib = Document::parse("<cib validate-with='pacemaker-3.9'><configuration/></cib>").unwrap();
        let text = format!("node n1\nprimitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n{line}");
        cib_core::crmsh::configure(&mut cib, &text).unwrap();
        read(&cib).remove(0)
    }

    #[test]
    fn every_sentence_is_read_as_it_was_written() {
        let of_rules =
            VERBS.iter().filter(|verb| verb.kind == Kind::Location).map(|verb| (verb, "#uname eq n1 or defined x"));
        let plain = VERBS.iter().map(|verb| (verb, if verb.kind == Kind::Location { "n1" } else { "b" }));
        for (verb, other) in plain.chain(of_rules) {
            let (resource, is_rule, other) = ("a".to_owned(), other.contains(' '), other.to_owned());
            let relation = Relation { resource, verb, other, is_rule, weight: 70, roles: [None, None], is_whole: true };
            let found = made(relation.line("x").strip_prefix("configure ").unwrap()).relation.unwrap();
            assert_eq!(found.line("x"), relation.line("x"));
            assert!(found.is_whole && found.verb == verb, "{found:?}");
        }
    }

    #[test]
    fn a_condition_is_only_the_expressions_of_the_rule() {
        for before in ["", "# This rule keeps it there.\n"] {
            let found = made(&format!("{before}location x a rule $role=Started 50: #uname eq n1"));
            assert_eq!(found.relation.unwrap().other, "#uname eq n1");
        }
    }

    #[test]
    fn a_set_is_a_chain() {
        let found = made("order x Mandatory: a b c");
        let ties: Vec<_> = found.ties.iter().map(|tie| (&*tie.resource, &*tie.on)).collect();
        assert_eq!((ties, found.relation), (vec![("b", "a"), ("c", "b")], None));
        assert!(found.ties_tell && !made("order x Mandatory: a:promote b:promote c").ties_tell);
        assert!(!made("order x Mandatory: a b symmetrical=false").relation.unwrap().is_whole);
    }
}
