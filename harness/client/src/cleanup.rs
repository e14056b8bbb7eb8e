//! `resource cleanup` and `resource refresh`, for the shell and the console.

use cib_core::xml::Document;
use harness_drive::cluster::Request;
use harness_node::{Cleanup, RequestError};

/// The requests to a node that carry out a [`Cleanup`].
///
/// # Errors
/// There is no such resource or node.
pub fn cleanup_requests(cib: &Document, refresh: bool, arguments: &[&str]) -> Result<Vec<Request>, RequestError> {
    let Cleanup { failures, histories, .. } = Cleanup::of(cib, refresh, arguments)?;
    let failures =
        failures.into_iter().map(|(resource, node)| Request::ClearFailures { resource, operation: None, node });
    Ok(histories.into_iter().map(|(resource, node)| Request::CleanUp { resource, node }).chain(failures).collect())
}
