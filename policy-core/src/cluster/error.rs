//! Mistakes in the description of a cluster.

use cib_core::crmsh::ConfigureError;
use cib_core::xml::TextError;

/// Why a [`Cluster`](crate::Cluster) has no plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// A call names a node that the cluster does not have.
    #[error("there is no node '{name}'; the cluster has {}", listed(known))]
    UnknownNode {
        /// The name in the call.
        name: String,
        /// The nodes of the cluster.
        known: Vec<String>,
    },
    /// A call names a service, group or clone that the cluster does not have.
    #[error("there is no resource '{name}'; the cluster has {}", listed(known))]
    UnknownResource {
        /// The name in the call.
        name: String,
        /// The resources of the cluster.
        known: Vec<String>,
    },
    /// A name or value is not of the kind that its call needs.
    #[error("'{given}' is not {needed}")]
    Unsuitable {
        /// What the call was given.
        given: String,
        /// What the call needs, such as "a promotable clone".
        needed: String,
    },
    /// A name or value has a character that a CIB cannot hold.
    #[error(transparent)]
    Text(#[from] TextError),
    /// A call declares something under a name that something else has, such as a service with another agent.
    #[error("the name '{name}' is taken by {owner}; remove that first")]
    #[non_exhaustive]
    NameTaken {
        /// The name in the call.
        name: String,
        /// What has the name, such as "a group".
        owner: String,
    },
    /// A call puts a resource into a group or clone, but it is in another one.
    #[error("'{resource}' is already in '{container}'")]
    #[non_exhaustive]
    AlreadyContained {
        /// The resource.
        resource: String,
        /// The group or clone that it is in.
        container: String,
    },
    /// The agent of a service is not of the form `ocf:PROVIDER:TYPE` or `CLASS:TYPE`.
    #[error("'{agent}', of '{service}', is not an agent such as ocf:heartbeat:nginx or systemd:nginx")]
    #[non_exhaustive]
    InvalidAgent {
        /// The service.
        service: String,
        /// The agent in the call.
        agent: String,
    },
    /// A call names an attribute that no node has.
    #[error("no node has the attribute '{name}'")]
    #[non_exhaustive]
    UnknownAttribute {
        /// The name in the call.
        name: String,
    },
    /// What [`to_cib`](crate::Cluster::to_cib) has added to the status was changed, and cannot be read.
    #[error("line {line}: the attribute '{attribute}' of <{element}> in the saved state is missing or invalid")]
    #[non_exhaustive]
    Damaged {
        /// The name of the element.
        element: String,
        /// The name of the attribute.
        attribute: String,
        /// The line of the element in the text.
        line: u32,
    },
    /// `crm configure` refuses a text. Each message has its line.
    #[error(transparent)]
    Refused(#[from] ConfigureError),
    /// The CIB does not follow its schema.
    #[error(transparent)]
    Invalid(#[from] crate::PrepareError),
    /// The scheduler cannot read the CIB.
    #[error(transparent)]
    Unreadable(#[from] crate::Error),
    /// A call removes a node that runs services or has yet to be fenced.
    #[error(
        "node '{name}' must be emptied, shut down or fenced before it is removed; services on it: {}",
        listed(services)
    )]
    #[non_exhaustive]
    NodeInUse {
        /// The node.
        name: String,
        /// The services that may be active there.
        services: Vec<String>,
    },
}

/// An error unless `given` is what is needed.
pub(super) fn require(suitable: bool, given: &str, needed: &str) -> Result<(), ClusterError> {
    if suitable { Ok(()) } else { Err(ClusterError::Unsuitable { given: given.into(), needed: needed.into() }) }
}

fn listed(names: &[String]) -> String {
    const SHOWN: usize = 12;
    match names.len() {
        0 => "none".to_owned(),
        1..=SHOWN => names.join(", "),
        count => format!("{} and {} more", names[..SHOWN].join(", "), count - SHOWN),
    }
}
