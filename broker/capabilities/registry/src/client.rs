//! A client of this cluster's registry, through the admin port or within a broker.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use futures::future::BoxFuture;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strandline_admin_api::{Method, RegistryRequest};
use strandline_protocol::record_batch::RecordView;
use strandline_schema::limits::REFERENCES_MAX;
use strandline_schema::rows::{Member, MessageChoice, RowFormat, Shape, Typing};
use strandline_schema::{Framed, Level, Part, Schema, SchemaId, Source};

use crate::contracts::ENCRYPTION_RULES;
use crate::copy::{Batch, Report};
use crate::records::{bytes_of, name_of};
use crate::subject::{context_name, context_of, join, qualify};
use crate::{Caller, Code, Document, Error, Registry, Result, references};

/// The unknown ids that a decoder remembers. Binary keys can look like any number of them.
const UNKNOWN_IDS_MAX: usize = 10_000;

type Send = dyn Fn(RegistryRequest) -> BoxFuture<'static, Result<Value>> + std::marker::Send + Sync;

#[derive(Clone)]
pub struct Client {
    send: Arc<Send>,
    /// What every path begins with.
    base: String,
}

/// A version that records are written with.
#[derive(Debug)]
pub struct Encoder {
    id: i32,
    schema: Schema,
    message: Option<String>,
}

/// Shows the records of one topic, with the schemas that it has fetched so far.
#[derive(Debug)]
pub struct RemoteDecoder {
    client: Client,
    topic: String,
    context: String,
    known: HashMap<(SchemaId, bool), Result<Schema>>,
}

impl Client {
    /// The registry of the user, or for the operator that of a `tenant`.
    pub fn new(admin: &strandline_admin_api::Client, tenant: Option<&str>) -> Self {
        let admin = admin.clone();
        let send = move |request| {
            let admin = admin.clone();
            Box::pin(async move {
                let (status, body) = admin.registry(request).await?;
                match status {
                    200..300 => Ok(body),
                    _ => Err(serde_json::from_value::<Error>(body).map_err(invalid_response)?),
                }
            }) as BoxFuture<'static, Result<Value>>
        };
        let base = tenant.map(|tenant| format!("/tenants/{}", segment(tenant))).unwrap_or_default();
        Self { send: Arc::new(send), base }
    }

    /// A client whose changes are checked and answered, but not made.
    #[must_use]
    pub fn dry_run(&self) -> Self {
        Self { send: Arc::clone(&self.send), base: format!("{}/dry-run", self.base) }
    }

    /// For the broker's own work, which the audit log does not record.
    pub fn within(registry: Registry, caller: Caller) -> Self {
        let send = move |request| {
            let (registry, caller) = (registry.clone(), caller.clone());
            Box::pin(async move { registry.handle(caller, request).await.result })
                as BoxFuture<'static, Result<Value>>
        };
        Self { send: Arc::new(send), base: String::new() }
    }

    /// The id of the cluster that the registry belongs to.
    pub async fn cluster_id(&self) -> Result<String> {
        let found: Value = self.get("/v1/metadata/id").await?;
        Ok(found["scope"]["clusters"]["kafka-cluster"].as_str().unwrap_or_default().to_owned())
    }

    /// The latest version of every subject, without its text.
    pub async fn subjects(&self, with_deleted: bool) -> Result<Vec<Document>> {
        let listed = |deleted| format!("/schemas?latestOnly=true&withText=false&deleted={deleted}");
        let live: Vec<Document> = self.get(&listed(false)).await?;
        let all: Vec<Document> =
            if with_deleted { self.get(&listed(true)).await? } else { Vec::new() };
        let by_subject = all.into_iter().chain(live).map(|of| (of.subject.clone(), of));
        Ok(by_subject.collect::<std::collections::BTreeMap<_, _>>().into_values().collect())
    }

    /// The subjects of which any version has an encryption rule.
    pub async fn encrypted_subjects(&self) -> Result<BTreeSet<String>> {
        let mut subjects = BTreeSet::new();
        for rule in ENCRYPTION_RULES {
            let target = format!("/schemas?withText=false&deleted=true&ruleType={rule}");
            let versions: Vec<Document> = self.get(&target).await?;
            subjects.extend(versions.into_iter().filter_map(|version| version.subject));
        }
        Ok(subjects)
    }

    /// All versions of a subject, without their texts.
    pub async fn versions(&self, subject: &str) -> Result<Vec<Document>> {
        // The latest version has the real name of an alias.
        let subject = self.version(subject, "latest", true).await?.subject.unwrap_or_default();
        let target =
            format!("/schemas?withText=false&deleted=true&subjectPrefix={}", segment(&subject));
        let mut versions: Vec<Document> = self.get(&target).await?;
        versions.retain(|version| version.subject.as_ref() == Some(&subject));
        Ok(versions)
    }

    /// `version` is a number or `latest`.
    pub async fn version(
        &self,
        subject: &str,
        version: &str,
        with_deleted: bool,
    ) -> Result<Document> {
        self.get(&format!(
            "/subjects/{}/versions/{}?deleted={with_deleted}",
            segment(subject),
            segment(version)
        ))
        .await
    }

    /// The schema with an id or a GUID. `subject` selects its context.
    pub async fn schema(&self, id: &str, subject: &str) -> Result<Document> {
        let kind = if id.contains('-') { "guids" } else { "ids" };
        self.get(&format!("/schemas/{kind}/{}?subject={}", segment(id), segment(subject))).await
    }

    /// The version of a subject that `schema` is.
    pub async fn look_up(&self, subject: &str, schema: &Document) -> Result<Option<Document>> {
        match self
            .call(Method::Post, &format!("/subjects/{}", segment(subject)), Some(schema))
            .await
        {
            Err(error) if error.is(Code::SubjectNotFound) || error.is(Code::SchemaNotFound) => {
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    /// Returns the id and the version.
    pub async fn register(
        &self,
        subject: &str,
        schema: &Document,
        normalizes: bool,
    ) -> Result<Document> {
        let target = format!("/subjects/{}/versions?normalize={normalizes}", segment(subject));
        self.call(Method::Post, &target, Some(schema)).await
    }

    /// Why `schema` cannot be the next version of a subject; empty if it can.
    pub async fn check(&self, subject: &str, schema: &Document) -> Result<Vec<String>> {
        let target = format!("/compatibility/subjects/{}/versions?verbose=true", segment(subject));
        let mut result: Value = self.call(Method::Post, &target, Some(schema)).await?;
        serde_json::from_value(result["messages"].take()).map_err(invalid_response)
    }

    /// Deletes a version, or all. Returns their numbers.
    pub async fn delete(
        &self,
        subject: &str,
        version: Option<i32>,
        is_permanent: bool,
    ) -> Result<Vec<i32>> {
        let version = version.map(|number| format!("/versions/{number}")).unwrap_or_default();
        let target = format!("/subjects/{}{version}?permanent={is_permanent}", segment(subject));
        let deleted: Value = self.call(Method::Delete, &target, None::<&()>).await?;
        let list = if deleted.is_array() { deleted } else { json!([deleted]) };
        serde_json::from_value(list).map_err(invalid_response)
    }

    /// The level that applies to a subject, or for the empty name the default.
    pub async fn level(&self, subject: &str) -> Result<Level> {
        let config: Value =
            self.get(&format!("/config/{}?defaultToGlobal=true", segment(subject))).await?;
        Ok(level_of(&config).unwrap_or_default())
    }

    /// The level that a subject sets itself.
    pub async fn own_level(&self, subject: &str) -> Result<Option<Level>> {
        match self.get(&format!("/config/{}", segment(subject))).await {
            Err(error) if error.is(Code::NoConfig) => Ok(None),
            config => Ok(level_of(&config?)),
        }
    }

    pub async fn set_level(&self, subject: &str, level: Level) -> Result<()> {
        let (target, body) =
            (format!("/config/{}", segment(subject)), json!({ "compatibility": level.name() }));
        self.call::<Value>(Method::Put, &target, Some(&body)).await.map(drop)
    }

    /// Parses a schema of a subject, with the references that it needs.
    pub async fn parse(&self, subject: &str, document: &Document) -> Result<Schema> {
        let (subject, mut fetched) = (qualify(".", subject), HashMap::<_, Document>::new());
        let context = context_of(&subject);
        let mut pending: Vec<_> = document
            .references
            .iter()
            .map(|of| (qualify(context, &of.subject), of.version))
            .collect();
        while let Some((subject, number)) = pending.pop()
            && fetched.len() <= REFERENCES_MAX
        {
            if !fetched.contains_key(&(subject.clone(), number)) {
                let found = self.version(&subject, &number.to_string(), true).await?;
                let more = found.references.iter();
                pending.extend(
                    more.map(|of| (qualify(context_of(&subject), &of.subject), of.version)),
                );
                fetched.insert((subject, number), found);
            }
        }
        let needed = references::closure(context, &document.references, |subject, number| {
            let found = fetched.get(&(subject.to_owned(), number));
            let found = found
                .ok_or_else(|| Code::TooLarge.because("the schema has too many references"))?;
            Ok((found.schema.clone(), found.references.clone()))
        })?;
        let sources: Vec<_> =
            needed.into_iter().map(|(name, text)| Source { name, text }).collect();
        Ok(Schema::parse(document.format()?, &document.schema, &sources)?)
    }

    /// A decoder for a topic whose schemas are in `context`, or wherever its subjects are.
    pub fn decoder(&self, topic: &str, context: &str) -> RemoteDecoder {
        let (topic, context) = (topic.to_owned(), context_name(context));
        RemoteDecoder { client: self.clone(), topic, context, known: HashMap::new() }
    }

    pub(crate) async fn import(&self, batch: &Batch, is_dry_run: bool) -> Result<Report> {
        self.call(Method::Post, &format!("/import?dryRun={is_dry_run}"), Some(batch)).await
    }

    async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T> {
        self.call(Method::Get, target, None::<&()>).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Option<&(impl Serialize + Sync)>,
    ) -> Result<T> {
        let body = body.map(serde_json::to_vec).transpose().map_err(invalid_response)?;
        let (target, body) = (format!("{}{target}", self.base), body.unwrap_or_default().into());
        let response = (self.send)(RegistryRequest { method, target, body }).await?;
        serde_json::from_value(response).map_err(invalid_response)
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("base", &self.base).finish_non_exhaustive()
    }
}

impl Encoder {
    pub fn id(&self) -> i32 {
        self.id
    }

    /// # Errors
    /// If the JSON does not match the schema.
    pub fn encode(&self, json: &[u8]) -> Result<Vec<u8>> {
        Ok(self.schema.encode(self.id, self.message.as_deref(), json)?)
    }

    /// See [`Schema::encode_standard`].
    pub fn encode_standard(&self, json: &[u8]) -> Result<Vec<u8>> {
        Ok(self.schema.encode_standard(self.id, self.message.as_deref(), json)?)
    }

    /// The fields of its record, message or object.
    pub fn fields(&self) -> Vec<Member> {
        let format = self
            .schema
            .row_format(MessageChoice::Named(self.message.as_deref()), Typing::default());
        match format.as_ref().map(RowFormat::shape) {
            Ok(Shape::Struct(members)) => members.clone(),
            _ => Vec::new(),
        }
    }
}

impl RemoteDecoder {
    /// A part of a record as JSON, or why it does not decode. `None` if it has no schema id.
    ///
    /// # Errors
    /// If the registry does not answer, or refuses the user.
    pub async fn decode(
        &mut self,
        record: &RecordView<'_>,
        part: Part,
    ) -> Result<Option<Result<String>>> {
        let framed =
            bytes_of(record, part).and_then(|bytes| Framed::read(part, bytes, record.headers()));
        let Some(framed) = framed else { return Ok(None) };
        let key = (framed.id, part == Part::Key);
        if !self.known.contains_key(&key) {
            let schema = match self.fetch(framed.id, part).await {
                // A key that only looks like an id must not stop a user who may read the values.
                Err(error) if error.is(Code::Forbidden) && part == Part::Key => Err(error),
                Err(error) if !matches!(error.status(), 404 | 422) => return Err(error),
                schema => schema,
            };
            if self.known.len() >= UNKNOWN_IDS_MAX {
                self.known.retain(|_, schema| schema.is_ok());
            }
            self.known.insert(key, schema);
        }
        Ok(Some(
            self.known[&key].as_ref().map_err(Error::clone).and_then(|of| Ok(of.decode(&framed)?)),
        ))
    }

    /// An encoder for records that this decoder reads as they were written. `message` selects a
    /// Protobuf message other than the first.
    ///
    /// # Errors
    /// Also if the id means another schema in this topic, because its context is another one.
    pub async fn encoder(
        &self,
        part: Part,
        (subject, version): (&str, &str),
        message: Option<&str>,
    ) -> Result<Encoder> {
        let document = self.client.version(subject, version, false).await?;
        let (id, subject) =
            (document.id.unwrap_or_default(), document.subject.as_deref().unwrap_or(subject));
        let is_same = match self.document(SchemaId::Number(id), part).await {
            Err(error) if error.is(Code::SchemaNotFound) || error.is(Code::Forbidden) => false,
            found => found?.1.guid == document.guid,
        };
        if !is_same {
            return Err(Code::InvalidSubject.because(format!(
                "{subject} is not in the context of the topic {}, so consumers would look for another \
                 schema; see the topic's config confluent.schema.validation.context.name",
                self.topic
            )));
        }
        let schema = self.client.parse(subject, &document).await?;
        Ok(Encoder { id, schema, message: message.map(str::to_owned) })
    }

    /// An encoder for the schema that `id` means in this topic.
    pub async fn encoder_of_id(&self, part: Part, id: i32) -> Result<Encoder> {
        Ok(Encoder { id, schema: self.fetch(SchemaId::Number(id), part).await?, message: None })
    }

    /// The subject of the topic's keys or values, which need not exist.
    pub async fn subject(&self, part: Part) -> Result<String> {
        let target = format!(
            "/associations/resources/-/{}?associationType={}",
            segment(&self.topic),
            part.name()
        );
        let associations: Value = self.client.get(&target).await?;
        let associated = associations[0]["subject"].as_str().map(str::to_owned);
        Ok(associated.unwrap_or_else(|| join(&self.context, &part.subject(&self.topic))))
    }

    /// The subject of a part, and the schema that an id means in it.
    async fn document(&self, id: SchemaId, part: Part) -> Result<(String, Document)> {
        let subject = self.subject(part).await?;
        let document = self.client.schema(&name_of(id), &subject).await?;
        Ok((subject, document))
    }

    async fn fetch(&self, id: SchemaId, part: Part) -> Result<Schema> {
        let (mut subject, document) = self.document(id, part).await?;
        if !document.references.is_empty() {
            // They are in the context in which the schema was found.
            let target =
                format!("/schemas/guids/{}/ids", document.guid.as_deref().unwrap_or_default());
            let places: Vec<Value> = self.client.get(&target).await?;
            let contexts: Vec<_> =
                places.iter().filter_map(|place| place["context"].as_str()).collect();
            if let Some(context) =
                contexts.first().filter(|_| !contexts.contains(&context_of(&subject)))
            {
                subject = join(context, "");
            }
        }
        self.client.parse(&subject, &document).await
    }
}

/// Text as one segment of a path, or as a value in a query.
pub(crate) fn segment(text: &str) -> String {
    const ENCODED: &percent_encoding::AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(text, ENCODED).to_string()
}

fn level_of(config: &Value) -> Option<Level> {
    config[crate::config::LEVEL].as_str().and_then(Level::from_name)
}

fn invalid_response(error: serde_json::Error) -> Error {
    Code::Failed.because(format!("invalid response from the schema registry: {error}"))
}
