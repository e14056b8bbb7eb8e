//! Applies requests as a peer of Pacemaker does; the argument is the feature set. `.ci/peer-documents` compares its
//! answers with those of a real node.
//!
//! Each input line is a `cib_command`, or a `cib` to continue from. Each output line has four tab-separated fields: the
//! legacy result code, the digest, any defect of the outcome's patch set, and the document.

use std::error::Error;
use std::io::stdin;

use cib_core::cib::{CallOptions, Cib, Outcome, Request, peer};
use cib_core::patch::{Ordered, Patch, diff};
use cib_core::xml::Document;

fn main() -> Result<(), Box<dyn Error>> {
    let release = peer::Release::of(&std::env::args().nth(1).unwrap_or_default());
    let mut cib = Cib::empty_as_peer();
    for line in stdin().lines() {
        let message = Document::parse(&line?)?;
        let (mut result, mut defect) = (Ok(()), "");
        if message.name(message.root()) == "cib" {
            cib = Cib::from_document(message);
        } else {
            let before = cib.document().clone();
            let request = Request::from_message(&message, message.root())?;
            let outcome = release.perform(&mut cib, &request)?;
            result = outcome.result;
            if !request.options.has(CallOptions::DRY_RUN) {
                defect = check_patch(before.clone(), &outcome, &cib);
            }
            let is_inexpressible = |patch| has_ambiguous_path(patch, &before) || has_ambiguous_path(patch, &cib);
            if !defect.is_empty() && outcome.patch.as_ref().is_some_and(is_inexpressible) {
                defect = "";
            }
        }
        let code = result.map_or_else(|code| -code.legacy().abs(), |()| 0);
        println!("{code}\t{}\t{defect}\t{}", release.digest_of(&cib), release.write(&cib, cib.root()));
    }
    Ok(())
}

/// Checks that applying the patch set reproduces the document.
fn check_patch(mut copy: Document, outcome: &Outcome, cib: &Cib) -> &'static str {
    if outcome.patch.as_ref().is_some_and(|patch| patch.apply(&mut copy).is_err()) {
        return "it does not apply";
    }
    for name in ["cib-last-written", "update-origin", "update-client", "update-user"] {
        match cib.attr(cib.root(), name) {
            Some(value) => copy.set_attr(copy.root(), name, value),
            None => copy.remove_attr(copy.root(), name),
        }
    }
    if diff(&copy, cib, Ordered::No).is_some() { "it leads to another document" } else { "" }
}

/// Whether a step of a path fits several siblings. No patch set can name any of them but the first [CB-9.2].
fn has_ambiguous_path(patch: &Patch, doc: &Document) -> bool {
    patch.changes().any(|change| {
        let mut ends = change.path.match_indices('/').skip(1).map(|(end, _)| end).chain([change.path.len()]);
        ends.any(|end| doc.select_or_empty(&change.path[..end]).len() > 1)
    })
}
