//! The three-way merge of documents.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::address::Addresses;
use super::choices::Choices;
use super::conflict::{Choice, Conflict, ConflictKind, Conflicts};
use super::digest::TRACKING;
use super::edit::content;
use super::identity::{self, by_id};
use super::pairing::{Hashed, key, pair, tally};
use super::validity;
use crate::cib::{VERSION_ATTRIBUTES, Version};
use crate::xml::{Document, Kind, XmlNode};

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
///
/// [`Conflicts::resolve`] makes a document of the error.
pub fn merge(base: &Document, ours: &Document, theirs: &Document) -> Result<Document, Conflicts> {
    let docs = [base, ours, theirs].map(Document::with_joined_text);
    let Merged { document, conflicts, .. } = run(SIDES.map(|side| &*docs[side]), Choices::default());
    if conflicts.is_empty() {
        return Ok(document);
    }
    Err(Conflicts { all: conflicts, docs: Box::new(docs.map(Cow::into_owned)) })
}

/// The outcome of one run of a merge.
pub(super) struct Merged {
    pub(super) document: Document,
    pub(super) conflicts: Vec<Conflict>,
    /// Whether no document fits the choices for these conflicts. That needs choices of both sides.
    pub(super) contradictory: bool,
}

/// Merges the base, our and their document, whose texts are joined.
pub(super) fn run<'a>(docs: [&'a Document; 3], choices: Choices<'a, '_>) -> Merged {
    let result = Document::new(docs[OURS].name(docs[OURS].root()));
    let mut merge = Merge {
        docs,
        hashed: docs.map(Hashed::new),
        paths: docs.map(Addresses::new),
        open: [(docs.map(Document::root), result.root())].into(),
        result,
        conflicts: Vec::new(),
        choices,
    };
    while let Some((elements, target)) = merge.open.pop_front() {
        merge.tag(elements, target);
        merge.children(elements, target);
    }
    let doubled = merge.moved_apart();
    let had_conflicts = !merge.conflicts.is_empty();
    if had_conflicts {
        identity::restore_lost(docs, &mut merge.result, &merge.choices);
    }
    let defects = match validity::enforce(docs, &mut merge.result, &mut merge.choices) {
        Ok(defects) => defects,
        Err(conflicts) => return Merged { document: merge.result, conflicts, contradictory: true },
    };
    // After other conflicts the defects are not reported: they may be due only to the side that was taken there.
    if !had_conflicts && !defects.is_empty() {
        return Merged { document: merge.result, conflicts: defects, contradictory: false };
    }
    if !had_conflicts {
        doubled.into_iter().for_each(|(conflict, versions)| _ = merge.conflict_of_nodes(conflict, versions));
    }
    let Merge { result: mut document, conflicts, choices, .. } = merge;
    let contradictory = !conflicts.is_empty() && !identity::remove_doubles(docs, &mut document, &choices);
    Merged { document, conflicts, contradictory }
}

fn both_changed(path: String, [base, ours, theirs]: [Option<String>; 3]) -> Conflict {
    Conflict { kind: ConflictKind::BothChanged, path, base, ours, theirs }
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

struct Merge<'a, 'c> {
    docs: [&'a Document; 3],
    hashed: [Hashed<'a>; 3],
    paths: [Addresses<'a>; 3],
    /// Elements that both sides changed, each with its element in the result, which is still empty.
    open: VecDeque<([XmlNode; 3], XmlNode)>,
    result: Document,
    conflicts: Vec<Conflict>,
    choices: Choices<'a, 'c>,
}

impl<'a> Merge<'a, '_> {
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
            self.conflict(both_changed(path, values.map(|value| value.map(str::to_owned)))).pick(SIDES)
        })]
    }

    /// Notes a conflict, and returns the side that is taken.
    fn conflict(&mut self, conflict: Conflict) -> Choice {
        let choice = self.choices.ask(|| conflict.clone());
        self.conflicts.push(conflict);
        choice
    }

    /// The same for a conflict over whole nodes, whose choice also holds for the elements in them.
    fn conflict_of_nodes(&mut self, conflict: Conflict, versions: Versions) -> Choice {
        let choice = self.conflict(conflict);
        for (doc, n) in [OURS, THEIRS].into_iter().filter_map(|side| Some((self.docs[side], versions[side]?))) {
            self.choices.assign(doc, n, choice);
        }
        choice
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
                    let contents = SIDES.map(|side| child[side].map(|n| content(docs[side], n)));
                    let conflict = both_changed(self.path(child), contents);
                    self.conflict_of_nodes(conflict, child).pick(SIDES)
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
            self.conflict(both_changed(path, orders)).pick(SIDES)
        })
    }

    /// Finds the elements with an id that both sides took from their parent, but not to the same place: the result
    /// would have them twice, or although one side removed them.
    ///
    /// Returns the conflicts of elements that the result has twice because it has their parent twice. These count only
    /// if there is no other conflict, which would name the cause better.
    fn moved_apart(&mut self) -> Vec<(Conflict, Versions)> {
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
            let conflict = both_changed(path, SIDES.map(|side| versions[side].map(|n| self.paths[side].of(n))));
            if parents_agree {
                doubled.push((conflict, versions));
                continue;
            }
            let chosen = self.conflict_of_nodes(conflict, versions).pick(parents);
            for &n in copies {
                if self.result.is_alive(n) && merged.parent(n).map(|parent| key(&merged, parent)) != chosen {
                    self.result.remove(n);
                }
            }
        }
        doubled
    }
}
