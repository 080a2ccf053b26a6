//! Reads the topic in which Confluent's registry, Karapace and Redpanda keep their schemas.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Dump;
use crate::Document;
use crate::associations::Association;
use crate::subject::qualify;

/// Builds a [`Dump`] from the records of such a topic, in their order.
#[derive(Debug, Default)]
pub struct TopicDump {
    dump: Dump,
    /// By the key of their record.
    associations: BTreeMap<Vec<u8>, Association>,
    /// The number of records that were left out, by the reason.
    skipped: BTreeMap<String, usize>,
}

impl TopicDump {
    /// # Errors
    /// If it is not a record of a registry.
    pub fn add(&mut self, offset: i64, key_bytes: &[u8], value: Option<&[u8]>) -> Result<()> {
        let key: Value = serde_json::from_slice(key_bytes).unwrap_or_default();
        let kind = key["keytype"].as_str().context("its key is not JSON with a `keytype`")?;
        let value: Option<Value> = value.map(serde_json::from_slice).transpose()?;
        let subject = qualify(".", key["subject"].as_str().unwrap_or_default());
        // Redpanda ignores a write that has lost a race, which its key shows.
        if value.is_some() && key["seq"].as_i64().is_some_and(|expected| expected != offset) {
            self.skip("are not at the offset that their `seq` names".to_owned());
            return Ok(());
        }
        match (kind, value) {
            ("SCHEMA", Some(value)) => {
                let document: Document = serde_json::from_value(value)?;
                ensure!(document.id.and(document.version).is_some(), "it lacks an id or a version");
                self.dump.put(Document { subject: Some(subject), ..document });
            }
            ("SCHEMA", None) => {
                let number = key["version"].as_i64().and_then(|number| number.try_into().ok());
                self.dump.versions.remove(&(subject, number.context("its key lacks a version")?));
            }
            ("DELETE_SUBJECT", Some(value)) => {
                let last = value["version"].as_i64().and_then(|last| last.try_into().ok());
                let range = (subject.clone(), 0)..=(subject, last.unwrap_or(i32::MAX).max(0));
                self.dump.versions.range_mut(range).for_each(|(_, version)| version.deleted = true);
            }
            ("CLEAR_SUBJECT", Some(_)) => {
                let is_cleared = |of: &str| subject.is_empty() || of == subject;
                self.dump.versions.retain(|(of, _), version| !(version.deleted && is_cleared(of)));
            }
            ("CONFIG", Some(config)) => drop(self.dump.configs.insert(subject, config)),
            ("CONFIG", None) => drop(self.dump.configs.remove(&subject)),
            ("ASSOC", Some(value)) => {
                self.associations.insert(key_bytes.to_vec(), serde_json::from_value(value)?);
            }
            ("ASSOC", None) => drop(self.associations.remove(key_bytes)),
            ("NOOP" | "MODE" | "CONTEXT", _) | (_, None) => {}
            (other, Some(_)) => self.skip(format!("have the unknown type {other}")),
        }
        Ok(())
    }

    /// The dump, and what was left out.
    pub fn finish(mut self) -> (Dump, Vec<String>) {
        self.dump.associations.extend(self.associations.into_values());
        let note =
            |(reason, count)| format!("{count} records were left out, because they {reason}");
        (self.dump, self.skipped.into_iter().map(note).collect())
    }

    fn skip(&mut self, reason: String) {
        *self.skipped.entry(reason).or_default() += 1;
    }
}
