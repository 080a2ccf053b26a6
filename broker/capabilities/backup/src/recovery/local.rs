//! A replica's part in a recovery: it describes its logs, or completes them and takes the leadership.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use strandline_log::PartitionLog;
use strandline_metadata::records::RecoverPartition;
use strandline_metadata::{NO_BROKER, PartitionRegistration, Topology};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::StrBytes;
use strandline_replica::{Partition, RecoveringLog};
use strandline_tiering::{Tier, TierError};

use super::plan::{self, Recovered};
use super::stored::StoredLog;
use super::{PartitionRecovery, failed, topic_partition};
use crate::error::RestoreError;
use crate::points::elections::{surviving_end, surviving_epochs};
use crate::points::point_reader::Point;
use crate::points::restore_points::newest_tails;
use crate::records::{LeaderlessPartition, RecoveryRequest, ReplicaLog};
use crate::restore::log_restore::{LogRestore, Moment, WantedLog, append, blocking};
use crate::restore::transactions::RestoredTransactions;
use crate::tails::tail_index::TailIndex;

/// How long the store may take to show its tails, or to accept a new one.
const STORE_TIMEOUT: Duration = Duration::from_secs(15);

/// The same if it has no records of the partitions, and can only tell where they ended.
const OPTIONAL_STORE_TIMEOUT: Duration = Duration::from_secs(2);

const CONCURRENT_PARTITIONS: usize = 32;

/// The newest state of the cluster's life in the store.
struct Stored {
    logs: LogRestore,
    point: Option<Point>,
}

/// What the partitions of one request share.
struct Round<'a> {
    request: &'a RecoveryRequest,
    topology: Arc<Topology>,
    stored: Result<Stored, String>,
    /// As of now, and as of the last loss of a majority.
    transactions: [RestoredTransactions; 2],
}

/// One partition of a request.
struct Replica<'a> {
    asked: &'a LeaderlessPartition,
    registration: &'a PartitionRegistration,
    partition: Arc<Partition>,
}

impl PartitionRecovery {
    pub(super) async fn handle(&self, request: &RecoveryRequest) -> Vec<ReplicaLog> {
        let (metadata, mut tails) = (&self.options.metadata, self.tails.lock().await);
        metadata.reached(u64::try_from(request.metadata_index).unwrap_or(0)).await;
        let (index, topology) = (metadata.applied_index().cast_signed(), metadata.topology());
        self.options.partitions.applied(topology.index).await;
        let stored = match &self.options.tier {
            Some(tier) => self.read_store(tier, request, &topology, &mut tails).await,
            None => Err(strandline_replica::tier::NO_STORE.to_owned()),
        };
        let indexes = [index, topology.majority_lost_at().map_or(index, |lost_at| lost_at - 1)];
        let transactions = indexes.map(|index| RestoredTransactions::new(metadata.tables(), index));
        let round = &Round { request, topology, stored, transactions };
        let work = request.partitions.iter().map(|asked| self.handle_one(round, asked).boxed());
        let logs = stream::iter(work.collect::<Vec<_>>()).buffered(CONCURRENT_PARTITIONS);
        let logs = logs.map(|log| log.unwrap_or_else(failed)).collect().await;
        if request.leads
            && let (Some(store), Ok(_)) = (&self.options.store, &round.stored)
        {
            // The tails from before an unclean election no longer count. After a failure, the
            // regular upload replaces them.
            store.uploads.host.roles_applied().await;
            let _ = tokio::time::timeout(STORE_TIMEOUT, store.uploads.upload().boxed()).await;
        }
        if request.leads {
            *tails = TailIndex::default();
        }
        logs
    }

    async fn read_store(
        &self,
        tier: &Tier,
        request: &RecoveryRequest,
        topology: &Topology,
        tails: &mut TailIndex,
    ) -> Result<Stored, String> {
        let partitions = || request.partitions.iter().map(topic_partition);
        let reading = async {
            // An empty mount point must not be mistaken for a store without tails.
            tier.claim().await?;
            tier.confirm().await?;
            let backup = tier.backup();
            let point =
                Point::last_of(&backup, &backup.catalog().await?, backup.store_id()).await?;
            tails.update(&backup, &newest_tails(&backup, point.as_ref()).await?).await?;
            Ok::<_, TierError>((backup, point))
        };
        let is_needed = partitions().any(|tp| self.is_stored(&tp));
        let timeout = if is_needed { STORE_TIMEOUT } else { OPTIONAL_STORE_TIMEOUT };
        let read = tokio::time::timeout(timeout, reading.boxed()).await;
        let read = read.map_err(|_| "the object store does not respond".to_owned())?;
        let (backup, point) = read.map_err(|error| error.explain())?;
        let (tables, journal) = (self.options.metadata.tables(), Arc::clone(&self.options.journal));
        let unchanged = RestoredTransactions::unchanged();
        let mut logs =
            LogRestore::new(backup, tables.clone(), unchanged, journal, &self.options.clock);
        logs.tails = tails.select(partitions().filter_map(|tp| {
            Some((tp, topology.partition(&tp.topic_id, tp.partition)?.unclean_epoch))
        }));
        Ok(Stored { logs, point })
    }

    /// Whether the store may have records of a partition.
    fn is_stored(&self, tp: &TopicPartition) -> bool {
        self.options.partitions.get(tp).is_some_and(|it| it.topic().config().wants_store)
            || self.options.metadata.tables().partition_state(tp).tiered_end_offset > 0
    }

    async fn handle_one(
        &self,
        round: &Round<'_>,
        asked: &LeaderlessPartition,
    ) -> Result<ReplicaLog, String> {
        let tp = topic_partition(asked);
        let found = round
            .topology
            .partition(&tp.topic_id, tp.partition)
            .zip(self.options.partitions.get(&tp));
        let (registration, partition) = found.ok_or("it has no replica of the partition")?;
        if registration.leader != NO_BROKER {
            return Err("the partition has a leader by now".to_owned());
        }
        let (replica, is_stored) =
            (Replica { asked, registration, partition }, self.is_stored(&tp));
        let (stored, store_failure) = match &round.stored {
            Ok(stored) => (Some(stored), None),
            Err(reason) if is_stored && !round.request.is_availability_first => {
                return Err(reason.clone());
            }
            Err(reason) => (None, is_stored.then(|| reason.clone())),
        };
        let wanted = replica.wanted(stored, is_stored);
        let state = self.options.metadata.tables().partition_state(&tp);
        let mut stored_log = StoredLog::new(stored.map(|stored| &stored.logs), &wanted, &state);
        let done = match round.request.leads {
            true => self.lead(round, &replica, &mut stored_log).await.map(|recovered| {
                let report = Recovered { store_failure, ..recovered }.to_string();
                ReplicaLog { report: report.into(), ..ReplicaLog::default() }
            }),
            false => replica.describe(&mut stored_log, stored).await,
        };
        done.map_err(|error| error.to_string())
    }

    async fn lead(
        &self,
        round: &Round<'_>,
        replica: &Replica<'_>,
        stored: &mut StoredLog<'_>,
    ) -> Result<Recovered, RestoreError> {
        let Replica { asked, registration, partition } = replica;
        let lent = partition.begin_recovery().ok_or(RestoreError::Superseded)?;
        let epoch = registration.leader_epoch.max(asked.highest_epoch) + 1;
        let step = |leader_epoch, reserved_epoch| {
            let (topic_id, partition) = (asked.topic_id, asked.partition);
            let step = RecoverPartition { topic_id, partition, leader_epoch, reserved_epoch };
            self.options.metadata.propose(step)
        };
        step(registration.leader_epoch, epoch).await?;
        let transactions = &round.transactions[usize::from(!registration.last_known.is_empty())];
        let completion = Completion {
            log: partition.log(),
            lent: &lent,
            transactions: Arc::new(transactions.in_epoch(epoch)),
            now_ms: self.options.clock.unix_millis(),
        };
        let own_end = completion.keep_agreed(stored, epoch).await?;
        // A link copies the missing records again.
        let used_end =
            partition.topic().config().active_link().is_none().then_some(asked.committed_end);
        let mut recovered = completion.extend(stored, used_end).await?;
        debug_assert!(
            recovered.lost.iter().all(|lost| lost.start >= stored.start()),
            "deleted or tiered records count as lost: {recovered:?}"
        );
        if used_end.is_some() {
            let positions =
                self.options.metadata.tables().group_positions(&partition.topic_partition());
            completion.skip_consumed(&positions, &mut recovered).await?;
        }
        recovered.has_transactions =
            partition.log().producers().iter().any(|it| it.last_marker_offset >= 0);
        let revoked = completion.transactions.revoked_commits();
        drop(lent);
        step(epoch, -1).await?;
        Ok(Recovered { own_end, revoked, ..recovered })
    }
}

impl Replica<'_> {
    /// The objects of this life that no unclean election has discarded.
    fn wanted(&self, stored: Option<&Stored>, is_tiered: bool) -> WantedLog {
        let tp = topic_partition(self.asked);
        let point = stored.and_then(|stored| stored.point.as_ref());
        let end = point.and_then(|point| surviving_end(point, tp, self.registration.unclean_epoch));
        WantedLog {
            tp,
            start_offset: 0,
            known_end: end.map(|end| end.end_offset),
            moment: Moment::Newest,
            marked_producers: Some(Vec::new()),
            is_tiered,
            is_paused: false,
            leader_epochs: surviving_epochs(self.registration),
            segments: Vec::new(),
        }
    }

    async fn describe(
        &self,
        stored_log: &mut StoredLog<'_>,
        stored: Option<&Stored>,
    ) -> Result<ReplicaLog, RestoreError> {
        let (log, tp) = (self.partition.log(), topic_partition(self.asked));
        let end_offset = stored_log.agreed_end(log).await?.unwrap_or(0);
        let ranges = stored.into_iter().flat_map(|stored| stored.logs.tails.of(&tp));
        let epochs = ranges.map(|(_, range)| range.leader_epoch);
        Ok(ReplicaLog {
            epoch: log.leader_epoch_at(end_offset - 1),
            end_offset,
            highest_epoch: epochs.fold(log.latest_leader_epoch(), i32::max),
            committed_end: self.partition.high_watermark().min(end_offset),
            ..ReplicaLog::default()
        })
    }
}

/// Changes the log of the replica that is to lead.
struct Completion<'a> {
    log: &'a Arc<PartitionLog>,
    lent: &'a RecoveringLog,
    transactions: Arc<RestoredTransactions>,
    now_ms: i64,
}

impl Completion<'_> {
    /// Removes what the store contradicts, and returns the end of the rest.
    async fn keep_agreed(
        &self,
        stored: &mut StoredLog<'_>,
        epoch: i32,
    ) -> Result<i64, RestoreError> {
        if let Some(end) = stored.agreed_end(self.log).await? {
            return self.write(move |log, _| Ok(log.truncate(end, epoch).map(|()| end)?)).await;
        }
        let (log_start, checkpoint) = stored.beginning().await?;
        self.write(move |log, _| Ok(log.reset(log_start, &checkpoint).map(|()| log_start)?)).await
    }

    /// Appends what the store has. With `used_end`, offsets that were used and are lost stay empty,
    /// up to there at least, so that later records keep theirs and none is used again (I2).
    async fn extend(
        &self,
        stored: &mut StoredLog<'_>,
        used_end: Option<i64>,
    ) -> Result<Recovered, RestoreError> {
        let (mut recovered, now_ms) = (Recovered::default(), self.now_ms);
        loop {
            let end = self.log.log_end_offset();
            if let Some(batches) = stored.read(end).await? {
                self.write(move |log, all| append(log, &batches, i64::MAX, all)).await?;
            }
            if self.log.log_end_offset() > end {
                continue;
            }
            let next = used_end
                .and_then(|used| stored.next_offset(end).or_else(|| (used > end).then_some(used)));
            let (Some(next), open) = (next, self.open_transactions()) else { break };
            if !self.write(move |log, all| all.skip_to(log, next, now_ms)).await? {
                recovered.lost.push(end..next);
                break;
            }
            recovered.aborted.extend(open);
            match recovered.lost.last_mut().filter(|last| last.end == end) {
                Some(last) => last.end = next,
                None => recovered.lost.push(end..next),
            }
        }
        let open = self.open_transactions();
        recovered.end = self.log.log_end_offset();
        self.write(move |log, all| all.end_unknown(log, now_ms)).await?;
        let left = self.open_transactions();
        recovered.aborted.extend(open.into_iter().filter(|first| !left.contains(first)));
        Ok(recovered)
    }

    /// Leaves the offsets empty that groups have committed beyond the recovered records, so that they
    /// skip no new ones.
    async fn skip_consumed(
        &self,
        positions: &[(StrBytes, i64)],
        recovered: &mut Recovered,
    ) -> Result<(), RestoreError> {
        let (end, now_ms) = (self.log.log_end_offset(), self.now_ms);
        let (next, beyond) = plan::consumed_end(end, positions);
        recovered.groups_beyond = beyond;
        if next > end {
            self.write(move |log, all| all.leave_empty(log, next, now_ms)).await?;
            recovered.consumed = Some(recovered.end..next);
        }
        Ok(())
    }

    /// Their first offsets.
    fn open_transactions(&self) -> Vec<i64> {
        self.log.producers().iter().filter_map(|it| it.transaction_first_offset).collect()
    }

    async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&PartitionLog, &RestoredTransactions) -> Result<T, RestoreError>
        + Send
        + 'static,
    ) -> Result<T, RestoreError> {
        if self.lent.is_superseded() {
            return Err(RestoreError::Superseded);
        }
        let (log, transactions) = (Arc::clone(self.log), Arc::clone(&self.transactions));
        blocking(move || work(&log, &transactions)).await
    }
}
