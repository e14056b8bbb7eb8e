//! Signs that a member has ended, before the token timer expires.

/// The signs that count. The default is none, because services of a lost member may be started elsewhere at once, so
/// the driver has to know that this is safe. Only redundant links ([`Settings`](crate::link::Settings)) can see these
/// signs. Silence counts only for a member that hears half of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Signs {
    /// Its machine has closed the connection that lasts as long as the member's processes, and it answers no more: they
    /// have ended. What the network says about its ports does not count.
    pub closed_ports: bool,
    /// It was silent on all links until they went down (`knet_ping_timeout`), and for an eighth of the token timeout
    /// after that.
    pub silence: bool,
    /// It was asked again and again, and silent on all links for much longer than its answers usually take, though for
    /// no less than three quarters of `knet_ping_timeout`. This needs more pings, and counts only while all members run
    /// this engine.
    pub no_answer: bool,
}
