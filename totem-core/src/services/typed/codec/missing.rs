//! Finds the scalars of a stored value that are missing after it has been decoded and encoded again. [SV-22.1]

use super::Error;
use super::digest::{hash, mix};
use super::tokens::Tokens;
use ciborium_ll::{Header, simple};
use std::collections::{BTreeMap, BTreeSet};

/// `[{{null: null}: null}, null]`, which has the wrong type for any ordinary field.
const INVALID: &[u8] = b"\x82\xa1\xa1\xf6\xf6\xf6\xf6";
const NULL: &[u8] = b"\xf6";
/// The text `?`, which is the name of no variant.
const UNKNOWN_VARIANT: &[u8] = b"\x61?";

/// A value without parts. An empty collection is one too.
#[derive(Clone, Copy, Default)]
pub(super) struct Scalar<'a> {
    /// The range of its bytes.
    start: usize,
    end: usize,
    /// The name of the field that holds it.
    pub(super) name: &'a [u8],
    /// A hash of the names that lead to it. It is the same for all items of a collection.
    field: u64,
    /// A hash of what may be the tags of the enums around it, whose variants can have fields of the same name.
    tags: u64,
    /// A hash of all keys that lead to it, and of its value.
    identity: u64,
    /// It is null, zero, `false`, or an empty string or collection.
    is_empty: bool,
    /// Its hash, if it is a text that may name a variant.
    variant: Option<u64>,
}

impl Scalar<'_> {
    /// Copies of the item that decode only if this scalar is skipped, or is read as `#[serde(other)]`. They fail before
    /// a user's conversion could see invented data.
    pub(super) fn probes(self, item: &[u8]) -> impl Iterator<Item = Vec<u8>> {
        let replacements = std::iter::once(INVALID).chain(self.variant.map(|_| UNKNOWN_VARIANT));
        replacements.map(move |new| [&item[..self.start], new, &item[self.end..]].concat())
    }
}

/// Compares two items of CBOR, and returns the first and last missing scalar of each field, and each missing variant.
/// `names` has hashes of the names of fields and variants in `kept`.
///
/// Empty scalars count only if `kept` has a new field, as after a renaming. Otherwise they are what a newer program
/// writes for a field that it has added. A null never counts.
pub(super) fn missing<'a>(stored: &'a [u8], kept: &[u8], names: &BTreeSet<u64>) -> Result<Vec<Scalar<'a>>, Error> {
    let mut keys = Vec::new();
    let mut sums = BTreeMap::<u64, u64>::new();
    let mut add =
        |field, term: u64| _ = sums.entry(field).and_modify(|sum| *sum = sum.wrapping_add(term)).or_insert(term);
    let mut collect_keys = |key| {
        let is_name = names.contains(&key);
        keys.extend((!is_name).then_some(key));
        is_name
    };
    let kept_fields = walk(kept, names, &mut collect_keys, &mut |scalar| add(scalar.field, scalar.identity))?;
    keys.sort_unstable();
    // A key that has vanished may be the name of an unknown field.
    let mut is_name = |key| keys.binary_search(&key).is_err();
    let mut changed = BTreeSet::new();
    let stored_fields = walk(stored, names, &mut is_name, &mut |scalar| {
        add(scalar.field, scalar.identity.wrapping_neg());
        changed.insert(scalar.field);
    })?;
    let has_new_field = !kept_fields.is_subset(&stored_fields);
    changed.retain(|field| sums[field] != 0);
    if changed.is_empty() {
        return Ok(Vec::new());
    }

    let (mut surplus, mut missing) = (BTreeMap::<_, isize>::new(), BTreeMap::new());
    for (item, term) in [(stored, 1), (kept, -1)] {
        walk(item, names, &mut is_name, &mut |scalar| {
            if changed.contains(&scalar.field) {
                *surplus.entry(scalar.identity).or_default() += term;
            }
        })?;
    }
    // The fields in which something has become a variant.
    let mut enums = BTreeSet::new();
    walk(kept, names, &mut is_name, &mut |scalar| {
        let is_new = surplus.get(&scalar.identity).is_some_and(|count| *count < 0);
        enums.extend(scalar.variant.filter(|text| is_new && names.contains(text)).map(|_| scalar.field));
    })?;
    // Of several equal scalars, any may be the missing one.
    walk(stored, names, &mut is_name, &mut |mut scalar| {
        let has_value = !scalar.is_empty || (has_new_field && stored[scalar.start..scalar.end] != *NULL);
        if surplus.get(&scalar.identity) > Some(&0) && has_value {
            scalar.variant.take_if(|_| !enums.contains(&scalar.field));
            missing.entry((scalar.variant, scalar.field, scalar.tags)).or_insert([scalar; 2])[1] = scalar;
        }
    })?;
    let mut missing: Vec<_> = missing.into_values().flatten().collect();
    missing.dedup_by_key(|scalar| scalar.end);
    Ok(missing)
}

/// The number of scalars in an item, without the empty ones.
pub(super) fn count(item: &[u8]) -> Result<usize, Error> {
    let mut count = 0;
    walk(item, &BTreeSet::new(), &mut |_| false, &mut |scalar| count += usize::from(!scalar.is_empty)).map(|_| count)
}

/// Visits each scalar, and returns all fields.
fn walk<'a>(
    item: &'a [u8],
    names: &BTreeSet<u64>,
    is_name: &mut dyn FnMut(u64) -> bool,
    visit: &mut dyn FnMut(Scalar<'a>),
) -> Result<BTreeSet<u64>, Error> {
    let mut walk = Walk { item, tokens: Tokens(item), names, is_name, visit, fields: BTreeSet::new() };
    walk.value(Scalar::default()).map(|()| walk.fields)
}

struct Walk<'a, 'b> {
    item: &'a [u8],
    tokens: Tokens<'a>,
    names: &'b BTreeSet<u64>,
    is_name: &'b mut dyn FnMut(u64) -> bool,
    visit: &'b mut dyn FnMut(Scalar<'a>),
    fields: BTreeSet<u64>,
}

impl<'a> Walk<'a, '_> {
    fn offset(&self) -> usize {
        self.item.len() - self.tokens.0.len()
    }

    fn value(&mut self, mut at: Scalar<'a>) -> Result<(), Error> {
        let (start, mut has_parts) = (self.offset(), false);
        while matches!(self.tokens.peek()?, Header::Tag(_)) {
            self.tokens.pull()?;
        }
        let (header, bytes) = self.tokens.pull()?;
        let mut is_empty = true;
        match header {
            Header::Array(mut left) => {
                while self.tokens.has_item(&mut left)? {
                    has_parts = true;
                    self.value(at)?;
                }
            }
            Header::Map(mut left) => {
                while self.tokens.has_item(&mut left)? {
                    let entry = self.key(at)?;
                    self.fields.insert(entry.field);
                    // The tag of an enum comes first.
                    if !std::mem::replace(&mut has_parts, true)
                        && let (Header::Text(_), tag) = { self.tokens }.pull()?
                        && self.names.contains(&hash(tag))
                    {
                        at.tags = mix(at.tags, hash(tag));
                    }
                    self.value(entry)?;
                }
            }
            Header::Positive(0) | Header::Float(0.0) | Header::Text(Some(0)) | Header::Bytes(Some(0)) => {}
            Header::Simple(simple::FALSE | simple::NULL | simple::UNDEFINED) => {}
            _ => is_empty = false,
        }
        if !has_parts {
            let end = self.offset();
            let identity = mix(at.identity, hash(&self.item[start..end]));
            let variant = matches!(header, Header::Text(_)).then(|| hash(bytes));
            (self.visit)(Scalar { start, end, identity, is_empty, variant, ..at });
        }
        Ok(())
    }

    /// Reads the key of an entry, and returns the location of its value.
    fn key(&mut self, map: Scalar<'a>) -> Result<Scalar<'a>, Error> {
        if !matches!(self.tokens.peek()?, Header::Text(_)) {
            let start = self.offset();
            self.value(Scalar { field: mix(map.field, 0), ..map })?;
            return Ok(Scalar { identity: mix(map.identity, hash(&self.item[start..self.offset()])), ..map });
        }
        let name = self.tokens.pull()?.1;
        let key = hash(name);
        let entry = Scalar { identity: mix(map.identity, key), ..map };
        Ok(if (self.is_name)(key) { Scalar { name, field: mix(map.field, key), ..entry } } else { entry })
    }
}
