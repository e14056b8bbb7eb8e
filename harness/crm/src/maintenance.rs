//! `maintenance on` and `maintenance off` [SH-15].

use super::error::Result;
use super::session::Session;
use super::verbs;

pub(super) fn on(session: &mut Session, arguments: &[String]) -> Result {
    set_maintenance(session, arguments, "true")
}

pub(super) fn off(session: &mut Session, arguments: &[String]) -> Result {
    set_maintenance(session, arguments, "false")
}

fn set_maintenance(session: &mut Session, arguments: &[String], value: &str) -> Result {
    if let Some(resource) = arguments.first() {
        let words = [resource, "set", "maintenance", value].map(str::to_owned);
        return verbs::run(session, "resource", "meta", &words);
    }
    session.open_copy()?;
    session.change_copy(|copy| copy.execute_words(&["property".to_owned(), format!("maintenance-mode={value}")]))?;
    session.write_copy()
}
