//! Replication rules that tests disable one at a time, to check that the violation is detected.

/// A rule that a broken build does not keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// Followers acknowledge what is durable.
    AcknowledgeDurable,
    /// Followers accept records of the current session only.
    RecordsInSession,
    /// Followers show only records that they have.
    ShownIsThere,
    /// Followers truncate their logs where these diverge from the leader's.
    TruncateAtCommonEnd,
    /// Logs are equal up to the end of the last epoch that both have.
    CompareEpochs,
    /// The end of an epoch is that of the shorter copy.
    ShorterCopy,
    /// No leadership begins while the log is being truncated.
    TruncateBeforeLeading,
    /// The leader's state is reset in every leader epoch.
    ResetLeaderState,
    /// A follower's state is reset in every leader epoch.
    ResetFollowerState,
    /// The high watermark is what all in-sync replicas have.
    AllInSync,
    /// It is what each of them has, not some.
    EachInSync,
    /// A new leader knows only what it was told to be committed.
    ToldCommitted,
    /// It waits for replicas that may be in sync soon.
    ProposedCount,
    /// It waits for the answer to a proposal as well.
    UndecidedCount,
    /// The refusal of a proposal decides no earlier one.
    RefusalDecidesOne,
    /// A proposal counts when it is committed.
    CommittedCount,
    /// A leader shows what is durable on its own disk.
    OwnDurable,
    /// The high watermark waits for the leader's own write, although its followers may be faster.
    WaitsForLeader,
    /// Only a replica with all committed records joins the in-sync ones.
    JoinsWithAll,
    /// Only a replica that has reached the start of the epoch joins them.
    JoinsInEpoch,
    /// Dead brokers are not proposed.
    ProposeLive,
    /// A replica is deleted when another one has taken its place.
    DeleteReplaced,
    /// Nothing is committed below the minimum that the metadata has.
    RegisteredMinimum,
    /// Below the minimum, the high watermark waits for each eligible replica.
    EachEligible,
    /// A restarted replica leads only after a comparison with another in-sync one.
    CompareAfterRestart,
}

impl Rule {
    /// Every rule, for tests that break one after the other.
    pub const ALL: [Self; 25] = [
        Self::AcknowledgeDurable,
        Self::RecordsInSession,
        Self::ShownIsThere,
        Self::TruncateAtCommonEnd,
        Self::CompareEpochs,
        Self::ShorterCopy,
        Self::TruncateBeforeLeading,
        Self::ResetLeaderState,
        Self::ResetFollowerState,
        Self::AllInSync,
        Self::EachInSync,
        Self::ToldCommitted,
        Self::ProposedCount,
        Self::UndecidedCount,
        Self::RefusalDecidesOne,
        Self::CommittedCount,
        Self::OwnDurable,
        Self::WaitsForLeader,
        Self::JoinsWithAll,
        Self::JoinsInEpoch,
        Self::ProposeLive,
        Self::DeleteReplaced,
        Self::RegisteredMinimum,
        Self::EachEligible,
        Self::CompareAfterRestart,
    ];
}

#[cfg(test_hooks)]
thread_local! {
    static BROKEN: std::cell::Cell<Option<Rule>> = const { std::cell::Cell::new(None) };
}

/// Breaks a rule on this thread, until another one is chosen. Only the profile `ci` has this.
#[cfg(test_hooks)]
pub fn break_rule(rule: Option<Rule>) {
    BROKEN.set(rule);
}

/// Whether a rule is kept.
#[inline]
#[cfg_attr(not(test_hooks), expect(unused_variables, reason = "all are"))]
pub(super) fn keeps(rule: Rule) -> bool {
    #[cfg(test_hooks)]
    return BROKEN.get() != Some(rule);
    #[cfg(not(test_hooks))]
    true
}
