//! The XML of commands, and of their results [PP-18.3], [PP-18.4].

use crate::pacemaker::codec::Unreadable;
use crate::pacemaker::codec::element::{Draft, Element};
use crate::translate;
use policy_core::coordinator::controller::{Operation, Report};
use policy_core::coordinator::transition::TransitionKey;
use policy_core::scheduler::graph::Primitive;

/// Call option: a resource's recurring operations end when the last client disconnects.
const DROP_RECURRING: u32 = 1;
/// Call option: a recurring operation reports only changes.
const CHANGES_ONLY: u32 = 4;
const FEATURE_SET: &str = "crm_feature_set";

/// Identifies a recurring operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Recurring {
    pub(super) resource: String,
    pub(super) task: String,
    pub(super) interval_ms: u64,
}

impl Recurring {
    pub(super) fn of(operation: &Operation) -> Recurring {
        let Operation { resource, task, interval_ms, .. } = operation;
        Recurring { resource: resource.clone(), task: task.clone(), interval_ms: *interval_ms }
    }

    /// Those in the reply to [`list_recurring`].
    pub(super) fn listed(reply: Element<'_>) -> impl Iterator<Item = Result<Recurring, Unreadable>> {
        reply.children().flat_map(|resource| resource.children().map(move |op| Recurring::read(resource, op)))
    }

    fn read(resource: Element<'_>, operation: Element<'_>) -> Result<Recurring, Unreadable> {
        Ok(Recurring {
            resource: resource.text("lrmd_rsc_id")?,
            task: operation.text("lrmd_rsc_action")?,
            interval_ms: operation.number("lrmd_rsc_interval")?,
        })
    }

    fn draft(&self) -> Draft {
        resource(&self.resource).with("lrmd_rsc_action", &self.task).with("lrmd_rsc_interval", self.interval_ms)
    }
}

fn envelope(name: &str) -> Draft {
    Draft::new("lrmd_command").with("t", "lrmd").with("lrmd_op", name)
}

fn command(name: &str, options: u32, data: &Draft) -> Draft {
    envelope(name).with("lrmd_timeout", 0).with("lrmd_callopt", options).payload("lrmd_calldata", &data.0)
}

fn resource(id: &str) -> Draft {
    Draft::new("lrmd_rsc").with("lrmd_rsc_id", id)
}

/// Version 1.2 would promise that the daemon can download schemas.
pub(super) fn sign_on() -> Draft {
    let named = envelope("register").with("lrmd_clientname", "metronome");
    named.with("lrmd_protocol_version", "1.1").with("lrmd_is_ipc_provider", true)
}

pub(super) fn list_recurring() -> Draft {
    command("lrmd_get_recurring", 0, &Draft::new("lrmd_rsc"))
}

pub(super) fn poke() -> Draft {
    command("lrmd_rsc_poke", 0, &Draft::new("lrmd_rsc"))
}

pub(super) fn check_watchdog(timeout: &str) -> Draft {
    command("lrmd_check", 0, &Draft::new("lrmd_op").with("lrmd_watchdog", timeout))
}

pub(super) fn info(id: &str) -> Draft {
    command("lrmd_rsc_info", 0, &resource(id))
}

pub(super) fn register(id: &str, agent: &Primitive) -> Draft {
    let data = resource(id)
        .maybe("lrmd_class", agent.class.as_ref())
        .maybe("lrmd_provider", agent.provider.as_ref())
        .maybe("lrmd_type", agent.agent.as_ref());
    command("lrmd_rsc_register", DROP_RECURRING, &data)
}

pub(super) fn unregister(id: &str) -> Draft {
    command("lrmd_rsc_unregister", 0, &resource(id))
}

pub(super) fn cancel(operation: &Recurring) -> Draft {
    command("lrmd_rsc_cancel", 0, &operation.draft())
}

pub(super) fn describe(id: &str) -> Draft {
    let data = resource(id).with("lrmd_rsc_action", "meta-data").with("lrmd_rsc_interval", 0);
    let data = data.with("lrmd_timeout", crate::metadata_runs::TIMEOUT.as_millis());
    command("lrmd_rsc_exec", 0, &data.child(Draft::new("attributes")))
}

pub(super) fn execute(operation: &Operation) -> Draft {
    let parameters = operation.parameters.iter().fold(Draft::new("attributes"), |all, (name, value)| {
        let is_xml_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
        match is_xml_name {
            true => all.with(name, value),
            false => all.child(Draft::new("param").with("name", name).with("value", value)),
        }
    });
    let data = Recurring::of(operation)
        .draft()
        .maybe("lrmd_rsc_userdata_str", operation.key.as_ref())
        .with("lrmd_timeout", operation.timeout_ms)
        .with("lrmd_rsc_start_delay", operation.start_delay_ms)
        .child(parameters.with(FEATURE_SET, &operation.feature_set));
    command("lrmd_rsc_exec", CHANGES_ONLY, &data)
}

/// The agent in the reply to [`info`].
pub(super) fn agent(id: &str, reply: Element<'_>) -> Primitive {
    let [class, provider, agent] = ["lrmd_class", "lrmd_provider", "lrmd_type"].map(|name| reply.owned(name));
    Primitive { element: "primitive".to_owned(), id: id.to_owned(), long_id: None, class, provider, agent }
}

pub(super) fn report(result: Element<'_>) -> Result<Report, Unreadable> {
    let time = |name| result.number(name).unwrap_or(0);
    Ok(Report {
        rc: result.number("lrmd_exec_rc")?,
        op_status: result.number("lrmd_exec_op_status")?,
        exit_reason: translate::exit_reason(result.attr("lrmd_rsc_exit_reason")),
        started: time("lrmd_run_time"),
        changed: time("lrmd_rcchange_time"),
        exec_ms: time("lrmd_exec_time"),
        queue_ms: time("lrmd_queue_time"),
    })
}

/// The operation of a result, without its agent.
pub(super) fn operation(remote: &str, result: Element<'_>) -> Result<Operation, Unreadable> {
    let Recurring { resource, task, interval_ms } = Recurring::read(result, result)?;
    let attributes = result.child("attributes");
    let parameters = attributes.into_iter().flat_map(|all| {
        let others = all.children().filter_map(|param| param.attr("name").zip(param.attr("value")));
        all.doc.attrs(all.node).chain(others).map(|(name, value)| (name.to_owned(), value.to_owned()))
    });
    let key = result.owned("lrmd_rsc_userdata_str");
    Ok(Operation {
        call: result.number("lrmd_callid")?,
        remote: Some(remote.to_owned()),
        agent: Primitive::default(),
        resource,
        task,
        interval_ms,
        timeout_ms: result.number("lrmd_timeout").unwrap_or(0),
        start_delay_ms: 0,
        parameters: parameters.collect(),
        target_rc: key.as_ref().and_then(|key| key.parse::<TransitionKey>().ok()).map_or(0, |key| key.target_rc),
        key,
        feature_set: attributes.and_then(|all| all.owned(FEATURE_SET)).unwrap_or_default(),
        shutdown_lock: None,
    })
}
