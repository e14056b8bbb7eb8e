//! `report`: collects everything in one file that is needed to find out what went wrong.

use super::error::{Result, exit_ok};
use super::session::Session;
use harness_tool::reading;

/// `report`: from all nodes, by `crm_report`; if the session works on a file, only from that.
pub(super) fn report(session: &mut Session, arguments: &[String]) -> Result {
    if super::live::node(session).is_none() {
        return of_file(session, arguments);
    }
    let mut words = harness_shell::internal::translated(arguments);
    if let Some(socket) = &session.socket {
        words.splice(0..0, ["--socket".to_owned(), socket.clone()]);
    }
    exit_ok(harness_shell::history::crm_report(&words))
}

/// `report [FILE]`.
fn of_file(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let now = jiff::ZonedDateTime::now();
    // After the translation, every letter but these has a value.
    let words = harness_shell::internal::translated(arguments);
    let has_value = |word: &String| word.len() == 2 && word.starts_with('-') && !word.ends_with(['S', 'Z', 'h', 'd']);
    let is_name = |&(at, word): &(usize, &String)| !word.starts_with('-') && !words[..at].last().is_some_and(has_value);
    let name = words.iter().enumerate().find(is_name).map(|(_, word)| word.clone());
    let path = name.unwrap_or_else(|| now.strftime("crm-report-%Y%m%d-%H%M%S").to_string()) + ".txt";
    let copy = session.open_copy()?;
    let all = copy.select(&[]);
    // Secrets are left out, whatever the user's settings for the display are.
    let hidden = ["passw*", "*secret*", "*_key", "auth*"].map(str::to_owned).to_vec();
    let configuration = copy.show_selection(&cib_core::crmsh::Selection { obscured: Some(hidden), ..all });
    let conf = reading::text("/etc/corosync/corosync.conf")
        .unwrap_or_else(|error| format!("/etc/corosync/corosync.conf: {error}\n"));
    // The file may have the key in it, which is left out.
    let conf: String =
        conf.lines().filter(|line| !line.trim_start().starts_with("key:")).map(|line| format!("{line}\n")).collect();
    let version = env!("CARGO_PKG_VERSION");
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let state = harness_shell::internal::texts::status_text(&cib).unwrap_or_else(|error| format!("{error}\n"));
    let text = format!(
        "Metronome {version} on {}, {}\n\n\
         == Status\n{state}\n== Configuration\n\
         {configuration}\n== corosync.conf\n\
         {conf}",
        host.trim(),
        now.strftime("%Y-%m-%d %H:%M:%S %z"),
    );
    harness_tool::file::write_configuration(&path, text).map_err(|error| format!("could not write {path}: {error}"))?;
    session.inform(&format!("The report is saved in {path}; the node's log is not in it"));
    Ok(())
}
