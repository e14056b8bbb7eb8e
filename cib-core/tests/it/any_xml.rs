//! Differences and merges of any XML: siblings without ids or with the same ones, text, comments, other roots.

use cib_core::patch::{self, Operation, Ordered, Patch, PatchError};
use cib_core::xml::{Style, XmlNode};
use cib_core::{Choice, Conflict, Diff, Document, diff, merge};

use crate::support::Random;

const NAMES: [&str; 5] = ["a", "a", "b", "comment", "é"];
const ATTRIBUTES: [&str; 4] = ["id", "id", "name", "crm-debug-origin"];
const TEXTS: [&str; 10] = ["", " ", "x", "X", "1", "a/b", "it's \"so\"", "<&]]>", " two\n\tlines ", "😀"];

fn nodes(doc: &Document) -> Vec<XmlNode> {
    std::iter::once(doc.root()).chain(doc.descendant_nodes(doc.root())).collect()
}

/// A copy with up to `most` random edits.
fn edited(doc: &Document, most: usize, random: &mut Random) -> Document {
    let mut doc = doc.clone();
    let kinds = random.pick(&[12, 16]); // half of the time, elements only
    for _ in 0..=random.below(most) {
        let (node, text) = (random.pick(&nodes(&doc)), random.pick(&TEXTS));
        let parent = doc.parent(node);
        let element = parent.filter(|_| !doc.is_element(node)).unwrap_or(node);
        match (random.below(kinds), parent) {
            (0, Some(_)) => doc.remove(node),
            (1, Some(parent)) => doc.relocate(node, parent, doc.nodes(parent).nth(random.below(4))),
            (2, Some(parent)) if node == element => _ = doc.duplicate(parent, None, node),
            (3, _) => doc.rename(element, random.pick(&NAMES)),
            (4, _) => doc.remove_attr(element, random.pick(&ATTRIBUTES)),
            (5..=8, _) => doc.set_attr(element, random.pick(&ATTRIBUTES), text),
            (12 | 13, _) => _ = doc.append_text(element, text),
            (14, _) => _ = doc.append_comment(element, text),
            (15, _) => doc.append_cdata(element, text),
            _ => _ = doc.insert(element, random.below(4), random.pick(&NAMES)),
        }
    }
    doc
}

/// Pairs of documents: most are related, some are not.
fn pairs(count: u64) -> impl Iterator<Item = (Document, Document, Random)> {
    (0..count).map(|seed| {
        let (mut random, empty) = (Random::new(seed), Document::new("a"));
        let old = edited(&empty, 24, &mut random);
        let new = if seed % 8 == 0 { edited(&empty, 24, &mut random) } else { edited(&old, 5, &mut random) };
        (old, new, random)
    })
}

fn xml(text: &str) -> Document {
    text.parse().unwrap()
}

#[test]
#[ignore = "slow"]
fn a_serialized_difference_gives_the_new_document() {
    for (old, new, _) in pairs(10_000) {
        let received: Diff = diff(&old, &new).to_string().parse().unwrap();
        let mut copy = xml(&old.to_string());
        assert_eq!(received.apply(&mut copy), Ok(()), "{old}\n{new}");
        assert_eq!(copy, new);
        assert_eq!(copy.to_string(), new.to_string());
        assert_eq!(received.is_empty(), old == new);
    }
}

#[test]
#[ignore = "slow"]
fn an_unserialized_patch_set_gives_the_new_document() {
    let comments = (xml("<a><!--x--></a>"), xml("<a b='1'><!--X--></a>"), Random::new(0));
    for (mut old, new, _) in pairs(10_000).chain([comments]) {
        let Some(patch) = patch::diff(&old, &new, Ordered::Yes) else { continue };
        assert_eq!(patch.apply(&mut old), Ok(()), "{old}\n{new}");
        assert_eq!(old, new, "{}", patch.write());
    }
}

#[test]
fn a_written_patch_set_gives_the_new_document() {
    for (mut old, new, _) in pairs(500) {
        let Some(patch) = patch::diff(&old, &new, Ordered::Yes) else { continue };
        let received = Patch::from_document(xml(&patch.write()));
        assert_eq!(received.apply(&mut old), Ok(()), "{old}\n{new}");
        assert_eq!(old, new, "{}", patch.write());
        assert!(!received.write_for_pacemaker().contains("difference"));
    }
}

#[test]
fn the_plain_styles_lose_nothing() {
    for (doc, ..) in pairs(300) {
        for style in [Style::Compact, Style::Pretty] {
            assert_eq!(xml(&doc.write_node(doc.root(), style)), doc, "{style:?}");
        }
    }
}

#[test]
fn a_broken_xpath_is_an_error() {
    let cib = cib_core::Cib::empty();
    assert!(cib.select("//nodes[").is_err() && cib.select("count(//nodes)").is_err());
    assert_eq!(cib.select("//node"), Ok(Vec::new()));
}

#[test]
fn an_inverted_difference_gives_the_old_document_and_inverts_again() {
    for (old, new, _) in pairs(1_000) {
        let (mut difference, mut copy) = (diff(&old, &new), new.clone());
        for expected in [&old, &new] {
            difference = difference.to_string().parse::<Diff>().unwrap().invert().unwrap();
            assert_eq!(difference.apply(&mut copy), Ok(()), "{old}\n{new}\n{difference}");
            assert_eq!(&copy, expected);
        }
    }
}

#[test]
fn edits_have_the_old_and_new_values() {
    let old = xml("<r a='1' b='2' c='3'><m>x</m><gone><k/></gone></r>");
    let difference = diff(&old, &xml("<r b='4' c='3' d='5'><m>y</m><!--new--></r>"));
    let shown = |edit: cib_core::Edit<'_>| format!("{edit}: {:?} {:?}", edit.old, edit.new).replace("\\\"", "'");
    let expected = [
        r#"modify /r: Some("<r a='1' b='2' c='3'/>") Some("<r b='4' c='3' d='5'/>")"#,
        r#"create /r/comment(): None Some("new")"#,
        r#"delete /r/gone: Some("<gone><k/></gone>") None"#,
        r#"modify /r/m/text(): Some("x") Some("y")"#,
    ];
    assert_eq!(difference.edits().map(shown).collect::<Vec<_>>(), expected);
    let attributes = difference.edits().flat_map(|edit| edit.attributes).map(|it| (it.name, it.old, it.new));
    let expected = [("a", Some("1"), None), ("b", Some("2"), Some("4")), ("d", None, Some("5"))];
    assert_eq!(attributes.collect::<Vec<_>>(), expected);
}

#[test]
fn a_difference_without_old_values_applies_but_is_not_inverted() {
    let (old, new) = (xml("<r><m>x</m><gone/></r>"), xml("<r><m>y</m></r>"));
    let current = xml(&diff(&old, &new).to_string());
    let [from, to] = ["from", "to"].map(|name| current.attr(current.root(), name).unwrap());
    let edits = "<delete path='/r/gone' node='3'/><modify path='/r/m/text()' node='2'>y</modify>";
    let stored: Diff = format!("<difference format='1' from='{from}' to='{to}'>{edits}</difference>").parse().unwrap();
    let mut copy = old.clone();
    assert_eq!((stored.apply(&mut copy), copy), (Ok(()), new));
    assert_eq!(stored.edits().map(|edit| (edit.old, edit.new)).last(), Some((None, Some("y".into()))));
    assert_eq!(stored.invert(), Err(PatchError::NoOldValue("/r/gone".into())));
}

#[test]
fn each_conflict_gets_the_chosen_side() {
    let docs = [("0", "<a/><b/><c/><e v='0'/>"), ("1", "<b/><a/><c/>"), ("2", "<a/><c/><b/><e v='2'/>")];
    let [base, ours, theirs] = docs.map(|(v, rest)| xml(&format!("<r x='{v}' y='{v}'><m>{v}</m><l>{rest}</l></r>")));
    let conflicts = merge(&base, &ours, &theirs).unwrap_err();
    let with_theirs = |paths: &[&str]| {
        let choose = |it: &Conflict| if paths.contains(&it.path.as_str()) { Choice::Theirs } else { Choice::Ours };
        conflicts.clone().resolve(choose).unwrap()
    };
    assert_eq!(with_theirs(&["/r/@y", "/r/l"]), xml("<r x='1' y='2'><m>1</m><l><a/><c/><b/></l></r>"));
    assert_eq!(
        with_theirs(&["/r/m/text()", "/r/l/e"]),
        xml("<r x='1' y='1'><m>2</m><l><b/><e v='2'/><a/><c/></l></r>")
    );
}

#[test]
fn other_documents_and_damaged_differences_are_refused() {
    for (old, new, mut random) in pairs(2_000).filter(|(old, new, _)| old != new) {
        let difference = diff(&old, &new);
        assert_eq!(difference.apply(&mut new.clone()), Err(PatchError::OtherSource));
        let mut damaged = edited(&xml(&difference.to_string()), 2, &mut random);
        for entry in damaged.children(damaged.root()).collect::<Vec<_>>() {
            damaged.set_attr(entry, random.pick(&["node", "before", "path"]), &random.below(8).to_string());
        }
        if let Ok(inverse) = damaged.to_string().parse().and_then(|damaged: Diff| damaged.invert()) {
            let mut copy = new.clone();
            let result = inverse.apply(&mut copy);
            assert_eq!(&copy, if result.is_ok() { &old } else { &new });
            assert!(inverse.edits().count() <= difference.edits().count() + 2);
        }
        let mut copy = old.clone();
        let result = damaged.to_string().parse().and_then(|damaged: Diff| damaged.apply(&mut copy));
        assert_eq!(copy, if result.is_ok() { new } else { old });
    }
}

#[test]
fn edits_are_few_and_their_paths_select_one_node() {
    let difference =
        diff(&xml("<l><i>1</i><i>2</i><i>3</i><m>a</m></l>"), &xml("<l><i>2</i><i>3</i><m>b</m><i>1</i></l>"));
    let edits: Vec<_> = difference.edits().map(|edit| edit.to_string()).collect();
    assert_eq!(edits, ["move /l/i[1]", "modify /l/m/text()"]);
    for (old, new, _) in pairs(500) {
        let (old, new) = (xml(&old.write()), xml(&new.write()));
        let forward = diff(&old, &new);
        for (difference, old, new) in [(&forward, &old, &new), (&forward.invert().unwrap(), &new, &old)] {
            for edit in difference.edits() {
                let doc = if edit.operation == Operation::Create { new } else { old };
                assert_eq!(doc.select(edit.path).unwrap().len(), 1, "{edit} in {doc}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_merge_takes_what_one_side_changed_and_favours_neither() {
    for (base, ours, mut random) in pairs(2_000) {
        for (a, b) in [(&ours, &base), (&base, &ours), (&ours, &ours)] {
            assert_eq!(merge(&base, a, b).unwrap(), ours, "{base}");
        }
        let theirs = edited(&base, 3, &mut random);
        let size = |a, b| merge(&base, a, b).ok().map(|merged| nodes(&merged).len());
        assert_eq!(size(&ours, &theirs), size(&theirs, &ours), "{base}\n{ours}\n{theirs}");
    }
}

/// The merge of three contents of an element `r`, or the paths of the conflicts.
fn merged(contents: [&str; 3]) -> String {
    let [base, ours, theirs] = contents.map(|content| xml(&format!("<r>{content}</r>")));
    match merge(&base, &ours, &theirs) {
        Ok(doc) => doc.nodes(doc.root()).map(|n| doc.write_node(n, Style::CompactText).replace('"', "'")).collect(),
        Err(conflicts) => conflicts.iter().map(|conflict| conflict.path.as_str()).collect::<Vec<_>>().join(" "),
    }
}

#[test]
fn changes_of_both_sides_are_joined() {
    assert_eq!(merged(["<a/>", "<a x='1'/>", "<a y='2'>t</a>"]), "<a x='1' y='2'>t</a>");
    assert_eq!(merged(["<e/><e/>", "<e x='1'/><e/>", "<e/><e y='2'/>"]), "<e x='1'/><e y='2'/>");
    assert_eq!(merged(["<i>1</i>", "<i>1</i><i>2</i>", "<i>1</i><i>3</i>"]), "<i>1</i><i>2</i><i>3</i>");
    assert_eq!(merged(["<a/><b/><c/>", "<a/><n/><b/>", "<b/><a/><c/>"]), "<b/><a/><n/>");
    let cib = |version: &str| xml(&format!("<cib {version}/>"));
    let [base, ours, theirs] = ["epoch='1' num_updates='0'", "epoch='2' num_updates='7'", "epoch='3' num_updates='0'"];
    assert_eq!(merge(&cib(base), &cib(ours), &cib(theirs)).unwrap(), cib(theirs));
}

#[test]
fn what_both_sides_changed_is_named() {
    assert_eq!(merged(["<a x='0'>t</a>", "<a x='1'>u</a>", "<a x='2'>v</a>"]), "/r/a/@x /r/a/text()");
    assert_eq!(merged(["<a id='1'/>", "", "<a id='1'><b/></a>"]), "/r/a[@id='1']");
    assert_eq!(merged(["", "<a name='n' x='1'/>", "<a name='n' x='2'/>"]), "/r/a[@name='n']");
    assert_eq!(merged(["<a/><b/><c/>", "<b/><a/><c/>", "<a/><c/><b/>"]), "/r");
    assert_eq!(merged(["<e x='1'/><e x='2'/>", "<e x='2' y='1'/>", "<e x='1' z='1'/><e x='2'/>"]), "/r/e[1]");
    assert_eq!(merged(["<p id='1'/>", "<g><p id='1'/></g>", "<h><p id='1'/></h>"]), "/r/p[@id='1']");
    assert_eq!(merged(["<p id='1'/>", "", "<h><p id='1'/></h>"]), "/r/p[@id='1']");
    let conflicts = merge(&xml("<a x='0'/>"), &xml("<a x='1'/>"), &xml("<a x='2' y='2'/>")).unwrap_err();
    assert_eq!(conflicts.prefer_ours(), xml("<a x='1' y='2'/>"));
}
