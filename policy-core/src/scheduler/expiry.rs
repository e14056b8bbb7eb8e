//! When the scheduler has to run again although its input has not changed [CT-5.15].

use super::model::Model;
use cib_core::rules::next_change_of_spec;

impl Model {
    /// The first second, counted from 1970, in which a waiting time ends or a rule gets another result; `None` if there
    /// is none. Call it after deciding.
    ///
    /// A graph's `recheck-by` is that of Pacemaker, which knows neither of `date_spec` nor of failures that have no
    /// fail count, such as a failed migration. This includes them.
    #[must_use]
    pub fn next_expiry(&self) -> Option<i64> {
        let doc = &self.config;
        let specs = doc.descendants(doc.root()).filter(|&element| doc.name(element) == "date_spec");
        let rules = specs.filter_map(|spec| next_change_of_spec(doc, spec, &self.time)).map(|at| at.epoch_seconds());
        rules.chain(self.failure_expires).chain([self.recheck_by]).filter(|&at| at > self.now).min()
    }

    /// Records the second at which a failed operation expires.
    pub(crate) fn failure_expires_at(&mut self, time: i64) {
        if time > self.now && self.failure_expires.is_none_or(|first| time < first) {
            self.failure_expires = Some(time);
        }
    }
}
