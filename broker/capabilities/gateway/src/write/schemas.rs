//! Encodes keys and values from JSON, with the registry's client and so with the caller's rights.

use std::sync::Arc;

use strandline_registry::client::{Client, Encoder};
use strandline_registry::{Code, Document};
use strandline_schema::Part;

use super::{Api, Destination, Record};
use crate::body::check_size;
use crate::caller::{Caller, Effort};
use crate::error::{Kind, Result};
use crate::memory::Memory;

/// How a request names a schema. The default is the latest version of the topic's subject.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SchemaChoice {
    pub(crate) id: Option<i32>,
    pub(crate) subject: Option<String>,
    pub(crate) version: Option<i32>,
    /// A schema that is registered if it is new.
    pub(crate) text: Option<String>,
    /// The registry's name for the format of `text`.
    pub(crate) format: Option<&'static str>,
}

impl SchemaChoice {
    pub(crate) async fn encoder(
        self,
        caller: &Caller,
        destination: &Destination,
        part: Part,
    ) -> Result<Arc<Encoder>> {
        let registry = Client::new(&caller.login.admin, None);
        let schemas =
            registry.decoder(destination.name(), &destination.config(caller).schemas.context);
        let subject = match self.subject {
            Some(subject) => subject,
            None => schemas.subject(part).await?,
        };
        if let Some(id) = self.id {
            let encoder = schemas.encoder_of_id(part, id).await?;
            check_subject(caller, &registry, &subject, id).await?;
            return Ok(Arc::new(encoder));
        }
        let mut version = self.version;
        if let Some(schema) = self.text {
            let document = Document {
                schema,
                schema_type: self.format.map(str::to_owned),
                ..Document::default()
            };
            // A known schema needs no right to register.
            version = match registry.look_up(&subject, &document).await {
                Ok(Some(known)) => known.version,
                _ => registry.register(&subject, &document, false).await?.version,
            };
        }
        let version = version.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        Ok(Arc::new(schemas.encoder(part, (&subject, &version), None).await?))
    }
}

/// Refuses an id that is not a version of the subject, as Confluent's proxy does. A topic without such
/// a subject takes any id, because its subjects may be named after its records.
async fn check_subject(caller: &Caller, registry: &Client, subject: &str, id: i32) -> Result<()> {
    if !is_foreign(registry, subject, id).await? {
        return Ok(());
    }
    // The version may have been registered on another broker just now.
    caller.catch_up().await?;
    if is_foreign(registry, subject, id).await? {
        return Err(Kind::InvalidSchema
            .because(format!("the schema with the id {id} is not in the subject {subject}")));
    }
    Ok(())
}

async fn is_foreign(registry: &Client, subject: &str, id: i32) -> Result<bool> {
    match registry.versions(subject).await {
        Ok(versions) => {
            Ok(!versions.is_empty() && versions.iter().all(|version| version.id != Some(id)))
        }
        Err(error) if matches!(error.status(), 403 | 404) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Replaces the JSON in one part of all records with its encoding. Null stays null.
pub(crate) async fn encode(
    caller: &Caller,
    api: Api,
    encoder: Arc<Encoder>,
    part: Part,
    mut records: Vec<Record>,
    memory: &mut Memory,
) -> Result<Vec<Record>> {
    let work = move || {
        let mut total = 0;
        for (number, record) in (1..).zip(&mut records) {
            let Some(bytes) = record.part(part) else { continue };
            let mut encoded = match api {
                Api::Own => encoder.encode(bytes),
                Api::Confluent => encoder.encode_standard(bytes),
            };
            // A key such as `order-1` is a string without its quotes.
            if let Ok(text) = str::from_utf8(bytes)
                && encoded.is_err()
                && part == Part::Key
                && api == Api::Own
            {
                encoded = encoder.encode(&serde_json::to_vec(text)?).or(encoded);
            }
            *bytes = encoded.map_err(|error| {
                let part = part.name();
                if error.is(Code::TooLarge) {
                    return Kind::TooLarge
                        .because(format!("the {part} of record {number}: {error}"));
                }
                Kind::Conversion.because(format!(
                    "the {part} of record {number} does not match its schema: {error}"
                ))
            })?;
            // A schema's defaults can make a record much larger than its JSON.
            total += bytes.len();
            check_size(total)?;
            // Deserializers would prefer an id that the record had before it was decoded.
            record.headers.retain(|(name, _)| **name != *part.header());
        }
        Ok(records)
    };
    let records = caller.compute(Effort::Schemas, work).await?;
    // Any number of requests can wait after this step, so what the schema has added must count now.
    memory.grow_to(records.iter().map(Record::memory).sum())?;
    Ok(records)
}
