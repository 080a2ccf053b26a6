//! After each round: deletes old rows, merges small files, and lets snapshots expire.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Result;
use arrow_array::cast::AsArray as _;
use arrow_array::types::TimestampMicrosecondType;
use arrow_array::{BooleanArray, RecordBatch};
use futures::FutureExt as _;
use strandline_table_protocol::{Assignment, Time};
use tokio::time::Instant;

use crate::dead_rows::DeadRows;
use crate::key_index::KeyIndex;
use crate::layout::TIMESTAMP;
use crate::manifests::LiveFile;
use crate::rewrite::rewrite;
use crate::session::Session;
use crate::sink::{FILE_BYTES, FULL};
use crate::table::{Change, Table};

/// Files are merged when a partition has so many of a similar size. Each row is thus rewritten only a
/// few times.
pub(crate) const MERGED_FILES: usize = 8;

/// Larger files are left alone. All below the smaller size count as similar.
const SMALL_BYTES: u64 = FILE_BYTES as u64 / 4;
const TINY_BYTES: u64 = SMALL_BYTES / 64;

/// A partition that so many snapshots have not added to is merged from half as many files on.
const COLD_SNAPSHOTS: i64 = 30;

/// What one step rewrites, so that rounds keep their pace.
const STEP_BYTES_MAX: u64 = 256 << 20;
const STEP_FILES_MAX: usize = 500;

/// Rows outlive `table.retention.ms` by at most a quarter of it, and at most by this time, so that a
/// file is not rewritten for every row.
const RETENTION_SLACK_MAX: Duration = Duration::from_secs(86_400);

/// The time between two deletions of unused files is the snapshots' retention, within these limits.
const SWEEP_INTERVAL_MIN: Duration = Duration::from_secs(2);
const SWEEP_INTERVAL_MAX: Duration = Duration::from_secs(900);

/// A table without commits has nothing to delete, but a sweep also finds the files that it has lost.
const IDLE_SWEEP_INTERVAL: Duration = Duration::from_secs(86_400);

impl Session<'_> {
    pub(crate) async fn maintain(&mut self, index: &mut Option<KeyIndex>) -> Result<()> {
        if self.is_stale {
            self.commit(Change::default(), None, None).await?;
        }
        let Assignment { definition, snapshot_retention, .. } = self.assignment;
        let time = self.time().await?;
        let rows = match definition {
            _ if !self.checkpoint.is_upsert => self.step(&self.rows, time).boxed().await?,
            Some(of) if self.checkpoint.is_indexed => {
                self.merge_indexed(index, of.writes_deletes).boxed().await?
            }
            _ => None,
        };
        let rejected = self.step(&self.rejected, time).boxed().await?;
        // A table without new records has no commits, in which its snapshots would expire.
        let holds_files = |table: &Table| table.expired(time, *snapshot_retention).1;
        let rejected = rejected.or_else(|| holds_files(&self.rejected).then(Change::default));
        let pause = definition.as_ref().map_or(Duration::ZERO, |of| 2 * of.commit_interval);
        let is_idle =
            self.rows.metadata.last_updated_ms() + pause.as_millis() as i64 <= time.now_ms;
        if rows.is_some() || rejected.is_some() || (is_idle && holds_files(&self.rows)) {
            self.commit(rows.unwrap_or_default(), rejected, None).await?;
        }
        let interval = (*snapshot_retention).clamp(SWEEP_INTERVAL_MIN, SWEEP_INTERVAL_MAX);
        let is_due = self.swept.is_none_or(|(at, next)| {
            at.elapsed()
                >= if next == Some(self.next_commit) { IDLE_SWEEP_INTERVAL } else { interval }
        });
        if is_due && let Some(now_ms) = time.deletion_ms {
            let has_more = self.sweep(now_ms).boxed().await?;
            self.swept = Some((Instant::now(), (!has_more).then_some(self.next_commit)));
        }
        Ok(())
    }

    /// The next change that a table needs.
    async fn step(&self, table: &Table, time: Time) -> Result<Option<Change>> {
        if let Some((retention, now_ms)) = self.assignment.retention.zip(time.deletion_ms) {
            let before = |age: Duration| {
                (now_ms * 1_000).saturating_sub(age.as_micros().try_into().unwrap_or(i64::MAX))
            };
            let (cutoff, overdue) =
                (before(retention), before(retention + RETENTION_SLACK_MAX.min(retention / 4)));
            let is_whole = |file: &&LiveFile| file.micros_max.is_some_and(|micros| micros < cutoff);
            let whole: Vec<_> =
                table.files().filter(is_whole).map(|file| file.url.clone()).collect();
            let partly = table.files().filter(|file| {
                !is_whole(file) && file.micros_min.is_some_and(|micros| micros < overdue)
            });
            let partly = one_step(partly.map(|file| vec![file]));
            if !whole.is_empty() || !partly.is_empty() {
                let keep = |batch: &RecordBatch| {
                    let times =
                        batch.column(TIMESTAMP).as_primitive::<TimestampMicrosecondType>().iter();
                    Some(BooleanArray::from(
                        times
                            .map(|of| of.is_none_or(|micros| micros >= cutoff))
                            .collect::<Vec<_>>(),
                    ))
                };
                let _turn = self.shared.limits.turn().await;
                let mut change = rewrite(
                    self.shared,
                    table,
                    (partly, self.next_commit),
                    &DeadRows::default(),
                    keep,
                )
                .await?;
                change.removed.extend(whole);
                self.keep_in_trash(table, &change).await?;
                return Ok(Some(change));
            }
        }
        let spec_id = table.metadata.default_partition_spec_id();
        let files = files_to_merge(
            table.files().filter(|file| file.spec_id == spec_id),
            table.metadata.last_sequence_number(),
        );
        if files.is_empty() {
            return Ok(None);
        }
        let _turn = self.shared.limits.turn().await;
        Ok(Some(Change {
            is_merge: true,
            ..rewrite(self.shared, table, (files, self.next_commit), &DeadRows::default(), |_| None)
                .await?
        }))
    }
}

/// Those of one partition follow each other. `sequence` is that of the current snapshot.
pub(crate) fn files_to_merge<'a>(
    files: impl Iterator<Item = &'a LiveFile>,
    sequence: i64,
) -> Vec<&'a LiveFile> {
    let mut partitions = HashMap::<_, Vec<_>>::new();
    for file in files.filter(|file| file.bytes < SMALL_BYTES && !file.url.ends_with(FULL)) {
        partitions.entry(&file.partition).or_default().push(file);
    }
    let class = |file: &LiveFile| (file.bytes / TINY_BYTES).checked_ilog(MERGED_FILES as u64);
    one_step(partitions.into_values().filter_map(|mut files| {
        files.sort_by_key(|file| (class(file), file.sequence));
        let is_cold = files.len() >= MERGED_FILES / 2
            && files.iter().all(|file| file.sequence + COLD_SNAPSHOTS < sequence);
        let mut similar = files.chunk_by(|one, other| class(one) == class(other));
        let chosen =
            if is_cold { &files[..] } else { similar.find(|files| files.len() >= MERGED_FILES)? };
        Some(one_step(chosen.iter().map(|file| vec![*file])))
    }))
}

/// The files of the first groups, until a step is full.
pub(crate) fn one_step<'a>(groups: impl Iterator<Item = Vec<&'a LiveFile>>) -> Vec<&'a LiveFile> {
    let (mut files, mut bytes) = (Vec::new(), 0);
    for group in groups {
        if files.len() >= STEP_FILES_MAX || bytes >= STEP_BYTES_MAX {
            break;
        }
        bytes += group.iter().map(|file| file.bytes).sum::<u64>();
        files.extend(group);
    }
    files
}

#[cfg(test)]
mod tests {
    use iceberg::spec::Struct;

    use super::*;

    /// A day of commits, each of which adds one file of `bytes`.
    fn simulate(bytes: u64) -> (usize, u64) {
        let file = |sequence: i64, bytes| LiveFile {
            url: format!("{sequence}-{bytes}"),
            spec_id: 0,
            partition: Struct::empty(),
            rows: 1,
            bytes,
            sequence,
            offset_max: None,
            micros_min: None,
            micros_max: None,
        };
        let (mut files, mut most_small, mut rewritten) = (Vec::new(), 0, 0);
        for sequence in 0..1_440 {
            files.push(file(sequence, bytes));
            let merged: Vec<_> =
                files_to_merge(files.iter(), sequence).into_iter().cloned().collect();
            let sum: u64 = merged.iter().map(|file| file.bytes).sum();
            files.retain(|file| merged.iter().all(|of| of.url != file.url));
            files.extend((sum > 0).then(|| file(sequence, sum)));
            most_small =
                most_small.max(files.iter().filter(|file| file.bytes < SMALL_BYTES).count());
            rewritten += sum;
        }
        (most_small, rewritten / (1_440 * bytes))
    }

    #[test]
    fn small_files_stay_few_and_are_rewritten_a_few_times() {
        for bytes in [10_000, 100_000, 1_000_000, 10_000_000] {
            let (most_small, rewrites) = simulate(bytes);
            assert!(
                most_small <= 3 * MERGED_FILES && rewrites <= 5,
                "{bytes}: {most_small} files, {rewrites} times"
            );
        }
    }
}
