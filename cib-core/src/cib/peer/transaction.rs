//! Transactions [CB-19].

use super::perform::change;
use super::work::{Count, Work, is_same};
use crate::acl::{Acl, Mode, Permissions};
use crate::cib::operations::Done;
use crate::cib::perform::commit;
use crate::cib::section::Section;
use crate::cib::{Code, Request};
use crate::xml::Document;

/// Each member is judged by the ACL that it finds, is validated, and raises the version. The transaction then raises it
/// once more, by a comparison.
pub(super) fn run(work: &mut Work<'_>, valid: &mut bool, summed: bool, request: &Request) -> Done {
    let configuration = |doc: &Document| doc.child(doc.root(), "configuration").unwrap_or(doc.root());
    let (before, mut count) = (work.doc().fragment(configuration(work.doc())), Count::Nothing);
    let (permissions, mut documents) = (work.editor.permissions.take(), Vec::new());
    if let Some(members) = &request.input {
        let whole = members.children(members.root()).filter_map(|n| members.path(n, &["cib_calldata", "cib"]));
        documents.extend(whole.map(|n| members.fragment(n)));
    }
    commit(request, |member| {
        if has_ambiguous_section(member, &documents) {
            return Err(Code::Einval.into());
        }
        let acl = Acl::replicated(work.doc(), request.user.as_deref(), &request.groups);
        work.editor.permissions = acl.as_ref().map(|acl| Permissions::of(acl, work.doc()));
        change(work, valid, summed, member, acl.as_ref())?;
        count = count.max(core::mem::replace(&mut work.count, Count::Nothing));
        Ok(())
    })?;
    work.editor.permissions = permissions;
    let (doc, root) = (work.doc(), work.doc().root());
    work.count = match is_same(&before, before.root(), doc, configuration(doc)) {
        true if count == Count::Nothing && is_same(doc, root, doc, root) => Count::Nothing,
        true => Count::Update,
        false => Count::Epoch,
    };
    // The comparison takes the new version for a change by the user.
    if count != Count::Nothing {
        work.may(root, Mode::Write);
    }
    Ok(())
}

/// Whether a member names a section of its document that several `documents` of its transaction have.
fn has_ambiguous_section(member: &Request, documents: &[Document]) -> bool {
    let has_section = |doc: &&Document| Section::named(member.section.as_deref()).find(doc).is_some();
    member.section.is_some()
        && member.input.as_ref().is_some_and(|input| input.name(input.root()) == "cib")
        && documents.iter().filter(has_section).nth(1).is_some()
}
