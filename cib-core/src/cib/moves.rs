//! Moving and banning resources by hand: the constraints that `crm resource` and `crm_resource` write, and remove again
//! [TR-7, SH-12.4].

use core::fmt;

use crate::rules::DateTime;
use crate::xml::{Document, XmlNode};

/// A request to move or ban a resource, which becomes a location constraint.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct MoveRequest<'a> {
    /// The resource, as the administrator has named it.
    pub resource: &'a str,
    /// The node.
    pub node: &'a str,
    /// Whether to avoid the node instead of preferring it.
    pub ban: bool,
    /// Whether it is only for the promoted role.
    pub promoted: bool,
    /// When it expires, as a date of ISO 8601.
    pub end: Option<&'a str>,
}

impl<'a> MoveRequest<'a> {
    /// Prefers this node for the resource.
    #[must_use]
    pub fn prefer(resource: &'a str, node: &'a str) -> Self {
        MoveRequest { resource, node, ban: false, promoted: false, end: None }
    }

    /// Bans the resource from this node.
    #[must_use]
    pub fn ban(resource: &'a str, node: &'a str) -> Self {
        MoveRequest { ban: true, ..MoveRequest::prefer(resource, node) }
    }

    /// Sets the expiry date, if any.
    #[must_use]
    pub fn until(self, end: Option<&'a str>) -> Self {
        MoveRequest { end, ..self }
    }

    /// Sets whether it applies only to the promoted role.
    #[must_use]
    pub fn of_promoted(self, promoted: bool) -> Self {
        MoveRequest { promoted, ..self }
    }

    /// The id of its constraint.
    #[must_use]
    pub fn id(&self) -> String {
        let MoveRequest { resource, node, .. } = self;
        let id = if self.ban { format!("cli-ban-{resource}-on-{node}") } else { format!("cli-prefer-{resource}") };
        crate::xml::sanitize_id(&id)
    }

    /// The ids of the earlier requests that this one replaces: one of the same kind, and a ban from its node.
    #[must_use]
    pub fn replaces(&self) -> [String; 2] {
        [self.id(), MoveRequest::ban(self.resource, self.node).id()]
    }

    /// Writes its constraint into a CIB, instead of those that it [`replaces`](MoveRequest::replaces) [TR-7.1].
    pub fn give(&self, cib: &mut Document) {
        remove(cib, &self.replaces());
        let (id, name) = (self.id(), self.resource);
        let score = if self.ban { "-INFINITY" } else { "INFINITY" };
        let role = if self.promoted { promoted_role(cib) } else { "Started" };
        let path = ["configuration", "constraints"].into_iter();
        let section = path.fold(cib.root(), |at, name| cib.child(at, name).unwrap_or_else(|| cib.append(at, name)));
        let location = cib.append_with(section, "rsc_location", &[("id", &id), ("rsc", name), ("role", role)]);
        let Some(end) = self.end else {
            cib.set_attr(location, "node", self.node);
            return cib.set_attr(location, "score", score);
        };
        let [rule, expression, date] = if self.ban {
            ["rule", "expr", "lifetime"].map(|part| format!("{id}-{part}"))
        } else {
            ["rule", "expr", "lifetime-end"].map(|part| format!("cli-prefer-{part}-{name}"))
        };
        let rule = cib.append_with(location, "rule", &[("id", &rule), ("score", score), ("boolean-op", "and")]);
        let node = [
            ("id", expression.as_str()),
            ("attribute", "#uname"),
            ("operation", "eq"),
            ("value", self.node),
            ("type", "string"),
        ];
        cib.append_with(rule, "expression", &node);
        cib.append_with(rule, "date_expression", &[("id", &date), ("operation", "lt"), ("end", end)]);
    }
}

/// The name of the promoted role in the schema of a CIB.
fn promoted_role(cib: &Document) -> &'static str {
    let schema =
        cib.attr(cib.root(), "validate-with").and_then(|name| name.strip_prefix("pacemaker-")?.split_once('.'));
    let version = schema.and_then(|(major, minor)| Some((major.parse::<u32>().ok()?, minor.parse::<u32>().ok()?)));
    if version.is_some_and(|version| version < (3, 7)) { "Master" } else { "Promoted" }
}

/// The node that `resource` has to leave if it is moved without a target: the only one where it is `active`, or else
/// the only one where it is `promoted`, which is `None` for a resource without that role.
///
/// # Errors
/// There is no such node. The text tells the administrator what to do.
pub fn source_node<N: Copy>(resource: &str, active: &[N], promoted: Option<&[N]>) -> Result<N, NoSourceNode> {
    match (active, promoted) {
        ([node], _) | (_, Some([node])) => Ok(*node),
        _ => Err(NoSourceNode { resource: resource.into(), active: active.len(), promoted: promoted.map(<[N]>::len) }),
    }
}

/// A resource cannot be moved without a target, because it runs on no node or on several.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub struct NoSourceNode {
    /// The resource.
    pub resource: String,
    /// On how many nodes it is active.
    pub active: usize,
    /// On how many it is promoted, if it has that role.
    pub promoted: Option<usize>,
}

impl fmt::Display for NoSourceNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NoSourceNode { resource, active, promoted } = self;
        let refusal = format!("Resource '{resource}' not moved: active in {active} locations");
        let advice = format!("To prevent '{resource}' from running on a specific location, specify a node.");
        match promoted {
            None => write!(f, "{refusal}.\n{advice}"),
            Some(promoted) => write!(
                f,
                "{refusal} (promoted in {promoted}).\n{advice}To prevent '{resource}' from being promoted at a \
                 specific location, specify a node and the --promoted option."
            ),
        }
    }
}

/// The moves and bans in a CIB.
pub fn given(cib: &Document) -> impl Iterator<Item = MoveRequest<'_>> {
    locations(cib).filter_map(|constraint| {
        let parts = || cib.children_named(constraint, "rule").flat_map(|rule| cib.children(rule));
        let by_rule = || cib.attr(parts().find(|&part| cib.attr(part, "attribute") == Some("#uname"))?, "value");
        let (id, resource) = (cib.id(constraint)?, cib.attr(constraint, "rsc")?);
        let banned = id.strip_prefix(&format!("cli-ban-{resource}-on-"));
        let named = cib.attr(constraint, "node").or_else(by_rule);
        // The id lacks some characters of a name, such as the colons of an address.
        let exact = named.filter(|node| MoveRequest::ban(resource, node).id() == id);
        let request = MoveRequest {
            resource,
            node: exact.or(banned).or(named).unwrap_or_default(),
            ban: banned.is_some(),
            promoted: matches!(cib.attr(constraint, "role"), Some("Promoted" | "Master")),
            end: parts()
                .filter(|&part| cib.id(part).is_some_and(|id| id.contains("-lifetime")))
                .find_map(|date| cib.attr(date, "end")),
        };
        (request.id() == id).then_some(request)
    })
}

/// The moves and bans that expired before `now` [TR-7.8].
pub fn expired<'d>(cib: &'d Document, now: &DateTime) -> Vec<MoveRequest<'d>> {
    given(cib)
        .filter(|request| request.end.is_some_and(|end| DateTime::parse(end, now).is_ok_and(|end| end < *now)))
        .collect()
}

/// The ids of the constraints that undoing the moves of a resource removes: those for one node, or all [TR-7.7]. The
/// ids decide, because a constraint keeps its id when its resource is put into a group or clone.
#[must_use]
pub fn to_clear(cib: &Document, resource: &str, node: Option<&str>) -> Vec<String> {
    let (prefer, ban) = (MoveRequest::prefer(resource, "").id(), MoveRequest::ban(resource, "").id());
    let requests: Vec<MoveRequest<'_>> = given(cib).collect();
    let is_meant = |id: &&str| match (requests.iter().find(|request| request.id() == *id), node) {
        (Some(request), _) => request.resource == resource && node.is_none_or(|node| node == request.node),
        (None, Some(node)) => id.strip_prefix(&ban) == Some(node),
        (None, None) => true,
    };
    let ids = locations(cib).filter_map(|constraint| cib.id(constraint));
    ids.filter(|id| *id == prefer || id.starts_with(&ban)).filter(is_meant).map(str::to_owned).collect()
}

/// Removes the location constraints with these ids.
pub fn remove(cib: &mut Document, ids: &[String]) {
    let meant: Vec<XmlNode> = locations(cib).filter(|&it| ids.iter().any(|id| cib.id(it) == Some(id))).collect();
    meant.into_iter().for_each(|constraint| cib.remove(constraint));
}

fn locations(cib: &Document) -> impl Iterator<Item = XmlNode> {
    let section = cib.path(cib.root(), &["configuration", "constraints"]);
    section.into_iter().flat_map(|section| cib.children_named(section, "rsc_location"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::empty;
    use crate::xml::Style;

    fn written(request: &MoveRequest<'_>) -> String {
        let mut cib = empty(None, 1);
        request.give(&mut cib);
        cib.write_node(locations(&cib).next().unwrap(), Style::PacemakerCompact)
    }

    #[test]
    fn orders_become_constraints() {
        let request = MoveRequest { resource: "web", node: "n1", ban: true, promoted: false, end: None };
        let ban = r#"<rsc_location id="cli-ban-web-on-n1" rsc="web" role="Started" node="n1" score="-INFINITY"/>"#;
        assert_eq!(written(&request), ban);
        let prefer = MoveRequest { ban: false, promoted: true, end: Some("2030-01-01 00:00:00Z"), ..request };
        let prefer = written(&prefer);
        assert!(prefer.starts_with(concat!(
            r#"<rsc_location id="cli-prefer-web" rsc="web" role="Promoted">"#,
            r#"<rule id="cli-prefer-rule-web" score="INFINITY" boolean-op="and">"#
        )));
        assert!(prefer.contains(
            r#"<date_expression id="cli-prefer-lifetime-end-web" operation="lt" end="2030-01-01 00:00:00Z"/>"#
        ));
    }

    #[test]
    fn orders_of_a_node_are_found_again() {
        let mut cib = empty(None, 1);
        MoveRequest::ban("web", "n1").give(&mut cib);
        MoveRequest::ban("web", "n1").until(Some("2001-01-01")).give(&mut cib);
        MoveRequest::prefer("web", "n2").until(Some("2001-01-01 00:00:00Z")).give(&mut cib);
        MoveRequest::ban("web", "n2").give(&mut cib);
        MoveRequest::ban("web-on-call", "n2").give(&mut cib);
        assert_eq!(to_clear(&cib, "web", Some("n1")), ["cli-ban-web-on-n1"]);
        assert_eq!(to_clear(&cib, "web", Some("n2")), ["cli-prefer-web", "cli-ban-web-on-n2"]);
        assert_eq!(to_clear(&cib, "web", None).len(), 3);
        let over = expired(&cib, &DateTime::from_epoch(1_700_000_000, 0));
        assert_eq!(over.iter().map(MoveRequest::id).collect::<Vec<_>>(), ["cli-ban-web-on-n1", "cli-prefer-web"]);
    }
}
