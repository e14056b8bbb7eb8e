//! The two forms of `in_ccm` and `crmd` in a `node_state` [CB-15.8].
//!
//! The cluster stores the time at which a node joined, or 0, because `node-pending-timeout` needs it [CT-4.7]. Before
//! feature set 3.18 these attributes held words. Every reader knows the words, while DRBD's fence handlers and the
//! libraries of Pacemaker 2.1.5 know nothing else. So other programs are shown words, and
//! [`Cib::screen`](super::Cib::screen) translates what they send back.

use std::collections::BTreeMap;

use super::{Operation, Request};
use crate::patch::Patch;
use crate::xml::{Document, XmlNode};

/// The attributes, each with its words for a node that is present and for one that is absent.
pub const WORDS: [(&str, [&str; 2]); 2] = [("crmd", ["online", "offline"]), ("in_ccm", ["true", "false"])];

/// The word for a value of one of the attributes in [`WORDS`]. `None` if the value is not a time.
pub fn word(attribute: &str, value: &str) -> Option<&'static str> {
    let (_, [present, absent]) = WORDS.into_iter().find(|&(name, _)| name == attribute)?;
    Some(if value.parse::<u64>().ok()? > 0 { present } else { absent })
}

/// Replaces times by words in every `node_state` of a CIB, or of a query's result. Linear in the document.
///
/// ```
/// use cib_core::{cib::presence, xml::Document};
///
/// let mut state = Document::parse("<node_state in_ccm='1790000000' crmd='0'/>").unwrap();
/// presence::to_words(&mut state);
/// assert_eq!(state, Document::parse("<node_state in_ccm='true' crmd='offline'/>").unwrap());
/// ```
pub fn to_words(doc: &mut Document) {
    for state in states(doc) {
        for (name, _) in WORDS {
            if let Some(word) = doc.attr(state, name).and_then(|value| word(name, value)) {
                doc.set_attr(state, name, word);
            }
        }
    }
}

fn states(doc: &Document) -> Vec<XmlNode> {
    let all = core::iter::once(doc.root()).chain(doc.descendants(doc.root()));
    all.filter(|&n| doc.name(n) == "node_state").collect()
}

/// Adapts a request that was made from a copy with words to the stored document `cib`.
pub(super) fn translate(cib: &Document, request: &mut Request) {
    let Some(input) = &mut request.input else { return };
    if request.operation == Operation::Patch {
        translate_digest(cib, input);
    } else if request.digest.is_none() {
        restore_times(cib, input);
    }
}

/// Puts the stored times back where the input has the words for them.
fn restore_times(cib: &Document, input: &mut Document) {
    let given = states(input);
    let Some(status) = cib.child(cib.root(), "status").filter(|_| !given.is_empty()) else { return };
    let stored: BTreeMap<_, _> = cib.children_named(status, "node_state").map(|n| (cib.id(n), n)).collect();
    let given: Vec<_> = given.into_iter().filter_map(|n| Some((n, *stored.get(&input.id(n))?))).collect();
    for (state, stored) in given {
        for (name, _) in WORDS {
            if let Some(time) = cib.attr(stored, name)
                && word(name, time).is_some_and(|word| input.attr(state, name) == Some(word))
            {
                input.set_attr(state, name, time);
            }
        }
    }
}

/// If a patch's digest is right for the copy with words, replaces it by the one for the stored document.
fn translate_digest(cib: &Document, input: &mut Document) {
    if input.attr(input.root(), "digest").is_none() {
        return;
    }
    let (patch, mut result) = (Patch::from_pacemaker(input.clone()), cib.clone());
    to_words(&mut result);
    if result == *cib || patch.apply(&mut result).is_err() {
        return;
    }
    input.remove_attr(input.root(), "digest");
    let (patch, mut result) = (Patch::from_pacemaker(input.clone()), cib.clone());
    if patch.apply(&mut result).is_ok() {
        *input = patch.with_digest(&result).document().clone();
    }
}
