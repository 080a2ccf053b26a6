//! `strandline tier`.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::{Bootstrap, Configured, Output};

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
    /// Show how much of each partition is in the object store
    #[command(visible_alias = "list")]
    Ls {
        /// Show the newest restore point of this store, without a broker
        #[arg(long, value_name = "URL")]
        from: Option<String>,
        /// Only this topic
        topic: Option<String>,
    },
    /// List every object that a manifest or the trash refers to, with its key
    Objects {
        /// Only this topic
        topic: Option<String>,
        /// Admin port of the broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Read the stored records and restore points, and verify their checksums
    ///
    /// Segments that only earlier restore points need are not read, such as those that retention,
    /// compaction or a repair has removed from a topic.
    ///
    /// Damaged objects are uploaded again if this broker leads the partition and still has the
    /// records on its disk. Brokers also run this check automatically, once per
    /// tier.scrub.interval.
    Verify {
        /// Verify the objects of the newest restore point in this store, without a broker
        #[arg(long, value_name = "URL", conflicts_with = "admin")]
        from: Option<String>,
        /// Only this topic
        topic: Option<String>,
        /// Admin port of the broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Print the records of one object, without a broker
    Cat {
        /// A file, or s3://bucket/prefix/KEY?endpoint=URL with a key listed by `tier objects`
        object: String,
        /// Also print partition, offset, timestamp, key and headers
        #[arg(long, short)]
        verbose: bool,
    },
    /// Estimate the monthly object store cost per topic, optionally for a different retention
    ///
    /// Rows in parentheses are the rest of the bucket, such as tails and old versions. Prices come
    /// from the settings tier.price.*.
    Cost {
        /// Also estimate the cost with this retention time, such as 90days
        #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
        retention: Option<Duration>,
        /// Show the requests that the brokers have counted, by job
        #[arg(long, conflicts_with = "retention")]
        by_job: bool,
        /// Show the cost of the traffic between zones, as the running brokers have counted it,
        /// and what the topic config replication.path=store would save for the largest topics
        #[arg(long, conflicts_with_all = ["retention", "by_job"])]
        zones: bool,
        /// With --zones, show only the savings per topic, which -o json otherwise omits
        #[arg(long, requires = "zones")]
        by_topic: bool,
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Create or configure an S3 bucket as recommended, and print the IAM policy for brokers
    ///
    /// It shows its plan first, and keeps the lifecycle rules of others. Storage classes come from
    /// the setting tier.storage.class.
    Setup(TierSetup),
    /// Check a bucket for harmful lifecycle rules, public access, locks and missing rights
    ///
    /// Run it with the credentials of a broker. It exits with status 1 if it finds a problem.
    Check {
        #[command(flatten)]
        bucket: Bucket,
        /// For Azure: a file with the output of `az storage account management-policy show`
        #[arg(long, value_name = "FILE")]
        lifecycle_policy: Option<std::path::PathBuf>,
        /// Check the bucket of replication.store.url instead, for versioning, soft delete, locks
        /// and copies to other buckets
        #[arg(long, conflicts_with = "lifecycle_policy")]
        replication: bool,
    },
    /// Undo deletions and overwrites in an S3 bucket with versioning
    ///
    /// Objects that were created since are kept, and erased records never come back. It exits with
    /// status 1 unless the newest restore point has all its objects afterwards.
    Recover(TierRecover),
    /// Adopt a store other than the one this broker wrote to, after the original objects were
    /// permanently lost
    ///
    /// If the brokers have started from older copies of their disks, this keeps their history and
    /// gives up the newer one in the store.
    Adopt {
        /// Adopt the store; without this option the missing objects are only listed
        #[arg(long)]
        execute: bool,
        /// Admin port of the broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
        /// Only show what would be done, which is the default
        #[arg(long, conflicts_with = "execute")]
        dry_run: bool,
    },
    /// Download all data of a topic to the local disks of all its replicas, and keep it there
    ///
    /// Afterwards, tiering can be disabled without losing records. The brokers do the work, so the
    /// download continues if this command is interrupted or a broker restarts.
    Home {
        /// The topic
        topic: String,
    },
    /// Copy all objects to another store and switch to it, without interrupting clients
    ///
    /// The move continues if the command is interrupted. If its broker stops, run the command again.
    /// Until the move is completed or cancelled, brokers write to both stores.
    Move {
        /// Empty destination: a URL with s3://, gs:// or az://, or a directory shared by all brokers
        #[arg(required_unless_present = "cancel")]
        url: Option<String>,
        /// Cancel the move that is in progress
        #[arg(long, conflicts_with = "url")]
        cancel: bool,
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Upload all records of a topic and delete their local copies
    ///
    /// It returns when the next read comes from the object store. It also empties the brokers' caches
    /// of the store, for all topics.
    Offload {
        /// The topic, or TENANT/TOPIC
        topic: String,
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Create a restore point now; the same as `strandline restore-point create`
    Snapshot {
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Rehearse a restore, and compare the result with the running cluster
    ///
    /// The broker restores into a scratch directory and only reads the store. The command exits
    /// with status 1 if a restore would lose records. A light drill also runs automatically, once
    /// per tier.drill.interval.
    Drill {
        /// Drill the state at this time: an age such as 2h, or a date [default: the newest]
        #[arg(long, value_name = "TIME", value_parser = crate::timestamp::timestamp)]
        at: Option<i64>,
        /// Drill this store without a broker, such as a replica of the bucket, and print the newest
        /// restore point that is complete there
        #[arg(long, value_name = "URL", conflicts_with = "admin")]
        from: Option<String>,
        /// Check that all objects exist, but read the records of only a few partitions
        #[arg(long)]
        light: bool,
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// List the restore points; the same as `strandline restore-point list`
    Snapshots {
        /// List those in this store, without a broker
        #[arg(long, value_name = "URL", conflicts_with = "admin")]
        from: Option<String>,
        /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Show the deleted, remote and local offset ranges of a partition
    Show {
        /// The topic
        topic: String,
        /// The partition
        #[arg(default_value_t = 0)]
        partition: i32,
    },
}

/// The bucket of a command that needs no broker.
#[derive(Debug, Args)]
pub(crate) struct Bucket {
    /// The bucket and prefix, such as s3://bucket/tier [default: tier.url]
    pub(crate) url: Option<String>,
    #[command(flatten)]
    pub(crate) configured: Configured,
}

/// Whether a plan is carried out.
#[derive(Debug, Args)]
pub(crate) struct Approval {
    /// Only show the plan
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Skip the confirmation
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct TierSetup {
    #[command(flatten)]
    pub(crate) bucket: Bucket,
    /// How long deleted objects can be recovered [default: as the bucket has it, or 7]
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(i32).range(1..=36_500))]
    pub(crate) keep_days: Option<i32>,
    /// Encrypt with this KMS key
    #[arg(long, value_name = "ARN")]
    pub(crate) kms_key: Option<String>,
    /// Let the policy delete all old versions, so that an erasure does not wait until they expire.
    /// A stolen key can then destroy them too
    #[arg(long)]
    pub(crate) allow_erasure: bool,
    /// Set up the bucket of replication.store.url instead: no versions, and objects expire after a day
    #[arg(long, conflicts_with_all = ["keep_days", "kms_key", "allow_erasure"])]
    pub(crate) replication: bool,
    #[command(flatten)]
    pub(crate) approval: Approval,
}

#[derive(Debug, Args)]
pub(crate) struct TierRecover {
    #[command(flatten)]
    pub(crate) bucket: Bucket,
    /// A time before the damage began: an age such as 2h, or a date
    #[arg(long, value_name = "TIME", value_parser = crate::timestamp::timestamp)]
    pub(crate) at: i64,
    /// Recover the cluster of that time even if another one has claimed the prefix since, or it
    /// has moved to another store
    #[arg(long)]
    pub(crate) take_over: bool,
    #[command(flatten)]
    pub(crate) approval: Approval,
}
