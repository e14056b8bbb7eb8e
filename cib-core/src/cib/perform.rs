//! The steps that are common to all operations [CB-6.2].

use super::editor::Editor;
use super::operations::{self, Done};
use super::request::{CallOptions, Operation, Request};
use super::{Cib, Code, Version, parse_int, query};
use crate::acl::{Acl, Permissions};
use crate::patch::{Patch, versions};
use crate::schema;
use crate::xml::Document;

/// The feature set of this implementation, as clusters of its kind write it into the root.
pub const FEATURE_SET: &str = "3.20.5";

/// Who holds the document.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Holder {
    /// A member of the cluster: changes are tracked, and documents of newer clusters refused.
    Member,
    /// A member in a partition without quorum. Its epoch never rises, so that its copy cannot win over changes that the
    /// partition with quorum has acknowledged. Otherwise as [`Holder::Member`].
    Minority,
    /// A tool that works on a file. It neither tracks changes nor refuses documents of newer clusters. No other copy
    /// has to agree, so an ACL that cannot be understood denies.
    File,
}

/// The changes for which a patch set is made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PatchScope {
    Everything,
    /// All except those that only record operations of nodes other than the one with this id.
    ExceptOtherHistories(u32),
}

/// The result of an operation.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Outcome {
    /// Whether the request succeeded.
    pub result: Result<(), Code>,
    /// What a query found. Some failures have an output as well.
    pub output: Option<Document>,
    /// What changed.
    pub patch: Option<Patch>,
    /// Whether anything was written, even if the new content equals the old.
    pub changed: bool,
    /// Whether something below `configuration` was written.
    pub configuration: bool,
}

impl Holder {
    fn is_member(self) -> bool {
        self != Holder::File
    }
}

impl Outcome {
    pub(super) fn failure(code: Code, output: Option<Document>) -> Outcome {
        Outcome { result: Err(code), output, patch: None, changed: false, configuration: false }
    }
}

/// Executes a request on a document. After a failure the document is as before.
///
/// A document that is known to follow its schema is not validated again as long as only the status changes.
pub(super) fn perform(cib: &mut Cib, request: &Request, holder: Holder, scope: PatchScope) -> Outcome {
    let Cib { doc, valid, index, version, digest, peer_digest, summed } = cib;
    if !request.operation.modifies() {
        return read_only(doc, request);
    }
    version.take();
    digest.take();
    peer_digest.take();
    *summed = false;
    let rules = if holder.is_member() { Acl::replicated } else { Acl::for_user };
    let acl = rules(doc, request.user.as_deref(), &request.groups);
    let permissions = acl.as_ref().map(|acl| Permissions::of(acl, doc));
    doc.checkpoint();
    let mut still_valid = *valid;
    let editor = Editor::new(doc, index, permissions);
    let outcome = change(editor, &mut still_valid, request, (holder, scope), acl.as_ref());
    let dry = request.options.has(CallOptions::DRY_RUN);
    if outcome.result.is_ok() && !dry {
        doc.commit();
        *valid = still_valid;
    } else {
        doc.rollback();
        index.clear();
    }
    match (&acl, outcome.output) {
        (Some(acl), Some(output)) if outcome.result.is_err() => {
            Outcome { output: acl.filter(&output), ..Outcome { output: None, ..outcome } }
        }
        (_, output) => Outcome { output, ..Outcome { output: None, ..outcome } },
    }
}

pub(super) fn read_only(doc: &Document, request: &Request) -> Outcome {
    let result = match request.operation {
        Operation::Query => match Acl::for_user(doc, request.user.as_deref(), &request.groups) {
            None => query::query(doc, request).map(Some),
            Some(acl) => match acl.filter(doc) {
                None => Err(Code::Eacces),
                Some(filtered) => query::query(&filtered, request).map(Some),
            },
        },
        Operation::Noop => Ok(None),
        _ => Err(Code::Eopnotsupp),
    };
    match result {
        Ok(output) => Outcome { result: Ok(()), output, patch: None, changed: false, configuration: false },
        Err(code) => Outcome::failure(code, None),
    }
}

fn change(
    mut editor: Editor<'_>,
    valid: &mut bool,
    request: &Request,
    (holder, scope): (Holder, PatchScope),
    acl: Option<&Acl>,
) -> Outcome {
    let source = versions(editor.doc);
    let before = Version::of(editor.doc, editor.doc.root(), 0);
    if let Err(failure) = run(&mut editor, request) {
        return Outcome::failure(failure.code, failure.output.map(|output| *output));
    }
    if editor.oversized {
        return Outcome::failure(Code::Einval, None);
    }
    let creations = |acl: &Acl| Permissions::of(acl, editor.doc).allow_creations(editor.doc, &editor.changes);
    if editor.denied || acl.is_some_and(|acl| !creations(acl)) {
        return Outcome::failure(Code::Eacces, None);
    }
    let root = editor.doc.root();
    if holder.is_member() && is_newer(editor.doc.attr(root, "crm_feature_set").unwrap_or_default(), FEATURE_SET) {
        return Outcome::failure(Code::Eprotonosupport, None);
    }
    let after = Version::of(editor.doc, root, 0);
    if after.admin_epoch < before.admin_epoch || (after.admin_epoch == before.admin_epoch && after.epoch < before.epoch)
    {
        return Outcome::failure(Code::OldData, None);
    }
    *valid &= !editor.beyond_status;
    if !editor.changed {
        let patch = editor.changes.patch(&source, editor.doc);
        return Outcome { result: Ok(()), output: None, patch, changed: false, configuration: false };
    }
    let is_described = match scope {
        PatchScope::Everything => true,
        PatchScope::ExceptOtherHistories(node) => !editor.only_updates_other_histories(node),
    };
    if !request.final_versions {
        number(&mut editor, holder);
    }
    let Editor { doc, changes, configuration, .. } = editor;
    let patch = if is_described { changes.patch(&source, doc) } else { None };
    if let Err(code) = finish(doc, valid, request, holder, configuration) {
        return Outcome::failure(code, None);
    }
    Outcome { result: Ok(()), output: None, patch, changed: true, configuration }
}

/// Version management.
fn number(editor: &mut Editor<'_>, holder: Holder) {
    let root = editor.doc.root();
    let field = |name| editor.doc.attr(root, name).and_then(parse_int);
    let (epoch, num_updates) = (field("epoch").unwrap_or(0), field("num_updates").unwrap_or(-1));
    if editor.configuration && holder != Holder::Minority {
        editor.set_version("num_updates", 0);
        editor.set_version("epoch", epoch.saturating_add(1));
    } else {
        editor.set_version("num_updates", num_updates.saturating_add(1));
    }
}

/// Tracking and validation, which are not part of the patch set.
fn finish(
    doc: &mut Document,
    valid: &mut bool,
    request: &Request,
    holder: Holder,
    configuration: bool,
) -> Result<(), Code> {
    if configuration && holder.is_member() && !request.options.has(CallOptions::NO_TRACKING) {
        track(doc, request)?;
    }
    if *valid || request.section.as_deref().is_some_and(|s| s.eq_ignore_ascii_case("status")) {
        return Ok(());
    }
    schema::validate(doc).map_err(|_| Code::SchemaValidation)?;
    *valid = true;
    Ok(())
}

pub(super) fn track(doc: &mut Document, request: &Request) -> Result<(), Code> {
    let root = doc.root();
    let Some(schema) = doc.attr(root, "validate-with") else { return Err(Code::CibCorrupt) };
    let keeps_origin = schema::index(schema) >= schema::index("pacemaker-1.2");
    if let Some(now) = &request.written {
        set_last_written(doc, now);
    }
    if keeps_origin {
        let tracked =
            [("update-origin", &request.origin), ("update-client", &request.client), ("update-user", &request.user)];
        for (name, value) in tracked {
            match value {
                Some(value) => doc.set_attr(root, name, value),
                None => doc.remove_attr(root, name),
            }
        }
    }
    Ok(())
}

/// A node's own first changes have no time. It still goes before `update-origin`, where Pacemaker has it: Performance
/// Co-Pilot finds it by its position.
fn set_last_written(doc: &mut Document, now: &str) {
    let root = doc.root();
    let mut following = Vec::new();
    if doc.attr(root, "cib-last-written").is_none() {
        let attributes = doc.attrs(root).skip_while(|&(name, _)| name != "update-origin");
        following.extend(attributes.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }
    doc.set_attr(root, "cib-last-written", now);
    for (name, value) in following {
        doc.remove_attr(root, &name);
        doc.set_attr(root, &name, &value);
    }
}

pub(super) fn is_newer(theirs: &str, ours: &str) -> bool {
    let numbers = |text: &str| text.split('.').map(|f| f.parse::<u32>().unwrap_or(0)).collect::<Vec<u32>>();
    theirs != ours && numbers(theirs) > numbers(ours)
}

fn run(editor: &mut Editor<'_>, request: &Request) -> Done {
    #[cfg(test)]
    if request.client.as_deref() == Some(tests::PANICKING_CLIENT) {
        editor.append(editor.doc.root(), "half");
        panic!("half a change");
    }
    match request.operation {
        Operation::Create => operations::create(editor, request),
        Operation::Modify => operations::modify(editor, request),
        Operation::Replace => operations::replace(editor, request),
        Operation::Delete => operations::delete(editor, request),
        Operation::Erase => operations::erase(editor),
        Operation::Bump => operations::bump(editor),
        Operation::Patch => operations::patch(editor, request),
        Operation::Upgrade => operations::upgrade(editor, request),
        Operation::Commit => commit(request, |member| run(editor, member)),
        Operation::AbsoluteDelete => Err(Code::Einval.into()),
        _ => Ok(()),
    }
}

/// Executes the members of a transaction on one working copy; the first failure is the result of all [CB-6.9].
pub(super) fn commit(request: &Request, mut run: impl FnMut(&Request) -> Done) -> Done {
    let transaction = request.input.as_ref().ok_or(Code::NoTransaction)?;
    for member in transaction.children_named(transaction.root(), "cib_command") {
        let member = Request::from_message(transaction, member)?;
        if !member.operation.in_transactions() || member.host.is_some() {
            return Err(Code::Eopnotsupp.into());
        }
        run(&member)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The name of a client whose requests panic.
    pub(super) const PANICKING_CLIENT: &str = "mistaken";

    #[test]
    fn the_time_of_the_last_change_follows_the_version() {
        let mut doc = crate::cib::empty(None, 0);
        let mut request = Request::new(Operation::Bump).from("n1", "crmd");
        track(&mut doc, &request).unwrap();
        doc.set_attr(doc.root(), "have-quorum", "1");
        doc.set_attr(doc.root(), "dc-uuid", "1");
        let digest = crate::patch::digest::versioned(&doc);

        request.written = Some("Thu Jan  1 00:00:00 2026".to_owned());
        track(&mut doc, &request).unwrap();
        let names: Vec<&str> = doc.attrs(doc.root()).map(|(name, _)| name).skip(5).collect();
        assert_eq!(names, ["cib-last-written", "update-origin", "update-client", "have-quorum", "dc-uuid"]);
        assert_eq!(crate::patch::digest::versioned(&doc), digest, "the digest does not depend on where it stands");
    }

    #[test]
    fn a_panic_is_caught_and_rolled_back() {
        let mut cib = Cib::empty();
        let before = cib.write();
        let tags = Document::parse("<tag id='t'><obj_ref id='x'/></tag>").unwrap();
        let request = Request::new(Operation::Modify).section("tags").options(CallOptions::MAY_CREATE).input(tags);
        let mistaken = request.clone().from("n1", PANICKING_CLIENT);
        assert_eq!(cib.try_perform(&mistaken, Holder::Member).unwrap_err().to_string(), "half a change");
        assert_eq!(cib.write(), before);
        assert_eq!(cib.try_perform(&request, Holder::Member).unwrap().result, Ok(()));
    }

    #[test]
    fn what_a_schema_refuses_is_refused_after_changes_of_the_status_too() {
        let mut cib = Cib::empty();
        let mut merge = |xml: &str| {
            let request = Request::new(Operation::Modify).options(CallOptions::MAY_CREATE);
            cib.perform(&request.input(Document::parse(xml).unwrap()), Holder::Member).result
        };
        let refused = ["<cib a='1'/>", "<cib><a/></cib>", "<cib><configuration><a/></configuration></cib>"];
        for (i, wrong) in refused.into_iter().enumerate() {
            assert_eq!(merge(&format!("<cib><status><node_state id='{i}'/></status></cib>")), Ok(()));
            assert_eq!(merge(wrong), Err(Code::SchemaValidation), "{wrong}");
        }
    }

    /// The results are those of `cibadmin --modify` of Pacemaker 2.1.5.
    #[test]
    fn attributes_of_an_element_with_children_are_merged_once() {
        let mut cib = Cib::empty();
        let steps = [
            ("<a id='1' n='5'/>", "5"),
            ("<a id='1' n='n++'><b id='2'/></a>", "6"),
            ("<a id='1' n='1'><b id='2'/></a><a id='1' n='2'/>", "2"),
        ];
        for (content, value) in steps {
            let input = Document::parse(&format!("<status>{content}</status>")).unwrap();
            let request = Request::new(Operation::Modify).section("status").options(CallOptions::SCORE).input(input);
            assert_eq!(cib.perform(&request, Holder::Member).result, Ok(()));
            assert_eq!(cib.attr(cib.path(cib.root(), &["status", "a"]).unwrap(), "n"), Some(value), "{content}");
        }
    }

    #[test]
    fn a_document_stays_readable() {
        let mut cib = Cib::empty();
        let mut refused = 0;
        for i in 0..4 {
            let deep = format!("<a id='a{i}'>{}{}</a>", "<b>".repeat(100), "</b>".repeat(100));
            let deepest = cib.select_or_empty("//b[not(*)]").len();
            let request = Request::new(Operation::Create).input(Document::parse(&deep).unwrap());
            // Below the deepest element so far, if there is one.
            let parent = if deepest == 0 { "//status" } else { "//b[not(*)]" };
            let n = cib.select_or_empty(parent)[0].element().unwrap();
            let mut wrapper = cib.fragment(n);
            wrapper.copy(wrapper.root(), request.input.as_ref().unwrap(), request.input.as_ref().unwrap().root());
            let result =
                cib.perform(&Request::new(Operation::Replace).xpath(parent).input(wrapper), Holder::Member).result;
            refused += usize::from(result == Err(Code::Einval));
            assert!(Cib::parse_without_schema(&cib.write()).is_ok());
        }
        assert_eq!(refused, 2);
        for i in 0..3 {
            let wide: String = (0..600).map(|k| format!(" a{i}_{k}='1'")).collect();
            let input = Document::parse(&format!("<status{wide}/>")).unwrap();
            let result =
                cib.perform(&Request::new(Operation::Modify).section("status").input(input), Holder::Member).result;
            assert_eq!(result.is_ok(), i == 0);
        }
    }
}
