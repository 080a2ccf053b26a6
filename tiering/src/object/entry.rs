//! What a manifest records about an object.

use crate::format::{EntryEpoch, FooterEpoch, MergeState, MergedPart, SegmentEntry, SegmentFooter};
use crate::retention::RetainedSegment;

/// Epochs of a manifest entry: entries wait in the metadata and stay small.
const ENTRY_EPOCHS_MAX: usize = 64;

impl SegmentEntry {
    /// The entry of an object with this footer, without the footer's place and checksum.
    pub(crate) fn describing(footer: &SegmentFooter) -> Self {
        let epoch =
            |&FooterEpoch { leader_epoch, start_offset }| EntryEpoch { leader_epoch, start_offset };
        let older_epochs = footer.leader_epochs.len().saturating_sub(ENTRY_EPOCHS_MAX);
        let merged = footer.parts.first().map(|first| MergeState {
            merges: footer.merges,
            parts: i32::try_from(footer.parts.len()).unwrap_or(i32::MAX),
            first_created_at_ms: footer.first_created_at_ms,
            ..MergeState::default().with_next(first)
        });
        Self {
            object_id: footer.object_id,
            leader_epoch: footer.leader_epoch,
            base_offset: footer.base_offset,
            end_offset: footer.end_offset,
            data_bytes: footer.data_bytes,
            max_timestamp: footer.max_timestamp,
            min_timestamp: footer.min_timestamp,
            created_at_ms: footer.created_at_ms,
            leader_epochs: footer.leader_epochs[older_epochs..].iter().map(epoch).collect(),
            merged: merged.into_iter().collect(),
            ..Self::default()
        }
    }

    /// `None` unless the object was merged from others.
    #[must_use]
    pub fn merge_state(&self) -> Option<&MergeState> {
        self.merged.first()
    }

    /// The original bytes of its batches, without the parts that are deleted.
    #[must_use]
    pub fn live_bytes(&self) -> i64 {
        self.data_bytes - self.merge_state().map_or(0, |state| state.deleted_bytes)
    }

    /// Whether a part ends at or below `log_start_offset` that still counts as live.
    pub(crate) fn has_parts_to_delete(&self, log_start_offset: i64) -> bool {
        self.merge_state().is_some_and(|state| state.next_end_offset <= log_start_offset)
    }

    /// Records that those of its `parts` are deleted that end at or below `log_start_offset`.
    pub(crate) fn delete_parts(
        &mut self,
        parts: &[MergedPart],
        log_start_offset: i64,
        now_ms: i64,
    ) {
        let (gone, live) =
            parts.split_at(parts.partition_point(|part| part.end_offset <= log_start_offset));
        if let (Some(state), Some(next)) = (self.merged.first_mut(), live.first()) {
            if state.deleted_bytes == 0 {
                state.deleted_at_ms = now_ms;
            }
            state.deleted_bytes = gone.iter().map(|part| part.data_bytes).sum();
            *state = state.clone().with_next(next);
        }
    }

    /// The whole object as one part.
    pub(crate) fn as_part(&self) -> MergedPart {
        // Records without a timestamp age from when they were uploaded.
        let timestamp =
            if self.max_timestamp >= 0 { self.max_timestamp } else { self.created_at_ms };
        MergedPart { end_offset: self.end_offset, data_bytes: self.live_bytes(), timestamp }
    }

    /// The part that retention deletes next.
    pub(crate) fn next_part(&self) -> MergedPart {
        let next = |state: &MergeState| MergedPart {
            end_offset: state.next_end_offset,
            data_bytes: state.next_data_bytes,
            timestamp: state.next_timestamp,
        };
        self.merge_state().map_or_else(|| self.as_part(), next)
    }
}

impl MergeState {
    fn with_next(self, part: &MergedPart) -> Self {
        Self {
            next_end_offset: part.end_offset,
            next_data_bytes: part.data_bytes,
            next_timestamp: part.timestamp,
            ..self
        }
    }
}

impl MergedPart {
    /// The part as retention sees it, if it begins at `base_offset`.
    pub(crate) fn retained(&self, base_offset: i64) -> RetainedSegment {
        RetainedSegment {
            base_offset,
            end_offset: self.end_offset,
            size_bytes: self.data_bytes.unsigned_abs(),
            max_timestamp: self.timestamp,
        }
    }
}
