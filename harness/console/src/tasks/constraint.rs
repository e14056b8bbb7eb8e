//! The form for a constraint: a sentence of three parts.

use super::{Check, Field, Form, Input};
use crate::change::quoted;
use crate::constraints::{INFINITE, Kind, Relation, VERBS};
use crate::snapshot::Snapshot;
use crate::texts::t;
use cib_core::crmsh::Configuration;

/// How strong a wish is unless somebody says so.
const WEIGHT: i64 = 100;

/// `of`: the constraint that is to be changed; else the resource that a new one is about, if that is known.
pub(super) fn form<'s>(snapshot: &'s Snapshot, of: &str) -> Option<Form<'s>> {
    let state = &snapshot.state;
    let old = state.constraints.iter().find(|constraint| constraint.id == of);
    let said = match old {
        Some(old) => Some(old.relation.as_ref().filter(|relation| relation.is_whole)?),
        None => None,
    };
    let resources: Vec<String> = state.ids().map(str::to_owned).collect();
    let others = state.nodes.iter().map(|node| node.name.clone()).chain(resources.clone()).collect();
    let verb = |name: &str| (name.to_owned(), t!(&format!("verb.{name}"), resource = "…", other = "…"));
    let fields = vec![
        Field {
            value: said.map_or(of, |said| &said.resource).to_owned(),
            input: Input::Proposed(resources),
            ..Field::new("resource", t!("field-resource"), Check::Resource)
        },
        Field {
            value: said.map_or(VERBS[0].name, |said| said.verb.name).to_owned(),
            ..Field::choice("verb", t!("field-verb"), VERBS.iter().map(|it| verb(it.name)).collect())
        },
        Field {
            value: said.map(|said| said.other.clone()).unwrap_or_default(),
            input: Input::Proposed(others),
            ..Field::new("other", t!("field-other"), Check::Any)
        },
        Field {
            value: said
                .map(|said| said.weight)
                .filter(|weight| (1..INFINITE).contains(weight))
                .unwrap_or(WEIGHT)
                .to_string(),
            help: t!("weight-help"),
            ..Field::new("weight", t!("field-weight"), Check::Number(1, INFINITE - 1))
        },
    ];
    let lines = move |answer: &dyn Fn(&str) -> String| {
        let (resource, other) = (answer("resource"), answer("other"));
        let verb = VERBS.iter().find(|verb| verb.name == answer("verb")).unwrap_or(&VERBS[0]);
        let check = if verb.kind == Kind::Location { Check::Node } else { Check::Resource };
        if let Some(complaint) =
            check.complaint(&other, snapshot).or_else(|| (resource == other).then(|| t!("wrong-itself")))
        {
            return Err(("other", complaint));
        }
        let wanted = format!("{resource}-{}-{other}", verb.name);
        let weight = answer("weight").parse().unwrap_or(WEIGHT);
        let relation = Relation { resource, verb, other, weight, roles: [None, None], is_whole: true };
        Ok(match old {
            Some(old) => format!("configure delete {}\n{}", quoted(&old.id), relation.line(&old.id)),
            None => relation.line(&Configuration::new(&snapshot.cib).free_id(&wanted)),
        })
    };
    Some(Form {
        title: t!(if old.is_some() { "constraint-change" } else { "constraint-make" }),
        about: t!("constraint-about"),
        fields,
        back: "/constraints".to_owned(),
        lines: Box::new(lines),
    })
}
