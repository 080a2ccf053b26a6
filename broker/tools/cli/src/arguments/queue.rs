//! `strandline queue`. The doc comments are the `--help` texts.

use clap::{Args, Subcommand, value_parser};

use super::{AdminTarget, Output};

#[derive(Debug, Args)]
pub(crate) struct Queue {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: QueueCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QueueCommand {
    /// Create a queue that starts at the first record, retries with a growing delay, and keeps dead letters
    Create {
        /// Name of the queue, which is the group.id of its workers
        queue: String,
        /// Topic to read, which is created if it does not exist [default: the name of the queue]
        #[arg(long)]
        topic: Option<String>,
        /// Partitions of a new topic
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Deliver a record only when all earlier records of its key are finished
        #[arg(long)]
        ordered: bool,
        /// Set a config of the group, such as share.record.lock.duration.ms=15m
        #[arg(long, value_name = "NAME=VALUE")]
        set: Vec<String>,
    },
    /// List queues with their waiting, in-flight, delayed and dead records
    #[command(visible_alias = "ls")]
    List,
    /// Show the partitions, configs and workers of a queue, and why it is stuck
    Describe {
        /// Name of the queue
        queue: String,
    },
    /// Change configs of a queue while its workers run
    Alter {
        /// Name of the queue
        queue: String,
        /// Set a config, such as share.delivery.count.limit=20
        #[arg(long, value_name = "NAME=VALUE", required_unless_present = "unset")]
        set: Vec<String>,
        /// Reset a config to Kafka's default
        #[arg(long, value_name = "NAME")]
        unset: Vec<String>,
        /// Only check the change
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete a queue's progress and configs; its topics stay
    Delete {
        /// Name of the queue
        queue: String,
        /// Only check that it can be deleted
        #[arg(long)]
        dry_run: bool,
    },
    /// Stop the deliveries of a queue; its workers keep running
    Pause {
        /// Name of the queue
        queue: String,
    },
    /// Let a paused queue deliver again
    Resume {
        /// Name of the queue
        queue: String,
    },
    /// Give up one record, which becomes a dead letter
    Skip {
        #[command(flatten)]
        record: QueuedRecord,
        /// Only show what would happen
        #[arg(long)]
        dry_run: bool,
    },
    /// End the delay of one record
    Retry(QueuedRecord),
    /// Show the dead letters that were not put back
    DeadLetters {
        /// Name of the queue
        queue: String,
        /// Show at most this many
        #[arg(long, short = 'n', default_value_t = 100)]
        count: usize,
    },
    /// Write dead letters to the partitions that they came from, each at most once
    PutBack(PutBack),
    /// Receive records, and print them with their receipts as lines of JSON
    Receive {
        /// Name of the queue
        queue: String,
        /// Receive at most this many
        #[arg(long, short = 'n', default_value_t = 1, value_parser = value_parser!(u16).range(1..=1000))]
        count: u16,
        /// Wait this many seconds for the first record
        #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = value_parser!(u16).range(..=20))]
        wait: u16,
        /// Accept the records once they are printed
        #[arg(long)]
        accept: bool,
    },
    /// Finish received records
    Accept(Receipts),
    /// Have received records delivered again, after the queue's delay
    Release(Receipts),
    /// Make received records dead letters
    Reject(Receipts),
    /// Let the locks of received records begin again
    Extend(Receipts),
}

#[derive(Debug, Args)]
pub(crate) struct QueuedRecord {
    /// Name of the queue
    pub(crate) queue: String,
    /// Topic of the record, if the queue reads several
    #[arg(long)]
    pub(crate) topic: Option<String>,
    /// Partition of the record
    #[arg(long, short)]
    pub(crate) partition: i32,
    /// Offset of the record
    #[arg(long)]
    pub(crate) offset: i64,
}

#[derive(Debug, Args)]
pub(crate) struct PutBack {
    /// Name of the queue
    pub(crate) queue: String,
    /// Only these dead letters, by the ids that `queue dead-letters` shows
    pub(crate) ids: Vec<String>,
    /// Records per second
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..))]
    pub(crate) rate: u32,
    /// Put them back; without this option it is only shown
    #[arg(long)]
    pub(crate) execute: bool,
    /// Only show what would be done, which is the default
    #[arg(long, conflicts_with = "execute")]
    pub(crate) dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Receipts {
    /// Name of the queue
    pub(crate) queue: String,
    /// Receipts that `queue receive` has printed
    #[arg(required = true)]
    pub(crate) receipts: Vec<String>,
}
