//! The three-way merge of documents.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::address::Addresses;
use super::conflict::{Conflict, ConflictKind, Conflicts};
use super::digest::TRACKING;
use super::identity::{self, by_id};
use super::pairing::{Hashed, key, pair, tally};
use super::validity;
use crate::cib::{VERSION_ATTRIBUTES, Version};
use crate::xml::{Document, Kind, Style, XmlNode};

const BASE: usize = 0;
const OURS: usize = 1;
const THEIRS: usize = 2;
const SIDES: [usize; 3] = [BASE, OURS, THEIRS];

/// One node as the three documents have it.
type Versions = [Option<XmlNode>; 3];

/// Joins the changes that two sides made to `base`, attribute by attribute and child by child. The time is about linear
/// in the documents.
///
/// Siblings are told apart by their element name and their attribute `id`, or else `name`. Where that is not enough,
/// each counts as one value, which only one side may change. If both add children at one place, both are kept. Two CIBs
/// never conflict over their version: the newer one is taken.
///
/// ```
/// use cib_core::{Document, merge};
///
/// let base: Document = "<db port='5432' pool='10'/>".parse()?;
/// let ours: Document = "<db port='6432' pool='10'/>".parse()?;
/// let merged = merge(&base, &ours, &"<db port='5432' pool='50'/>".parse()?)?;
/// assert_eq!(merged.to_string(), r#"<db port="6432" pool="50"/>"#);
///
/// let conflicts = merge(&base, &ours, &"<db pool='10'/>".parse()?).unwrap_err();
/// assert_eq!(conflicts.to_string(), "both changed /db/@port: it was '5432', ours is '6432', theirs is absent");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// All that both sides changed, added, reordered or moved in different ways, and all that one changed and the other
/// removed.
///
/// If there is none of these, and both sides are CIBs that follow their schema: up to 100 defects that the result would
/// have and neither side has. [`ConflictKind`] lists them.
pub fn merge(base: &Document, ours: &Document, theirs: &Document) -> Result<Document, Conflicts> {
    let docs = [base, ours, theirs].map(Document::with_joined_text);
    let docs = SIDES.map(|side| &*docs[side]);
    let result = Document::new(ours.name(ours.root()));
    let mut merge = Merge {
        docs,
        hashed: docs.map(Hashed::new),
        paths: docs.map(Addresses::new),
        open: [(docs.map(Document::root), result.root())].into(),
        result,
        conflicts: Vec::new(),
    };
    while let Some((elements, target)) = merge.open.pop_front() {
        merge.tag(elements, target);
        merge.children(elements, target);
    }
    let doubled = merge.moved_apart();
    let Merge { mut result, mut conflicts, .. } = merge;
    if conflicts.is_empty() {
        conflicts = validity::enforce(docs, &mut result);
        if conflicts.is_empty() && !doubled.is_empty() {
            identity::remove_doubles(docs, &mut result);
            conflicts = doubled;
        }
    } else {
        identity::restore_lost(docs, &mut result);
        // These defects are not reported: the result may be invalid only because our side was taken in a conflict.
        validity::enforce(docs, &mut result);
        identity::remove_doubles(docs, &mut result);
    }
    if conflicts.is_empty() { Ok(result) } else { Err(Conflicts { all: conflicts, ours: Box::new(result) }) }
}

/// The side whose version has all changes; `None` if both have changes of their own.
fn winner(agree: impl Fn(usize, usize) -> bool) -> Option<usize> {
    if agree(BASE, THEIRS) || agree(OURS, THEIRS) { Some(OURS) } else { agree(BASE, OURS).then_some(THEIRS) }
}

fn opposite(side: usize) -> usize {
    OURS + THEIRS - side
}

/// The list `leading`, with the items that only `other` has behind those that they follow there.
fn interleave<T: Ord + Copy>(leading: &[T], other: &[T]) -> Vec<T> {
    let known: BTreeSet<T> = leading.iter().copied().collect();
    let mut followers: BTreeMap<Option<T>, Vec<T>> = BTreeMap::new();
    let mut last = None;
    for &item in other {
        if known.contains(&item) {
            last = Some(item);
            followers.insert(last, Vec::new());
        } else {
            followers.entry(last).or_default().push(item);
        }
    }
    let (mut all, mut waiting) = (Vec::new(), followers.remove(&None).unwrap_or_default());
    for &item in leading {
        if let Some(next) = followers.remove(&Some(item)) {
            all.extend(core::mem::replace(&mut waiting, next));
        }
        all.push(item);
    }
    all.extend(waiting);
    all
}

struct Merge<'a> {
    docs: [&'a Document; 3],
    hashed: [Hashed<'a>; 3],
    paths: [Addresses<'a>; 3],
    /// Elements that both sides changed, each with its element in the result, which is still empty.
    open: VecDeque<([XmlNode; 3], XmlNode)>,
    result: Document,
    conflicts: Vec<Conflict>,
}

impl<'a> Merge<'a> {
    /// Merges the name and the attributes of an element.
    fn tag(&mut self, elements: [XmlNode; 3], target: XmlNode) {
        let docs = self.docs;
        let name = self.value(elements[BASE], "", SIDES.map(|side| Some(docs[side].name(elements[side]))));
        self.result.rename(target, name.unwrap_or_default());
        let is_cib = target == self.result.root() && name == Some("cib");
        let version = |side: usize| Version::of(docs[side], docs[side].root(), 0);
        let changed_both = |values: [Option<&str>; 3]| winner(|a, b| values[a] == values[b]).is_none();
        let newer = (is_cib && version(BASE) < version(OURS).min(version(THEIRS)))
            .then(|| if version(THEIRS) > version(OURS) { THEIRS } else { OURS });

        let names = SIDES.map(|side| docs[side].attrs(elements[side]).map(|(name, _)| name).collect::<Vec<_>>());
        let leader = winner(|a, b| names[a] == names[b]).unwrap_or(OURS);
        for name in interleave(&names[leader], &names[opposite(leader)]) {
            let values = SIDES.map(|side| docs[side].attr(elements[side], name));
            let is_stamp = VERSION_ATTRIBUTES.contains(&name) || TRACKING.contains(&name) && changed_both(values);
            let value = match newer {
                Some(side) if is_stamp => values[side],
                _ => self.value(elements[BASE], &format!("/@{name}"), values),
            };
            if let Some(value) = value {
                self.result.set_attr(target, name, value);
            }
        }
    }

    /// Merges one value, which is at `step` from `element` of the base.
    fn value(&mut self, element: XmlNode, step: &str, values: [Option<&'a str>; 3]) -> Option<&'a str> {
        values[winner(|a, b| values[a] == values[b]).unwrap_or_else(|| {
            let path = self.paths[BASE].of(element) + step;
            self.conflict(path, values.map(|value| value.map(str::to_owned)))
        })]
    }

    /// Notes a conflict, and returns the side that is taken for the time being.
    fn conflict(&mut self, path: String, [base, ours, theirs]: [Option<String>; 3]) -> usize {
        self.conflicts.push(Conflict { kind: ConflictKind::BothChanged, path, base, ours, theirs });
        OURS
    }

    fn children(&mut self, parents: [XmlNode; 3], target: XmlNode) {
        let docs = self.docs;
        let keys = SIDES.map(|side| tally(docs[side].nodes(parents[side]).map(|n| key(docs[side], n))));
        let is_unique = |n| keys.iter().all(|keys| keys.get(&key(docs[BASE], n)) == Some(&1));
        let lists = self.align(parents);
        let leader = self.order(parents[BASE], &lists);
        for child in interleave(&lists[leader], &lists[opposite(leader)]) {
            let side = match (winner(|a, b| self.agree(child, a, b)), child) {
                (Some(side), _) => side,
                (None, [Some(base), Some(ours), Some(theirs)]) if docs[BASE].is_element(base) && is_unique(base) => {
                    self.open.push_back(([base, ours, theirs], self.result.append(target, docs[BASE].name(base))));
                    continue;
                }
                (None, _) => {
                    let path = self.path(child);
                    self.conflict(path, SIDES.map(|side| child[side].map(|n| content(docs[side], n))))
                }
            };
            if let Some(n) = child[side] {
                self.result.copy(target, docs[side], n);
            }
        }
    }

    fn agree(&self, versions: Versions, a: usize, b: usize) -> bool {
        match (versions[a], versions[b]) {
            (Some(n), Some(m)) => self.hashed[a].same(n, &self.hashed[b], m),
            (n, m) => n == m,
        }
    }

    fn path(&mut self, versions: Versions) -> String {
        SIDES.into_iter().find_map(|side| Some(self.paths[side].of(versions[side]?))).unwrap_or_default()
    }

    /// The children on each side in their order, each with its other versions.
    fn align(&self, parents: [XmlNode; 3]) -> [Vec<Versions>; 3] {
        let children = SIDES.map(|side| self.docs[side].nodes(parents[side]).collect::<Vec<_>>());
        let mut all: Vec<Versions> = children[BASE].iter().map(|&n| [Some(n), None, None]).collect();
        let mut added = [Vec::new(), Vec::new(), Vec::new()];
        for side in [OURS, THEIRS] {
            let origins = pair(&self.hashed[BASE], &children[BASE], &self.hashed[side], &children[side]);
            for (&n, origin) in children[side].iter().zip(origins) {
                match origin {
                    Some(at) => all[at][side] = Some(n),
                    None => added[side].push(n),
                }
            }
        }
        all.extend(self.additions(&children[BASE], &added[OURS], &added[THEIRS]));
        SIDES.map(|side| {
            let by_node: BTreeMap<_, _> = all.iter().map(|&versions| (versions[side], versions)).collect();
            children[side].iter().map(|&n| by_node[&Some(n)]).collect()
        })
    }

    /// The new children. Two with the same key are versions of one, except for different comments and different entries
    /// of a list without ids.
    fn additions(&self, base: &[XmlNode], ours: &[XmlNode], theirs: &[XmlNode]) -> Vec<Versions> {
        let old_keys = tally(base.iter().map(|&n| key(self.docs[BASE], n)));
        let mut all: Vec<Versions> = ours.iter().map(|&n| [None, Some(n), None]).collect();
        for (&n, twin) in theirs.iter().zip(pair(&self.hashed[OURS], ours, &self.hashed[THEIRS], theirs)) {
            let repeats = match self.docs[THEIRS].kind(n) {
                Kind::Element => old_keys.contains_key(&key(self.docs[THEIRS], n)),
                kind => kind == Kind::Comment,
            };
            match twin.filter(|&at| !repeats || self.hashed[OURS].same(ours[at], &self.hashed[THEIRS], n)) {
                Some(at) => all[at][THEIRS] = Some(n),
                None => all.push([None, None, Some(n)]),
            }
        }
        all
    }

    /// The side that decides the order of the children that all have.
    fn order(&mut self, parent: XmlNode, lists: &[Vec<Versions>; 3]) -> usize {
        let common = |side: usize| lists[side].iter().filter(|versions| !versions.contains(&None));
        winner(|a, b| common(a).eq(common(b))).unwrap_or_else(|| {
            let path = self.paths[BASE].of(parent);
            let mut step = |child: &Versions| self.path(*child).split_off(path.len() + 1);
            let orders = SIDES.map(|side| Some(common(side).map(&mut step).collect::<Vec<_>>().join(", ")));
            self.conflict(path, orders)
        })
    }

    /// Finds the elements with an id that both sides took from their parent, but not to the same place: the result
    /// would have them twice, or although one side removed them.
    ///
    /// Returns the conflicts of elements that the result has twice because it has their parent twice. These count only
    /// if there is no other conflict, which would name the cause better.
    fn moved_apart(&mut self) -> Vec<Conflict> {
        let mut doubled = Vec::new();
        let (docs, merged) = (self.docs, self.result.clone());
        let (found, in_result) = (docs.map(by_id), by_id(&merged));
        for (id, copies) in &in_result {
            let versions = SIDES.map(|side| found[side].get(id).map_or(&[][..], Vec::as_slice));
            if versions[BASE].is_empty() || versions.iter().any(|all| all.len() > 1) {
                continue;
            }
            let versions = versions.map(|all| all.first().copied());
            let parents = SIDES.map(|side| docs[side].parent(versions[side]?).map(|parent| key(docs[side], parent)));
            let parents_agree = winner(|a, b| parents[a] == parents[b]).is_some();
            if parents_agree && copies.len() == 1 {
                continue;
            }
            let path = self.path(versions);
            let [base, ours, theirs] = SIDES.map(|side| versions[side].map(|n| self.paths[side].of(n)));
            let conflict = Conflict { kind: ConflictKind::BothChanged, path, base, ours, theirs };
            if parents_agree {
                doubled.push(conflict);
                continue;
            }
            self.conflicts.push(conflict);
            for &n in copies {
                if self.result.is_alive(n) && merged.parent(n).map(|parent| key(&merged, parent)) != parents[OURS] {
                    self.result.remove(n);
                }
            }
        }
        doubled
    }
}

fn content(doc: &Document, n: XmlNode) -> String {
    if doc.is_element(n) { doc.write_node(n, Style::CompactText) } else { doc.text(n).unwrap_or_default().into() }
}
