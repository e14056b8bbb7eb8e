//! A merge neither loses nor doubles what the two sides have moved.

use cib_core::{Choice, Document, cib, crmsh, merge, schema};
use proptest::prelude::*;

fn resolved([base, ours, theirs]: &[Document; 3]) -> Document {
    merge(base, ours, theirs).unwrap_or_else(|conflicts| conflicts.prefer_ours())
}

fn count(doc: &Document, id: &str) -> usize {
    doc.descendants(doc.root()).filter(|&n| doc.id(n) == Some(id)).count()
}

fn configuration(text: &str) -> Document {
    let mut doc = cib::empty(None, 1);
    let services = ["a", "b", "c", "d"].map(|id| format!("primitive {id} ocf:demo:Job\n")).concat();
    crmsh::configure(&mut doc, &(services + text)).unwrap();
    doc
}

const IDS: [&str; 7] = ["a", "b", "c", "d", "g", "h", "k"];
type Edit = (u8, usize, usize);

/// Moves, dissolves, changes and deletes elements. Edits with an invalid result are skipped.
fn edited(start: &Document, edits: &[Edit], is_valid: fn(&Document) -> bool) -> Document {
    let edit = |mut doc: Document, (kind, subject, target): Edit| {
        let top = doc.only("resources")?;
        let n = doc.find_id(top, IDS[subject])?;
        match kind {
            0 => doc.remove(n),
            1 => doc.set_attr(n, "description", IDS[target]),
            2 => doc.relocate(n, top, None),
            3 | 4 => {
                doc.children(n).collect::<Vec<_>>().into_iter().for_each(|child| doc.relocate(child, top, None));
                doc.remove(n);
            }
            _ if subject == target || doc.find_id(n, IDS[target]).is_some() => return None,
            _ => {
                let (id, name) = (IDS[target], if IDS[target] == "k" { "clone" } else { "group" });
                let parent = doc.find_id(top, id).unwrap_or_else(|| doc.append_with(top, name, &[("id", id)]));
                doc.relocate(n, parent, None);
            }
        }
        Some(doc).filter(is_valid)
    };
    edits.iter().fold(start.clone(), |doc, &next| edit(doc.clone(), next).unwrap_or(doc))
}

#[test]
fn a_resource_that_they_add_to_a_dissolved_group_stays_with_their_other_changes() {
    let merged = resolved(&["group g a b", "", "group g a b c\nclone k d"].map(configuration));
    assert_eq!(crmsh::show(&merged), crmsh::show(&configuration("clone k d")));
}

#[test]
fn references_to_one_resource_are_not_moves() {
    let [base, ours, theirs] = ["tag t a", "tag u a", "tag v a"].map(configuration);
    assert_eq!(count(&merge(&base, &ours, &theirs).unwrap(), "a"), 3);
}

#[test]
fn an_element_that_both_move_into_a_parent_that_they_add_in_different_places_is_a_conflict() {
    let docs = [
        "<site><job id='c'/><rack id='g'/></site>",
        "<site><rack id='g'><host id='k'><job id='c'/></host></rack></site>",
        "<site><rack id='g'/><host id='k'><job id='c'/></host></site>",
    ];
    let [base, ours, theirs] = docs.map(|text| text.parse::<Document>().unwrap());
    let conflicts = merge(&base, &ours, &theirs).unwrap_err();
    assert!(conflicts.to_string().starts_with("both changed /site/job[@id='c']"), "{conflicts}");
    let expected = "<site><rack id='g'><host id='k'><job id='c'/></host></rack><host id='k'/></site>";
    assert_eq!(conflicts.prefer_ours().to_string(), expected.parse::<Document>().unwrap().to_string());
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(500))]

    #[test]
    fn what_both_sides_have_is_in_the_result_once(
        is_cib: bool,
        edits in prop::array::uniform3(prop::collection::vec((0..10u8, 0..7usize, 4..7usize), 0..6)),
    ) {
        let mut start = configuration("group g a b");
        let is_valid: fn(&Document) -> bool = if is_cib { |doc| schema::validate(doc).is_ok() } else { |_| true };
        start.rename(start.root(), if is_cib { "cib" } else { "site" });
        let base = edited(&start, &edits[0], is_valid);
        let docs = [&[][..], &edits[1], &edits[2]].map(|edits| edited(&base, edits, is_valid));
        let merged = resolved(&docs);
        prop_assert!(is_valid(&merged), "{merged}");
        for id in IDS {
            let allowed = match docs.each_ref().map(|doc| count(doc, id)) {
                // Outside a CIB, both may add the same id in different places.
                [0, 1, 1] if !is_cib => 1..=2,
                [_, 1, 1] | [0, 1, 0] => 1..=1,
                [1, 0, _] => 0..=0,
                _ => 0..=1,
            };
            prop_assert!(allowed.contains(&count(&merged, id)), "{id}:\n{base}\n{}\n{}\n{merged}", docs[1], docs[2]);
        }
    }
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(500))]

    #[test]
    fn no_choices_lose_or_double_what_both_sides_have(
        is_cib: bool,
        edits in prop::array::uniform3(prop::collection::vec((0..10u8, 0..7usize, 4..7usize), 0..6)),
        mut choices: u32,
    ) {
        let mut start = configuration("group g a b");
        let is_valid: fn(&Document) -> bool = if is_cib { |doc| schema::validate(doc).is_ok() } else { |_| true };
        start.rename(start.root(), if is_cib { "cib" } else { "site" });
        let base = edited(&start, &edits[0], is_valid);
        let [ours, theirs] = [&edits[1], &edits[2]].map(|edits| edited(&base, edits, is_valid));
        let Err(conflicts) = merge(&base, &ours, &theirs) else { return Ok(()) };
        let all = |choice| conflicts.clone().resolve(|_| choice).unwrap();
        prop_assert_eq!(all(Choice::Ours), conflicts.clone().prefer_ours());
        let (all_theirs, swapped) = (all(Choice::Theirs), resolved(&[base.clone(), theirs.clone(), ours.clone()]));
        prop_assert_eq!(IDS.map(|id| count(&all_theirs, id)), IDS.map(|id| count(&swapped, id)));
        let mixed = conflicts.resolve(|_| {
            choices = choices.rotate_right(1);
            if choices.is_multiple_of(2) { Choice::Ours } else { Choice::Theirs }
        });
        for merged in mixed.iter().chain([&all_theirs]) {
            prop_assert!(is_valid(merged), "{merged}");
            for id in IDS.into_iter().filter(|id| [&base, &ours, &theirs].iter().all(|doc| count(doc, id) == 1)) {
                prop_assert_eq!(count(merged, id), 1, "{}:\n{}\n{}\n{}\n{}", id, base, ours, theirs, merged);
            }
        }
    }
}
