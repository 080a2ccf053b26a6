//! Reads another registry through the requests that all of them have.

use std::collections::BTreeSet;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use percent_encoding::percent_decode_str;
use reqwest::header::HeaderMap;
use reqwest::{StatusCode, Url};
use serde::de::DeserializeOwned;
use serde_json::Value;
use strandline_client::http::{cause, direct_builder};
use strandline_client::{ClientProperties, Confinement};
use strandline_metadata::{DEFAULT_CONTEXT, SCHEMA_BYTES_MAX};

use super::throttle::Throttle;
use super::{Dump, json_size};
use crate::Document;
use crate::associations::Association;
use crate::client::segment;
use crate::subject::{GLOBAL, context_of, join, qualify};

/// The client property with the address of a registry, as in Confluent's clients.
pub const URL_PROPERTY: &str = "schema.registry.url";

/// The property of a link with the context that the source's default context becomes.
pub const CONTEXT_PROPERTY: &str = "schema.registry.context";

/// What the properties of the registry begin with, where they differ from those of the brokers.
const PREFIX: &str = "schema.registry.";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 8 << 20;
pub(super) const CONCURRENT_SUBJECTS: usize = 4;
const SUBJECTS_PER_PAGE: usize = 1_000;

/// The address and the login of a registry.
#[derive(Debug)]
pub struct Source {
    /// Without a login and a final slash.
    base: String,
    http: reqwest::Client,
    /// The bytes that may still be read.
    room: AtomicUsize,
    has_associations: AtomicBool,
    has_answered: AtomicBool,
    on_throttle: fn(),
    first_throttle: Once,
}

impl Source {
    /// Takes `schema.registry.url`, `basic.auth.user.info`, `bearer.auth.token` and the `ssl.`
    /// properties. All of them may have the prefix `schema.registry.`.
    ///
    /// # Errors
    /// If a property is invalid, or `confinement` does not allow the address.
    pub async fn open(
        properties: &ClientProperties,
        confinement: Option<&Confinement>,
    ) -> Result<Self> {
        let first = properties.get(URL_PROPERTY).and_then(|urls| urls.split(',').next());
        let url = first.and_then(|url| Url::parse(url.trim()).ok());
        let mut url = url.filter(|url| matches!(url.scheme(), "http" | "https")).with_context(
            || "the address of a schema registry must be a URL such as http://registry:8081",
        )?;
        let login = login_header(properties, &url)?;
        let _ = (url.set_username(""), url.set_password(None));
        let tls = tls_properties(properties, url.scheme() == "https");
        let security =
            confinement.map_or_else(|| tls.security(), |of| tls.confined_security(of))?;
        let mut builder = direct_builder(&security).default_headers(login);
        builder = builder.connect_timeout(CONNECT_TIMEOUT).timeout(REQUEST_TIMEOUT);
        if let Some(confinement) = confinement {
            let (host, port) = (url.host_str().unwrap_or_default(), url.port_or_known_default());
            let allowed = confinement.resolve(&format!("{host}:{}", port.unwrap_or(0))).await?;
            builder = builder.resolve_to_addrs(host, &allowed);
        }
        Ok(Self {
            base: url.as_str().trim_end_matches('/').to_owned(),
            http: builder.build()?,
            room: (SCHEMA_BYTES_MAX / if confinement.is_some() { 10 } else { 1 }).into(),
            has_associations: true.into(),
            has_answered: false.into(),
            on_throttle: || {},
            first_throttle: Once::new(),
        })
    }

    /// Calls `on_throttle` when the registry limits the rate for the first time.
    #[must_use]
    pub fn notifying(self, on_throttle: fn()) -> Self {
        Self { on_throttle, ..self }
    }

    /// Reads everything but the versions that `known` has. Those that the source has deleted
    /// permanently since then stay, as soft-deleted ones.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn read(&self, known: &Dump) -> Result<Dump> {
        let mut dump = known.clone();
        self.spend(dump.versions.values().map(json_size).sum())?;
        (dump.configs, dump.associations) = Default::default();
        dump.versions.values_mut().for_each(|document| document.deleted = true);
        let (contexts, subjects) = self.subjects().await?;
        let reads: Vec<_> = subjects.iter().map(|subject| self.subject(subject, known)).collect();
        let parts: Vec<Dump> =
            stream::iter(reads).buffered(CONCURRENT_SUBJECTS).try_collect().await?;
        for part in parts {
            let is_replaced = |(key, new): &(&(String, i32), &Document)| {
                known.versions.get(key).is_some_and(|old| old.id != new.id)
            };
            if let Some(((replaced, _), _)) = part.versions.iter().find(is_replaced) {
                dump.versions.retain(|(subject, _), _| subject != replaced);
            }
            part.versions.into_values().for_each(|document| dump.put(document));
            dump.configs.extend(part.configs);
            dump.associations.extend(part.associations);
        }
        let scopes = contexts.iter().map(|context| join(context, ""));
        for scope in scopes.chain((contexts.len() > 1).then(|| GLOBAL.to_owned())) {
            dump.configs.extend(self.config(&scope).await?.map(|config| (scope, config)));
        }
        // The highest ids can belong to schemas that were deleted permanently.
        for (context, id) in dump.used_ids.clone() {
            let subject = Some(join(&context, "")).filter(|of| !of.is_empty());
            let subject =
                subject.map(|of| format!("&subject={}", segment(&of))).unwrap_or_default();
            let found = self
                .get::<Document>(&format!("/schemas/ids/{id}?fetchMaxId=true{subject}"))
                .await?;
            dump.use_id(&context, found.and_then(|document| document.max_id).unwrap_or(0));
        }
        Ok(dump)
    }

    /// The contexts, and the subjects of all of them.
    async fn subjects(&self) -> Result<(BTreeSet<String>, BTreeSet<String>)> {
        let mut contexts: BTreeSet<String> = self.get("/contexts").await?.unwrap_or_default();
        contexts.insert(DEFAULT_CONTEXT.to_owned());
        let mut subjects = BTreeSet::new();
        for context in &contexts {
            // A registry without contexts would take the default one for a part of a name.
            let prefix = Some(join(context, "")).filter(|prefix| !prefix.is_empty());
            let prefix =
                prefix.map(|of| format!("&subjectPrefix={}", segment(&of))).unwrap_or_default();
            let mut listed = BTreeSet::new();
            // A registry without paging returns the same subjects again.
            loop {
                let offset = listed.len();
                let target = format!(
                    "/subjects?deleted=true&offset={offset}&limit={SUBJECTS_PER_PAGE}{prefix}"
                );
                let page: Option<Vec<String>> = self.get(&target).await?;
                listed.extend(
                    page.with_context(|| format!("{} is not a schema registry", self.base))?,
                );
                if listed.len() == offset {
                    break;
                }
            }
            subjects.extend(listed.iter().map(|subject| qualify(DEFAULT_CONTEXT, subject)));
        }
        contexts.extend(subjects.iter().map(|subject| context_of(subject).to_owned()));
        Ok((contexts, subjects))
    }

    async fn subject(&self, subject: &str, known: &Dump) -> Result<Dump> {
        let (path, mut dump) =
            (format!("/subjects/{}/versions", segment(subject)), Dump::default());
        // In this order, a version that is added in between is not taken for a deleted one.
        let all: BTreeSet<i32> =
            self.get(&format!("{path}?deleted=true")).await?.unwrap_or_default();
        let live: BTreeSet<i32> = self.get(&path).await?.unwrap_or_default();
        // A subject that was deleted permanently can have its numbers again, with other schemas. The
        // newest version shows that, so it is always read.
        let mut is_known = false;
        for number in (&all | &live).into_iter().rev() {
            let before = known.versions.get(&(subject.to_owned(), number));
            let document = match before.filter(|_| is_known) {
                Some(known) => Some(known.clone()),
                None => self.get(&format!("{path}/{number}?deleted=true")).await?,
            };
            let Some(document) = document else {
                bail!("{} lists version {number} of {subject}, but does not return it", self.base);
            };
            is_known = before.is_some_and(|before| before.id == document.id);
            let (subject, deleted) = (Some(subject.to_owned()), !live.contains(&number));
            dump.put(Document { subject, version: Some(number), deleted, ..document });
        }
        dump.configs.extend(self.config(subject).await?.map(|config| (subject.to_owned(), config)));
        if self.has_associations.load(Ordering::Relaxed) {
            match self
                .get::<Vec<Association>>(&format!("/associations/subjects/{}", segment(subject)))
                .await?
            {
                Some(associations) => dump.associations = associations,
                None => self.has_associations.store(false, Ordering::Relaxed),
            }
        }
        Ok(dump)
    }

    async fn config(&self, subject: &str) -> Result<Option<Value>> {
        self.get(format!("/config/{}", segment(subject)).trim_end_matches('/')).await
    }

    /// Waits for a rate limit and for a short outage, so that a read keeps its progress.
    async fn respond(&self, target: &str) -> Result<(StatusCode, Vec<u8>)> {
        let context = || format!("cannot read the schema registry {}", self.base);
        let mut throttle = Throttle::default();
        loop {
            let pause = match self.attempt(target).await {
                Ok((StatusCode::TOO_MANY_REQUESTS, headers, _)) => {
                    let pause = throttle.next(&headers).with_context(context)?;
                    self.first_throttle.call_once(self.on_throttle);
                    pause
                }
                Ok((status, headers, body)) => {
                    let may_pass = matches!(status.as_u16(), 408 | 500 | 502..=504);
                    match may_pass.then(|| throttle.after_failure(&headers)).flatten() {
                        Some(pause) => pause,
                        None => return Ok((status, body)),
                    }
                }
                Err(error) => {
                    let error: reqwest::Error = error.downcast()?;
                    // A wrong address is reported at once, and a timeout has waited already.
                    let may_pass = self.has_answered.load(Ordering::Relaxed) && !error.is_timeout();
                    let pause = throttle.after_failure(&HeaderMap::new()).filter(|_| may_pass);
                    pause.ok_or_else(|| anyhow!("{}: {}", context(), cause(&error)))?
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    async fn attempt(&self, target: &str) -> Result<(StatusCode, HeaderMap, Vec<u8>)> {
        let mut response = self.http.get(format!("{}{target}", self.base)).send().await?;
        self.has_answered.store(true, Ordering::Relaxed);
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            ensure!(
                body.len() + chunk.len() <= RESPONSE_BYTES_MAX,
                "a response of {} exceeds 8 MiB",
                self.base
            );
            self.spend(chunk.len())?;
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), std::mem::take(response.headers_mut()), body))
    }

    /// `None` for what does not exist.
    async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<Option<T>> {
        let (status, body) = self.respond(target).await?;
        match status {
            StatusCode::NOT_FOUND => Ok(None),
            StatusCode::OK => serde_json::from_slice(&body)
                .map(Some)
                .with_context(|| format!("invalid response from {}{target}", self.base)),
            StatusCode::UNAUTHORIZED => bail!(
                "the schema registry {} needs a login: set basic.auth.user.info=USER:PASSWORD or \
                 bearer.auth.token in the source's client properties",
                self.base
            ),
            status => {
                let error: Option<crate::Error> = serde_json::from_slice(&body).ok();
                let reason: String =
                    error.iter().flat_map(|error| error.message.chars()).take(300).collect();
                bail!("{}{target} answered: {status} {reason}", self.base)
            }
        }
    }

    fn spend(&self, bytes: usize) -> Result<()> {
        let spent = self
            .room
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |room| room.checked_sub(bytes));
        spent
            .map(drop)
            .map_err(|_| anyhow!("{} has more schemas than a registry here can hold", self.base))
    }
}

fn login_header(properties: &ClientProperties, url: &Url) -> Result<HeaderMap> {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    let get =
        |name: &str| properties.get(&format!("{PREFIX}{name}")).or_else(|| properties.get(name));
    let in_url = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    let in_url = percent_decode_str(&in_url).decode_utf8_lossy();
    let basic =
        get("basic.auth.user.info").or_else(|| Some(&*in_url).filter(|login| *login != ":"));
    let login = match (get("bearer.auth.token"), basic) {
        (Some(token), _) => format!("Bearer {token}"),
        (None, Some(login)) => format!("Basic {}", BASE64_STANDARD.encode(login)),
        (None, None) => return Ok(HeaderMap::new()),
    };
    let mut value =
        reqwest::header::HeaderValue::try_from(login).context("invalid bearer.auth.token")?;
    value.set_sensitive(true);
    Ok([(reqwest::header::AUTHORIZATION, value)].into_iter().collect())
}

/// The `schema.registry.ssl.` properties if there are any, and otherwise those for the brokers.
fn tls_properties(properties: &ClientProperties, has_tls: bool) -> ClientProperties {
    let with_prefix = |prefix| {
        let all = properties
            .iter()
            .filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)));
        all.filter(|(name, _)| has_tls && name.starts_with("ssl.")).collect::<Vec<_>>()
    };
    let mut own =
        Some(with_prefix(PREFIX)).filter(|own| !own.is_empty()).unwrap_or_else(|| with_prefix(""));
    own.extend(has_tls.then_some(("security.protocol", "SSL")));
    own.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
