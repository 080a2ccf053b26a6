//! A broker whose disk is much slower than those of its peers sets itself aside (ADR 0063).
//!
//! Every acknowledgement waits for the disks of the whole ISR, so one slow disk delays all
//! partitions. The metadata notes the broker, and takes its leaderships and coordinator shards. The
//! leaders then leave it out of their ISRs (`leader.rs`), and it steps down as the controller.

mod judge;

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::NO_BROKER;
use strandline_metadata::records::SetConfigs;
use strandline_settings::own_settings::BALANCER_SLOW_DISK_ENABLE;
use tokio::time::timeout;

pub(super) use self::judge::DiskJudge;
pub use self::judge::WriteTimes;
use super::partition::{AppendPause, Partition};
use super::replication::Replication;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long the slow broker stays in the ISRs after the last `can-stop` of another broker.
const NEEDED_MS: i64 = 60_000;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long appends stop for the followers, and then for the metadata.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(8);
const METADATA_TIMEOUT: Duration = Duration::from_secs(40);

impl Replication {
    /// The times by which the disk of this broker is slow, if it is.
    pub fn slow_disk(&self) -> Option<WriteTimes> {
        self.disk_judge().verdict()
    }

    /// Lets the slow broker return to the ISRs for a while, because `stopping` is about to stop.
    pub async fn prepare_stop_of(&self, stopping: i32) {
        let metadata = self.metadata();
        let until_ms = metadata.cluster_now_ms() + NEEDED_MS;
        if let Some(slow) = metadata.topology().slow_broker().filter(|slow| slow.id != stopping)
            && slow.needed_until_ms < Some(until_ms - NEEDED_MS / 4)
        {
            self.note(SetConfigs::slow_broker_needed_until(Some(until_ms))).await;
        }
    }

    pub(super) async fn watch_disk(self: Arc<Self>) {
        tokio::join!(self.judge_writes(), self.follow_verdict());
    }

    async fn judge_writes(&self) {
        let (journal, mut judged) = (self.loads().journal(), 0);
        if self.is_set_aside() {
            let own = journal.last_write().1;
            self.disk_judge().assume_slow(WriteTimes { own, peers: Duration::ZERO });
        }
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (count, own) = journal.last_write();
            let is_suspect = DiskJudge::needs_peers(own) || self.slow_disk().is_some();
            // The Raft log is on the same disk, so a lost controller can mean that it hangs.
            let is_suspect = is_suspect || self.metadata().controller_id() == NO_BROKER;
            if is_suspect {
                // Without writes, neither a slow or hung disk nor its recovery would show.
                journal.probe();
            }
            if std::mem::replace(&mut judged, count) == count {
                continue;
            }
            let peers = match DiskJudge::needs_peers(own) {
                true => judge::median(self.loads().write_times_of_peers().await),
                false => None,
            };
            self.disk_judge().observe(own, peers, self.now());
        }
    }

    fn is_set_aside(&self) -> bool {
        self.metadata().topology().is_set_aside(self.node_id())
    }

    fn belongs_aside(&self) -> bool {
        self.slow_disk().is_some()
            && self.settings().get(&BALANCER_SLOW_DISK_ENABLE)
            && self.metadata().topology().may_set_aside(self.node_id())
    }

    async fn follow_verdict(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            match (self.belongs_aside(), self.is_set_aside()) {
                (true, false) => self.step_aside().await,
                (true, true) => self.stay_aside().await,
                (false, true) => {
                    tracing::info!("this broker is no longer set aside");
                    self.note(SetConfigs::slow_broker(None)).await;
                }
                (false, false) => {}
            }
        }
    }

    /// The metadata takes its leaderships at once, and this broker learns of that many writes later.
    /// So it first stops their appends, and lets its followers get all records.
    async fn step_aside(&self) {
        let Some(WriteTimes { own, peers }) = self.slow_disk() else { return };
        tracing::warn!(write = ?own, ?peers, "the disk is slow: this broker steps aside");
        let has_followers = |partition: &Arc<Partition>| partition.has_followers();
        let led = self.partitions().all().into_iter().filter(has_followers);
        let stopped: Vec<AppendPause> = led.filter_map(|it| it.pause_appends()).collect();
        let replicated = async {
            while stopped.iter().any(|pause| pause.partition.is_ahead_of_isr()) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        // As after a failure, only records with `acks=1` can be lost if that takes too long.
        drop(timeout(REPLICATION_TIMEOUT, replicated).await);
        let noted = async {
            while self.belongs_aside() && !self.is_set_aside() {
                self.loads().ask_to_be_set_aside().await;
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            self.partitions().applied(self.metadata().topology().index).await;
        };
        self.metadata().set_stepping_aside(true);
        let has_timed_out = timeout(METADATA_TIMEOUT, noted).await.is_err();
        self.metadata().set_stepping_aside(false);
        drop(stopped);
        if has_timed_out {
            // Without a controller, slow writes are better than none.
            tokio::time::sleep(4 * METADATA_TIMEOUT).await;
        }
    }

    async fn stay_aside(&self) {
        let slow = self.metadata().topology().slow_broker();
        if slow
            .and_then(|it| it.needed_until_ms)
            .is_some_and(|ms| ms < self.metadata().cluster_now_ms())
        {
            self.note(SetConfigs::slow_broker_needed_until(None)).await;
        }
    }

    async fn note(&self, command: SetConfigs) {
        if let Err(error) = self.metadata().propose(command).await {
            tracing::debug!(%error, "cannot change the state of the slow broker now");
        }
    }
}
