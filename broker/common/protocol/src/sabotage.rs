//! Deliberate bugs, which show that the simulation of clusters finds such bugs. Only the profile
//! `ci` has them.

/// What can be broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sabotage {
    /// The vote of an older copy of a data directory counts like any other.
    NoVoteFilter,
    /// A coordinator sends the markers of a transaction once, whatever the leaders answer.
    MarkersOnce,
    /// A segment whose upload has failed is entered in the manifest, and leaves the disks all the same.
    UnverifiedUpload,
    /// A restore keeps the commits that were decided after its point.
    LaterCommits,
    /// In an ordered share group, a record that is delivered again no longer holds back its key.
    Overtaking,
    /// A broker deletes local records that are not uploaded. An invariant has to refuse that.
    EarlyEviction,
}

#[cfg(test_hooks)]
thread_local! {
    static CHOSEN: std::cell::Cell<Option<Sabotage>> = const { std::cell::Cell::new(None) };
}

/// Breaks the product on this thread, or repairs it.
#[cfg(test_hooks)]
pub fn choose(sabotage: Option<Sabotage>) {
    CHOSEN.set(sabotage);
}

/// Whether the product is broken in this way.
#[inline]
#[cfg_attr(not(test_hooks), expect(unused_variables, reason = "nothing is broken"))]
#[must_use]
pub fn is_on(sabotage: Sabotage) -> bool {
    #[cfg(test_hooks)]
    return CHOSEN.get() == Some(sabotage);
    #[cfg(not(test_hooks))]
    false
}
