//! Names the rules on which safety rests, so that the model checker can show that each is needed.

/// A rule of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Rule {
    /// [OW-2.2]
    Limit,
    /// [OW-2.2]
    AccountForAbsent,
    /// [OW-2.1]
    DecideAtDelivery,
    /// [OW-2.1]
    DecideInRegularConfiguration,
    /// [OW-3.2]
    KeepWhileRunning,
    /// [OW-3.3]
    IgnoreLateFencing,
    /// [OW-4.1]
    ClaimTarget,
    /// [OW-4.1]
    TargetIsPresent,
    /// [OW-4.2]
    KeepDuringMigration,
    /// [OW-4.3]
    AwaitArrival,
    /// [OW-4.5]
    RestoreMigration,
    /// [OW-5.2]
    ForgetAfterDeparture,
    /// [OW-5.2]
    FenceWithQuorum,
    /// [OW-5.3]
    PreferInSync,
    /// [OW-5.3]
    AddOwnClaims,
    /// [OW-5.3]
    InheritClaims,
    /// [OW-9.1]
    RecordBeforeStart,
    /// [OW-9.1]
    RecordTarget,
    /// [OW-9.2]
    NeedEvidence,
    /// [OW-10.1]
    RenewInDecidedRing,
    /// [OW-10.1]
    RepeatWithDevice,
    /// [OW-10.2]
    ExchangeDeclarations,
    /// [OW-10.2]
    KeepToLimit,
    /// [OW-10.2]
    StoreLimitFirst,
    /// [OW-10.2]
    StayArmed,
    /// [OW-10.2]
    ReachEveryQuorum,
    /// [OW-10.2]
    StoreBeforeAcknowledging,
    /// [OW-10.3]
    RestartAtJoin,
    /// [OW-10.3]
    HearAllMembers,
    /// [OW-10.3]
    RenewAfterWait,
}

/// Whether a rule is in force. Only tests can remove one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rules {
    #[cfg(test)]
    pub(crate) without: Option<Rule>,
}

impl Rules {
    pub(crate) fn has(self, _rule: Rule) -> bool {
        cfg_select! {
            test => self.without != Some(_rule),
            _ => true,
        }
    }
}
