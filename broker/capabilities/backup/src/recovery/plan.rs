//! Decides which partitions are recovered and from which replica, and words the result. No I/O.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::Range;

use strandline_metadata::{NO_BROKER, Topology};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::StrBytes;

use crate::records::ReplicaLog;

/// The largest gap that committed offsets can add to a log. Clients can commit any number.
const CONSUMED_GAP_MAX: i64 = 1_000_000_000;
/// Groups that a report names.
const GROUPS_MAX: usize = 10;

/// What a recovery does if a live replica or the store does not answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Policy {
    /// It fails, because that copy may be the best one.
    AllCopies,
    /// It continues after a timeout, as `unclean.leader.election.enable` asks.
    AvailabilityFirst,
}

/// What a replica has made of its log.
#[derive(Debug, Default)]
pub(super) struct Recovered {
    /// The end of what was kept of it.
    pub(super) own_end: i64,
    pub(super) end: i64,
    /// The offsets that were used, and that no copy has.
    pub(super) lost: Vec<Range<i64>>,
    /// The first offsets of the transactions that had no marker, and that no coordinator would have
    /// ended.
    pub(super) aborted: Vec<i64>,
    /// Transactions that were committed by a majority that is lost.
    pub(super) revoked: usize,
    /// Why the store was left out.
    pub(super) store_failure: Option<String>,
    /// The offsets after the end that groups had read, and that stay empty.
    pub(super) consumed: Option<Range<i64>>,
    /// The groups whose offsets are too far after the end for that.
    pub(super) groups_beyond: Vec<String>,
    /// Whether transactions have written to it.
    pub(super) has_transactions: bool,
}

/// The partitions that `broker_id` has to recover without an operator, as their first live replica.
pub(super) fn due(topology: &Topology, broker_id: i32) -> BTreeMap<Policy, Vec<TopicPartition>> {
    let (mut due, is_live) =
        (BTreeMap::<_, Vec<_>>::new(), |id: &&i32| topology.is_live(**id, None));
    for topic in topology.topics() {
        for (partition, it) in (0..).zip(&topic.partitions) {
            if it.leader != NO_BROKER || it.replicas.iter().find(is_live) != Some(&broker_id) {
                continue;
            }
            let are_back = !it.last_known.is_empty() && it.last_known.iter().all(|id| is_live(&id));
            let policy = match topic.allows_unclean_election() {
                true => Policy::AvailabilityFirst,
                false if are_back => Policy::AllCopies,
                false => continue,
            };
            due.entry(policy).or_default().push(TopicPartition { topic_id: topic.id, partition });
        }
    }
    due
}

/// The replica whose last batch has the highest epoch, and of those the one with the longest log.
/// `logs` are in the order of preference.
pub(super) fn choose(logs: &[(i32, &ReplicaLog)], policy: Policy) -> Result<i32, String> {
    let (answered, silent): (Vec<_>, Vec<_>) =
        logs.iter().partition(|(_, log)| log.failure.is_empty());
    let best = answered.into_iter().rev().max_by_key(|(_, log)| (log.epoch, log.end_offset));
    match (best, silent.first()) {
        (Some((broker, _)), silent) if silent.is_none() || policy == Policy::AvailabilityFirst => {
            Ok(broker)
        }
        (_, Some((broker, log))) => {
            Err(format!("cannot compare the copy on broker {broker}: {}", &*log.failure))
        }
        _ => Err("none of its replicas is alive".to_owned()),
    }
}

/// Where a log that ends at `end` has to continue for groups at these `positions`, and the groups that
/// are ignored.
pub(super) fn consumed_end(end: i64, positions: &[(StrBytes, i64)]) -> (i64, Vec<String>) {
    let (near, beyond): (Vec<_>, Vec<_>) =
        positions.iter().partition(|(_, offset)| *offset <= end.saturating_add(CONSUMED_GAP_MAX));
    let next = near.iter().map(|(_, offset)| *offset).fold(end, i64::max);
    (next, beyond.iter().map(|(group, _)| group.to_string()).collect())
}

/// Adds to what the new `leader` has reported which replicas were not compared.
pub(super) fn report(leader: i32, recovered: &str, silent: &[i32]) -> String {
    let silent: Vec<String> = silent.iter().map(ToString::to_string).collect();
    let unasked = match silent.is_empty() {
        true => String::new(),
        false => format!(" (no answer from broker {})", silent.join(", ")),
    };
    format!(
        "broker {leader} leads it; {recovered}; whether later records were acknowledged cannot be \
         known{unasked}"
    )
}

impl Display for Recovered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { own_end, end, lost, aborted, revoked, store_failure, groups_beyond, .. } = self;
        write!(f, "it ends at offset {end}")?;
        match end - own_end - lost.iter().map(|range| range.end - range.start).sum::<i64>() {
            ..=0 => f.write_str(", with the records of its own log")?,
            stored => write!(f, ", with {stored} offsets from the object store")?,
        }
        for range in lost {
            write!(f, "; offsets {} to {} are lost", range.start, range.end - 1)?;
        }
        if let Some(Range { start, end }) = self.consumed {
            write!(
                f,
                "; groups had read offsets {start} to {}, which are lost and stay empty",
                end - 1
            )?;
        }
        if !groups_beyond.is_empty() {
            write!(
                f,
                "; {} groups have committed offsets more than {CONSUMED_GAP_MAX} after its end, and have \
                 to be reset: {:?}",
                groups_beyond.len(),
                &groups_beyond[..groups_beyond.len().min(GROUPS_MAX)]
            )?;
        }
        if self.has_transactions {
            f.write_str(
                "; if it lacks later records, their transactions are split, and stay committed in other \
                 partitions",
            )?;
        }
        if let Some(first) = aborted.iter().min() {
            write!(
                f,
                "; {} transactions have lost their outcome and are aborted, so their records from \
                 offset {first} on are read only with read_uncommitted",
                aborted.len()
            )?;
        }
        if *revoked > 0 {
            write!(
                f,
                "; {revoked} transactions were committed after the surviving metadata and are aborted"
            )?;
        }
        store_failure
            .iter()
            .try_for_each(|reason| write!(f, "; the object store was left out: {reason}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(epoch: i32, end_offset: i64) -> ReplicaLog {
        ReplicaLog { epoch, end_offset, ..ReplicaLog::default() }
    }

    #[test]
    fn the_latest_epoch_wins_and_then_the_longest_log() {
        let (old, short, long) = (log(3, 900), log(4, 100), log(4, 200));
        assert_eq!(choose(&[(1, &old), (2, &short), (3, &long)], Policy::AllCopies), Ok(3));
        assert_eq!(choose(&[(2, &long), (1, &long)], Policy::AllCopies), Ok(2));
        assert!(choose(&[], Policy::AvailabilityFirst).is_err());
    }

    #[test]
    fn the_report_names_the_records_that_readers_no_longer_get() {
        let recovered = Recovered { aborted: vec![70, 40], revoked: 3, ..Recovered::default() };
        let text = recovered.to_string();
        assert!(text.contains("2 transactions have lost their outcome"), "{text}");
        assert!(text.contains("from offset 40 on"), "{text}");
        assert!(text.contains("3 transactions were committed after the surviving"), "{text}");
    }

    #[test]
    fn only_an_automatic_election_leaves_a_live_replica_out() {
        let (known, silent) = (log(1, 5), ReplicaLog { failure: "timeout".into(), ..log(9, 9) });
        let logs = [(1, &silent), (2, &known)];
        assert_eq!(choose(&logs, Policy::AvailabilityFirst), Ok(2));
        assert!(choose(&logs, Policy::AllCopies).unwrap_err().contains("broker 1"));
        assert!(choose(&logs[..1], Policy::AvailabilityFirst).is_err());
    }
}
