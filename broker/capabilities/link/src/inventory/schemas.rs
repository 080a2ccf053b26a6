//! The schemas of the linked topics. A Kafka cluster does not name its registry, so for a link
//! without one, only the records show that there are schemas.

use anyhow::{Context as _, Result};
use strandline_registry::copy::KEYS_ADVICE;
use strandline_schema::{Framed, Part, SchemaId};

use super::{Inventory, Kind, SourceTopics, State};
use crate::ends::Bounds;
use crate::session::{SAMPLES_MAX, Session, concurrently};

/// The last offsets of a partition that are read. Some of them may be transaction markers.
const SAMPLE_OFFSETS: i64 = 4;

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
        let mut checks = Vec::new();
        for (topic, bounds) in topics {
            checks.push(self.lacks_schemas(topic, bounds.as_ref()));
        }
        let outcomes = concurrently(SAMPLES_MAX, checks).await;
        let having = |wanted: Option<bool>| {
            let all = topics.keys().zip(&outcomes);
            all.filter(move |(_, it)| it.as_ref().ok() == wanted.as_ref()).map(|(topic, _)| *topic)
        };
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

    /// Whether the last keys or values of one partition have schema ids, but no subject here. Large
    /// binary numbers look like ids too.
    async fn lacks_schemas(&self, topic: &str, bounds: Option<&Bounds>) -> Result<bool> {
        let Bounds { start, stable, .. } = bounds.context("a partition has no leader")?;
        let mut partitions = (0..).zip(start.iter().zip(stable));
        let Some((partition, (start, end))) = partitions.find(|(_, (start, end))| start < end)
        else {
            return Ok(false);
        };
        let offsets = end.saturating_sub(SAMPLE_OFFSETS).max(*start)..*end;
        let mut have_ids = [None; 2];
        let reading = self.sample_source(topic, partition, offsets).for_each(|record| {
            let parts = Part::BOTH.into_iter().zip([record.key, record.value]);
            for ((part, bytes), have_ids) in parts.zip(&mut have_ids) {
                let Some(bytes) = bytes else { continue };
                let has_id = Framed::read(part, bytes, record.headers())
                    .is_some_and(|framed| !matches!(framed.id, SchemaId::Number(..=0)));
                *have_ids.get_or_insert(true) &= has_id;
            }
            Ok(())
        });
        reading.await?;
        for (part, have_ids) in Part::BOTH.into_iter().zip(have_ids) {
            let subject = part.subject(&self.definition.prefixed(topic));
            if have_ids == Some(true)
                && self.inner.registry().version(&subject, "latest", true).await.is_err()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
