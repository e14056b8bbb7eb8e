//! Reads the rules of a user, and finds those that cannot be understood [CB-13.2, CB-13.6].

use super::{Acl, Kind, UNKNOWN_GROUPS};
use crate::xml::{Document, XPath, XPathError, XmlNode};

/// One rule of a user.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) kind: Kind,
    xpath: Option<XPath>,
    /// What it covers if the path is missing or cannot be evaluated.
    otherwise: Cover,
}

#[derive(Clone, Debug)]
enum Cover {
    Nothing,
    /// The path without its predicates.
    Wider(XPath),
    Everything,
}

/// A setting of access control that cannot be understood.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unreadable {
    /// The id of its element.
    pub id: String,
    /// What is wrong, and what to do.
    pub problem: String,
    /// What applies instead.
    pub effect: &'static str,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("the kind of this permission is not read, write or deny. Choose one of them")]
    Kind,
    #[error("this permission names no xpath, object-type or reference. Add one")]
    NoPath,
    #[error("the XPath of this permission cannot be used ({0}). Correct it, or split it into several permissions")]
    Path(#[from] XPathError),
}

impl Rule {
    const DENY_ALL: Rule = Rule { kind: Kind::Deny, xpath: None, otherwise: Cover::Everything };

    /// A permission as every release and Pacemaker's protocol read it: one that cannot be understood matches nothing.
    fn replicated(doc: &Document, n: XmlNode) -> Option<Rule> {
        let (kind, path) = (kind(doc, n)?, path(doc, n)?);
        Some(Rule { kind, xpath: XPath::parse(&path).ok(), otherwise: Cover::Nothing })
    }

    /// A permission that cannot be understood grants nothing, and denies all that it may cover.
    fn strict(doc: &Document, n: XmlNode) -> Rule {
        let (kind, path) = (kind(doc, n).unwrap_or(Kind::Deny), path(doc, n));
        let wider = || XPath::parse_for_acl(&without_predicates(path.as_deref()?)?).ok();
        let otherwise =
            if kind == Kind::Deny { wider().map_or(Cover::Everything, Cover::Wider) } else { Cover::Nothing };
        Rule { kind, xpath: path.and_then(|path| parse(kind, &path).ok()), otherwise }
    }

    fn matches(xpath: &XPath, doc: &Document) -> Option<Vec<XmlNode>> {
        Some(xpath.select(doc).ok()?.into_iter().filter_map(|it| it.nearest_element(doc)).collect())
    }

    /// The elements that the rule marks: matched ones, and those of matched attributes, texts and comments.
    pub(crate) fn elements(&self, doc: &Document) -> Vec<XmlNode> {
        let everything = || core::iter::once(doc.root()).chain(doc.descendants(doc.root())).collect();
        self.xpath.as_ref().and_then(|xpath| Rule::matches(xpath, doc)).unwrap_or_else(|| match &self.otherwise {
            Cover::Nothing => Vec::new(),
            Cover::Wider(xpath) => Rule::matches(xpath, doc).unwrap_or_else(everything),
            Cover::Everything => everything(),
        })
    }

    pub(super) fn can_be_evaluated(&self, doc: &Document) -> bool {
        self.xpath.as_ref().is_some_and(|xpath| xpath.select(doc).is_ok())
    }
}

fn parse(kind: Kind, path: &str) -> Result<XPath, XPathError> {
    // Every copy checks a write again, so a right to write has their limits.
    if kind == Kind::Write {
        XPath::parse(path)?;
    }
    XPath::parse_for_acl(path)
}

fn kind(doc: &Document, n: XmlNode) -> Option<Kind> {
    match doc.attr(n, "kind")? {
        "read" => Some(Kind::Read),
        "write" => Some(Kind::Write),
        "deny" => Some(Kind::Deny),
        _ => None,
    }
}

fn path(doc: &Document, n: XmlNode) -> Option<String> {
    let given = |name| doc.attr(n, name).filter(|v| !v.is_empty());
    let (tag, reference, attribute) = (given("object-type"), given("reference"), given("attribute"));
    match (given("xpath"), tag, reference) {
        (Some(xpath), _, _) => Some(xpath.to_owned()),
        (None, None, None) => None,
        (None, tag, reference) => {
            let condition = match (reference, attribute) {
                (Some(id), Some(attribute)) => format!("[@id='{id}' and @{attribute}]"),
                (Some(id), None) => format!("[@id='{id}']"),
                (None, Some(attribute)) => format!("[@{attribute}]"),
                (None, None) => String::new(),
            };
            Some(format!("//{}{condition}", tag.unwrap_or("*")))
        }
    }
}

/// A path that matches at least what this one does. `None` if its brackets or quotes are not balanced.
fn without_predicates(path: &str) -> Option<String> {
    let (mut rest, mut depth, mut quote) = (String::new(), 0_usize, None);
    for c in path.chars() {
        let was_outside = depth == 0;
        match (quote, c) {
            (Some(open), _) => quote = Some(open).filter(|&open| open != c),
            (None, '\'' | '"') => quote = Some(c),
            (None, '[') => depth += 1,
            (None, ']') => depth = depth.checked_sub(1)?,
            _ => {}
        }
        rest.extend((was_outside && depth == 0).then_some(c));
    }
    (depth == 0 && quote.is_none()).then_some(rest)
}

fn subjects(doc: &Document) -> impl Iterator<Item = (XmlNode, &str)> {
    let name = |n| doc.attr(n, "name").filter(|name| !name.is_empty()).or(doc.id(n)).unwrap_or_default();
    let all = doc.only("acls").into_iter().flat_map(|acls| doc.children(acls));
    all.filter(|&n| matches!(doc.name(n), "acl_target" | "acl_group")).map(move |n| (n, name(n)))
}

/// The permissions of a user or group. An error is a reference to a role that does not exist.
fn permissions(doc: &Document, subject: XmlNode) -> Vec<Result<XmlNode, XmlNode>> {
    let mut found = Vec::new();
    for child in doc.children(subject) {
        let mut roles = doc.parent(subject).into_iter().flat_map(|acls| doc.children_named(acls, "acl_role"));
        match doc.name(child) {
            "role" => match roles.find(|&role| doc.id(role) == doc.id(child)) {
                Some(role) => found.extend(doc.children_named(role, "acl_permission").map(Ok)),
                None => found.push(Err(child)),
            },
            "acl_permission" => found.push(Ok(child)),
            _ => {}
        }
    }
    found
}

fn names(doc: &Document, (subject, name): (XmlNode, &str), user: &str, groups: &[String]) -> bool {
    if doc.name(subject) == "acl_target" { name == user } else { groups.iter().any(|group| group == name) }
}

pub(super) fn replicated(doc: &Document, user: &str, groups: &[String]) -> Acl {
    let own = subjects(doc).filter(|&subject| names(doc, subject, user, groups));
    let all = own.flat_map(|(subject, _)| permissions(doc, subject)).flatten();
    Acl { rules: all.filter_map(|n| Rule::replicated(doc, n)).collect(), is_stricter: false }
}

pub(super) fn strict(doc: &Document, user: &str, groups: &[String]) -> Acl {
    // Messages separate groups by blanks, so a name with a blank arrives in parts.
    let listed = format!(" {} ", groups.join(" "));
    let may_be_member = |name: &str| [name, UNKNOWN_GROUPS].iter().any(|name| listed.contains(&format!(" {name} ")));
    let mut acl = Acl { rules: Vec::new(), is_stricter: groups.iter().any(|it| it.contains(char::is_whitespace)) };
    for (subject, name) in subjects(doc) {
        let is_named = names(doc, (subject, name), user, groups);
        if !is_named && !(doc.name(subject) == "acl_group" && may_be_member(name)) {
            continue;
        }
        for permission in permissions(doc, subject) {
            let replicated = permission.ok().and_then(|n| Rule::replicated(doc, n));
            acl.is_stricter |= !is_named || replicated.is_none_or(|rule| rule.xpath.is_none());
            let rule = permission.map_or(Rule::DENY_ALL, |n| Rule::strict(doc, n));
            acl.rules.extend(Some(rule).filter(|rule| is_named || rule.kind == Kind::Deny));
        }
    }
    acl
}

fn check(doc: &Document, n: XmlNode) -> Result<(), Problem> {
    parse(kind(doc, n).ok_or(Problem::Kind)?, &path(doc, n).ok_or(Problem::NoPath)?)?.select(doc)?;
    Ok(())
}

pub(super) fn unreadable(doc: &Document) -> Vec<Unreadable> {
    let Some(acls) = doc.path(doc.root(), &["configuration", "acls"]) else { return Vec::new() };
    let id = |n| doc.id(n).unwrap_or_default().to_owned();
    let broken = doc.descendants(acls).filter(|&n| doc.name(n) == "acl_permission").filter_map(|n| {
        let problem = check(doc, n).err()?.to_string();
        let effect = match Rule::strict(doc, n).otherwise {
            Cover::Nothing => "it grants nothing",
            Cover::Wider(_) => "its users are denied all that it may cover",
            Cover::Everything => "its users are denied everything",
        };
        Some(Unreadable { id: id(n), problem, effect })
    });
    let missing = subjects(doc).flat_map(|(subject, _)| {
        permissions(doc, subject).into_iter().filter_map(Result::err).map(move |role| Unreadable {
            id: id(subject),
            problem: format!("its role {} does not exist. Define the role, or remove it here", id(role)),
            effect: "its users are denied everything",
        })
    });
    broken.chain(missing).collect()
}
