//! Executes a [`CibEdit`], with the requests that `cibadmin` sends.

use crate::scenario::CibEdit;
use crate::{Kind, NodeIx, Simulation};
use cib_core::cib::{CallOptions, Operation, Request, Version};
use cib_core::xml::Document;
use rand::seq::IndexedRandom;

/// This many changes of the status may overtake a push.
const UPDATES_AHEAD: i32 = 1000;

impl Simulation {
    pub(crate) fn edit_cib(&mut self, edit: &CibEdit) {
        let serves = |&at: &NodeIx| {
            self.hosts[at].paused.is_none() && self.hosts[at].node().is_some_and(|node| node.cib_is_synchronized())
        };
        let up: Vec<NodeIx> = (0..self.hosts.len()).filter(serves).collect();
        let Some(&at) = up.choose(&mut self.rng) else { return };
        self.note(Some(at), Kind::Fault, edit.to_string());
        let Some(live) = self.hosts[at].node().map(|node| node.cib()) else { return };
        let replace = |input| Request::new(Operation::Replace).input(input);
        let delete_all =
            |xpath: String| Some(Request::new(Operation::Delete).xpath(xpath).options(CallOptions::MULTIPLE));
        let delete = |path: &str| delete_all(format!("/cib/status/{path}"));
        let request = match edit {
            CibEdit::Save => {
                self.saved_cib = Some(live.clone());
                None
            }
            CibEdit::Push => self.saved_cib.clone().map(|saved| replace(renewed(saved, live))),
            CibEdit::PushStatus => self.saved_cib.clone().map(|saved| replace(saved).section("status")),
            CibEdit::DeleteStatus => delete("*"),
            CibEdit::DeleteState(node) => delete(&format!("node_state[@uname='{node}']")),
            CibEdit::DeleteHistory(node) => delete(&format!("node_state[@uname='{node}']/lrm")),
            CibEdit::DeleteAttributes(node) => delete(&format!("node_state[@uname='{node}']/transient_attributes")),
            CibEdit::DeleteAll(xpath) => delete_all(xpath.clone()),
            CibEdit::Modify(xml) => Document::parse(xml).ok().map(|input| Request::new(Operation::Modify).input(input)),
            CibEdit::FailCount(resource, node, count) => {
                let (node, name, value) = (node.clone(), format!("fail-count-{resource}#start_0"), Some(count.clone()));
                return self
                    .ask(at, harness_node::Request::Attribute { node, name, value, delay_ms: None, permanent: false });
            }
        };
        if let Some(request) = request {
            let request = Box::new(request.from(&self.hosts[at].name, "cibadmin"));
            self.ask(at, harness_node::Request::Cib { number: 0, request });
        }
    }
}

/// The saved document with the marks of the live one, and a version that is newer until the configuration changes.
fn renewed(mut saved: Document, live: &Document) -> Document {
    let (root, Version { admin_epoch, epoch, num_updates }) = (saved.root(), Version::of(live, live.root(), 0));
    for (name, value) in [("admin_epoch", admin_epoch), ("epoch", epoch), ("num_updates", num_updates + UPDATES_AHEAD)]
    {
        saved.set_attr(root, name, &value.to_string());
    }
    let options = |doc: &Document| doc.path(doc.root(), &["configuration", "crm_config"]);
    let marks = |doc: &Document| doc.find_id(options(doc)?, "marks");
    if let Some(old) = marks(&saved) {
        saved.remove(old);
    }
    if let Some((options, marks)) = options(&saved).zip(marks(live)) {
        saved.copy(options, live, marks);
    }
    saved
}
