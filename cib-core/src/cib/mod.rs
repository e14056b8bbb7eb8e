//! The cluster information base: versions, sections, operations and their result codes.
//!
//! ```
//! use cib_core::cib::{Cib, Holder, Operation, Request};
//! use cib_core::xml::Document;
//!
//! let mut cib = Cib::empty();
//! let tags = Document::parse(r#"<tag id="t"><obj_ref id="x"/></tag>"#)?;
//! let create = Request::new(Operation::Modify)
//!     .section("tags")
//!     .options(cib_core::cib::CallOptions::MAY_CREATE)
//!     .input(tags);
//! let outcome = cib.perform(&create, Holder::Member);
//! assert_eq!(outcome.result, Ok(()));
//! assert_eq!(cib.version().to_string(), "0.1.0");
//! assert_eq!(cib.select("//obj_ref")?.len(), 1);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod brief;
mod children;
pub(crate) mod code;
mod editor;
pub mod moves;
mod operations;
pub mod pairs;
mod parse;
pub mod peer;
mod perform;
pub mod presence;
mod query;
mod request;
pub(crate) mod score;
pub mod screen;
mod section;
pub mod settings;
pub(crate) mod version;

pub use code::{Code, exit_text};
pub use parse::ParseError;
pub(crate) use perform::PatchScope;
pub use perform::{FEATURE_SET, Holder, Outcome};
pub use request::{CallOptions, Operation, Request};
pub use score::{INFINITY, expand as expand_score, parse_score};
pub use section::is_section;
pub use version::{VERSION_ATTRIBUTES, Version, parse_int};

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;

use self::children::ChildIndex;
use crate::patch::digest;
use crate::schema;
use crate::xml::Document;

/// One copy of the cluster information base. It can be read like a [`Document`], and is changed by requests.
#[derive(Clone, Debug)]
pub struct Cib {
    doc: Document,
    /// Whether the last validation succeeded, and nothing but the status has changed since.
    valid: bool,
    index: ChildIndex,
    /// The cached version.
    version: OnceLock<Version>,
    /// The cached versioned digest.
    digest: OnceLock<String>,
    /// The cached digest in the form of Pacemaker 2.1.
    peer_digest: OnceLock<String>,
    /// Whether all values that Pacemaker 2.1 reads as increments have been expanded.
    summed: bool,
}

/// A request hit a bug in this crate. The document is as before.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct Panicked {
    /// The message of the panic.
    pub message: String,
}

impl Cib {
    /// A new CIB without any configuration: epoch 0, newest schema [CB-3.4].
    pub fn empty() -> Cib {
        Cib::of(empty(None, 0))
    }

    /// Makes a CIB of a document, without checking it. Text between its elements is dropped.
    pub fn from_document(mut doc: Document) -> Cib {
        doc.drop_text();
        Cib::of(doc)
    }

    fn of(doc: Document) -> Cib {
        Cib {
            doc,
            valid: false,
            index: ChildIndex::default(),
            version: OnceLock::new(),
            digest: OnceLock::new(),
            peer_digest: OnceLock::new(),
            summed: false,
        }
    }

    /// The document.
    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// Turns the CIB into its document.
    pub fn into_document(self) -> Document {
        self.doc
    }

    /// The version; what is missing counts as 0.
    pub fn version(&self) -> Version {
        *self.version.get_or_init(|| Version::of(&self.doc, self.doc.root(), 0))
    }

    /// The document in pretty form.
    pub fn write(&self) -> String {
        self.doc.write()
    }

    /// The versioned digest, equal on all members that have the same version. Linear in the document, once after each
    /// change.
    pub fn digest(&self) -> String {
        self.digest.get_or_init(|| digest::versioned(&self.doc)).clone()
    }

    /// Answers a read-only query, as [`perform`](Self::perform) does. Other requests fail with [`Code::Eopnotsupp`].
    pub fn query(&self, request: &Request) -> Outcome {
        perform::read_only(&self.doc, request)
    }

    /// Why a member must not pass a user's write on to the copies, which skip ACLs that they cannot understand
    /// [CB-13.6]. Any failure counts, because the write may succeed on a later version.
    pub fn refusal(&self, request: &Request) -> Option<Code> {
        let acl = crate::acl::Acl::for_user(self, request.user.as_deref(), &request.groups)?;
        let is_checked = request.operation.modifies() && acl.is_stricter_than_copies(self);
        is_checked.then(|| self.clone().perform(request, Holder::File).result.err())?
    }

    /// Executes a request. After a failure the document is as before [CB-6.2].
    ///
    /// A merge into the status costs as much as its input is long, whatever the size of the document, unless access
    /// control applies.
    pub fn perform(&mut self, request: &Request, holder: Holder) -> Outcome {
        perform::perform(self, request, holder, PatchScope::Everything)
    }

    /// As [`perform`](Self::perform), but catches a panic and rolls the document back. All members apply the same
    /// requests, so one bug would otherwise crash them all at once.
    ///
    /// # Errors
    /// The request caused a panic.
    pub fn try_perform(&mut self, request: &Request, holder: Holder) -> Result<Outcome, Panicked> {
        self.perform_with_scope(request, holder, PatchScope::Everything)
    }

    /// As [`Self::try_perform`], optionally without a patch set.
    pub(crate) fn perform_with_scope(
        &mut self,
        request: &Request,
        holder: Holder,
        scope: PatchScope,
    ) -> Result<Outcome, Panicked> {
        self.guarded(|cib| perform::perform(cib, request, holder, scope))
    }

    /// Reserves capacity for the probe history of every primitive on the given number of nodes, to avoid repeated
    /// reallocation.
    pub(crate) fn reserve_histories(&mut self, nodes: usize) {
        const MAX_HISTORIES: usize = 100_000;
        let doc = &mut self.doc;
        let Some(resources) = doc.path(doc.root(), &["configuration", "resources"]) else { return };
        let primitives = doc.descendants(resources).filter(|&n| doc.name(n) == "primitive").count();
        let histories = MAX_HISTORIES.min(primitives * nodes);
        // A probe history has two elements with 21 attributes, 265 bytes in total. The rest is headroom for the
        // configuration and for active resources.
        doc.reserve(histories * 5 / 2, histories * 25, histories * 320);
    }

    fn guarded<T>(&mut self, work: impl FnOnce(&mut Cib) -> T) -> Result<T, Panicked> {
        catch_unwind(AssertUnwindSafe(|| work(self))).map_err(|panic| {
            if self.doc.has_checkpoint() {
                self.doc.rollback();
                self.index.clear();
            }
            let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
            Panicked { message: text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_default() }
        })
    }
}

impl core::ops::Deref for Cib {
    type Target = Document;

    fn deref(&self) -> &Document {
        &self.doc
    }
}

/// The empty document [CB-3.4]. `schema` is the newest one unless named, and not checked.
pub fn empty(schema: Option<&str>, epoch: i32) -> Document {
    let mut doc = Document::new("cib");
    let root = doc.root();
    let epoch = epoch.to_string();
    let attributes = [
        ("crm_feature_set", FEATURE_SET),
        ("validate-with", schema.unwrap_or(schema::HIGHEST)),
        ("admin_epoch", "0"),
        ("epoch", &epoch),
        ("num_updates", "0"),
    ];
    attributes.into_iter().for_each(|(name, value)| doc.set_attr(root, name, value));
    let configuration = doc.append(root, "configuration");
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        doc.append(configuration, section);
    }
    doc.append(root, "status");
    doc
}
