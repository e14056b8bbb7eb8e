//! Evidence that a member has failed, before the token times out.

/// The failure detectors in use. The default is none: services of a lost member may be started elsewhere at once, so
/// the driver has to know that this is safe. They need redundant links ([`Settings`](crate::link::Settings)). Silence
/// counts only at a member that receives from half of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FailureDetectors {
    /// The member's liveness connection was closed, and it no longer answers pings. ICMP errors do not count.
    pub closed_ports: bool,
    /// The member was silent on all links until they went down (`knet_ping_timeout`), and for an eighth of the token
    /// timeout after that.
    pub silence: bool,
    /// The member was asked again and again, and silent on all links for much longer than its answers usually take,
    /// though for no less than three quarters of `knet_ping_timeout`. This needs more pings, and counts only while all
    /// members run Metronome.
    pub no_answer: bool,
    /// Turns off the [exclusion](super::Exclusion) of badly connected members, in every ring that this member is in. Set
    /// it if partitions act without quorum.
    pub ignore_paths: bool,
    /// What is lost with this member. If one of several members has to be excluded, those with higher numbers stay.
    pub priority: u32,
}
