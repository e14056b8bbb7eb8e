//! What the releases of Pacemaker differ in, as peers see it ([PP-19], [CB-19]).

use super::{escape, perform, translate};
use crate::cib::perform::is_newer;
use crate::cib::{Cib, Code, Outcome, Panicked, Request};
use crate::patch::digest;
use crate::xml::{Document, WriteOptions, XmlNode};

/// The behaviour of a range of feature sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Release {
    /// The first feature set of the range.
    pub feature_set: &'static str,
    /// The newest schema that the release knows.
    pub schema: &'static str,
    /// Whether the release executes transactions.
    pub has_transactions: bool,
    /// Whether it has the frames, the escapes and the CIB operations of Pacemaker 3.
    pub is_version_3: bool,
}

impl Release {
    /// Pacemaker 2.1.5. Older releases are treated like it.
    pub const V2_1_5: Release = Release {
        feature_set: super::FEATURE_SET,
        schema: super::HIGHEST_SCHEMA,
        has_transactions: false,
        is_version_3: false,
    };
    /// The later releases of 2.1, which were never run.
    const V2_1_LATER: Release =
        Release { feature_set: "3.19.0", schema: "pacemaker-3.10", has_transactions: true, is_version_3: false };
    /// Pacemaker 3.0.0.
    pub const V3_0_0: Release =
        Release { feature_set: "3.20.0", schema: "pacemaker-4.0", has_transactions: true, is_version_3: true };

    /// The release that a feature set is treated as.
    pub fn of(feature_set: &str) -> Release {
        let has_begun = |release: &Release| !is_newer(release.feature_set, feature_set);
        [Self::V3_0_0, Self::V2_1_LATER].into_iter().find(has_begun).unwrap_or(Self::V2_1_5)
    }

    /// Whether a feature set is later than that of 2.1.5, and was not tested.
    pub fn is_untried(feature_set: &str) -> bool {
        is_newer(feature_set, Self::V2_1_5.feature_set) && feature_set != Self::V3_0_0.feature_set
    }

    /// Whether peers with this document refuse one that claims this feature set.
    pub(super) fn refuses(self, present: &str, claimed: &str) -> bool {
        is_newer(claimed, self.feature_set) && is_newer(claimed, present)
    }

    fn escape(self) -> Option<fn(&str, &mut String)> {
        (!self.is_version_3).then_some(escape)
    }

    /// An element in compact form, as in its messages.
    pub fn write(self, doc: &Document, n: XmlNode) -> String {
        let mut out = String::new();
        doc.write_to(n, &WriteOptions { escape: self.escape(), ..WriteOptions::default() }, &mut out);
        out
    }

    /// The release's versioned digest of an element.
    pub fn digest(self, doc: &Document, n: XmlNode) -> String {
        digest::versioned_with(doc, n, self.escape())
    }

    /// The release's versioned digest of a whole CIB, which caches it until the next change.
    pub fn digest_of(self, cib: &Cib) -> String {
        if self.is_version_3 { cib.digest() } else { cib.digest_as_peer() }
    }

    /// [`Cib::try_perform_as_peer`] for this release.
    ///
    /// # Errors
    /// As there.
    pub fn perform(self, cib: &mut Cib, request: &Request) -> Result<Outcome, Panicked> {
        cib.guarded(|cib| perform::perform(self, cib, request))
    }

    /// [`Cib::request_for_peers`] for this release.
    ///
    /// # Errors
    /// As there.
    pub fn translate(self, cib: &Cib, request: Request) -> Result<Request, Code> {
        translate::translate(self, cib, request)
    }
}
