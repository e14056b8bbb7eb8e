//! Translates requests into a form that has the same effect on Pacemaker.

use super::{Release, operations};
use crate::acl::Acl;
use crate::cib::{CallOptions, Cib, Code, Holder, Operation, Request};
use crate::patch::{self, Ordered, Patch};
use crate::schema;
use crate::xml::{Document, Found};

/// Options that Pacemaker 2.1 lacks.
const NEWER_OPTIONS: CallOptions = CallOptions::TRANSACTION.and(CallOptions::SCORE).and(CallOptions::BRIEF);

pub(super) fn translate(release: Release, cib: &Cib, mut request: Request) -> Result<Request, Code> {
    if request.operation.modifies() {
        // Peers do not roll back a status change that they refuse halfway.
        if Acl::for_user(cib, request.user.as_deref(), &request.groups).is_some()
            && result_of(cib, &request).is_err_and(|code| code == Code::Eacces)
        {
            return Err(Code::Eacces);
        }
        if is_misread(cib, &request) {
            request = as_difference(cib, request)?;
        }
        match request.operation {
            Operation::Replace => fit_document(release, cib, &mut request)?,
            Operation::Patch => fit_digest(release, cib, &mut request),
            Operation::Upgrade => {
                let upgraded = operations::upgraded(release, cib, &request)?.ok_or(Code::SchemaUnchanged)?;
                request.schema_max = upgraded.attr(upgraded.root(), "validate-with").map(str::to_owned);
            }
            _ => {}
        }
    }
    // With any other operation, this makes Pacemaker treat the sender as release 1.1 and ignore all further requests.
    request.final_versions &= request.operation == Operation::Replace;
    let known = if release.is_version_3 { CallOptions::SCORE.bits() } else { 0 };
    request.options = CallOptions::from_bits(request.options.bits() & (known | !NEWER_OPTIONS.bits()));
    Ok(request)
}

/// Whether peers would misinterpret the request, or crash.
fn is_misread(cib: &Cib, request: &Request) -> bool {
    let by_xpath = request.options.has(CallOptions::XPATH);
    match request.operation {
        Operation::Commit => true,
        Operation::Create => {
            by_xpath || request.section.is_none() || request.input.as_ref().is_some_and(is_more_than_merged)
        }
        Operation::Modify | Operation::Replace | Operation::Delete if by_xpath => {
            let is_plain = |found| match found {
                Found::Node(n) => cib.is_element(n) && (n != cib.root() || request.operation != Operation::Replace),
                Found::Document | Found::Attribute { .. } => false,
            };
            !cib.select_or_empty(request.section.as_deref().unwrap_or_default()).into_iter().all(is_plain)
        }
        _ => false,
    }
}

/// Peers create by merging, which drops comments and indistinguishable siblings. The attribute `replace` crashes them.
fn is_more_than_merged(input: &Document) -> bool {
    let mut all = core::iter::once(input.root()).chain(input.descendant_nodes(input.root()));
    all.any(|n| {
        !input.is_element(n) || input.attr(n, "replace").is_some() || super::work::has_ambiguous_children(input, n)
    })
}

/// The result under this crate's rules, except for the version.
fn result_of(cib: &Cib, request: &Request) -> Result<Cib, Code> {
    let options = CallOptions::from_bits(request.options.bits() & !CallOptions::DRY_RUN.bits());
    let request = Request { final_versions: true, options: options.and(CallOptions::NO_TRACKING), ..request.clone() };
    let mut result = cib.clone();
    result.perform(&request, Holder::Member).result.map(|()| result)
}

/// A patch set without versions, so that it still applies after other in-flight changes. Falls back to the whole
/// document if paths cannot express the changes.
fn as_difference(cib: &Cib, request: Request) -> Result<Request, Code> {
    let wanted = result_of(cib, &request)?.into_document();
    let mut patch =
        patch::patch_set(cib, &wanted, Ordered::Yes).map_or_else(|| Document::new("diff"), |p| p.document().clone());
    patch.set_attr(patch.root(), "format", "2");
    if let Some(version) = patch.child(patch.root(), "version") {
        patch.remove(version);
    }
    let (operation, input) = match applied(cib, &patch) {
        Some(result) if result == wanted => (Operation::Patch, patch),
        _ => (Operation::Replace, wanted),
    };
    let options = CallOptions::from_bits(request.options.bits() & !CallOptions::XPATH.bits());
    Ok(Request { operation, section: None, input: Some(input), options, digest: None, ..request })
}

/// The result of a patch set, whatever its digest.
fn applied(doc: &Document, patch: &Document) -> Option<Document> {
    let (mut result, mut patch) = (doc.clone(), patch.clone());
    patch.remove_attr(patch.root(), "digest");
    Patch::from_pacemaker(patch).apply(&mut result).ok().map(|()| result)
}

/// Lowers the feature set and schema of a whole document to the cluster's, if they are too new for the peers.
fn fit_document(release: Release, cib: &Cib, request: &mut Request) -> Result<(), Code> {
    let Some(input) = request.input.as_mut().filter(|input| input.name(input.root()) == "cib") else { return Ok(()) };
    let root = input.root();
    if let Some(told) = request.digest.take()
        && ![patch::digest::versioned(input), release.digest(input, root)]
            .iter()
            .any(|is| is.eq_ignore_ascii_case(&told))
    {
        return Err(Code::DigestMismatch);
    }
    let present = cib.attr(cib.root(), "crm_feature_set").unwrap_or(release.feature_set);
    if input.attr(root, "crm_feature_set").is_some_and(|claimed| release.refuses(present, claimed)) {
        input.set_attr(root, "crm_feature_set", present);
    }
    if input
        .attr(root, "validate-with")
        .is_some_and(|name| name != "none" && schema::index(name) > schema::index(release.schema))
    {
        input.set_attr(root, "validate-with", release.schema);
    }
    Ok(())
}

/// Replaces the digest of the result by the one that peers compute.
fn fit_digest(release: Release, cib: &Cib, request: &mut Request) {
    if let Some(patch) = &mut request.input
        && let Some(told) = patch.attr(patch.root(), "digest")
        && let Some(result) = applied(cib, patch)
        && patch::digest::versioned(&result).eq_ignore_ascii_case(told)
    {
        patch.set_attr(patch.root(), "digest", &release.digest(&result, result.root()));
    }
}
