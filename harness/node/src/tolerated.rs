//! Monitor timeouts that `timeout-retries` has tolerated. [`Event`] cannot get new variants, so they are warnings of a
//! fixed form.

use super::Event;
use agents::executor::ToleratedTimeout;

const PREFIX: &str = "Tolerated a timeout: monitor of ";

pub(crate) fn event(timeout: &ToleratedTimeout, host: &str) -> Event {
    let ToleratedTimeout { resource, timeout_ms, retry, retries, .. } = timeout;
    // The name may come from a remote host.
    let (resource, seconds) = (resource.escape_debug(), *timeout_ms as f64 / 1e3);
    Event::Warning(format!("{PREFIX}{resource} on {host} took over {seconds} s; retry {retry} of {retries}"))
}

/// The resource and the host, if this is the text of such a warning.
pub(crate) fn subject(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix(PREFIX)?.rsplit_once(" took over ")?.0.split_once(" on ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::incident::find_incidents;
    use crate::journal::{Moment, Recorder};

    #[test]
    fn it_is_an_incident_of_its_resource_but_no_fault() {
        let mut timeout = ToleratedTimeout::default();
        timeout.resource = "db".to_owned();
        let entry = Recorder::new("n1", 1).event(Moment::new(0, 0), &event(&timeout, "far1")).unwrap();
        assert_eq!((entry.resource.as_deref(), entry.target.as_deref()), (Some("db"), Some("far1")));
        assert!(entry.is_tolerated_timeout() && !entry.is_fault());
        assert_eq!(find_incidents([&entry]).len(), 1);
    }
}
