//! The tables of a cluster, on one broker.

use std::fmt;
use std::sync::Arc;

use strandline_backup::TableStates;
use strandline_client::Forwarder;
use strandline_metadata::{Metadata, Topic, Topology};
use strandline_registry::Registry;
use strandline_security::Authorizer;
use strandline_settings::Settings;
use strandline_settings::own_settings::TABLE_CATALOG_URL;
use strandline_supervisor::{JobSpec, Phase, Supervisor};
use strandline_tiering::Tier;
use strandline_tiering::store::Locator;
use tokio::sync::watch;

const STATES: JobSpec =
    JobSpec::new("table_states", "Tables do not follow changes of their configs.");

const LEFTOVERS: JobSpec =
    JobSpec::new("table_leftovers", "Files of former tables stay in the bucket.");

/// Makes what carries Kafka requests in the broker's name, for the topics of a tenant.
pub type Forwarders = Box<dyn Fn(&str) -> Arc<dyn Forwarder> + Send + Sync>;

pub struct TablesOptions {
    pub settings: Arc<Settings>,
    pub metadata: Metadata,
    pub tier: Arc<Tier>,
    pub states: TableStates,
    pub locator: Box<dyn Locator>,
    pub registry: Registry,
    pub authorizer: Arc<dyn Authorizer>,
    pub forwarders: Forwarders,
}

impl fmt::Debug for TablesOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TablesOptions").finish_non_exhaustive()
    }
}

/// Clones share their state.
#[derive(Debug, Clone)]
pub struct Tables {
    pub(crate) parts: Arc<TablesOptions>,
    /// The writer has nothing of the topics that were erased up to this index of the metadata.
    pub(crate) erased_until: watch::Sender<u64>,
}

impl Tables {
    pub fn new(options: TablesOptions) -> Self {
        Self { parts: Arc::new(options), erased_until: watch::Sender::new(0) }
    }

    /// Runs until the supervisor stops it, which also ends the writer.
    pub fn start(&self, supervisor: &Supervisor) {
        let [keeping, writing, deleting] = [(); 3].map(|()| self.clone());
        supervisor.spawn_job(STATES, |job| async move { keeping.keep_states(&job).await });
        supervisor.spawn(
            "table_writer",
            Phase::Background,
            async move { writing.supervise().await },
        );
        supervisor.spawn_job(LEFTOVERS, |job| async move { deleting.delete_leftovers(&job).await });
    }

    /// Waits until the writer neither holds nor writes records of the topics that `topology` lists
    /// as erased.
    pub async fn erased(&self, topology: &Topology) {
        // The sender is in `self`.
        let _ = self.erased_until.subscribe().wait_for(|index| *index >= topology.index).await;
    }

    /// The topics with a table, or with the configs for one, that this broker is responsible for.
    pub(crate) fn owned<'a>(
        &self,
        topology: &'a Topology,
    ) -> impl Iterator<Item = &'a Arc<Topic>> + use<'a> {
        let (own, controller) =
            (self.parts.metadata.broker_id(), self.parts.metadata.controller_id());
        let topics = topology.topics().filter(|topic| topic.table.is_some() || topic.wants_table());
        topics.filter(move |topic| owner(topic, controller) == own)
    }

    pub(crate) fn is_owner(&self, topic: &Topic) -> bool {
        owner(topic, self.parts.metadata.controller_id()) == self.parts.metadata.broker_id()
    }

    pub(crate) fn external_catalog(&self) -> Option<String> {
        self.parts.settings.get(&TABLE_CATALOG_URL).map(|url| url.trim_end_matches('/').to_owned())
    }
}

fn owner(topic: &Topic, controller: i32) -> i32 {
    let mut leaders = topic.partitions.iter().map(|partition| partition.leader);
    leaders.find(|leader| *leader >= 0).unwrap_or(controller)
}

/// The namespace of a tenant's tables, for a user of the tenant `viewer`.
pub(crate) fn namespace(viewer: &str, tenant: &str) -> String {
    if viewer == tenant { "topics".to_owned() } else { format!("tenant_{tenant}") }
}

/// The name by which a user of the tenant `viewer`, and its ACLs, know a topic.
pub(crate) fn label(viewer: &str, topic: &Topic) -> String {
    match viewer == &*topic.tenant {
        true => topic.name.to_string(),
        false => format!("{}/{}", topic.tenant, topic.name),
    }
}

/// Whether a move of the store is under way. It copies what it lists, so nothing may be added.
pub(crate) fn is_store_moving(topology: &Topology) -> bool {
    let location = topology.tier_location();
    !location.target.is_empty() || !location.leaving.is_empty()
}
