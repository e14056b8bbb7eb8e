//! Reads the CIB for these tools [TR-1.7].

use crate::failure::Failure;
use crate::source::{Source, Unavailable};
use cib_core::cib::{Code, Request};
use cib_core::xml::Document;
use harness_client::clock::local_now;
use policy_core::scheduler::model::Model;
use policy_core::{Options, PlanContext, TransitionPlan, plan_transition, prepare};

/// A CIB, with the scheduler's model of it.
pub(super) struct Reading {
    /// The document as it is stored. Changes are based on this.
    pub(super) stored: Document,
    /// The document after an upgrade to the newest schema.
    pub(super) document: Document,
    /// Configuration and status, before the scheduler has made decisions.
    pub(super) model: Model,
}

impl Reading {
    /// Reads the whole CIB.
    pub(super) fn of(source: &Source) -> Result<Reading, Failure> {
        Reading::of_answer(source.read())
    }

    /// Makes the model of what a source has returned.
    pub(super) fn of_answer(answer: Result<Document, Unavailable>) -> Result<Reading, Failure> {
        let stored = answer.map_err(|error| match error {
            Unavailable::Refused(_) => {
                Failure { aside: true, ..Failure::unavailable("Could not obtain the current CIB", &error) }
            }
            _ => Failure::unavailable("Could not connect to the CIB", &error),
        })?;
        Reading::from(stored)
    }

    /// Makes the model of a document.
    pub(super) fn from(stored: Document) -> Result<Reading, Failure> {
        let document = prepare(stored.clone()).map_err(unusable)?;
        let model = Model::read(&document, &options()).map_err(unusable)?;
        Ok(Reading { stored, document, model })
    }
}

/// The plan that a coordinator would make now from a prepared document.
pub(super) fn plan(document: &Document) -> Result<TransitionPlan, Failure> {
    plan_transition(document, &PlanContext::default(), &options()).map_err(unusable)
}

fn options() -> Options {
    let now = local_now();
    Options { utc_offset: now.offset(), clock: now.epoch_seconds(), ..Options::default() }
}

fn unusable(error: impl std::fmt::Display) -> Failure {
    Failure::aside(format!("Could not upgrade the current CIB XML: {error}"), 78)
}

/// Changes the CIB. The tool is named as the client. If the node refuses, its reason is printed, because no code has it.
pub(crate) fn change(source: &Source, request: Request, tool: &str) -> Result<(), Code> {
    let request = Request { client: Some(tool.to_owned()), ..request };
    let response = source.perform(&request);
    if let Err(crate::source::Unavailable::Node(harness_client::ClientError::Refused(reason))) = &response {
        eprintln!("{tool}: {reason}");
    }
    response.map_err(|error| error.code())?.result
}

/// Writes a time as the tools show it, in local time.
pub(super) fn date(seconds: i64) -> String {
    let moment = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    moment.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%a %b %e %H:%M:%S %Y").to_string()
}
