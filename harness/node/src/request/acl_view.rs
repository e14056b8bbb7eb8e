//! ACL views of a node's state, and filters that keep requests from revealing more ([CB-13]).

use crate::Caller;
use cib_core::acl::Acl;
use cib_core::cib::{CallOptions, Code, Operation, Request as CibRequest};
use cib_core::xml::{Document, Found, XmlNode};
use std::collections::BTreeSet;

/// An ACL view: what a user may see. The ACLs of the configuration also apply to state outside the CIB.
#[derive(Debug)]
pub struct AclView<'a> {
    doc: &'a Document,
    seen: Seen,
}

#[derive(Debug)]
enum Seen {
    All,
    /// A copy of the CIB without the hidden elements. The others keep their place in the document's table.
    Some(Box<Document>),
    Nothing,
}

impl<'a> AclView<'a> {
    pub(crate) fn of(doc: &'a Document, caller: &Caller) -> AclView<'a> {
        let seen = match Acl::for_user(doc, caller.user.as_deref(), &caller.groups) {
            None => Seen::All,
            Some(acl) => acl.filter(doc).map_or(Seen::Nothing, |seen| Seen::Some(Box::new(seen))),
        };
        AclView { doc, seen }
    }

    /// Whether nothing is hidden.
    pub fn shows_all(&self) -> bool {
        matches!(self.seen, Seen::All)
    }

    /// Whether the user may see a transient attribute of a node, that is, read it in the status section.
    pub fn shows_attribute(&self, name: &str, node: &str) -> bool {
        let is_it = |&n: &XmlNode| self.doc.name(n) == "nvpair" && self.doc.attr(n, "name") == Some(name);
        let stands = |state| self.doc.descendants(state).filter(is_it).any(|n| self.shows(n));
        matches!(self.seen, Seen::All) || self.state_of(node).is_some_and(stands)
    }

    /// Whether the user may see fencing operations on a node, that is, read the node's state.
    pub fn shows_fencing(&self, target: &str) -> bool {
        self.shows(self.state_of(target).unwrap_or(self.doc.root()))
    }

    fn state_of(&self, node: &str) -> Option<XmlNode> {
        let status = self.doc.child(self.doc.root(), "status")?;
        let is_it = |&n: &XmlNode| self.doc.attr(n, "uname").is_some_and(|name| name.eq_ignore_ascii_case(node));
        self.doc.children_named(status, "node_state").find(is_it)
    }

    /// Whether the user may see an element with its attributes.
    fn shows(&self, n: XmlNode) -> bool {
        match &self.seen {
            Seen::All => true,
            Seen::Some(seen) => seen.is_alive(n) && seen.attr_count(n) == self.doc.attr_count(n),
            Seen::Nothing => false,
        }
    }

    /// Limits a change of the CIB to what the user may see. Otherwise a user without any right to write could guess at
    /// hidden text, and the answer would say whether the guess was right.
    ///
    /// # Errors
    /// The change would write something hidden, whether or not that makes a difference.
    pub(crate) fn restrict(&self, mut request: CibRequest) -> Result<CibRequest, Code> {
        if matches!(self.seen, Seen::All) || !request.operation.modifies() {
            return Ok(request);
        }
        if request.operation == Operation::Commit {
            request.input = request.input.as_ref().map(|members| self.restrict_members(members)).transpose()?;
            return Ok(request);
        }
        if request.input.as_ref().is_some_and(|input| self.writes_hidden(input)) {
            return Err(Code::Eacces);
        }
        if request.options.has(CallOptions::XPATH)
            && let Some(xpath) = &request.section
        {
            let Seen::Some(seen) = &self.seen else { return Err(Code::Eacces) };
            let visible = places(seen, xpath);
            if visible != places(self.doc, xpath) {
                let paths: Vec<String> = visible.iter().map(|place| path(seen, place)).collect();
                request.section = Some(if paths.is_empty() { "/nothing".to_owned() } else { paths.join(" | ") });
            }
        }
        Ok(request)
    }

    fn restrict_members(&self, members: &Document) -> Result<Document, Code> {
        let mut blinded = Document::new(members.name(members.root()));
        let root = blinded.root();
        for member in members.children_named(members.root(), "cib_command") {
            let message = self.restrict(CibRequest::from_message(members, member)?)?.to_message();
            blinded.copy(root, &message, message.root());
        }
        Ok(blinded)
    }

    /// Whether an input or a patch names a hidden element and says more about it than that it exists.
    fn writes_hidden(&self, input: &Document) -> bool {
        let elements = self.doc.descendants(self.doc.root()).filter(|&n| !self.shows(n));
        let hidden: BTreeSet<(&str, &str)> =
            elements.filter_map(|n| Some((self.doc.name(n), self.doc.id(n)?))).collect();
        let is_hidden = |n: XmlNode| match input.attr(n, "path").filter(|_| input.name(n) == "change") {
            Some(path) => {
                input.attr(n, "operation") != Some("create") && last(path).is_some_and(|it| hidden.contains(&it))
            }
            None => input.attr_count(n) > 1 && input.id(n).is_some_and(|id| hidden.contains(&(input.name(n), id))),
        };
        std::iter::once(input.root()).chain(input.descendants(input.root())).any(is_hidden)
    }
}

/// Name and id of the element at the end of a patch's path.
fn last(path: &str) -> Option<(&str, &str)> {
    let (name, id) = path.rsplit_once('/')?.1.split_once("[@id='")?;
    Some((name, id.strip_suffix("']")?))
}

/// The elements, and attributes of elements, that an XPath finds.
fn places(doc: &Document, xpath: &str) -> Vec<(XmlNode, Option<String>)> {
    let place = |found: Found<'_>| match found {
        Found::Document => (doc.root(), None),
        Found::Node(n) => (n, None),
        Found::Attribute { element, name, .. } => (element, Some(name.to_owned())),
    };
    doc.select_or_empty(xpath).into_iter().map(place).collect()
}

/// A path to exactly one place, as far as names and ids tell places apart.
fn path(doc: &Document, (n, attribute): &(XmlNode, Option<String>)) -> String {
    let element = if doc.is_element(*n) { Some(*n) } else { doc.parent(*n) };
    let step = |n: XmlNode| match doc.id(n).filter(|id| !id.contains('\'')) {
        Some(id) => format!("/{}[@id='{id}']", doc.name(n)),
        None => format!("/{}", doc.name(n)),
    };
    let mut steps: Vec<String> = std::iter::successors(element, |&n| doc.parent(n)).map(step).collect();
    steps.reverse();
    steps.concat() + &attribute.as_ref().map_or(String::new(), |name| format!("/@{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = r#"<cib epoch="1"><configuration><crm_config><cluster_property_set id="o"><nvpair id="e"
        name="enable-acl" value="true"/>
        </cluster_property_set></crm_config><resources><primitive id="db" type="x"><instance_attributes id="i"><nvpair
            id="p" name="password" value="SECRET"/>
        <nvpair id="q" name="port" value="5"/></instance_attributes></primitive></resources>
        <acls><acl_target id="reader"><role id="r"/></acl_target><acl_role id="r"><acl_permission id="a" kind="read"
            xpath="/cib"/>
        <acl_permission id="b" kind="deny" xpath="//nvpair[@name='password']"/></acl_role></acls></configuration>
        <status><node_state id="1" uname="n1"><transient_attributes id="1"><instance_attributes id="s"><nvpair id="s1"
            name="password" value="X"/>
        <nvpair id="s2" name="load"
            value="5"/></instance_attributes></transient_attributes></node_state></status></cib>"#;

    fn caller(user: &str) -> Caller {
        Caller { user: Some(user.to_owned()), groups: Vec::new() }
    }

    #[test]
    fn the_rules_decide_about_attributes_and_fencing_too() {
        let doc = Document::parse(CIB).unwrap();
        let shown = |user| {
            let view = AclView::of(&doc, &caller(user));
            let attributes = ["password", "load", "other"].map(|name| view.shows_attribute(name, "N1"));
            (attributes, view.shows_fencing("n1"), view.shows_fencing("gone"))
        };
        assert_eq!(shown("root"), ([true; 3], true, true));
        assert_eq!(shown("reader"), ([false, true, false], true, true));
        assert_eq!(shown("nobody"), ([false; 3], false, false));
    }

    #[test]
    fn no_answer_depends_on_hidden_text() {
        let doc = Document::parse(CIB).unwrap();
        let view = AclView::of(&doc, &caller("reader"));
        let asked = |operation, xpath: &str| {
            let request = view.restrict(CibRequest::new(operation).xpath(xpath)).unwrap();
            request.section.unwrap()
        };
        for letter in ["S", "X"] {
            let guess = format!("//nvpair[@id='q' or starts-with(@value,'{letter}') and @id='p']");
            let found = view.doc.select_or_empty(&asked(Operation::Delete, &guess)).len();
            assert_eq!(found, 1, "the one that may be seen");
            assert!(
                doc.select_or_empty(&asked(
                    Operation::Delete,
                    &format!("//nvpair[starts-with(@value,'{letter}') and @id='p']")
                ))
                .is_empty()
            );
        }
        assert_eq!(asked(Operation::Delete, "//nvpair[@id='q']"), "//nvpair[@id='q']");
        for value in ["SECRET", "wrong"] {
            let input = Document::parse(&format!("<nvpair id='p' value='{value}'/>")).unwrap();
            let change = format!(
                "<diff format='2'><change operation='modify' \
                 path=\"/cib/configuration/resources/primitive[@id='db']/instance_attributes[@id='i']\
                 /nvpair[@id='p']\">\
                 <change-list><change-attr \
                 name='value' operation='set' value='{value}'/></change-list></change></diff>"
            );
            let patch = Document::parse(&change).unwrap();
            assert_eq!(view.restrict(CibRequest::new(Operation::Modify).input(input)).err(), Some(Code::Eacces));
            assert_eq!(view.restrict(CibRequest::new(Operation::Patch).input(patch)).err(), Some(Code::Eacces));
        }
    }
}
