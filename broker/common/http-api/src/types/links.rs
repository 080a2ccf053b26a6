//! Links to other clusters, and their status.

use std::collections::BTreeMap;

use super::DifferenceKind;
use crate::page::lists;
use crate::shape::{Secret, choices, objects};

lists! {
    /// Lists the links, with the lag of their topics. This asks their sources. Without `tenant`,
    /// the operator gets the links of all tenants too, but their sources are not asked.
    struct ListLinks {
        /// Measure rates, which takes a second.
        rates: bool = default,
        /// Compare the offsets of groups.
        groups: bool = default,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Lists the definitions of the links, without their secrets.
    struct ListLinkDefinitions {
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Lists the topics that are or were linked, without asking a source.
    struct ListLinkedTopics {
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }
}

choices! {
    /// The state of a linked topic.
    enum LinkedState {
        /// The link writes to it.
        Copying = "copying",
        /// The link cannot copy some of its partitions.
        Blocked = "blocked",
        /// It becomes writable as soon as the copy is complete and verified.
        CuttingOver = "cutting_over",
        /// Producers write to it.
        Open = "open",
    }
}

/// The requests that define a link.
macro_rules! definitions {
    ($($(#[doc = $doc:literal])* struct $name:ident { $($fields:tt)* })*) => {$(
        objects! {
            $(#[doc = $doc])*
            struct $name {
                /// The link.
                name: String,
                /// Bootstrap servers of the source cluster.
                bootstrap: String,
                /// Names or patterns of the source's topics.
                topics: Vec<String>,
                /// Names or patterns of the groups whose committed offsets and configs are copied.
                /// If it is left out, a link that exists keeps its groups.
                groups: Option<Vec<String>>,
                /// Prefix for the names of the copied topics in this cluster.
                prefix: String = default,
                /// Kafka client properties with TLS and SASL settings for the source.
                properties: BTreeMap<String, Secret> = default,
                /// The tenant whose links are meant. Only the operator needs it.
                tenant: Option<String>,
                $($fields)*
            }
        }
    )*};
}

definitions! {
    /// Creates a link, or changes it.
    struct SetLink {
        /// Also copy all ACLs for topics, groups and transactional ids.
        acls: bool = default,
    }

    /// Returns what `SetLink` would change, without changing it or asking the source.
    struct CompareLink {
        /// Also copy all ACLs for topics, groups and transactional ids.
        acls: bool = default,
    }

    /// Copies topics and committed offsets once, makes the topics writable, and deletes its link.
    /// Cancelling the operation deletes the link too.
    struct ImportTopics {
        /// Compare all records with the source, instead of samples.
        full: bool = default,
        /// The kinds of differences that do not stop it.
        accept: Vec<DifferenceKind> = default,
    }
}

objects! {
    /// Returns a link, with the lag of its topics.
    struct GetLink {
        /// The link.
        name: String,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Deletes a link. Its topics stay read-only until they are promoted.
    struct DeleteLink {
        /// The link.
        name: String,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Takes one step of `strandline link failback` for a topic: closes it to producers, or lets the
    /// link write to it after that.
    struct FailBack {
        /// The link.
        name: String,
        /// The topic, which has the same name in both clusters.
        topic: String,
        /// Its id here, as proof that this is the cluster that was compared.
        topic_id: String,
        /// For the second step: the sum of its end offsets at the time of the comparison.
        offsets: Option<i64>,
        /// For the second step: its logs are prefixes of the source's logs. If not, it is deleted
        /// and copied again.
        can_keep: bool = default,
    }

    /// A link as it was defined.
    struct LinkDefinition {
        /// Its name.
        name: String,
        /// Bootstrap servers of the source.
        bootstrap: String,
        /// Names or patterns of the source's topics.
        topics: Vec<String>,
        /// Names or patterns of the groups whose committed offsets are copied.
        groups: Vec<String>,
        /// Prefix for the names of the copied topics.
        prefix: String,
        /// Whether it copies ACLs.
        acls: bool,
        /// Its client properties; null for those that may be secret.
        properties: BTreeMap<String, Option<String>>,
    }

    /// The differences between two definitions of a link.
    struct LinkChanges {
        /// The names of the settings and client properties that differ.
        settings: Vec<String>,
    }

    /// A link and its topics.
    struct LinkStatus {
        /// Its name.
        name: String,
        /// The tenant that it belongs to, for the operator. The other names are that tenant's.
        tenant: Option<String>,
        /// Bootstrap servers of the source.
        bootstrap: String,
        /// The topics that it writes.
        topics: Vec<LinkedTopic>,
        /// Problems that block the link or its topics.
        problems: Vec<String>,
        /// Facts that block nothing, but may mean that something is missing here.
        warnings: Vec<String>,
        /// Groups with offsets in its topics, if they were requested.
        groups: Vec<LinkedGroup>,
    }

    /// A topic that a link writes. Figures are null if a partition is unavailable, or if rates were
    /// not requested.
    struct LinkedTopic {
        /// Its name here.
        topic: String,
        /// Its state.
        state: LinkedState,
        /// Why it is blocked, what its cutover waits for, or why its last cutover was refused.
        reasons: Vec<String>,
        /// The number of its partitions.
        partitions: usize,
        /// The number of offsets that the source has and this cluster does not.
        lag: Option<i64>,
        /// The age of the oldest record that is missing, by its timestamp.
        lag_seconds: Option<u64>,
        /// Offsets copied per second.
        rate: Option<u64>,
        /// The estimated time to catch up; also null while the lag is not shrinking.
        caught_up_seconds: Option<u64>,
    }

    /// A group whose offsets a link copies.
    struct LinkedGroup {
        /// Its id in both clusters.
        group: String,
        /// The number of linked partitions in which it has an offset in the source.
        partitions: usize,
        /// The number of those whose offset has not arrived.
        behind: usize,
    }

    /// A topic that is or was linked, and its state.
    struct TopicState {
        /// Its name here.
        topic: String,
        /// Its state.
        state: LinkedState,
        /// Why it is blocked, what its cutover waits for, or why its last cutover was refused.
        reasons: Vec<String>,
    }
}

const BOOTSTRAP: &str = "bootstrap.servers";
const TOPICS: &str = "link.topics";
const GROUPS: &str = "link.groups";
const PREFIX: &str = "link.prefix";
const ACLS: &str = "link.acls";

impl SetLink {
    /// Its client properties and its own settings by name, as the metadata stores them.
    pub fn settings(&self) -> BTreeMap<String, String> {
        let own = [
            (BOOTSTRAP, self.bootstrap.clone()),
            (TOPICS, self.topics.join(",")),
            (GROUPS, self.groups.as_deref().unwrap_or_default().join(",")),
            (PREFIX, self.prefix.clone()),
            (ACLS, self.acls.to_string()),
        ];
        let properties = self.properties.iter().map(|(key, value)| (key.clone(), value.0.clone()));
        properties.chain(own.map(|(key, value)| (key.to_owned(), value))).collect()
    }
}
