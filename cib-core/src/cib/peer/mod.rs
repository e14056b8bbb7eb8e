//! CIB operations that are compatible with a [`Release`] of Pacemaker, for mixed clusters. The default is 2.1.5.
//!
//! In such a cluster every node applies every request to its own copy. A peer must therefore behave exactly like that
//! release, even where later ones differ, or versions and digests diverge. The rules are in [CB-18].
//!
//! ```
//! use cib_core::cib::{CallOptions, Cib, Operation, Request};
//! use cib_core::xml::Document;
//!
//! let mut cib = Cib::empty_as_peer();
//! let node = Document::parse(r#"<node id="3" uname="cedar"/>"#)?;
//! let request = Request::new(Operation::Modify).section("nodes").options(CallOptions::MAY_CREATE).input(node);
//! let request = cib.request_for_peers(request)?;
//! assert!(cib.try_perform_as_peer(&request)?.configuration);
//! assert_eq!(cib.version().to_string(), "0.0.1"); // `Cib::perform` would make it 0.1.0
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod operations;
mod patch;
mod perform;
mod refused;
mod release;
mod sum;
mod transaction;
mod translate;
mod work;

pub use release::Release;

use super::{CallOptions, Cib, Code, Outcome, Panicked, Request};
use crate::xml::{Document, XmlNode};

/// The feature set of Pacemaker 2.1.5.
pub const FEATURE_SET: &str = "3.16.1";

/// The newest schema that Pacemaker 2.1.5 knows.
pub const HIGHEST_SCHEMA: &str = "pacemaker-3.9";

/// The call option with which a merge also deletes: every element that has the attribute `__delete__` [PP-6.2].
pub const MAY_DELETE: CallOptions = CallOptions::from_bits(128);

/// The call option with which a change leaves the version as it is.
const KEEP_VERSION: CallOptions = CallOptions::from_bits(1 << 24);

/// An element in compact form, as Pacemaker 2.1 writes it into messages and digests.
pub fn write(doc: &Document, n: XmlNode) -> String {
    Release::V2_1_5.write(doc, n)
}

/// The versioned digest of an element, as Pacemaker 2.1 computes it.
pub fn digest(doc: &Document, n: XmlNode) -> String {
    Release::V2_1_5.digest(doc, n)
}

/// Pacemaker 2.1 escapes white space in its own way, and its digests depend on these exact bytes.
fn escape(value: &str, out: &mut String) {
    for c in value.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&apos;"),
            '\t' => out.push_str("    "),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\x7f' => out.push_str("\\177"),
            c => out.push(c),
        }
    }
}

impl Cib {
    /// The document with which a node of Pacemaker 2.1.5 begins: version 0.0.0.
    pub fn empty_as_peer() -> Cib {
        let mut doc = super::empty(Some(HIGHEST_SCHEMA), 0);
        let root = doc.root();
        doc.set_attr(root, "crm_feature_set", FEATURE_SET);
        doc.remove_attr(root, "admin_epoch");
        doc.set_attr(root, "admin_epoch", "0");
        Cib::of(doc)
    }

    /// The digest that peers compare. Linear in the document, once after each change.
    pub fn digest_as_peer(&self) -> String {
        self.peer_digest.get_or_init(|| digest(&self.doc, self.doc.root())).clone()
    }

    /// Executes a request that came from the group, as Pacemaker 2.1.5 does.
    ///
    /// The outcome tells what has really changed. The version need not have risen with it, and a request that fails may
    /// have changed the status [CB-18]. A merge into the status costs as much as its input is long, unless access
    /// control applies or it has [`MAY_DELETE`]; these, and patch sets, are linear in the document.
    ///
    /// # Errors
    /// As [`try_perform`](Self::try_perform).
    pub fn try_perform_as_peer(&mut self, request: &Request) -> Result<Outcome, Panicked> {
        Release::V2_1_5.perform(self, request)
    }

    /// Turns a request that is meant for [`perform`](Self::perform) into one that has its effect among peers.
    ///
    /// Plain requests pass at the cost of their input and XPath. A transaction, and whatever else peers would misread,
    /// is executed on a copy of this document and becomes a patch set. An upgrade gets the schema that it reaches, so
    /// it needs no coordinator.
    ///
    /// # Errors
    /// The result for the client, if the request is not to be sent.
    pub fn request_for_peers(&self, request: Request) -> Result<Request, Code> {
        Release::V2_1_5.translate(self, request)
    }
}
