//! `strandline tier`.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::{Bootstrap, Output};

#[derive(Debug, Args)]
pub(crate) struct Tier {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: TierCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TierCommand {
    /// How much of each partition is in the object store
    Ls {
        /// Only this topic
        topic: Option<String>,
    },
    /// Every object that a manifest or the trash refers to, with its key
    Objects {
        /// Only this topic
        topic: Option<String>,
        /// Admin port of the broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Read every object in the store and compare it with its checksums
    ///
    /// What is damaged is uploaded again, if this broker leads the partition and still has the records on its disk. Brokers
    /// do the same by themselves, once in tier.scrub.interval.
    Verify {
        /// Only this topic
        topic: Option<String>,
        /// Admin port of the broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Print the records of one object, without a broker
    Cat {
        /// A file, or s3://bucket/prefix/KEY?endpoint=URL with a key as `tier objects` lists them
        object: String,
        /// Also print partition, offset, timestamp, key and headers
        #[arg(long, short)]
        verbose: bool,
    },
    /// What the object store costs by topic and month, and what another retention would cost
    ///
    /// Prices are those of the settings tier.price.storage, tier.price.put and tier.price.get.
    Cost {
        /// Another retention time, such as 90days
        #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
        retention: Option<Duration>,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Use a store that is not the one this broker wrote to, because its objects are lost for good
    Adopt {
        /// Do it, instead of only listing what is missing
        #[arg(long)]
        execute: bool,
        /// Admin port of the broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Bring everything of a topic back to the local disks of all its replicas, where it stays
    ///
    /// After that tiering can be switched off without losing a record. The brokers do the work: it goes on when this command
    /// is interrupted, and after a restart.
    Home {
        /// The topic
        topic: String,
    },
    /// Copy all objects to another store while clients go on, and switch to it
    ///
    /// If it is interrupted, run it again. Until the move is completed or cancelled, brokers write to both stores.
    Move {
        /// An empty place: s3://bucket/prefix?endpoint=URL, or a directory that all brokers have
        #[arg(required_unless_present = "cancel")]
        url: Option<String>,
        /// Give up the move that is under way
        #[arg(long, conflicts_with = "url")]
        cancel: bool,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Make a restore point now
    Snapshot {
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// List the times to which `cluster restore` can go back
    Snapshots {
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Offsets of one partition: deleted, remote, local
    Show {
        /// The topic
        topic: String,
        /// The partition
        #[arg(default_value_t = 0)]
        partition: i32,
    },
}
