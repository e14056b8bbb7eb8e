//! The constants of the arbiter's protocol [QG-4.4].

use crate::wire::NodeId;

/// The type of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u16)]
pub enum Kind {
    /// The client names its cluster.
    Preinit = 0,
    /// Whether the server wants TLS.
    PreinitReply = 1,
    /// The client starts TLS.
    StartTls = 2,
    /// The client sends its node id and options.
    Init = 3,
    /// The server accepts or refuses `Init`.
    InitReply = 4,
    /// The server refuses a message.
    ServerError = 5,
    /// The client changes an option.
    SetOption = 6,
    /// The server confirms `SetOption`.
    SetOptionReply = 7,
    /// Is the server there?
    EchoRequest = 8,
    /// The server answers `EchoRequest`.
    EchoReply = 9,
    /// A list of nodes from the client.
    NodeList = 10,
    /// The vote, if it is decided.
    NodeListReply = 11,
    /// Who has the vote?
    AskForVote = 12,
    /// The vote.
    AskForVoteReply = 13,
    /// The server has made a decision.
    VoteInfo = 14,
    /// The client confirms `VoteInfo`.
    VoteInfoReply = 15,
    /// The result of the client's heuristics has changed.
    HeuristicsChange = 16,
    /// The vote.
    HeuristicsChangeReply = 17,
}

impl Kind {
    pub(super) fn from_number(number: u16) -> Option<Kind> {
        use Kind::*;
        const ALL: [Kind; 18] = [
            Preinit,
            PreinitReply,
            StartTls,
            Init,
            InitReply,
            ServerError,
            SetOption,
            SetOptionReply,
            EchoRequest,
            EchoReply,
            NodeList,
            NodeListReply,
            AskForVote,
            AskForVoteReply,
            VoteInfo,
            VoteInfoReply,
            HeuristicsChange,
            HeuristicsChangeReply,
        ];
        ALL.get(usize::from(number)).copied()
    }
}

/// The server's decision, or why there is none yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Vote {
    /// The partition gets the votes.
    Ack = 1,
    /// The partition does not get the votes.
    Nack = 2,
    /// The server needs further messages of the client.
    AskLater = 3,
    /// The server is going to send the decision.
    WaitForReply = 4,
    /// The decision is unchanged.
    NoChange = 5,
}

/// How the server decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[repr(u16)]
pub enum Algorithm {
    /// Always yes, to test the connection.
    Test = 0,
    /// In an even split, exactly one partition gets the vote.
    #[default]
    FfSplit = 1,
    /// For two nodes: the one that is left.
    TwoNodeLms = 2,
    /// Last man standing: the nodes that are left.
    Lms = 3,
}

/// Which partition wins if all else is equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Preference {
    /// The one with the lowest node id.
    #[default]
    Lowest,
    /// The one with the highest node id.
    Highest,
    /// The partition with this node.
    Node(NodeId),
}

/// The type of a list of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ListType {
    /// The node list as it was at start.
    InitialConfig = 0,
    /// The node list as it is now.
    ChangedConfig = 1,
    /// Members of the ring.
    Membership = 2,
    /// Members with their states, and whether they are quorate.
    Quorum = 3,
}

/// The result of the client's heuristics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Heuristics {
    /// Nothing is checked.
    #[default]
    Undefined,
    /// All checks passed.
    Pass,
    /// Some failed.
    Fail,
}

/// Why the server refuses a message, with the numbers of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[repr(u16)]
#[allow(missing_docs)] // the texts say it
pub enum ArbiterError {
    #[error("unsupported needed message")]
    UnsupportedNeededMessage = 1,
    #[error("unsupported needed option")]
    UnsupportedNeededOption = 2,
    #[error("TLS required")]
    TlsRequired = 3,
    #[error("unsupported message")]
    UnsupportedMessage = 4,
    #[error("message too long")]
    MessageTooLong = 5,
    #[error("preinit required")]
    PreinitRequired = 6,
    #[error("missing required option")]
    MissingOption = 7,
    #[error("unexpected message")]
    UnexpectedMessage = 8,
    #[error("message cannot be decoded")]
    CannotDecode = 9,
    #[error("internal error")]
    Internal = 10,
    #[error("init required")]
    InitRequired = 11,
    #[error("unsupported decision algorithm")]
    UnsupportedAlgorithm = 12,
    #[error("invalid heartbeat interval")]
    InvalidHeartbeat = 13,
    #[error("message is not supported by the decision algorithm")]
    UnsupportedByAlgorithm = 14,
    #[error("tie breaker differs from that of other nodes")]
    TieBreakerDiffers = 15,
    #[error("decision algorithm differs from that of other nodes")]
    AlgorithmDiffers = 16,
    #[error("duplicate node id")]
    DuplicateNode = 17,
    #[error("invalid configuration list")]
    InvalidConfigList = 18,
    #[error("invalid membership list")]
    InvalidMembershipList = 19,
}
