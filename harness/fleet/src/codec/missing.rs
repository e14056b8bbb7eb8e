//! Finds the scalars of a stored value that are missing after it has been decoded and encoded again. [SV-22.1]

use super::Error;
use super::digest::{hash, mix};
use super::tokens::Tokens;
use ciborium_ll::{Header, simple};
use std::collections::{BTreeMap, BTreeSet};

/// A scalar other than null, zero, `false` or an empty string.
#[derive(Clone, Copy)]
pub(super) struct Scalar<'a> {
    /// The offsets of its first and last byte.
    first: usize,
    last: usize,
    /// The name of the field that holds it.
    pub(super) name: &'a [u8],
    /// A hash of the names that lead to it. It is the same for all items of a collection.
    field: u64,
    /// A hash of all keys that lead to it, and of its value.
    identity: u64,
}

impl Scalar<'_> {
    /// Copies of the item in which this scalar has another value of its type: a close one, and an empty one.
    pub(super) fn variations(self, item: &[u8]) -> impl Iterator<Item = Vec<u8>> {
        let empty = match item[self.first] {
            0xf9..=0xfb => vec![0xf9, 0, 0], // floats
            0xf5 => vec![0xf4],              // true
            initial => vec![initial & 0xe0],
        };
        let changes = [(self.last, vec![item[self.last] ^ 1]), (self.first, empty)];
        changes.into_iter().map(move |(start, new)| [&item[..start], &new, &item[self.last + 1..]].concat())
    }
}

/// Compares two items of CBOR, and returns the first and last missing scalar of each field. `names` has hashes of the
/// names of fields and variants in `kept`.
pub(super) fn missing<'a>(stored: &'a [u8], kept: &[u8], names: &BTreeSet<u64>) -> Result<Vec<Scalar<'a>>, Error> {
    let (mut keys, mut sums) = (Vec::new(), BTreeMap::<u64, u64>::new());
    let mut add =
        |field, term: u64| _ = sums.entry(field).and_modify(|sum| *sum = sum.wrapping_add(term)).or_insert(term);
    let mut collect_keys = |key| {
        let is_name = names.contains(&key);
        keys.extend((!is_name).then_some(key));
        is_name
    };
    walk(kept, names, &mut collect_keys, &mut |scalar| add(scalar.field, scalar.identity))?;
    keys.sort_unstable();
    // A key that has vanished may be the name of an unknown field.
    let mut is_name = |key| keys.binary_search(&key).is_err();
    let mut changed = BTreeSet::new();
    walk(stored, names, &mut is_name, &mut |scalar| {
        add(scalar.field, scalar.identity.wrapping_neg());
        changed.insert(scalar.field);
    })?;
    changed.retain(|field| sums[field] != 0);
    if changed.is_empty() {
        return Ok(Vec::new());
    }

    let (mut counts, mut missing) = (BTreeMap::<_, usize>::new(), BTreeMap::new());
    walk(kept, names, &mut is_name, &mut |scalar| {
        if changed.contains(&scalar.field) {
            *counts.entry(mix(scalar.field, scalar.identity)).or_default() += 1;
        }
    })?;
    let mut lacking = BTreeSet::new();
    walk(stored, names, &mut is_name, &mut |scalar| match counts.get_mut(&mix(scalar.field, scalar.identity)) {
        Some(0) => _ = lacking.insert(scalar.identity),
        Some(count) => *count -= 1,
        None => {}
    })?;
    // Of several equal scalars, any may be the missing one.
    walk(stored, names, &mut is_name, &mut |scalar| {
        let is_kept = counts.contains_key(&mix(scalar.field, scalar.identity)) && !lacking.contains(&scalar.identity);
        if changed.contains(&scalar.field) && !is_kept {
            missing.entry(scalar.field).or_insert([scalar; 2])[1] = scalar;
        }
    })?;
    let mut missing: Vec<_> = missing.into_values().flatten().collect();
    missing.dedup_by_key(|scalar| scalar.last);
    Ok(missing)
}

fn walk<'a>(
    item: &'a [u8],
    names: &BTreeSet<u64>,
    is_name: &mut dyn FnMut(u64) -> bool,
    visit: &mut dyn FnMut(Scalar<'a>),
) -> Result<(), Error> {
    let root = Scalar { first: 0, last: 0, name: b"", field: 0, identity: 0 };
    Walk { item, tokens: Tokens(item), names, is_name, visit }.value(root)
}

struct Walk<'a, 'b> {
    item: &'a [u8],
    tokens: Tokens<'a>,
    names: &'b BTreeSet<u64>,
    is_name: &'b mut dyn FnMut(u64) -> bool,
    visit: &'b mut dyn FnMut(Scalar<'a>),
}

impl<'a> Walk<'a, '_> {
    fn offset(&self) -> usize {
        self.item.len() - self.tokens.0.len()
    }

    fn value(&mut self, mut at: Scalar<'a>) -> Result<(), Error> {
        let start = self.offset();
        match self.tokens.pull()?.0 {
            Header::Array(mut left) => {
                while self.tokens.has_item(&mut left)? {
                    self.value(at)?;
                }
            }
            Header::Map(mut left) => {
                let mut is_first = true;
                while self.tokens.has_item(&mut left)? {
                    let entry = self.key(at)?;
                    // The tag of an enum comes first. Each variant has its own fields.
                    if std::mem::take(&mut is_first)
                        && let (Header::Text(_), tag) = { self.tokens }.pull()?
                        && self.names.contains(&hash(tag))
                    {
                        at.field = mix(at.field, hash(tag));
                    }
                    self.value(entry)?;
                }
            }
            Header::Tag(_) => self.value(at)?,
            Header::Positive(0) | Header::Float(0.0) | Header::Text(Some(0)) | Header::Bytes(Some(0)) => {}
            Header::Simple(simple::FALSE | simple::NULL | simple::UNDEFINED) => {}
            _ => {
                let end = self.offset();
                let identity = mix(at.identity, hash(&self.item[start..end]));
                (self.visit)(Scalar { first: start, last: end - 1, identity, ..at });
            }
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
