//! Upsert without an index, by rewriting files: every reader understands that, unlike deletes.
//!
//! A key counts within its partition, as for compaction. The keys are divided into buckets by the
//! first bits of their hashes, and the name of a file has those of its bucket. A commit rewrites the
//! buckets whose keys have changed, and splits those that have grown too large.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::Hasher as _;

use anyhow::Result;
use arrow_array::RecordBatch;
use arrow_array::cast::AsArray as _;
use arrow_array::types::Int32Type;
use arrow_select::interleave::interleave_record_batch;
use iceberg::spec::Struct;
use siphasher::sip::SipHasher13;

use crate::layout::{KEY, PARTITION};
use crate::manifests::LiveFile;
use crate::partitioning::select;
use crate::rewrite::read_file;
use crate::session::Session;
use crate::sink::{Group, Sink};
use crate::table::Table;
use crate::task::{Blocked, Shared};
use crate::upsert::Place;

/// The size above which a bucket is split.
const BUCKET_BYTES: u64 = 8 << 20;

/// An estimate of how much smaller rows are in a file than in memory.
const COMPRESSION: u64 = 3;

const LABEL_PREFIX: &str = "-keys";
const DEPTH_MAX: u32 = 32;

/// A record's partition and key.
type Key = (i32, Box<[u8]>);

/// The changes of one round.
#[derive(Debug, Default)]
pub(crate) struct BucketChanges {
    /// The row that each key has now, if any.
    latest: HashMap<Key, Option<Place>>,
    /// The offset of the first rejected record of each key that has no change.
    rejected: HashMap<Key, i64>,
}

/// The changes with their rows.
struct Rewrite<'a> {
    latest: &'a HashMap<Key, Option<Place>>,
    batches: &'a [RecordBatch],
}

/// A changed key's hash, and its row.
type Changed = (u64, Option<Place>);

impl BucketChanges {
    /// Returns whether the key is new in this round.
    pub(crate) fn set(&mut self, partition: i32, key: &[u8], place: Option<Place>) -> bool {
        self.latest.insert((partition, key.into()), place).is_none()
    }

    /// Returns whether this round has given the key a row. If only the files can tell that it has
    /// one, the record is kept for [`Self::rejected_with_rows`].
    pub(crate) fn reject(&mut self, partition: i32, key: &[u8], offset: i64) -> bool {
        let key = (partition, key.into());
        let latest = self.latest.get(&key);
        if latest.is_none() {
            self.rejected.entry(key).or_insert(offset);
        }
        latest.is_some_and(Option::is_some)
    }

    /// Forgets the key's rejected record, and returns whether it had one.
    pub(crate) fn take_rejected(&mut self, partition: i32, key: &[u8]) -> bool {
        !self.rejected.is_empty() && self.rejected.remove(&(partition, key.into())).is_some()
    }

    /// The keys and offsets of the rejected records whose keys have a committed row.
    pub(crate) async fn rejected_with_rows(
        &self,
        session: &Session<'_>,
    ) -> Result<Vec<(&Key, &i64)>> {
        let hashes: BTreeSet<_> =
            self.rejected.keys().map(|(at, key)| format!("{:064b}", hash(*at, key))).collect();
        let has_key = |bits: &str| {
            hashes.range(bits.to_owned()..).next().is_some_and(|hash| hash.starts_with(bits))
        };
        let (table, mut found) = (&session.rows, Vec::new());
        for file in table.files() {
            if session.is_stale || !bits_of(&file.url).is_some_and(has_key) {
                continue;
            }
            for batch in read_file(session.shared, table, file).await?.batches()? {
                found.extend(keys(&batch?).filter_map(|(partition, key)| {
                    self.rejected.get_key_value(&(partition, key.into()))
                }));
            }
        }
        Ok(found)
    }

    /// Writes the buckets that change to `sink`, and returns the files that they replace.
    pub(crate) async fn apply(
        &self,
        batches: &[RecordBatch],
        session: &Session<'_>,
        sink: &mut Sink,
    ) -> Result<HashSet<String>> {
        let (shared, table) = (&**session.shared, &session.rows);
        let rewrite = Rewrite { latest: &self.latest, batches };
        let mut buckets = BTreeMap::<&str, Vec<&LiveFile>>::new();
        for file in table.files().filter(|_| !session.is_stale) {
            let foreign =
                || Blocked::until_dropped("somebody has rewritten the files of the upsert table");
            buckets.entry(bits_of(&file.url).ok_or_else(foreign)?).or_default().push(file);
        }
        let mut changes: Vec<Changed> = self
            .latest
            .iter()
            .map(|((partition, key), row)| (hash(*partition, key), *row))
            .collect();
        changes.sort_unstable();
        let (mut pending, mut removed) = (vec![(String::new(), &changes[..])], HashSet::new());
        while let Some((bits, changes)) = pending.pop() {
            if changes.is_empty() {
                continue;
            }
            let next = buckets
                .range::<str, _>((std::ops::Bound::Included(&*bits), std::ops::Bound::Unbounded))
                .next();
            match next.filter(|(label, _)| label.starts_with(&bits)) {
                Some((label, _)) if **label != *bits => {
                    let (zeros, ones) = changes.split_at(
                        changes.partition_point(|(hash, _)| hash << bits.len() >> 63 == 0),
                    );
                    pending.extend([(format!("{bits}0"), zeros), (format!("{bits}1"), ones)]);
                }
                own => {
                    let files = own.map_or(&[][..], |(_, files)| files);
                    Box::pin(rewrite.bucket(
                        (shared, table, sink),
                        bits.len() as u32,
                        files,
                        changes,
                    ))
                    .await?;
                    removed.extend(files.iter().map(|file| file.url.clone()));
                }
            }
        }
        Ok(removed)
    }
}

impl Rewrite<'_> {
    /// Writes the rows of the bucket with `depth` bits that `files` and `changes` belong to.
    async fn bucket(
        &self,
        (shared, table, sink): (&Shared, &Table, &mut Sink),
        depth: u32,
        files: &[&LiveFile],
        changes: &[Changed],
    ) -> Result<()> {
        let rows: Vec<_> = changes.iter().filter_map(|(_, row)| *row).collect();
        let all_rows: usize = self.batches.iter().map(RecordBatch::num_rows).sum();
        let all_bytes: usize = self.batches.iter().map(RecordBatch::get_array_memory_size).sum();
        let row_bytes = (all_bytes / all_rows.max(1)).max(1);
        let bytes = files.iter().map(|file| file.bytes).sum::<u64>()
            + (rows.len() * row_bytes) as u64 / COMPRESSION;
        let depth = DEPTH_MAX.min(depth + bytes.div_ceil(BUCKET_BYTES).next_power_of_two().ilog2());
        let is_changed = |hash: u64, partition: i32, key: &[u8]| {
            changes.binary_search_by_key(&hash, |(hash, _)| *hash).is_ok()
                && self.latest.contains_key(&(partition, key.into()))
        };
        for file in files {
            for batch in read_file(shared, table, file).await?.batches()? {
                distribute(&batch?, depth, sink, is_changed).await?;
            }
        }
        let batches: Vec<_> = self.batches.iter().collect();
        for rows in rows.chunks(((4 << 20) / row_bytes).max(1)) {
            distribute(&interleave_record_batch(&batches, rows)?, depth, sink, |_, _, _| false)
                .await?;
        }
        sink.flush().await
    }
}

/// Writes the rows that are not outdated to the buckets with `depth` bits.
async fn distribute(
    batch: &RecordBatch,
    depth: u32,
    sink: &mut Sink,
    is_outdated: impl Fn(u64, i32, &[u8]) -> bool,
) -> Result<()> {
    let mut buckets = BTreeMap::<u64, Vec<u32>>::new();
    for (row, (partition, key)) in keys(batch).enumerate() {
        let hash = hash(partition, key);
        if !is_outdated(hash, partition, key) {
            buckets.entry(hash.checked_shr(64 - depth).unwrap_or(0)).or_default().push(row as u32);
        }
    }
    for (bucket, rows) in buckets {
        let bits = (0..depth).rev().map(|bit| if bucket >> bit & 1 == 1 { '1' } else { '0' });
        let group =
            Group { partition: Struct::empty(), label: LABEL_PREFIX.chars().chain(bits).collect() };
        sink.write_to(group, select(batch, rows)?).await?;
    }
    Ok(())
}

/// The partition and key of each row.
fn keys(batch: &RecordBatch) -> impl Iterator<Item = (i32, &[u8])> {
    let (partitions, keys) =
        (batch.column(PARTITION).as_primitive::<Int32Type>(), batch.column(KEY).as_binary::<i64>());
    (0..batch.num_rows()).map(|row| (partitions.value(row), keys.value(row)))
}

/// It is part of the stored format.
fn hash(partition: i32, key: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(&partition.to_be_bytes());
    hasher.write(key);
    hasher.finish()
}

/// What the names of the files of a bucket share; empty for a file of no bucket.
pub(crate) fn bucket_label(file: &LiveFile) -> String {
    bits_of(&file.url).map(|bits| format!("{LABEL_PREFIX}{bits}")).unwrap_or_default()
}

fn bits_of(url: &str) -> Option<&str> {
    url.rsplit('/').next()?.split_once(LABEL_PREFIX)?.1.split(['-', '.']).next()
}
