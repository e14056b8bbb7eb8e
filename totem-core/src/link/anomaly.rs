//! Diagnoses misconfigured peers from the packets that are rejected.

use crate::wire::NodeId;
use std::net::SocketAddr;

/// Why no link is up to a host that is sending.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(not(feature = "links"), expect(dead_code, reason = "only links can tell"))]
pub(crate) enum Anomaly {
    /// This host's packets cannot be decrypted, or only it encrypts them.
    Key(NodeId),
    /// This host is heard, but answers nothing.
    Unanswered(NodeId),
    /// The sender has a name that is not listed. This host is listed at its address.
    Unlisted(Option<NodeId>),
}

/// A link to a host that cannot be reached over any.
#[derive(Clone)]
pub(crate) struct Unusable {
    pub(crate) host: NodeId,
    pub(crate) remote: SocketAddr,
    /// Whether pings are answered.
    pub(crate) connected: bool,
    /// Whether the host is known to have ended.
    pub(crate) ended: bool,
}

#[cfg(feature = "links")]
mod examine {
    use super::{Anomaly, Unusable};
    use crate::link::{Knet, LinkStatus};
    use crate::wire::NodeId;
    use bytes::Bytes;
    use std::net::SocketAddr;
    use std::time::Duration;

    impl Knet {
        /// [`handle_datagram`](Self::handle_datagram), and what it says of a sender that no link is up to.
        pub(crate) fn examine(
            &mut self,
            now: Duration,
            socket: u8,
            from: SocketAddr,
            datagram: &Bytes,
        ) -> Option<Anomaly> {
            let before = self.refusals();
            if !self.receive(now, Some(socket), from, datagram) {
                return None;
            }
            let after = self.refusals();
            let unreadable = after.unauthenticated > before.unauthenticated
                || after.other_key > before.other_key
                || after.malformed > before.malformed;
            match self.unreached_at(from) {
                Some(host) if unreadable => Some(Anomaly::Key(host)),
                _ if after.unlisted > before.unlisted => {
                    let listed = self.links().find(|link| link.remote == from);
                    let down = listed.as_ref().is_none_or(|link| !link.connected);
                    down.then(|| Anomaly::Unlisted(listed.map(|link| link.host)))
                }
                host => host.map(Anomaly::Unanswered),
            }
        }

        /// The links to all hosts that cannot be reached.
        pub(crate) fn unusable(&self) -> Vec<Unusable> {
            let links = self.links().filter(|link| !self.is_reachable(link.host));
            let unusable = |LinkStatus { host, remote, connected, .. }| Unusable {
                host,
                remote,
                connected,
                ended: self.is_closed(host),
            };
            links.map(unusable).collect()
        }

        /// Where a host is.
        pub(crate) fn remotes(&self, host: NodeId) -> Vec<SocketAddr> {
            self.links().filter(|link| link.host == host).map(|link| link.remote).collect()
        }
    }
}
