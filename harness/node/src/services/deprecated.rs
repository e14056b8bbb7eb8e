//! The deprecated queues, which [`Services::poll`] has replaced.

use super::Services;
use crate::{CibNews, FencingReply, Output, RecordPart, SavedInput, Wanted, Wish, Work};

impl Services {
    /// The next event derived from a CIB change.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::News`")]
    pub fn poll_news(&mut self) -> Option<CibNews> {
        self.news.as_mut()?.poll()
    }

    /// The next answer to a question that took time, with its number.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Fencing`")]
    pub fn poll_fencing(&mut self) -> Option<(u64, FencingReply)> {
        self.next_fencing()
    }

    /// The next answer of another node, with the number of the question.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::Record`")]
    pub fn poll_record(&mut self) -> Option<(u64, Result<RecordPart, String>)> {
        self.records.poll_found()
    }

    /// The next question of another node.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::ReadRecord`")]
    pub fn poll_wanted(&mut self) -> Option<Wanted> {
        self.records.poll_wanted()
    }

    /// The next input to be kept.
    #[deprecated(note = "use `Services::poll`, which gives this as `ServicesOutput::SaveInput`")]
    pub fn poll_input(&mut self) -> Option<SavedInput> {
        self.planning.poll_input()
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
        self.work.as_mut()?.pop_front()
    }
}
