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
    /// `crm configure` refuses it: a wrong text, a name that is taken, a service in two groups.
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
