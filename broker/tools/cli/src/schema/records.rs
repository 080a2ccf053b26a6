//! `consume --decode` and `produce --schema`.

use std::borrow::Cow;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::configs::topic_value;
use strandline_input::{CellType, Record};
use strandline_registry::client::{Client, Encoder, RemoteDecoder};
use strandline_schema::Part;
use strandline_settings::SchemaValidation;
use strandline_settings::topic_settings::CONFLUENT_SCHEMA_CONTEXT;

use super::cells::cell_types;
use crate::arguments::{Bootstrap, Encoding};
use crate::command_config::check_same_cluster;

#[derive(Debug, Default)]
pub(crate) struct Encoders {
    /// For keys and for values.
    parts: [Option<Encoder>; 2],
    cell_types: Vec<(String, CellType)>,
}

impl Encoders {
    pub(crate) async fn open(
        kafka: &strandline_client::Client,
        (bootstrap, topic): (&Bootstrap, &str),
        arguments: &Encoding,
    ) -> Result<Self> {
        let mut encoders = Self::default();
        if arguments.schema.is_some() || arguments.key_schema.is_some() {
            let registry = connect(kafka, arguments.admin.clone(), bootstrap).await?;
            let topic = decoder(kafka, &registry, topic).await?;
            if let Some(subject) = &arguments.key_schema {
                encoders.parts[0] =
                    Some(topic.encoder(Part::Key, (subject, "latest"), None).await?);
            }
            if let Some(subject) = &arguments.schema {
                let version = arguments
                    .schema_version
                    .map_or_else(|| "latest".to_owned(), |of| of.to_string());
                let document = registry.version(subject, &version, false).await?;
                // Another version may become the latest between the two requests.
                let version = document.version.map_or(version, |number| number.to_string());
                let message = arguments.message.as_deref();
                let encoder = topic.encoder(Part::Value, (subject, &version), message).await?;
                encoders.cell_types = cell_types(encoder.fields(), &document.schema);
                encoders.parts[1] = Some(encoder);
            }
        }
        Ok(encoders)
    }

    /// Whether it is a blank line, which no schema can encode.
    pub(crate) fn skips(&self, record: &Record<'_>) -> bool {
        self.parts[1].is_some()
            && record.key.is_none()
            && record.value.as_ref().is_some_and(|value| value.trim_ascii().is_empty())
    }

    /// The fields of the values' schema, for the columns of a CSV file.
    pub(crate) fn cell_types(&self) -> Vec<(String, CellType)> {
        self.cell_types.clone()
    }

    /// Replaces the JSON in a record with its encoding. A plain key is text, or the JSON of another type.
    pub(crate) fn encode(&self, record: &mut Record<'_>, has_plain_key: bool) -> Result<()> {
        let parts = [(Part::Key, &mut record.key), (Part::Value, &mut record.value)];
        for (encoder, (part, bytes)) in self.parts.iter().zip(parts) {
            if let Some((encoder, bytes)) = encoder.as_ref().zip(bytes.as_mut()) {
                let mut encoded = encoder.encode(bytes);
                if has_plain_key && part == Part::Key {
                    let text = serde_json::to_vec(&String::from_utf8_lossy(bytes))?;
                    encoded = encoder.encode(&text).or(encoded);
                }
                let encoded = encoded.with_context(|| format!("invalid {}", part.name()))?;
                *bytes = Cow::Owned(encoded);
                // Deserializers would prefer an id that the record had before it was decoded.
                record.headers.retain(|(name, _)| **name != *part.header());
            }
        }
        Ok(())
    }
}

pub(crate) async fn open_decoder(
    kafka: &strandline_client::Client,
    admin: Option<String>,
    bootstrap: &Bootstrap,
    topic: &str,
) -> Result<RemoteDecoder> {
    decoder(kafka, &connect(kafka, admin, bootstrap).await?, topic).await
}

async fn decoder(
    kafka: &strandline_client::Client,
    registry: &Client,
    topic: &str,
) -> Result<RemoteDecoder> {
    let context = topic_value(kafka, topic, CONFLUENT_SCHEMA_CONTEXT.name).await?;
    Ok(registry.decoder(topic, context.as_deref().map_or("", SchemaValidation::context_named)))
}

/// Checks that the schema ids in the records of one topic mean the same in another.
pub(crate) async fn check_same_context(
    kafka: &strandline_client::Client,
    from: &str,
    to: &str,
) -> Result<()> {
    let config = CONFLUENT_SCHEMA_CONTEXT.name;
    let wanted = topic_value(kafka, from, config).await?.unwrap_or_else(|| "default".to_owned());
    let found = topic_value(kafka, to, config).await?.unwrap_or_default();
    ensure!(
        SchemaValidation::subject_prefix(&wanted) == SchemaValidation::subject_prefix(&found),
        "`{from}` and `{to}` have their schemas in different contexts, so the records would decode \
         wrongly; first run: strandline topic alter {to} --set {config}={wanted}"
    );
    Ok(())
}

/// The registry of the cluster that `kafka` is connected to. Another cluster has other schemas under
/// the same ids.
async fn connect(
    kafka: &strandline_client::Client,
    admin: Option<String>,
    bootstrap: &Bootstrap,
) -> Result<Client> {
    let registry = Client::new(&*bootstrap.admin(admin).await?, None);
    check_same_cluster(&registry.cluster_id().await?, kafka, "the brokers").await?;
    Ok(registry)
}
