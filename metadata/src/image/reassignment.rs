//! A change of the replicas of a partition that is under way.

use std::sync::Arc;

/// The replicas before and after a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    /// The replicas before it, which a cancellation restores.
    pub former: Arc<[i32]>,
    /// The replicas after it.
    pub target: Arc<[i32]>,
    /// The reason for the change.
    pub reason: MoveReason,
    /// Index of the entry that began it. A replica that joins must know of it: an earlier entry may have told it to delete
    /// what it has.
    pub index: u64,
}

/// Why replicas move. The number is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[repr(i8)]
pub enum MoveReason {
    /// Somebody asked for it.
    #[default]
    Requested = 0,
    /// The broker of a replica is drained.
    Drained = 1,
    /// The broker of a replica was removed from the cluster.
    Removed = 2,
    /// A broker had more replicas than others.
    Replicas = 3,
    /// The disk of a broker was fuller than others.
    Disk = 4,
    /// A broker led more partitions or traffic than others, or was outside `leader.zones`.
    Leaders = 5,
    /// A topic was restored or created with fewer replicas than it is to have.
    Restored = 6,
}

impl Reassignment {
    /// The replicas that join.
    pub fn adding(&self) -> impl Iterator<Item = i32> {
        self.target.iter().copied().filter(|id| !self.former.contains(id))
    }

    /// Whether the replicas that are to go are not needed any more, with these in sync.
    pub fn is_ready(&self, isr: &[i32]) -> bool {
        let all = self.removes_copy(isr);
        let mut needed = self.target.iter().filter(|id| all || !self.former.contains(id));
        // With nobody in sync, every replica may be the one with most records.
        !isr.is_empty() && needed.all(|id| isr.contains(id))
    }

    /// Whether one of these in-sync replicas is to go.
    pub fn removes_copy(&self, isr: &[i32]) -> bool {
        isr.iter().any(|id| !self.target.contains(id))
    }
}

impl MoveReason {
    /// Every reason, at the place of its number.
    const ALL: [Self; 7] = [
        Self::Requested,
        Self::Drained,
        Self::Removed,
        Self::Replicas,
        Self::Disk,
        Self::Leaders,
        Self::Restored,
    ];

    /// The stored number.
    pub fn number(self) -> i8 {
        self as i8
    }

    /// The inverse of [`Self::number`]; `None` for a number that this build does not know.
    pub(crate) fn from_number(number: i8) -> Option<Self> {
        Self::ALL.get(usize::try_from(number).ok()?).copied()
    }

    /// For people.
    pub fn text(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Drained => "the broker is drained",
            Self::Removed => "the broker was removed",
            Self::Replicas => "too many replicas on one broker",
            Self::Disk => "too much data on one broker",
            Self::Leaders => "another broker should lead",
            Self::Restored => "the topic has too few replicas",
        }
    }
}
