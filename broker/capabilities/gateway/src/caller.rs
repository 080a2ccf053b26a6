//! The sender of a request: its rights, its topics, and its share of the broker.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::http::HeaderMap;
use strandline_admin_api::TENANT_HEADER;
use strandline_client::Forwarder;
use strandline_metadata::Topic;
use strandline_protocol::ApiKey;
use strandline_protocol::panics::contain;
use strandline_registry::Decoder;
use strandline_security::{Operation, Principal, Resource, Tenant};
use strandline_settings::TopicConfig;
use strandline_settings::broker_settings::AUTO_CREATE_TOPICS_ENABLE;
use strandline_tenancy::{Account, Rate, Shares, Work};

use crate::error::{Kind, Result};
use crate::leaders::Leaders;
use crate::memory::{SMALL_BYTES, Turns};
use crate::port::Connection;
use crate::{Gateway, GatewayOptions, Slot};

/// A user whom the node has admitted.
#[derive(Debug, Clone)]
pub struct Login {
    pub gateway: Arc<Gateway>,
    pub tenant: Tenant,
    pub principal: Principal,
    pub host: IpAddr,
    /// Sends Kafka's requests as this user.
    pub forwarder: Arc<dyn Forwarder>,
    /// Sends the registry's requests as this user.
    pub admin: strandline_admin_api::Client,
}

impl Login {
    fn user(&self) -> strandline_security::Caller<'_> {
        strandline_security::Caller {
            principal: &self.principal,
            tenant: &self.tenant,
            host: self.host,
        }
    }

    fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.gateway.options.authorizer.check(self.user(), operation, resource)
    }
}

pub(crate) struct Caller {
    pub(crate) login: Login,
    pub(crate) connection: Arc<Connection>,
    pub(crate) account: Option<Arc<Account>>,
    pub(crate) headers: HeaderMap,
    _slot: Slot,
}

/// What a computation costs, which decides where it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effort {
    /// Time in proportion to this many bytes.
    Linear(usize),
    /// Schemas can make small records expensive.
    Schemas,
    /// A compressed body, whose memory the request reserves itself.
    Gzip,
    Decompression,
}

impl Caller {
    pub(crate) async fn admit(connection: &Arc<Connection>, headers: HeaderMap) -> Result<Self> {
        let login = connection.entrance.admit(&headers).await?;
        // Without this check, an operator who names a tenant would use their own topic of that name.
        if headers.get_all(TENANT_HEADER).iter().any(|name| *name != *login.tenant.name()) {
            return Err(Kind::Forbidden.because(
                "only a tenant's own users can read and write its records; omit Strandline-Tenant",
            ));
        }
        let crowded = || Kind::Unavailable.because("too many concurrent HTTP requests; try again");
        let slot = connection.entrance.occupy(&login.tenant).ok_or_else(crowded)?;
        let account = login.gateway.options.tenancy.account(&login.tenant);
        if let Some(account) = &account {
            account.pass(Rate::Requests, 1).await;
        }
        Ok(Self { login, connection: Arc::clone(connection), account, headers, _slot: slot })
    }

    /// Fails if the login has ended since the request began.
    pub(crate) async fn check_login(&self) -> Result<()> {
        self.connection.entrance.admit(&self.headers).await?;
        Ok(())
    }

    pub(crate) fn header(&self, name: &str) -> Option<String> {
        let value = self.headers.get(name).filter(|value| !value.is_empty())?;
        Some(String::from_utf8_lossy(value.as_bytes()).into_owned())
    }

    /// The type of the body, in lower case and without parameters.
    pub(crate) fn media_type(&self) -> String {
        let value = self.header("content-type").unwrap_or_default();
        value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
    }

    /// Fails if the body has any other encoding.
    pub(crate) fn sends_gzip(&self) -> Result<bool> {
        match self.header("content-encoding").map(|name| name.to_ascii_lowercase()).as_deref() {
            None | Some("identity") => Ok(false),
            Some("gzip" | "x-gzip") => Ok(true),
            Some(_) => Err(Kind::UnsupportedMediaType
                .because("send the body with Content-Encoding: gzip, or without compression")),
        }
    }

    /// Counts the request as one that waits for records, from a topic or from its client.
    pub(crate) fn occupy_as_reader(&self) -> Result<Slot> {
        self.connection.entrance.occupy_as_reader().ok_or_else(|| {
            self.connection.port.refused_readers.fetch_add(1, Ordering::Relaxed);
            Kind::Unavailable
                .because("this broker has too many streams and waiting reads; try again")
        })
    }

    pub(crate) fn turns(&self) -> Arc<Turns> {
        self.login.gateway.turns(self.login.tenant.name())
    }

    /// Whether a write creates this topic if it is missing.
    pub(crate) fn may_create(&self, topic: &str) -> bool {
        self.broker().settings.get(&AUTO_CREATE_TOPICS_ENABLE)
            && (self.login.may(Operation::Create, Resource::topic(topic))
                || self.login.may(Operation::Create, Resource::CLUSTER))
    }

    pub(crate) fn broker(&self) -> &GatewayOptions {
        &self.login.gateway.options
    }

    pub(crate) fn leaders(&self) -> Leaders<'_> {
        Leaders { metadata: &self.broker().metadata, forwarder: &*self.login.forwarder }
    }

    pub(crate) fn shares(&self) -> &Shares {
        self.broker().tenancy.shares(self.account.as_deref())
    }

    /// Checks `Read` or `Write`. Leaders check it again, but this comes before anything that would
    /// show whether the topic exists.
    pub(crate) async fn require(&self, operation: Operation, topic: &str) -> Result<()> {
        let may = || self.login.may(operation, Resource::topic(topic));
        if may() {
            return Ok(());
        }
        let caught_up = self.catch_up().await;
        if may() {
            return Ok(());
        }
        let api = if operation == Operation::Write { ApiKey::Produce } else { ApiKey::Fetch };
        self.broker().audit.denied(self.login.user(), api, operation, Resource::topic(topic));
        caught_up?;
        Err(Kind::Forbidden.because(format!(
            "the user is not authorized: this requires {operation:?} on the topic {topic}"
        )))
    }

    /// The topic, if it passes `check`. Only current metadata can refuse it, because the client may
    /// come from a broker that is ahead of this one.
    pub(crate) async fn topic(
        &self,
        name: &str,
        check: impl Fn(&Arc<Topic>) -> Result<()>,
    ) -> Result<Arc<Topic>> {
        let metadata = &self.broker().metadata;
        let find = || {
            let topic = metadata.topology().topic_by_name(self.login.tenant.name(), name).cloned();
            let topic =
                topic.ok_or_else(|| Kind::NoTopic.because(format!("there is no topic {name}")))?;
            check(&topic).map(|()| topic)
        };
        if let Ok(topic) = find() {
            return Ok(topic);
        }
        self.catch_up().await?;
        find()
    }

    pub(crate) async fn catch_up(&self) -> Result<()> {
        Box::pin(self.broker().metadata.catch_up_briefly()).await.map_err(|_| {
            Kind::Unavailable
                .because("this broker cannot reach a majority of its cluster; try again")
        })
    }

    pub(crate) fn config(&self, topic: &Topic) -> TopicConfig {
        self.broker().settings.topic(&topic.configs)
    }

    /// Decodes with the schemas that this broker has now, and that the user may read.
    pub(crate) fn decoder(&self, topic: &Topic) -> Decoder {
        let login = self.login.clone();
        let user =
            strandline_registry::Caller::new(login.tenant.clone(), move |operation, resource| {
                login.may(operation, resource)
            });
        self.broker().registry.decoder(
            user,
            (&topic.tenant, &topic.name),
            &self.config(topic).schemas.context,
        )
    }

    /// Runs `work` on another thread unless it is small. Time that no byte rate limits counts
    /// towards the tenant's request rate.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        effort: Effort,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        if matches!(effort, Effort::Linear(..=SMALL_BYTES)) {
            return work();
        }
        let clock = Arc::clone(&self.broker().clock);
        let account = self.account.clone().filter(|_| !matches!(effort, Effort::Linear(_)));
        let charged = move || {
            let began = clock.monotonic();
            let done = contain(work);
            if let Some(account) = account {
                account.charge(Work::Decompression(clock.monotonic().saturating_sub(began)));
            }
            done
        };
        let Shares { blocking, decompression, .. } = self.shares();
        let done = match effort {
            Effort::Decompression => Box::pin(decompression.run(charged))
                .await
                .map_err(|error| Kind::Unavailable.because(error))?,
            _ => Box::pin(blocking.run(charged)).await,
        };
        done.flatten().ok_or_else(|| Kind::Unreadable.because("the records cannot be processed"))?
    }
}

pub(crate) fn check_partition(topic: &Topic, partition: Option<i32>) -> Result<()> {
    match partition.filter(|partition| topic.partition(*partition).is_none()) {
        Some(partition) => Err(Kind::NoPartition.because(format!(
            "the topic {} has no partition {partition}; its last one is {}",
            topic.name,
            topic.partitions.len() - 1
        ))),
        None => Ok(()),
    }
}
