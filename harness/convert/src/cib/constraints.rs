//! Converts the constraints of old documents to today's form [OS-11.1].

use std::borrow::Cow;

use cib_core::xml::{Document, XmlNode};

use super::super::model::Notes;
use super::resources::role;

pub(super) fn convert(doc: &mut Document, configuration: XmlNode, notes: &mut Notes) {
    let Some(section) = doc.child(configuration, "constraints") else { return };
    for constraint in doc.children(section).collect::<Vec<_>>() {
        let id = doc.id(constraint).unwrap_or_default().to_owned();
        if id.starts_with("cli-") {
            notes.lost(&id, "left over from a move by hand");
            doc.remove(constraint);
            continue;
        }
        for node in doc.descendants(constraint).chain([constraint]).collect::<Vec<_>>() {
            words(doc, node);
        }
        match doc.name(constraint) {
            "rsc_location" => location(doc, constraint),
            "rsc_order" => order(doc, constraint),
            "rsc_colocation" => colocation(doc, constraint, notes),
            _ => {}
        }
    }
    // The order of statements in the result [OS-2.1].
    let rank =
        |name: &str| ["rsc_location", "rsc_colocation", "rsc_order"].iter().position(|one| *one == name).unwrap_or(3);
    let mut all: Vec<XmlNode> = doc.children(section).collect();
    all.sort_by_key(|constraint| rank(doc.name(*constraint)));
    all.into_iter().for_each(|constraint| doc.relocate(constraint, section, None));
}

/// Converts names with `-`, scores and roles to today's form.
fn words(doc: &mut Document, node: XmlNode) {
    for (name, value) in doc.attrs(node).map(|(n, v)| (n.to_owned(), v.to_owned())).collect::<Vec<_>>() {
        let new = match &*name {
            "from_role" => "rsc-role".into(),
            "to_role" => "with-rsc-role".into(),
            other => Cow::Owned(other.replace('_', "-")),
        };
        if new != name {
            doc.remove_attr(node, &name);
        }
        let value = match &*new {
            "score" => score(&value),
            "role" | "rsc-role" | "with-rsc-role" => role(&value).to_owned(),
            _ => value,
        };
        doc.set_attr(node, &new, &value);
    }
}

fn score(old: &str) -> String {
    match old.strip_suffix("infinity").or(old.strip_suffix("INFINITY")) {
        Some(sign) => format!("{}INFINITY", sign.trim_start_matches('+')),
        None => old.split('.').next().unwrap_or(old).to_owned(),
    }
}

/// Replaces a rule for a single node by a location with that node.
fn location(doc: &mut Document, location: XmlNode) {
    let rules: Vec<XmlNode> = doc.children_named(location, "rule").collect();
    for rule in &rules {
        if doc.attr(*rule, "score").is_none()
            && doc.attr(*rule, "score-attribute").is_none()
            && doc.attr(*rule, "id-ref").is_none()
        {
            doc.set_attr(*rule, "score", "0");
        }
        if doc.children(*rule).next().is_none() && doc.attr(*rule, "id-ref").is_none() {
            // Without an expression, the rule matched on all nodes.
            let expression = doc.append(*rule, "expression");
            let id = format!("{}-expression", doc.id(*rule).unwrap_or_default());
            for (name, value) in [("id", &*id), ("attribute", "#uname"), ("operation", "defined")] {
                doc.set_attr(expression, name, value);
            }
        }
    }
    let [rule] = rules[..] else { return };
    let expressions: Vec<XmlNode> = doc.children(rule).collect();
    let [only] = expressions[..] else { return };
    let is_node = doc.attr(only, "attribute") == Some("#uname") && doc.attr(only, "operation") == Some("eq");
    let attr = |node, name: &str| doc.attr(node, name).map(str::to_owned);
    let is_plain = attr(rule, "role").is_none() && attr(location, "rsc").is_some();
    if let (true, Some(node), Some(score)) = (is_node && is_plain, attr(only, "value"), attr(rule, "score")) {
        doc.remove(rule);
        doc.set_attr(location, "score", &score);
        doc.set_attr(location, "node", &node);
    }
}

/// `from` came after `to`, unless `type` says `before`.
fn order(doc: &mut Document, order: XmlNode) {
    let take = |doc: &mut Document, name: &str| {
        let value = doc.attr(order, name).map(str::to_owned);
        doc.remove_attr(order, name);
        value
    };
    if doc.attr(order, "from").is_some() {
        let is_before = take(doc, "type").as_deref() == Some("before");
        let (from, to) = (take(doc, "from"), take(doc, "to"));
        let action = take(doc, "action");
        // If the other side has no action, it is the same.
        let other = take(doc, "to-action").or_else(|| action.clone());
        let (first, then) = if is_before { ((from, action), (to, other)) } else { ((to, other), (from, action)) };
        let parts = [("first", first.0), ("first-action", first.1), ("then", then.0), ("then-action", then.1)];
        for (name, value) in parts {
            if let Some(value) = value {
                doc.set_attr(order, name, &value);
            }
        }
    }
    if let Some(score) = take(doc, "score") {
        let is_optional = score == "0";
        doc.set_attr(order, "kind", if is_optional { "Optional" } else { "Mandatory" });
    } else if doc.attr(order, "kind").is_none() {
        doc.set_attr(order, "kind", "Mandatory");
    }
}

fn colocation(doc: &mut Document, colocation: XmlNode, notes: &mut Notes) {
    for (old, new) in [("from", "rsc"), ("to", "with-rsc")] {
        if doc.attr(colocation, old).is_some() {
            doc.rename_attr(colocation, old, new);
        }
    }
    if doc.attr(colocation, "symmetrical").is_some_and(super::parse_bool) {
        notes.lost(
            "symmetrical",
            format!("{}: a colocation works in one direction only", doc.id(colocation).unwrap_or_default()),
        );
    }
    doc.remove_attr(colocation, "symmetrical");
}

#[cfg(test)]
mod tests {
    use super::super::tests::{converted, has};
    use cib_core::xml::Document;

    fn constraints(text: &str) -> (String, Vec<String>) {
        let resources = "<primitive id='a' class='lsb' type='a'/><primitive id='b' class='lsb' type='b'/>";
        let text = format!(
            "<cib><configuration><resources>{resources}</resources>\
             <constraints>{text}</constraints></configuration></cib>"
        );
        converted(Document::parse(&text).expect("a document"))
    }

    #[test]
    fn orders_keep_their_direction() {
        let (text, _) = constraints(
            "<rsc_order id='o1' from='a' to='b'/><rsc_order id='o2' from='a' to='b' type='before'/><rsc_order id='o3' \
             from='a' action='start' to='b' type='after'/><rsc_order id='o4' from='a' to='b' score='0' \
             symmetrical='false'/>",
        );
        has(
            &text,
            &[
                "order o1 Mandatory: b a",
                "order o2 Mandatory: a b",
                "order o3 Mandatory: b:start a:start",
                "order o4 Optional: b a symmetrical=false",
            ],
        );
    }

    #[test]
    fn rules_without_expressions_match_everywhere() {
        let (text, notes) = constraints(
            "<rsc_location id='l1' rsc='a'><rule id='r1' score='infinity'/></rsc_location><rsc_location id='l2' \
             rsc='a'><rule id='r2' boolean_op='or'><expression id='e1' attribute='x' operation='eq' \
             value='1'/><expression id='e2' attribute='#uname' operation='eq' \
             value='n'/></rule></rsc_location><rsc_location id='cli-x' rsc='a'><rule id='r3' \
             score='1'/></rsc_location><rsc_colocation id='c' from='a' to='b' to_role='master' score='-infinity'/>",
        );
        has(
            &text,
            &[
                "location l1 a rule defined #uname",
                "location l2 a rule 0: x eq 1 or #uname eq n",
                "colocation c -inf: a b:Promoted",
            ],
        );
        assert!(notes.contains(&"lost cli-x".to_owned()));
    }
}
