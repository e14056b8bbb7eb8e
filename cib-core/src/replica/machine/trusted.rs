//! Remembers the true status after a tool has overwritten it, until it is restored.
//!
//! Pacemaker does not [screen](Cib::screen) the requests of its tools, and all members must carry
//! these out alike. So the replica keeps a second document, whose status gets every change but those.

use std::sync::Arc;

use super::Replica;
use crate::cib::{Cib, Holder, Operation, Request, VERSION_ATTRIBUTES, screen};
use crate::replica::{Changed, Output};
use crate::xml::Document;

/// Pacemaker's tools that write whatever they are given. Its daemons have other names than this cluster's own clients.
const PACEMAKER_TOOLS: [&str; 2] = ["cibadmin", "crm_shadow"];

impl Replica {
    /// Turns on [`Output::Overwritten`], and with it [`Replica::trusted`] and [`Replica::restoration`].
    pub fn protect_status(&mut self) {
        self.protects_status = true;
    }

    /// The copy without what tools have overwritten in its status. Decisions must be based on this one.
    pub fn trusted(&self) -> &Cib {
        self.trusted.as_deref().unwrap_or(&self.cib)
    }

    /// The request that restores the status, if it is overwritten. Send it as one of the cluster's own clients. It
    /// fails if anything changes before it arrives, so every member may send it, and must then ask again.
    pub fn restoration(&self) -> Option<Request> {
        let trusted = self.trusted.as_ref()?;
        let mut patch = Document::new("diff");
        let root = patch.root();
        patch.set_attr(root, "format", "2");
        let version = patch.append(root, "version");
        // The source version makes the patch a compare-and-swap: it cannot erase a result that is recorded meanwhile.
        let source @ [admin_epoch, epoch, updates] = self.cib.version().fields();
        for (name, fields) in [("source", source), ("target", [admin_epoch, epoch, updates.saturating_add(1)])] {
            let element = patch.append(version, name);
            for (name, field) in VERSION_ATTRIBUTES.into_iter().zip(fields) {
                patch.set_attr(element, name, &field.to_string());
            }
        }
        let [_, create] = [("delete", "/cib/status"), ("create", "/cib")].map(|(operation, path)| {
            let change = patch.append(root, "change");
            patch.set_attr(change, "operation", operation);
            patch.set_attr(change, "path", path);
            change
        });
        let status = trusted.child(trusted.root(), "status")?;
        patch.set_attr(create, "position", &trusted.position(status).to_string());
        patch.copy(create, trusted, status);
        Some(Request::new(Operation::Patch).input(patch))
    }

    /// The copy before a request, if that comes from a tool and may change the status.
    pub(super) fn snapshot_before_tool(&self, request: &Request) -> Option<Arc<Cib>> {
        let client = request.client.as_deref().unwrap_or_default();
        let is_tool = if self.is_beside_pacemaker() {
            PACEMAKER_TOOLS.contains(&client)
        } else {
            !self.config.own_clients.iter().any(|own| own == client)
        };
        (self.protects_status && is_tool && screen::may_change_status(request)).then(|| self.snapshot())
    }

    /// Brings the trusted document up to date after a successful request. Returns the output for its change.
    pub(super) fn update_trusted(&mut self, before: Option<Arc<Cib>>, request: &Request) -> fn(Changed) -> Output {
        let overwritten = before.as_ref().is_some_and(|before| screen::has_overwritten(before, &self.cib, request));
        let is_tool = before.is_some();
        let Some(mut trusted) = self.trusted.take().or(before.filter(|_| overwritten)) else { return Output::Changed };
        let previous = Arc::clone(&trusted);
        if !overwritten {
            let cib = Arc::make_mut(&mut trusted);
            // A request that fails on this status leaves it as it is.
            let _ = match self.is_beside_pacemaker() {
                true => self.release.perform(cib, request),
                false => cib.try_perform(request, Holder::Member),
            };
        }
        if is_tool && screen::has_overwritten(&previous, &trusted, request) {
            trusted = Arc::clone(&previous);
        }
        self.trust_status_of(&trusted);
        let restored = self.trusted.is_none() && screen::has_same_status(&previous, &trusted);
        if overwritten || restored { Output::Overwritten } else { Output::Changed }
    }

    /// Takes another member's copy. The trusted status stays only if that copy has the same overwritten one.
    pub(super) fn take_copy(&mut self, fresh: Cib) {
        let trusted = self.trusted.take().filter(|_| screen::has_same_status(&self.cib, &fresh));
        self.cib = Arc::new(fresh);
        if let Some(trusted) = trusted {
            self.trust_status_of(&trusted);
        }
    }

    fn trust_status_of(&mut self, other: &Cib) {
        let status = other.child(other.root(), "status").filter(|_| !screen::has_same_status(&self.cib, other));
        self.trusted = status.map(|status| {
            let mut doc = self.cib.document().clone();
            while let Some(old) = doc.child(doc.root(), "status") {
                doc.remove(old);
            }
            doc.copy(doc.root(), other, status);
            Arc::new(Cib::from_document(doc))
        });
    }
}
