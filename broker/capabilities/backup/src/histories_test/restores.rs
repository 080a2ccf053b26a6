//! Restores points from a copy of the store, as if all machines were lost at that moment.

use std::ops::Range;
use std::sync::Arc;

use strandline_log::{JournalOptions, PartitionLog, TransactionEnd};
use strandline_metadata::TransactionState;
use strandline_protocol::Uuid;
use strandline_tiering::{BackupObject, BackupStore, Catalog};

use super::consumer::consume;
use super::reference::Promise;
use super::steps::{PRODUCERS, decision, includes};
use super::world::{CLUSTER, TOPICS, World, tp, trace};
use crate::points::point_reader::Point;
use crate::restore::log_restore::LogRestore;
use crate::restore::transactions::RestoredTransactions;
use crate::{EPOCHS_PER_LIFE, Restore, Retention};

/// What is left of the cluster.
struct Remains {
    backup: BackupStore,
    catalog: Catalog,
    /// By topic, from the log start to the end of what the broker counted as stored.
    stored: [Range<i64>; TOPICS.len()],
}

impl World {
    /// Restores the last point with the records after it.
    pub(super) async fn check_newest(&self) -> Result<(), String> {
        let remains = self.remains().await;
        let Some(last) = remains.catalog.points().last() else { return Ok(()) };
        // Until a point follows an unclean election, the later records may be of either history.
        let with_later = self.former.iter().all(|(end, _)| end.cast_signed() < last.metadata_index);
        self.check(&remains, last, with_later).await
    }

    /// Restores each listed point by itself.
    pub(super) async fn check_every_point(&self) -> Result<(), String> {
        let remains = self.remains().await;
        for object in remains.catalog.points() {
            self.check(&remains, object, false).await?;
        }
        Ok(())
    }

    async fn remains(&self) -> Remains {
        let stored = TOPICS.map(|topic| self.site.log_start(topic)..self.broker.stored_end(topic));
        let backup =
            BackupStore::new(Arc::new(self.site.store.objects.fork()), CLUSTER, Uuid::ZERO);
        Remains { catalog: backup.catalog().await.unwrap(), backup, stored }
    }

    async fn check(
        &self,
        remains: &Remains,
        object: &BackupObject,
        with_later: bool,
    ) -> Result<(), String> {
        let point = Point::read(&remains.backup, object).await.unwrap();
        let checked = Box::pin(self.restore(remains, &point, with_later)).await;
        checked.map_err(|error| {
            format!("{}, with later records: {with_later}: {error}", object.name())
        })
    }

    async fn restore(
        &self,
        remains: &Remains,
        point: &Point,
        with_later: bool,
    ) -> Result<(), String> {
        let site = &self.site;
        let restore = Restore {
            is_copy: false,
            simulated_log: None,
            store: Arc::clone(remains.backup.store()),
            at_ms: (!with_later).then_some(point.object.created_ms),
            data_dir: "/".into(),
            broker_id: 1,
            journal: JournalOptions::new("/journal"),
            takes_old_access: false,
            retention: Retention::of(&site.settings),
            clock: Arc::clone(&site.clock),
        };
        let (tables, journal) = (point.metadata.tables(), Arc::clone(&self.scratch));
        journal.delete_logs(&TOPICS.map(tp), 0).unwrap();
        let mut logs = LogRestore::new(
            remains.backup.clone(),
            tables.clone(),
            RestoredTransactions::of_point(&point.metadata),
            journal,
            &site.clock,
        );
        logs.index(point, &remains.catalog, with_later).await.unwrap();
        for (tail, range) in TOPICS.iter().flat_map(|topic| logs.tails.of(&tp(*topic))) {
            trace(&site.clock, format_args!("  {} has {range:?}", tail.name()));
        }
        let restored = restore.restore_logs(&logs, point, &drop).await;
        trace(&site.clock, format_args!("restored {:?} as {restored:?}", point.ends));
        let mut all = restored.iter().flat_map(|all| all.values());
        let has_gaps = all.any(|log| log.missing + log.unexplained != 0);
        let is_whole = point.uncertain().next().is_none() && restored.is_ok() && !has_gaps;
        let damaged = logs.damaged.lock().clone();
        // A very late request can write an expired point again. Its restore reports what it lacks.
        let has_expired = site.store.deleted.lock().contains(&point.object.key);
        if site.complete.lock().contains(&point.object.created_ms)
            && !has_expired
            && !(is_whole && damaged.is_empty())
        {
            return Err(format!("it was called complete, but gives {restored:?}, {damaged:?}"));
        }
        let (restored, index) = (restored.map_err(|it| it.to_string())?, point.metadata.index());
        let former = self.former.iter().find(|(end, _)| index <= *end);
        let reference = former.map_or(&self.reference, |(_, reference)| reference);
        // A restore that reports no problem must be right, whatever was said of its point.
        for topic in TOPICS.into_iter().filter(|_| is_whole) {
            let state = tables.partition_state(&tp(topic));
            let end = &point.ends[&tp(topic)];
            let promise = Promise {
                topic,
                index,
                of_point: state.log_start_offset..end.end_offset,
                tiered_end: state.tiered_end_offset,
                later: with_later.then(|| remains.stored[topic].clone()),
            };
            let log = logs.journal.log(&tp(topic)).unwrap();
            let restored = restored[&tp(topic)];
            // As a new leader does. A log that starts within a batch has the whole batch.
            log.set_log_start_offset(restored.offsets.start, index).unwrap();
            write_markers(point, &log)?;
            let delivered = consume(&log, &logs.tier).await?;
            reference.check(&promise, &delivered).map_err(|it| format!("{promise:?}: {it}"))?;
            if [restored.offsets.start, log.log_start_offset()] != [state.log_start_offset; 2] {
                return Err(format!("{promise:?}: the log starts elsewhere: {restored:?}"));
            }
            site.reach("segment named", !end.segments.is_empty());
            site.reach("deleted records back", restored.undeleted > 0);
            site.reach("purged before the upload", restored.purged > 0);
            site.reach("later records", delivered.iter().any(|it| it.offset >= end.end_offset));
        }
        site.reach("commit revoked", logs.transactions.revoked_commits() > 0);
        Ok(())
    }
}

/// Does what the coordinator of the restored cluster does with the transactions of the point.
fn write_markers(point: &Point, log: &PartitionLog) -> Result<(), String> {
    let tp = log.topic_partition();
    let known = PRODUCERS.iter().filter_map(|id| point.metadata.tables().transaction(id));
    for record in known.filter(|record| includes(record, tp)) {
        let end = match record.current_state() {
            TransactionState::Ongoing => TransactionEnd {
                producer_epoch: record.producer_epoch + 1,
                decision_index: Some(point.object.metadata_index + 1),
                ..decision(&record)
            },
            _ => decision(&record),
        };
        log.end_transaction(&end, EPOCHS_PER_LIFE).map_err(|error| format!("{end:?}: {error}"))?;
    }
    log.flush().unwrap();
    let _ = log.high_watermark_advanced(log.log_end_offset());
    Ok(())
}
