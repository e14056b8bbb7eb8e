//! Tickets for clusters at several sites [SH-15.7]. A site that has a ticket may run the resources that depend on it.

use cib_core::cib::{CallOptions, Operation, Request};
use cib_core::xml::{Document, XmlNode};

use super::error::{Error, Result, fail};
use super::session::Session;
use super::store::StoreError;
use super::verbs::write_if_changed;
use harness_client::clock::local_now;
use harness_shell::internal::source::Unavailable;

const WORDS: [&str; 7] = ["grant", "revoke", "delete", "standby", "activate", "show", "time"];

fn find(cib: &Document, id: &str) -> Option<XmlNode> {
    let tickets = cib.path(cib.root(), &["status", "tickets"])?;
    cib.children_named(tickets, "ticket_state").find(|ticket| cib.id(*ticket) == Some(id))
}

fn make(cib: &mut Document, id: &str) -> XmlNode {
    let root = cib.root();
    let status = cib.child(root, "status").unwrap_or_else(|| cib.append(root, "status"));
    let tickets = cib.child(status, "tickets").unwrap_or_else(|| cib.append(status, "tickets"));
    cib.append_with(tickets, "ticket_state", &[("id", id)])
}

/// Sets an attribute in a running cluster. Unlike a difference of documents, this request takes effect without quorum,
/// and is sent even if the node has the value already, which other nodes may lack [CB-14.11].
fn withdraw(session: &mut Session, id: &str, name: &str, value: &str) -> Result {
    let node = super::live::require_node(session)?;
    let mut status = Document::new("status");
    let tickets = status.append(status.root(), "tickets");
    status.append_with(tickets, "ticket_state", &[("id", id), (name, value)]);
    let request = Request { client: Some("crm".to_owned()), ..Request::new(Operation::Modify) };
    let response = node.perform(&request.section("status").options(CallOptions::MAY_CREATE).input(status));
    match response.map_err(Unavailable::from).and_then(|response| response.result.map_err(Unavailable::Refused)) {
        Ok(()) => super::live::wait_if_requested(session),
        Err(error) => Err(Error::Tool(StoreError::Change { error }.to_string())),
    }
}

pub(super) fn ticket(session: &mut Session, arguments: &[String]) -> Result {
    let (word, id) = (&arguments[0], &arguments[1]);
    if !WORDS.contains(&word.as_str()) {
        return fail(format!("Expected one of {}", WORDS.join("|")));
    }
    let mut cib = session.read_cib()?;
    let known = find(&cib, id);
    let truth =
        |name| known.and_then(|ticket| cib.attr(ticket, name)).and_then(cib_core::rules::parse_boolean) == Some(true);
    let granted = truth("granted");
    let is_running = session.store.source().node().is_some();
    match word.as_str() {
        "show" | "time" if known.is_none() => {
            session.inform(&format!("apparently nothing to show for ticket {id}"));
            return Ok(());
        }
        "show" => {
            let standby = if granted && truth("standby") { ", on standby" } else { "" };
            println!("ticket {id} is {}{standby}", if granted { "granted" } else { "revoked" });
            return Ok(());
        }
        "time" => {
            match known.and_then(|ticket| cib.attr(ticket, "last-granted")).and_then(|time| time.parse::<i64>().ok()) {
                Some(seconds) => {
                    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
                    println!(
                        "ticket {id} last time granted on {}",
                        time.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%a %b %e %H:%M:%S %Y")
                    );
                }
                None => println!("ticket {id} was never granted"),
            }
            return Ok(());
        }
        "revoke" if is_running => return withdraw(session, id, "granted", "false"),
        "standby" if is_running => return withdraw(session, id, "standby", "true"),
        "delete" if known.is_none() => return fail(format!("there is no ticket {id}")),
        "delete" if granted && !session.force() => {
            return fail(format!("ticket {id} is granted: revoke it first"));
        }
        // If a site grants itself a ticket that another site has, the resources run twice.
        "grant" if !granted && session.interactive => {
            let question =
                format!("Two sites with the ticket run its resources twice. Is {id} revoked everywhere else");
            session.confirm(&question)?;
        }
        _ => {}
    }
    let ticket = known.unwrap_or_else(|| make(&mut cib, id));
    match word.as_str() {
        "grant" => {
            cib.set_attr(ticket, "granted", "true");
            cib.set_attr(ticket, "last-granted", &local_now().epoch_seconds().to_string());
        }
        "revoke" => cib.set_attr(ticket, "granted", "false"),
        "standby" => cib.set_attr(ticket, "standby", "true"),
        "activate" => cib.set_attr(ticket, "standby", "false"),
        _ => cib.remove(ticket),
    }
    write_if_changed(session, &mut cib)
}
