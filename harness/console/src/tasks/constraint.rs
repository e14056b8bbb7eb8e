//! The forms for a constraint: a sentence of three parts, or the shell's line where that says more.

use super::{Check, Field, Form, Input, Lines};
use crate::constraints::{Constraint, INFINITE, Kind, Relation, VERBS};
use crate::snapshot::{Snapshot, State};
use crate::texts::t;
use cib_core::crmsh::Configuration;
use cib_core::quoting;
use maud::Html;

/// The default weight of a preference.
const WEIGHT: i64 = 100;
/// The words with which the shell's constraints begin.
const KEYWORDS: [&str; 5] = ["location", "colocation", "order", "rsc_ticket", "xml"];

/// `of`: the constraint that is to be changed; else the resource that a new one is about, if that is known.
pub(super) fn form<'s>(snapshot: &'s Snapshot, of: &str) -> Option<Form<'s>> {
    let form = |title: &str, about: Html, (fields, lines)| {
        Some(Form { title: t!(title), about, fields, back: "/constraints".to_owned(), lines })
    };
    let Some(old) = snapshot.state.constraints.iter().find(|constraint| constraint.id == of) else {
        let (resource, verb, other) = (of.to_owned(), &VERBS[0], String::new());
        let new =
            Relation { resource, verb, other, is_rule: false, weight: WEIGHT, roles: [None, None], is_whole: true };
        return form("constraint-make", t!("constraint-about"), sentence(snapshot, new, None));
    };
    match &old.relation {
        _ if !old.is_editable() => None,
        Some(said) if said.is_whole => {
            form("constraint-change", t!("constraint-about"), sentence(snapshot, said.clone(), Some(old)))
        }
        _ => form("constraint-change", t!("constraint-line-about"), line(old)),
    }
}

/// The lines that put another constraint in the place of one.
fn replacing(old: &Constraint, line: &str) -> String {
    format!("configure delete {}\n{line}", quoting::crm(&old.id))
}

fn line(old: &Constraint) -> (Vec<Field>, Lines<'_>) {
    let field =
        Field { value: old.text.clone(), help: t!("line-help"), ..Field::new("line", t!("field-line"), Check::Any) };
    let lines = |answer: &dyn Fn(&str) -> String| match answer("line") {
        line if line == old.text => Err(("line", t!("wrong-unchanged"))),
        line if !line.split(' ').next().is_some_and(|word| KEYWORDS.contains(&word)) => Err(("line", t!("wrong-line"))),
        line => Ok(replacing(old, &format!("configure {line}"))),
    };
    (vec![field], Box::new(lines))
}

/// The fields of a sentence, which hold `said` at first.
fn fields(state: &State, said: &Relation) -> Vec<Field> {
    let resources: Vec<String> = state.ids().map(str::to_owned).collect();
    let verbs = VERBS
        .iter()
        .filter(|verb| !said.is_rule || verb.kind == Kind::Location)
        .map(|verb| (verb.name.to_owned(), t!(&verb.key(said.is_rule), resource = "…", other = "…")));
    let other = if said.is_rule {
        Field { help: t!("condition-help"), ..Field::new("other", t!("field-condition"), Check::Any) }
    } else {
        let names = state.nodes.iter().map(|node| node.name.clone()).chain(resources.clone()).collect();
        Field { input: Input::Proposed(names), ..Field::new("other", t!("field-other"), Check::Any) }
    };
    vec![
        Field {
            value: said.resource.clone(),
            input: Input::Proposed(resources),
            ..Field::new("resource", t!("field-resource"), Check::Resource)
        },
        Field { value: said.verb.name.to_owned(), ..Field::choice("verb", t!("field-verb"), verbs.collect()) },
        Field { value: said.other.clone(), ..other },
        Field {
            value: if (1..INFINITE).contains(&said.weight) { said.weight } else { WEIGHT }.to_string(),
            help: t!("weight-help"),
            ..Field::new("weight", t!("field-weight"), Check::Number(1, INFINITE - 1))
        },
    ]
}

fn sentence<'s>(snapshot: &'s Snapshot, said: Relation, old: Option<&'s Constraint>) -> (Vec<Field>, Lines<'s>) {
    let fields = fields(&snapshot.state, &said);
    let lines = move |answer: &dyn Fn(&str) -> String| {
        let (resource, other) = (answer("resource"), answer("other"));
        let verb = VERBS.iter().find(|verb| verb.name == answer("verb")).unwrap_or(said.verb);
        let complaint = match verb.kind {
            Kind::Location if said.is_rule => None,
            Kind::Location => Check::Node.complaint(&other, snapshot),
            _ if resource == other => Some(t!("wrong-itself")),
            _ => Check::Resource.complaint(&other, snapshot),
        };
        complaint.map_or(Ok(()), |complaint| Err(("other", complaint)))?;
        let wanted = format!("{resource}-{}-{other}", verb.name);
        let weight = answer("weight").parse().unwrap_or(WEIGHT);
        let relation = Relation { resource, verb, other, weight, ..said.clone() };
        Ok(match old {
            Some(old) => replacing(old, &relation.line(&old.id)),
            None => relation.line(&Configuration::new(&snapshot.cib).free_id(&wanted)),
        })
    };
    (fields, Box::new(lines))
}
