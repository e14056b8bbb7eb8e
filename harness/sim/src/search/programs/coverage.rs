//! What a search has tried.

use crate::application::programs::injection::Fault;
use crate::application::programs::tracer::{Point, Returned};
use harness_fleet::CallSite;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The coverage of a [search](crate::Builder::search) that found no failure.
///
/// It is displayed with an entry for each call into the fleet: how often each result was seen, which results never
/// were, and the faults that were tried in that call or at the awaits after it.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    runs: usize,
    /// `None` is for the awaits before the first call.
    sites: BTreeMap<Option<CallSite>, Site>,
}

#[derive(Clone, Debug, Default)]
struct Site {
    results: BTreeMap<&'static str, usize>,
    points: BTreeSet<Point>,
    faults: BTreeMap<Fault, usize>,
    /// Pairs of a point and a fault.
    untried: usize,
}

impl Coverage {
    /// The number of runs of the search.
    pub fn runs(&self) -> usize {
        self.runs
    }

    /// Adds a run, with the results of its calls.
    pub(super) fn add(&mut self, returned: &[Returned]) {
        self.runs += 1;
        for &(site, result) in returned {
            *self.sites.entry(Some(site)).or_default().results.entry(result).or_default() += 1;
        }
    }

    pub(super) fn add_pairs(&mut self, pairs: impl Iterator<Item = (Point, Fault, usize)>) {
        for (point, fault, tried) in pairs {
            let site = self.sites.entry(point.site()).or_default();
            site.points.insert(point);
            *site.faults.entry(fault).or_default() += tried;
            site.untried += usize::from(tried == 0);
        }
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let points: usize = self.sites.values().map(|site| site.points.len()).sum();
        write!(f, "{} runs have reached {points} injection points. ", self.runs)?;
        match self.sites.values().map(|site| site.untried).sum::<usize>() {
            0 => writeln!(f, "Every fault was tried at every point.")?,
            untried => writeln!(f, "Not tried: {untried} pairs of a point and a fault; they need more runs.")?,
        }
        for (call, Site { results, points, faults, .. }) in &self.sites {
            let name = call.map_or("before the first call".to_owned(), |call| call.to_string());
            writeln!(f, "{name}: {} points", points.len())?;
            let unseen = call.iter().flat_map(|call| call.results).filter(|result| !results.contains_key(*result));
            let lists = [
                ("results", Vec::from_iter(results.iter().map(|(result, count)| format!("{result} {count}")))),
                ("never seen", unseen.map(|result| (*result).to_owned()).collect()),
                ("faults", faults.iter().map(|(fault, count)| format!("{} {count}", fault.words().0)).collect()),
            ];
            for (title, list) in lists.iter().filter(|(_, list)| !list.is_empty()) {
                writeln!(f, "  {title}: {}", list.join(", "))?;
            }
        }
        Ok(())
    }
}
