//! The steps that are common to all operations.

use std::borrow::Cow;

use super::sum::successor;
use super::work::{Count, Work};
use super::{KEEP_VERSION, Release, operations, refused, transaction};
use crate::acl::{Acl, Mode, Permissions};
use crate::cib::editor::Editor;
use crate::cib::operations::Done;
use crate::cib::perform::{read_only, track};
use crate::cib::{CallOptions, Cib, Code, Operation, Outcome, Request, Version};
use crate::patch::{self, versions};
use crate::schema;
use crate::xml::{Document, Kind};

pub(super) fn perform(release: Release, cib: &mut Cib, request: &Request) -> Outcome {
    let Cib { doc, valid, index, version, digest, peer_digest, summed } = cib;
    if !request.operation.modifies() {
        return read_only(doc, request);
    }
    let request = &*without_text(request);
    version.take();
    digest.take();
    peer_digest.take();
    let acl = Acl::replicated(doc, request.user.as_deref(), &request.groups);
    let permissions = acl.as_ref().map(|acl| Permissions::of(acl, doc));
    let source = versions(doc);
    doc.checkpoint();
    let mut work =
        Work { editor: Editor::new(doc, index, permissions), count: Count::Nothing, release, has_sums: false };
    work.editor.rewritten = Some(Vec::new());
    let mut still_valid = *valid;
    let (result, output) = match change(&mut work, &mut still_valid, *summed, request, acl.as_ref()) {
        Ok(()) => (Ok(()), None),
        Err(failure) => (Err(failure.code), failure.output.filter(|_| acl.is_none()).map(|output| *output)),
    };
    let dry = request.options.has(CallOptions::DRY_RUN);
    // The status is changed in place: what was done before a failure stays.
    let in_place = is_in_place(release, request) && !dry && !work.editor.oversized;
    let stays = result.is_ok() || (in_place && request.operation != Operation::Replace);
    let Editor { changes, configuration, .. } = work.editor;
    if let Some(acl) = acl.filter(|_| in_place && !stays && result == Err(Code::Eacces)) {
        index.clear();
        *summed = false;
        let patch = refused::keep_permitted(doc, &acl);
        return Outcome { result, output, changed: patch.is_some(), patch, configuration: false };
    }
    let patch = if stays { changes.patch(&source, doc) } else { None };
    if stays && !dry {
        doc.commit();
        (*valid, *summed) = (still_valid, result.is_ok());
    } else {
        doc.rollback();
        index.clear();
    }
    let changed = patch.is_some();
    // A replacement by something equal is not a change.
    let configuration = configuration
        && patch.as_ref().is_some_and(|patch| {
            patch.changes().any(|change| {
                change.path.starts_with("/cib/configuration")
                    || (change.path == "/cib" && change.operation == Some(patch::Operation::Create))
            })
        });
    Outcome { result, output, patch, changed, configuration }
}

fn without_text(request: &Request) -> Cow<'_, Request> {
    let has_text = |input: &Document| input.descendant_nodes(input.root()).any(|n| input.kind(n) == Kind::Text);
    let mut request = Cow::Borrowed(request);
    if request.input.as_ref().is_some_and(has_text) {
        request.to_mut().input.iter_mut().for_each(Document::drop_text);
    }
    request
}

/// Whether the request changes the document itself instead of a copy.
fn is_in_place(release: Release, request: &Request) -> bool {
    skips_validation(request) && (!release.is_version_3 || request.section.as_deref() == Some("status"))
}

fn skips_validation(request: &Request) -> bool {
    request.operation != Operation::Patch
        && request.section.as_deref().is_some_and(|section| section.eq_ignore_ascii_case("status"))
}

pub(super) fn change(
    work: &mut Work<'_>,
    valid: &mut bool,
    summed: bool,
    request: &Request,
    acl: Option<&Acl>,
) -> Done {
    let before = Version::of(work.doc(), work.doc().root(), 0);
    let present = work.doc().attr(work.doc().root(), "crm_feature_set").unwrap_or_default().to_owned();
    let done = match request.operation {
        Operation::Commit if work.release.has_transactions => transaction::run(work, valid, summed, request),
        _ => operations::run(work, request),
    };
    *valid &= !work.editor.beyond_status;
    if let Some(acl) = acl {
        check_permissions(&mut work.editor, acl);
    }
    done?;
    if work.editor.oversized {
        return Err(Code::Einval.into());
    }
    if work.editor.denied {
        return Err(Code::Eacces.into());
    }
    if !work.release.is_version_3 {
        work.expand_increments(!summed);
    }
    *valid &= !work.editor.beyond_status;
    let root = work.doc().root();
    if work.release.refuses(&present, work.doc().attr(root, "crm_feature_set").unwrap_or_default()) {
        return Err(Code::Eprotonosupport.into());
    }
    let after = Version::of(work.doc(), root, 0);
    let is_older = (after.admin_epoch, after.epoch) < (before.admin_epoch, before.epoch);
    if !request.final_versions && (work.release.is_version_3 || !request.options.has(KEEP_VERSION)) {
        number(work);
    }
    if is_older {
        return Err(Code::OldData.into());
    }
    if !*valid && !skips_validation(request) {
        if work.doc().attr(root, "validate-with").is_none() {
            work.editor.set_attr(root, "validate-with", "none");
        }
        validate(work.release, work.doc())?;
        *valid = true;
    }
    if work.count == Count::Epoch && !request.options.has(CallOptions::NO_TRACKING) {
        track(work.editor.doc, request)?;
    }
    Ok(())
}

/// Applies the rules to the changed document, for what was replaced or created. Refused creations are removed.
fn check_permissions(editor: &mut Editor<'_>, acl: &Acl) {
    let permissions = Permissions::of(acl, editor.doc);
    editor.denied |=
        editor.rewritten.iter().flatten().any(|&n| !permissions.allow(editor.doc, n, Mode::Write, |_| false));
    for n in permissions.refused_creations(editor.doc, &editor.changes, true) {
        editor.denied = true;
        editor.remove(n);
    }
}

fn number(work: &mut Work<'_>) {
    let doc = work.doc();
    let next = |name| doc.attr(doc.root(), name).map_or(1, |text| successor(text).unwrap_or(0));
    let (epoch, num_updates) = (next("epoch"), next("num_updates"));
    match work.count {
        Count::Nothing => {}
        Count::Update => work.editor.set_version("num_updates", num_updates),
        Count::Epoch => {
            work.editor.set_version("num_updates", 0);
            work.editor.set_version("epoch", epoch);
        }
    }
}

fn validate(release: Release, doc: &Document) -> Result<(), Code> {
    let is_valid = match doc.attr(doc.root(), "validate-with").unwrap_or_default() {
        "none" => true,
        "pacemaker-next" if release.is_version_3 => false,
        "pacemaker-next" => schema::validate_against(doc, release.schema).is_ok(),
        name => schema::index(name) <= schema::index(release.schema) && schema::validate(doc).is_ok(),
    };
    if is_valid { Ok(()) } else { Err(Code::SchemaValidation) }
}
