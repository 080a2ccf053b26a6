//! What a broker remembers of its passes, in a file next to the journal's.
//!
//! The file is copied with the journal, so an older copy of a data directory repeats the passes
//! that it lacks. A file that is missing or damaged costs only a pass.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PurgeState {
    /// The id of the newest erasure that a pass has covered.
    pub(crate) erasure: Option<String>,
    /// The time of the newest deletion of a topic that was noticed.
    pub(crate) noticed_ms: i64,
    /// The time of the oldest deletion that no pass has covered.
    pub(crate) pending_ms: Option<i64>,
}

impl PurgeState {
    /// Takes note of the times at which the topics were deleted that the metadata remembers. True if
    /// one of them is new.
    pub(crate) fn notice(&mut self, deletions: &[i64]) -> bool {
        let newest = deletions.iter().copied().max();
        let Some(newest) = newest.filter(|newest| *newest != self.noticed_ms) else {
            return false;
        };
        // The time of the cluster goes back after a restore or `time.reset`.
        let oldest = deletions.iter().copied().filter(|at| *at > self.noticed_ms).min();
        let oldest = oldest.unwrap_or(newest);
        self.pending_ms = Some(self.pending_ms.map_or(oldest, |pending| pending.min(oldest)));
        self.noticed_ms = newest;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_deletions_do_not_postpone_a_pass() {
        let mut state = PurgeState::default();
        assert!(!state.notice(&[]));
        assert!(state.notice(&[10, 20]));
        assert!(state.notice(&[20, 30]));
        assert_eq!(state.pending_ms, Some(10));
        state.pending_ms = None;
        assert!(!state.notice(&[20, 30]));
        assert!(state.notice(&[30, 40, 50]));
        assert_eq!(state.pending_ms, Some(40));
    }
}
