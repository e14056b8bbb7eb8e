//! Released items that this crate no longer uses. Each is re-exported at its released path.

use crate::cib::moves::source_node;
use crate::cib::{Cib, Holder, Outcome, Request};
use crate::xml::XmlNode;

/// The name of [`XmlNode`] in the first release. It was changed because the cluster's nodes had the same name.
#[deprecated(since = "0.2.0", note = "renamed `XmlNode`")]
pub type NodeIx = XmlNode;

/// Calls [`source_node`], and returns its error as text.
#[deprecated(note = "use `source_node`, which has a typed error")]
pub fn node_to_leave<N: Copy>(resource: &str, active: &[N], promoted: Option<&[N]>) -> Result<N, String> {
    source_node(resource, active, promoted).map_err(|error| error.to_string())
}

impl Cib {
    /// Calls [`Self::try_perform`], and returns its error as text.
    #[deprecated(note = "use `try_perform`, which has a typed error")]
    pub fn perform_guarded(&mut self, request: &Request, holder: Holder) -> Result<Outcome, String> {
        self.try_perform(request, holder).map_err(|error| error.to_string())
    }

    /// Calls [`Self::try_perform_as_peer`], and returns its error as text.
    #[deprecated(note = "use `try_perform_as_peer`, which has a typed error")]
    pub fn perform_as_peer(&mut self, request: &Request) -> Result<Outcome, String> {
        self.try_perform_as_peer(request).map_err(|error| error.to_string())
    }
}
