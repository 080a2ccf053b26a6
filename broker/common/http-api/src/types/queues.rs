//! Queues: share groups with their configs and the topics that they read.

use std::collections::BTreeMap;

use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the queues. The figures are current, except the ages, which are sampled every 10 seconds.
    struct ListQueues {
        /// Only those that this broker coordinates.
        broker: Option<i32>,
    }

    /// Lists the dead letters of a queue that were not put back.
    struct ListDeadLetters {
        /// The queue.
        queue: String,
    }
}

choices! {
    /// How the key, the value and the header values of a record are written.
    enum RecordEncoding {
        /// All of them are UTF-8.
        Text = "text",
        Base64 = "base64",
    }
}

objects! {
    /// Creates a queue that starts at the first record of its topic, retries with a growing delay, and
    /// keeps its dead letters. It creates the topic and the dead-letter topic if they do not exist.
    struct CreateQueue {
        /// Its name, which is the `group.id` of its workers.
        queue: String,
        /// The topic that it reads; by default, the one with its name.
        topic: Option<String>,
        /// The partitions of a new topic.
        partitions: Option<i32>,
        /// Whether it keeps the order of each key.
        ordered: bool = default,
        /// Other values for configs of the group, which may have units.
        configs: BTreeMap<String, String> = default,
    }

    /// Describes a queue.
    struct GetQueue {
        /// The queue.
        queue: String,
    }

    /// Deletes a queue without Kafka workers, with its progress and configs. Its topics stay.
    struct DeleteQueue {
        /// The queue.
        queue: String,
        /// Only check the request.
        dry_run: bool = default,
    }

    /// Stops the deliveries of a queue. Workers can still acknowledge what they have.
    struct PauseQueue {
        /// The queue.
        queue: String,
    }

    /// Lets a paused queue deliver again.
    struct ResumeQueue {
        /// The queue.
        queue: String,
    }

    /// Gives up one record, which becomes a dead letter if the queue has a dead-letter topic.
    struct SkipRecord {
        /// The queue.
        queue: String,
        /// The topic, if the queue reads several.
        topic: Option<String>,
        /// The partition.
        partition: i32,
        /// The offset.
        offset: i64,
        /// Only check the request.
        dry_run: bool = default,
    }

    /// Ends the delay of one record.
    struct RetryRecord {
        /// The queue.
        queue: String,
        /// The topic, if the queue reads several.
        topic: Option<String>,
        /// The partition.
        partition: i32,
        /// The offset.
        offset: i64,
    }

    /// A record that is skipped.
    struct SkippedRecord {
        /// Whether a worker has it. It is then given up when that worker releases it or its lock ends.
        is_in_flight: bool,
        /// The topic that gets it; null if it is discarded.
        dead_letter_topic: Option<String>,
    }

    /// Writes dead letters to the end of the partitions that they came from, each at most once. It
    /// needs Read on the dead-letter topic, and Write on their topics.
    struct ReturnDeadLetters {
        /// The queue.
        queue: String,
        /// Only these, at most 100.
        ids: Vec<String> = default,
        /// The most that this request puts back, up to 1,000; 100 by default.
        max_records: Option<u16>,
        /// The `ends` of the previous response, so that records which fail again meanwhile stay.
        ends: Option<Vec<i64>>,
        /// Only count them.
        dry_run: bool = default,
    }

    /// What a request has put back.
    struct ReturnedDeadLetters {
        /// The dead letters that it has put back.
        returned: u64,
        /// Those that it has left, because they have no content or their partition is not in the queue.
        unusable: u64,
        /// Whether another request with these `ends` may put back more.
        has_more: bool,
        /// The end of each partition of the dead-letter topic.
        ends: Vec<i64>,
        /// The other groups that read the queue's topics, and so get the records again.
        other_groups: Vec<String>,
    }

    /// Locks records for the caller. It needs Read on their topics. If the caller does not acknowledge
    /// them in time, they are delivered again.
    struct ReceiveRecords {
        /// The queue.
        queue: String,
        /// The most records, up to 1,000; 1 by default.
        max_records: Option<u16>,
        /// How long to wait for the first record, up to 20,000 ms.
        wait_ms: u16 = default,
    }

    /// The records that a worker has received.
    struct ReceivedRecords {
        /// Empty if none has come in time.
        records: Vec<ReceivedRecord>,
        /// How long they are locked.
        lock_ms: i32,
    }

    /// A record that a worker has.
    struct ReceivedRecord {
        /// Acknowledges this delivery, at any broker. Keep it secret.
        receipt: String,
        /// How often it has been delivered, this time included.
        deliveries: i32,
        /// The record.
        record: QueueRecord,
    }

    /// Says what has become of received records, by their receipts. There can be 1,000 in all.
    struct AcknowledgeRecords {
        /// The queue.
        queue: String,
        /// They are done.
        accept: Vec<String> = default,
        /// They are to be delivered again, after the queue's delay.
        release: Vec<String> = default,
        /// They become dead letters at once.
        reject: Vec<String> = default,
        /// Their locks begin again.
        extend: Vec<String> = default,
    }

    /// The result of acknowledgements.
    struct AcknowledgedRecords {
        /// The receipts that have changed nothing: their locks have ended, or they are used or invalid.
        refused: Vec<String>,
    }

    /// A record of a queue.
    struct QueueRecord {
        /// Its topic.
        topic: String,
        /// Its partition.
        partition: i32,
        /// Its offset.
        offset: i64,
        /// Its timestamp, in milliseconds since 1970. For a dead letter, when it was given up.
        timestamp_ms: i64,
        /// How its content is written.
        encoding: RecordEncoding,
        /// Its key.
        key: Option<String>,
        /// Its value.
        value: Option<String>,
        /// Its headers.
        headers: Vec<RecordHeader>,
    }

    /// A header of a record.
    struct RecordHeader {
        /// Its name.
        name: String,
        /// Its value.
        value: Option<String>,
    }

    /// A record that a queue has given up.
    struct DeadLetter {
        /// Its place in the dead-letter topic, as `PARTITION:OFFSET`.
        id: String,
        /// How often it was delivered.
        deliveries: i32,
        /// Why it was given up.
        reason: String,
        /// The record, with the place that it came from.
        record: QueueRecord,
    }

    /// A queue in a list.
    struct QueueSummary {
        /// Its name.
        queue: String,
        /// The topics that it reads. One that has only configs has none yet.
        topics: Vec<String>,
        /// Whether it is paused.
        is_paused: bool,
        /// Whether it keeps the order of each key.
        is_ordered: bool,
        /// Its Kafka workers. Those that use HTTP are not known.
        workers: usize,
        /// The sums of its partitions.
        counts: QueueCounts,
        /// The offsets of its dead-letter topic that were not put back; null if that is unknown.
        dead: Option<i64>,
    }

    /// The unfinished records of a queue or of one of its partitions.
    struct QueueCounts {
        /// The offsets that wait for a worker, or for their key; null if a leader does not respond.
        waiting: Option<i64>,
        /// Records that workers have.
        in_flight: i64,
        /// Records that wait for their retry.
        delayed: i64,
        /// Records that were given up, and are not in the dead-letter topic yet.
        abandoned: i64,
        /// How often these records were delivered after their first time.
        redeliveries: i64,
        /// The age of the oldest, by its timestamp; null if that cannot be read.
        oldest_age_ms: Option<u64>,
    }

    /// A queue.
    struct Queue {
        /// Its figures.
        summary: QueueSummary,
        /// Its partitions.
        partitions: Vec<QueuePartition>,
        /// The configs that are set on its group.
        configs: BTreeMap<String, String>,
    }

    /// A partition of a queue.
    struct QueuePartition {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The oldest unfinished record, or the end.
        offset: i64,
        /// Its unfinished records.
        counts: QueueCounts,
    }
}

impl QueueSummary {
    /// A word for people.
    pub fn state(&self) -> &'static str {
        match (self.is_paused, self.topics.is_empty()) {
            (true, _) => "paused",
            (_, true) => "no topic yet",
            _ => "active",
        }
    }

    /// With the records that are not in the dead-letter topic yet; `None` if there are none and that is unknown.
    pub fn all_dead(&self) -> Option<i64> {
        let abandoned = self.counts.abandoned;
        self.dead.or_else(|| (abandoned > 0).then_some(0)).map(|dead| dead + abandoned)
    }
}
