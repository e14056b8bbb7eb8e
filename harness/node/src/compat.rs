//! Released forms that the node itself no longer uses.

use crate::Event;
use crate::event::released::typed;
use crate::journal::{Entry, Moment, Recorder, Severity};
use crate::timeline::Kind;

impl Recorder {
    /// Handles an event of the node. `None` if it is of no use later.
    pub fn event(&mut self, moment: Moment, event: &Event) -> Option<Entry> {
        self.typed_event(moment, &typed(event))
    }

    /// Records a log message of the program itself.
    pub fn remark(&mut self, moment: Moment, kind: Kind, text: &str) -> Entry {
        let entry = self.message(moment, kind, text);
        let is_routine = ["boots", "leaves the cluster"].contains(&text) || text.ends_with("(code 0)");
        if kind == Kind::Fault && is_routine { Entry { severity: Severity::Notice, ..entry } } else { entry }
    }
}

/// A deliberate bug that a simulation injects into a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    /// On node 2, two ordered messages change places from time to time.
    OutOfOrder,
    /// Fence devices report that they have cut the power when they have not. So resources are recovered before their
    /// node is fenced.
    RecoverUnfenced,
    /// The controller of the node with the highest id and those of the others do not get each other's messages. So each
    /// side has a coordinator.
    Deaf,
    /// Monitors that fail are reported as successful.
    ForgetFailures,
    /// Changes of the CIB are altered on their way to node 2 from time to time.
    DivergeCopy,
    /// The scheduler sees standby reversed, and does not see which nodes want to leave.
    StartAnywhere,
    /// The results of single operations are lost from time to time.
    LoseResults,
    /// In every second join round, the coordinator counts the node with the highest id as joined although that node
    /// never got the confirmation.
    HalfJoined,
}
