//! Configuration mismatches between members.

use super::Unreachable;
use crate::member::Exclusion;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// A setting that must be equal on all members, and is not. Members are named as in the node lists.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub enum Difference {
    /// A member does not list a node that others list.
    Missing {
        /// The member.
        by: String,
        /// The node.
        node: String,
    },
    /// A member lists a node at another address than others do.
    Address {
        /// The member.
        by: String,
        /// The node.
        node: String,
        /// The address there.
        listed: SocketAddr,
        /// Who says something else: the node itself, if it was heard.
        other: String,
        /// The address according to `other`.
        at: SocketAddr,
    },
    /// A member has a different token timeout.
    Token {
        /// The member.
        by: String,
        /// The member's token timeout.
        token: Duration,
        /// A member that it differs from.
        other: String,
        /// The token timeout of `other`.
        at: Duration,
    },
    /// What comes from a node's address cannot be decrypted.
    Key {
        /// The node.
        node: String,
        /// The address.
        from: SocketAddr,
    },
    /// An unlisted sender at this address has the same key, or needs none.
    Unlisted {
        /// The address.
        from: SocketAddr,
        /// The node that is listed at it.
        listed: Option<String>,
    },
    /// A node sends to this member, and answers nothing: it knows this member by another name or address.
    Unanswered {
        /// The node.
        node: String,
    },
    /// Two members are kept apart, because not all of a common ring would reach each other, or wait for the token for
    /// such different times that none would last.
    Apart {
        /// One of them.
        node: String,
        /// The other.
        other: String,
    },
    /// Datagrams do not pass between this member and a node. A node that is merely off is not reported so.
    Blocked(Unreachable),
    /// A member was excluded from the ring because of its network paths, and has not joined since.
    Excluded(Exclusion),
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing { by, node } => write!(f, "{by} does not list {node}"),
            Self::Address { by, node, listed, other, at } if other == node => {
                write!(f, "{by} lists {node} at {listed}, but it is at {at}")
            }
            Self::Address { by, node, listed, other, at } => {
                write!(f, "{by} lists {node} at {listed}, and {other} at {at}")
            }
            Self::Token { by, token, other, at } => {
                write!(f, "{by} has a token timeout of {token:?}, and {other} {at:?}")
            }
            Self::Key { node, from } => {
                write!(f, "{node} has another key or secret: traffic from {from} cannot be read")
            }
            Self::Unlisted { from, listed: Some(node) } => {
                write!(f, "the sender at {from} is not called {node}, as that address is listed here")
            }
            Self::Unlisted { from, listed: None } => write!(f, "the sender at {from} is not listed here"),
            Self::Unanswered { node } => {
                write!(
                    f,
                    "{node} is heard, but does not answer: it lists this member under another name or address, or not \
                     at all"
                )
            }
            Self::Blocked(unreachable) => unreachable.fmt(f),
            Self::Excluded(exclusion) => exclusion.fmt(f),
            Self::Apart { node, other } => {
                write!(f, "{node} and {other} cannot be in one ring until that is fixed")
            }
        }
    }
}
