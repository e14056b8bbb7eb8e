//! Released forms that the node itself no longer uses.

pub(crate) mod texts;

use crate::journal::{Entry, Moment, Recorder, Severity};
use crate::timeline::Kind;
use crate::{
    CibNews, Event, EventOr, FencingReply, NodeEvent, Output, RecordPart, SavedInput, Services, Wanted, Wish, Work,
};

impl NodeEvent {
    /// The event in its released form.
    pub fn released(self) -> Event {
        if let NodeEvent::Basic(event) = self { event } else { Event::Warning(self.to_string()) }
    }
}

impl<O> EventOr<O> {
    /// The output in its released form. `wrap` makes one of an event.
    pub(crate) fn released(self, wrap: fn(Event) -> O) -> O {
        match self {
            EventOr::Event(event) => wrap(event.released()),
            EventOr::Output(output) => output,
        }
    }
}

/// The category and text of an event. `is_dc` says whether it comes from the coordinator: what all nodes notice alike
/// is reported by the coordinator only.
pub fn headline(event: &Event, is_dc: bool) -> (Kind, String) {
    texts::typed(event).headline(is_dc)
}

impl Recorder {
    /// Handles an event of the node. `None` if it is of no use later.
    pub fn event(&mut self, moment: Moment, event: &Event) -> Option<Entry> {
        self.typed_event(moment, &texts::typed(event))
    }

    /// Records a log message of the program itself.
    pub fn remark(&mut self, moment: Moment, kind: Kind, text: &str) -> Entry {
        let entry = self.message(moment, kind, text);
        let is_routine = ["boots", "leaves the cluster"].contains(&text) || text.ends_with("(code 0)");
        if kind == Kind::Fault && is_routine { Entry { severity: Severity::Notice, ..entry } } else { entry }
    }
}

impl Services {
    /// The next event derived from a CIB change.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::News`")]
    pub fn poll_news(&mut self) -> Option<CibNews> {
        self.changes.as_mut()?.pop_front()
    }

    /// The next answer to a question that took time, with its number.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Fencing`")]
    pub fn poll_fencing(&mut self) -> Option<(u64, FencingReply)> {
        self.next_fencing()
    }

    /// The next answer of another node, with the number of the question.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Record`")]
    pub fn poll_record(&mut self) -> Option<(u64, Result<RecordPart, String>)> {
        self.records.found.pop_front()
    }

    /// The next question of another node.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::ReadRecord`")]
    pub fn poll_wanted(&mut self) -> Option<Wanted> {
        self.records.wanted.pop_front()
    }

    /// The next input to be kept.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::SaveInput`")]
    pub fn poll_input(&mut self) -> Option<SavedInput> {
        self.saved.pop_front()
    }

    /// The next output. None of them are datagrams.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Node`")]
    pub fn poll_output(&mut self) -> Option<Output> {
        Some(self.outputs.pop_front()?.released(Output::Event))
    }

    /// The next ring command.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Ring`")]
    #[doc(alias = "poll_ring_command")]
    pub fn poll_wish(&mut self) -> Option<Wish> {
        self.next_ring_command()
    }

    /// The next computation. They may be done in any order; each result goes to [`Services::handle_done`].
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Work`")]
    pub fn poll_work(&mut self) -> Option<Work> {
        self.work.pop_front()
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
