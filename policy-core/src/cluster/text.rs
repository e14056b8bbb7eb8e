//! A configuration as a text of `crm configure`. The order of its objects is kept, because it breaks ties in placement.

use super::ClusterError;
use super::settings::{repair_ids, section};
use cib_core::Document;
use cib_core::crmsh::{self, Configuration, Keyword};
use std::collections::BTreeMap;

/// Loading a text creates services before groups, and groups before clones. This comment records any other order.
const ORDER: &str = "# metronome resource order:";

pub(super) fn write(cib: &Document) -> String {
    let mut copy = Configuration::new(cib);
    copy.preferences.sort = false;
    let resources = cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|n| cib.children(n));
    let ranked = resources.filter_map(|n| {
        let keyword = Keyword::of_element(cib.name(n), "resources").filter(|&it| it != Keyword::Template)?;
        Some((cib.id(n)?, (keyword.creation_rank(), keyword.print_rank())))
    });
    let (ids, ranks): (Vec<_>, Vec<_>) = ranked.unzip();
    if ranks.is_sorted() { copy.save() } else { format!("{}{ORDER} {}\n", copy.save(), ids.join(" ")) }
}

pub(super) fn read(text: &str) -> Result<Document, ClusterError> {
    let mut cib = cib_core::cib::empty(None, 1);
    crmsh::configure(&mut cib, text)?;
    repair_ids(&mut cib);
    let resources = section(&mut cib, "resources");
    let by_id: BTreeMap<_, _> = cib.children(resources).filter_map(|n| Some((cib.id(n)?.to_owned(), n))).collect();
    let order = text.lines().rev().find_map(|line| line.strip_prefix(ORDER)).unwrap_or_default();
    order.split_whitespace().filter_map(|id| by_id.get(id)).for_each(|&n| cib.relocate(n, resources, None));
    Ok(cib)
}
