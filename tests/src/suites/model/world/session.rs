//! A blocking Kafka client of one user. Each attempt opens a new one, so nothing stale is cached.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use strandline_auth::{Mechanism, ScramHash, Secret};
use strandline_client::{Client, ClientOptions, Login, Security};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Request;
use strandline_protocol::messages::metadata_response::MetadataResponsePartition;
use tokio::runtime::{Builder, Runtime};

use crate::suites::model::reference::{qualified, split};

/// The password of all users.
pub(crate) const PASSWORD: &str = "a long password";

/// The listeners of one broker.
#[derive(Debug, Clone)]
pub(crate) struct Address {
    /// For the operator, who does not log in.
    pub(crate) plain: String,
    pub(crate) sasl: String,
}

/// The broker that a request is for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum To<'a> {
    Any,
    Leader(&'a str, i32),
    Group(&'a str),
    Transaction(&'a str),
}

#[derive(Debug)]
pub(crate) struct Session {
    client: Arc<Client>,
    runtime: Runtime,
}

/// Fails for every error code but those that are `expected`.
pub(crate) fn check(code: i16, expected: &[ErrorCode]) -> Result<()> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        error if expected.contains(&error) => Ok(()),
        error => bail!("{}", error.name()),
    }
}

impl Address {
    /// A session of a user, or of the operator.
    pub(crate) fn open(&self, user: Option<&str>) -> Result<Session> {
        let address = if user.is_some() { &self.sasl } else { &self.plain };
        Session::connect(address, user.map(|user| (user, PASSWORD)))
    }

    /// A session of the user who may do everything within a tenant.
    pub(crate) fn admin_of(&self, tenant: &str) -> Result<Session> {
        self.open((!tenant.is_empty()).then(|| qualified(tenant, "admin")).as_deref())
    }

    /// A session that may do everything with a topic, and the name that the topic has in it.
    pub(crate) fn owner_of<'a>(&self, topic: &'a str) -> Result<(Session, &'a str)> {
        let (tenant, name) = split(topic);
        Ok((self.admin_of(tenant)?, name))
    }
}

impl Session {
    /// Connects to any of the brokers in `bootstrap`, with a user and its password.
    pub(crate) fn connect(bootstrap: &str, login: Option<(&str, &str)>) -> Result<Self> {
        let login = login.map(|(user, password)| Login::Password {
            mechanism: Mechanism::Scram(ScramHash::Sha512),
            user: user.to_owned(),
            password: Secret::new(password),
        });
        Self::log_in(bootstrap, login)
    }

    pub(super) fn log_in(bootstrap: &str, login: Option<Login>) -> Result<Self> {
        let security = Security { tls: None, login };
        let options = ClientOptions { security, ..ClientOptions::default() };
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let client = Arc::new(runtime.block_on(Client::connect(bootstrap, options))?);
        Ok(Self { client, runtime })
    }

    /// The asynchronous client, whose futures need [`Self::block_on`].
    pub(crate) fn client(&self) -> &Arc<Client> {
        &self.client
    }

    pub(crate) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Sends a request to any broker, in the newest version.
    pub(crate) fn ask<R: Request>(&self, request: &R) -> Result<R::Response> {
        self.send(To::Any, request, i16::MAX)
    }

    /// Sends a request once.
    pub(crate) fn send<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response> {
        self.runtime.block_on(async {
            let broker = match to {
                To::Any => self.client.any().await,
                To::Leader(topic, partition) => self.client.leader(topic, partition).await,
                To::Group(group) => self.client.coordinator(group).await,
                To::Transaction(id) => self.client.transaction_coordinator(id).await,
            }?;
            Ok(broker.request_at(request, broker.version::<R>()?.min(version_max)).await?)
        })
    }

    /// The partitions of every topic that this user sees, in order.
    pub(crate) fn topics(&self) -> Result<BTreeMap<String, Vec<MetadataResponsePartition>>> {
        let mut topics = BTreeMap::new();
        for mut topic in self.runtime.block_on(self.client.metadata(None))?.topics {
            let name = topic.name.context("a topic has no name")?.to_string();
            check(topic.error_code, &[]).with_context(|| format!("metadata of {name}"))?;
            topic.partitions.sort_by_key(|partition| partition.partition_index);
            if !topic.is_internal {
                topics.insert(name, topic.partitions);
            }
        }
        Ok(topics)
    }
}
