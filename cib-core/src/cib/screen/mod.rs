//! Keeps tools from overwriting what the cluster has recorded in the status section.
//!
//! The status says which nodes are members and what runs on them. A saved or edited copy proves neither, and for a lost
//! node nobody can be asked again. So the node that takes a tool's request [screens](Cib::screen) it, and sends only
//! its effect on the configuration. The result is an ordinary request, which every release executes alike.

mod status;
#[cfg(test)]
mod tests;

pub use status::is_down;
pub(crate) use status::is_same as has_same_status;

use super::section::Section;
use super::{CallOptions, Cib, Code, Holder, Operation, Request, Version, presence};
use crate::xml::Document;

/// Attributes of the root that the cluster maintains.
const MAINTAINED: [&str; 8] = [
    "num_updates",
    "have-quorum",
    "dc-uuid",
    "crm_feature_set",
    "cib-last-written",
    "update-origin",
    "update-client",
    "update-user",
];

/// The result of [`Cib::screen`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Screened {
    /// The request to execute.
    pub request: Request,
    /// Whether changes of the status were left out.
    pub ignored: bool,
    /// Histories that the tool wanted to delete, by the ids of node and resource. They should be probed again.
    pub reprobe: Vec<(String, String)>,
}

impl Cib {
    /// Turns a tool's request into one that leaves membership, histories and transient attributes as they are.
    ///
    /// A request stays as it is if it only changes tickets, single transient attributes, or the state of nodes that
    /// are [down](is_down). `is_managed` tells, by the names of node and attribute, whether the attribute manager has
    /// a value. Linear in the document, unless the request names a part of the configuration.
    ///
    /// The request may be based on a copy that has [words in the place of times](presence).
    ///
    /// # Errors
    /// The request carries a copy of the status, and would fail.
    pub fn screen(&self, mut request: Request, is_managed: &dyn Fn(&str, &str) -> bool) -> Result<Screened, Code> {
        presence::translate(self, &mut request);
        let unchanged = |request| Ok(Screened { request, ignored: false, reprobe: Vec::new() });
        if !may_change_status(&request) {
            return unchanged(request);
        }
        // A copy is left out even if it equals the status: that may change while the request is in flight.
        let is_copy = carries_copy(self, &request);
        let after = match self.trial(&request) {
            Ok(after) => after,
            Err(code) if is_copy => return Err(code),
            Err(_) => return unchanged(request),
        };
        if !is_copy && status::is_permitted(self, &after, request.client.as_deref(), is_managed) {
            return unchanged(request);
        }
        let deletes = !is_copy && matches!(request.operation, Operation::Delete | Operation::Patch | Operation::Commit);
        let reprobe = if deletes { status::shortened_histories(self, &after) } else { Vec::new() };
        Ok(Screened {
            ignored: !status::is_same(self, &after),
            request: without_status(self, &after, request),
            reprobe,
        })
    }

    /// The document that a request would make, with the version that the request itself states.
    fn trial(&self, request: &Request) -> Result<Cib, Code> {
        let request = Request { final_versions: true, ..request.clone() }.options(CallOptions::NO_TRACKING);
        let mut after = self.clone();
        after.try_perform(&request, Holder::Member).map_err(|_| Code::Error)?.result.map(|()| after)
    }
}

/// Whether a tool's request, which turned `before` into `after`, changed the status as [`Cib::screen`] does not allow.
pub(crate) fn has_overwritten(before: &Cib, after: &Cib, request: &Request) -> bool {
    if carries_copy(before, request) {
        return !status::is_same(before, after);
    }
    !status::is_permitted(before, after, request.client.as_deref(), &|_, _| false)
}

/// `false` if the form of a request shows that it cannot change the status.
pub(crate) fn may_change_status(request: &Request) -> bool {
    !request.options.has(CallOptions::DRY_RUN) && any_member(request, reaches_status)
}

fn reaches_status(request: &Request) -> bool {
    match request.operation {
        Operation::Create | Operation::Modify | Operation::Replace | Operation::Delete => {
            let section = Section::named(request.section.as_deref());
            request.options.has(CallOptions::XPATH)
                || !matches!(section, Section::Configuration(_) | Section::Top("configuration"))
        }
        Operation::Patch => request.input.as_ref().is_some_and(|patch| {
            let is_configured = |n| patch.attr(n, "path").is_some_and(|path| path.starts_with("/cib/configuration"));
            !patch.children(patch.root()).all(|n| patch.name(n) == "version" || is_configured(n))
        }),
        operation => operation == Operation::Erase,
    }
}

/// Tests a request, or each member of a transaction.
fn any_member(request: &Request, test: fn(&Request) -> bool) -> bool {
    let Some(all) = request.input.as_ref().filter(|_| request.operation == Operation::Commit) else {
        return test(request);
    };
    all.children(all.root()).any(|n| Request::from_message(all, n).is_ok_and(|member| test(&member)))
}

/// The input of a request that replaces the whole document.
fn new_document(request: &Request) -> Option<&Document> {
    let is_whole =
        request.options.has(CallOptions::XPATH) || Section::named(request.section.as_deref()) == Section::Whole;
    let input = request.input.as_ref().filter(|input| input.name(input.root()) == "cib");
    input.filter(|_| is_whole && request.operation == Operation::Replace)
}

/// Whether a request writes a copy of the status, or of a node's state, that may be outdated.
fn carries_copy(cib: &Cib, request: &Request) -> bool {
    // A document of the present version is up to date, and is refused if anything changes before it arrives.
    if new_document(request).is_some_and(|new| Version::of(new, new.root(), -1) == cib.version()) {
        return false;
    }
    any_member(request, |member| {
        reaches_status(member)
            && match (member.operation, &member.input) {
                (Operation::Replace, Some(input)) if matches!(input.name(input.root()), "cib" | "status") => true,
                (Operation::Create | Operation::Modify | Operation::Replace, Some(input)) => {
                    let mut all = core::iter::once(input.root()).chain(input.descendants(input.root()));
                    all.any(|n| input.name(n) == "lrm_rsc_op" || input.attr(n, "in_ccm").is_some())
                }
                (operation, _) => operation == Operation::Erase,
            }
    })
}

/// A request of the same client with the same effect outside of the status.
fn without_status(before: &Cib, after: &Cib, request: Request) -> Request {
    let is_whole = request.operation == Operation::Erase || new_document(&request).is_some();
    let options = CallOptions::from_bits(request.options.bits() & !CallOptions::XPATH.bits());
    let request = Request { section: None, digest: None, final_versions: false, options, ..request };
    let configuration = |cib: &Cib| cib.child(cib.root(), "configuration").map(|n| cib.fragment(n));
    let (old, new, configured) = (settings(before), settings(after), configuration(after));
    if !is_whole && old == new && configuration(before) == configured {
        return Request { operation: Operation::Modify, ..request }.section("status").input(Document::new("status"));
    }
    // Both fail if they would undo a later change: a whole document by its epoch, all else by this path.
    let Version { admin_epoch, epoch, .. } = before.version();
    let unchanged = format!("/cib[not(@admin_epoch!='{admin_epoch}' or @epoch!='{epoch}')]");
    let root = Request::new(Operation::Modify).xpath(if is_whole { "/cib" } else { &unchanged }).input(new.clone());
    let unset = old.attrs(old.root()).filter(|(name, _)| new.attr(new.root(), name).is_none());
    let members = core::iter::once(root)
        .chain(unset.map(|(name, _)| Request::new(Operation::Delete).xpath(format!("/cib/@{name}"))))
        .chain(configured.map(|input| Request::new(Operation::Replace).section("configuration").input(input)));
    let mut transaction = Document::new("cib_transaction");
    for message in members.map(|member| member.to_message()) {
        transaction.copy(transaction.root(), &message, message.root());
    }
    Request { operation: Operation::Commit, ..request }.input(transaction)
}

/// The root alone, with the attributes that administrators set.
fn settings(cib: &Document) -> Document {
    let mut root = Document::new("cib");
    for (name, value) in cib.attrs(cib.root()).filter(|(name, _)| !MAINTAINED.contains(name)) {
        root.set_attr(root.root(), name, value);
    }
    root
}
