//! What a broker does for a failback.

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use strandline_admin_api::types::FailBack;
use strandline_metadata::Topic;
use strandline_metadata::records::DeleteTopic;
use strandline_protocol::Uuid;
use strandline_settings::TableRebuild;
use strandline_settings::broker_settings::DELETE_TOPIC_ENABLE;

use super::CLOSED_SUFFIX;
use crate::configs::Defaults;
use crate::cutover::machine::QUIET_PERIOD;
use crate::definition::Definition;
use crate::ends;
use crate::links::Inner;
use crate::session::Session;

/// A step of the failback of one topic.
#[derive(Debug)]
pub struct Step {
    /// Its name in both clusters.
    pub topic: String,
    /// Its id here: proof that the admin port belongs to the cluster that was compared.
    pub topic_id: [u8; 16],
    /// What to do.
    pub action: Action,
}

/// The steps in their order.
#[derive(Debug)]
pub enum Action {
    /// Reject producers.
    Close,
    /// Let the link write to it.
    Link {
        /// Sum of the end offsets of its partitions at the time of the comparison.
        offsets: i64,
        /// Whether its logs are prefixes of the source's logs. If not, the topic is deleted and
        /// copied again.
        can_keep: bool,
    },
}

impl Step {
    /// The request with which the admin API takes it for `link`.
    #[must_use]
    pub fn request(&self, link: &str) -> FailBack {
        let (offsets, can_keep) = match self.action {
            Action::Close => (None, false),
            Action::Link { offsets, can_keep } => (Some(offsets), can_keep),
        };
        let (topic, topic_id) = (self.topic.clone(), Uuid(self.topic_id).to_string());
        FailBack { name: link.to_owned(), topic, topic_id, offsets, can_keep }
    }

    pub(crate) async fn take(&self, inner: &Arc<Inner>, definition: &Definition) -> Result<()> {
        let (name, topology) = (&self.topic, inner.options.metadata.topology());
        let topic = topology
            .topic_by_name(inner.tenant.name(), name)
            .filter(|topic| topic.id.0 == self.topic_id);
        let topic = topic.with_context(|| {
            format!(
                "the cluster of this admin port does not have the topic {name} that was compared; \
                 check that the admin address belongs to the same cluster"
            )
        })?;
        let is_selected = definition.local_name(name).as_ref() == Some(name);
        ensure!(is_selected, "the link {} does not copy {name}", definition.name);
        let link = topic.active_link().unwrap_or_default();
        let Action::Link { offsets, can_keep } = self.action else {
            ensure!(link.is_empty() || super::is_closed(link), "the link {link} writes to {name}");
            inner.states.set_link(topic, &format!("{}{CLOSED_SUFFIX}", definition.name)).await?;
            // Wait for produce requests that were just admitted. One that takes longer makes the
            // next step fail.
            tokio::time::sleep(QUIET_PERIOD).await;
            return Ok(());
        };
        ensure!(super::is_closed(link), "{name} is not closed to producers");
        let ends = ends::of_copies(&inner.options, &[topic]).await.pop().flatten();
        let is_unchanged = ends.is_some_and(|ends| ends.iter().sum::<i64>() == offsets);
        ensure!(
            is_unchanged,
            "{name} has changed since it was compared, or has a partition without a leader"
        );
        match can_keep {
            true => Ok(inner.states.set_link(topic, &definition.name).await?),
            false => recreate(inner, definition, topic).await,
        }
    }
}

async fn recreate(inner: &Arc<Inner>, definition: &Definition, topic: &Topic) -> Result<()> {
    let (name, metadata) = (&*topic.name, &inner.options.metadata);
    let may_delete = inner.options.settings.get(&DELETE_TOPIC_ENABLE);
    ensure!(
        may_delete,
        "{name} must be deleted and copied again, but delete.topic.enable is false"
    );
    if topic.is_protected() {
        bail!(strandline_security::refusal_of_protected(
            name,
            "it cannot be deleted and copied again"
        ));
    }
    let rebuild = inner.options.settings.topic(&topic.configs).table.rebuild;
    if rebuild != TableRebuild::Lossy
        && let Some(cause) = topic.table_rebuild_risk(metadata.tables(), true)
    {
        bail!(
            "{name} must be deleted and copied again, which may change the rows of its table, \
             because {cause}. To accept that, set table.upsert.rebuild=lossy on the topic"
        );
    }
    // Everything that needs the source happens before the deletion.
    let session = Session::open(inner, definition).await?;
    let catalog = session.catalog(|local| local == name).await?;
    let source = catalog.get(name);
    let source = source.with_context(|| format!("the source cluster has no topic {name}"))?;
    let refusal = inner.refusal_of_partitions(topic.partitions.len(), source.partitions);
    refusal.map_or(Ok(()), |reason| Err(anyhow!(reason)))?;
    let create = session.creation(name, source, &Defaults::new(&inner.options.settings))?;
    metadata.propose(DeleteTopic { topic_id: topic.id, is_forced: false }).await?;
    tracing::info!(link = definition.name, topic = name, "deleted a topic to copy it again");
    let created = metadata.propose(create).await;
    // The link may already have recreated the topic.
    let topology = metadata.topology();
    let link = topology.topic_by_name(inner.tenant.name(), name).and_then(|new| new.active_link());
    if link != Some(&definition.name) {
        created.with_context(|| format!("{name} was deleted, but is not linked yet"))?;
    }
    Ok(())
}
