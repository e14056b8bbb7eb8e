//! Pacemaker's wire protocol, and the resources that need its remote protocol.

use cib_core::xml::Document;

#[doc(hidden)]
pub mod codec;

/// The resources that need a connection to Pacemaker Remote: remote nodes, guests, and bundles with a service inside.
const REMOTES: &str = "//resources//primitive[(@provider='pacemaker' and @type='remote') or \
    @template = //resources/template[@provider='pacemaker' and @type='remote']/@id]";
pub(crate) const GUESTS: &str = "//resources//primitive[meta_attributes/nvpair[@name='remote-node']]";
pub(crate) const BUNDLES: &str = "//resources/bundle[primitive]";

/// The ids of the remote nodes, guests and bundles that need a connection to `pacemaker-remoted`.
pub fn remote_resources(doc: &Document) -> Vec<&str> {
    let found = [REMOTES, GUESTS, BUNDLES].into_iter().flat_map(|xpath| doc.select_or_empty(xpath));
    found.filter_map(|found| doc.id(found.element()?)).collect()
}
