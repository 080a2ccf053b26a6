//! The schemas of the linked topics. A Kafka cluster does not name its registry, so for a link
//! without one, only the records show that there are schemas.

use std::collections::HashSet;

use anyhow::{Context as _, Result};
use strandline_registry::copy::KEYS_ADVICE;
use strandline_schema::{Framed, Part, SchemaId};

use super::{Inventory, Kind, SourceTopics, State};
use crate::ends::Bounds;
use crate::session::{SAMPLES_MAX, Session, concurrently};
use crate::verify::{Difference, DifferenceKind};

/// The last offsets of a partition that are read. Some of them may be transaction markers.
const SAMPLE_OFFSETS: i64 = 4;

const WITHOUT_SCHEMAS: &str = "its records seem to have ids of schemas that this registry lacks, and \
    would decode with other schemas here; add --schema-registry to `link create` or `import`. If your \
    clients keep their registry, or these are no ids, pass --accept schemas";

impl Session {
    pub(super) async fn list_schemas(&self, topics: &SourceTopics<'_>, inventory: &mut Inventory) {
        if self.definition.has_registry() {
            let detail = "the schemas of the source's registry".to_owned();
            inventory.add(Kind::Schemas, State::Copied, detail);
            let read = Box::pin(self.inner.encrypted_subjects(&self.definition)).await;
            let encrypted = inventory.check(Kind::Schemas, "the schemas' encryption rules", read);
            let subjects = encrypted.iter().flatten().map(String::as_str);
            return inventory.add_named(Kind::Schemas, State::NotCopied, subjects, |names| {
                format!("the encryption keys of the subjects {names}: {KEYS_ADVICE}")
            });
        }
        self.check_schema_ids(topics, inventory).await;
    }

    /// For a link that copies no schemas.
    pub(crate) async fn check_schema_ids(
        &self,
        topics: &SourceTopics<'_>,
        inventory: &mut Inventory,
    ) {
        let mut checks = Vec::new();
        for (topic, bounds) in topics {
            checks.push(self.lacks_schemas(topic, bounds.as_ref()));
        }
        let outcomes = concurrently(SAMPLES_MAX, checks).await;
        let having = |wanted: Option<bool>| {
            let all = topics.keys().zip(&outcomes);
            all.filter(move |(_, it)| it.as_ref().ok() == wanted.as_ref()).map(|(topic, _)| *topic)
        };
        inventory.without_schemas.extend(having(Some(true)).map(|topic| {
            let local = self.definition.prefixed(topic);
            Difference::new(DifferenceKind::Schemas, &local, WITHOUT_SCHEMAS)
        }));
        inventory.add_named(Kind::Schemas, State::NotCopied, having(Some(true)), |names| {
            format!(
                "schemas, but the records of {names} seem to have schema ids; add --schema-registry"
            )
        });
        if let Some(error) = outcomes.iter().find_map(|outcome| outcome.as_ref().err()) {
            inventory.add_named(Kind::Schemas, State::Unreadable, having(None), |names| {
                format!("the records of {names} to check them for schema ids: {error:#}")
            });
        }
    }

    /// Whether the last keys or values of one partition have schema ids that their subject here
    /// lacks. Large binary numbers look like ids too.
    async fn lacks_schemas(&self, topic: &str, bounds: Option<&Bounds>) -> Result<bool> {
        let Bounds { start, stable, .. } = bounds.context("a partition has no leader")?;
        let mut partitions = (0..).zip(start.iter().zip(stable));
        let Some((partition, (start, end))) = partitions.find(|(_, (start, end))| start < end)
        else {
            return Ok(false);
        };
        let offsets = end.saturating_sub(SAMPLE_OFFSETS).max(*start)..*end;
        // `None` stands for a key or value without an id.
        let mut ids = [HashSet::new(), HashSet::new()];
        let reading = self.sample_source(topic, partition, offsets).for_each(|record| {
            let parts = Part::BOTH.into_iter().zip([record.key, record.value]);
            for ((part, bytes), ids) in parts.zip(&mut ids) {
                let Some(bytes) = bytes else { continue };
                let id = Framed::read(part, bytes, record.headers()).map(|framed| framed.id);
                ids.insert(id.filter(|id| !matches!(id, SchemaId::Number(..=0))));
            }
            Ok(())
        });
        reading.await?;
        for (part, ids) in Part::BOTH.into_iter().zip(ids) {
            if ids.is_empty() || ids.contains(&None) {
                continue;
            }
            let subject = part.subject(&self.definition.prefixed(topic));
            let versions = self.inner.registry().versions(&subject).await.unwrap_or_default();
            let is_known = |id: SchemaId| match id {
                SchemaId::Number(id) => versions.iter().any(|version| version.id == Some(id)),
                // No other schema can get it.
                SchemaId::Guid(_) => !versions.is_empty(),
            };
            if !ids.into_iter().flatten().all(is_known) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
