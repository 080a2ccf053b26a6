//! The links of the operator or of one tenant, on one broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_admin_api::types::{LinkInventory, LinkStatus};
use strandline_client::{Client, ClientError, ClientOptions, Confinement};
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::{Metadata, resource_type};
use strandline_protocol::clock::Clock;
use strandline_registry::Registry;
use strandline_replica::tier::BrokerTier;
use strandline_replica::{HighWatermarks, Partitions};
use strandline_security::{Tenant, check_topic_name};
use strandline_settings::{NamePattern, Settings};
use strandline_tenancy::Tenancy;

use crate::definition::{BOOTSTRAP, Definition};
use crate::failback::Step;
use crate::groups::{CopiedConfigs, FollowedOffsets};
use crate::opening::OpenError;
use crate::problems::Problems;
use crate::session::Session;
use crate::states::States;
use crate::status::StatusOptions;
use crate::tenants::{self, Forwarders};

/// The same limit as for topic names.
const NAME_LEN_MAX: usize = 249;

/// The parts of the broker that links use.
#[derive(Debug)]
pub struct LinksOptions {
    /// The metadata of the cluster.
    pub metadata: Metadata,
    /// The partitions of this broker.
    pub partitions: Arc<Partitions>,
    /// Moves log starts.
    pub host: BrokerTier,
    /// Read any partition of this cluster.
    pub forwarders: Box<dyn Forwarders>,
    /// Receives the schemas of sources.
    pub registry: Registry,
    /// The rates and the storage of tenants.
    pub tenancy: Arc<Tenancy>,
    /// High watermarks of all partitions.
    pub high_watermarks: HighWatermarks,
    /// Counts the batches that are packed.
    pub packing: strandline_metrics::Packing,
    /// The settings of this broker.
    pub settings: Arc<Settings>,
    /// Its clock.
    pub clock: Arc<dyn Clock>,
}

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) options: Arc<LinksOptions>,
    pub(crate) tenant: Tenant,
    /// `None` for the operator.
    pub(crate) confinement: Option<Confinement>,
    pub(crate) problems: Problems,
    pub(crate) states: States,
    /// Held while group offsets are compared and committed, so that an older one never wins.
    pub(crate) committing: tokio::sync::Mutex<()>,
    pub(crate) followed_offsets: Mutex<FollowedOffsets>,
    /// By link.
    pub(crate) group_configs: Mutex<BTreeMap<String, CopiedConfigs>>,
    /// By link: the subjects with encryption rules when this broker last read its source.
    pub(crate) encrypted_subjects: Mutex<BTreeMap<String, Vec<String>>>,
}

/// Runs links and handles admin requests for them. Clones share their state.
#[derive(Debug, Clone)]
pub struct Links {
    pub(crate) inner: Arc<Inner>,
    /// The state of each tenant lives only while it has a link or a request.
    in_use: Arc<Mutex<BTreeMap<Tenant, Weak<Inner>>>>,
}

impl Links {
    /// Creates the handle for the operator's links; [`Self::run`] starts all links.
    #[must_use]
    pub fn new(options: LinksOptions) -> Self {
        let inner = Arc::new(Inner::new(Arc::new(options), Tenant::default()));
        let in_use = BTreeMap::from([(Tenant::default(), Arc::downgrade(&inner))]);
        Self { inner, in_use: Arc::new(Mutex::new(in_use)) }
    }

    /// The links of a tenant, which know only its topics, groups and ACLs.
    #[must_use]
    pub fn of(&self, tenant: &Tenant) -> Self {
        let mut in_use = self.in_use.lock();
        let inner = in_use.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            let inner = Arc::new(Inner::new(Arc::clone(&self.inner.options), tenant.clone()));
            in_use.retain(|_, other| other.strong_count() > 0);
            in_use.insert(tenant.clone(), Arc::downgrade(&inner));
            inner
        });
        Self { inner, in_use: Arc::clone(&self.in_use) }
    }

    /// The tenants that have links.
    #[must_use]
    pub fn tenants(&self) -> BTreeSet<Tenant> {
        let topology = self.inner.options.metadata.topology();
        let owners = topology.resources_with(resource_type::LINK, BOOTSTRAP);
        owners.filter(|(of, _)| !of.is_empty()).map(|(of, _)| Tenant::new(of)).collect()
    }

    /// The link that would copy the topic `local` from its source if it was deleted here.
    #[must_use]
    pub fn selecting(&self, local: &str) -> Option<String> {
        self.inner
            .definitions()
            .into_values()
            .find(|link| link.selects_local(local))
            .map(|link| link.name)
    }

    /// Checks a link without asking its source.
    ///
    /// # Errors
    /// What is invalid, or not allowed for the tenant.
    pub fn check(&self, definition: &Definition) -> Result<(), OpenError> {
        check_name(&definition.name)?;
        check_prefix(&definition.prefix)?;
        self.inner.check_for_tenant(definition)
    }

    /// Creates a link, or changes it.
    ///
    /// # Errors
    /// If the source cannot be reached, or the metadata refuses the link.
    pub async fn set(&self, definition: &Definition) -> Result<(), OpenError> {
        self.check(definition)?;
        Session::open(&self.inner, definition).await?;
        Box::pin(self.inner.check_schemas(definition)).await?;
        self.store(definition).await
    }

    pub(crate) async fn store(&self, definition: &Definition) -> Result<(), OpenError> {
        self.check(definition)?;
        // The link must not inherit the import of a deleted link with its name.
        self.inner.attend_cutovers().await?;
        self.inner.options.metadata.propose(self.command(definition)?).await?;
        Ok(())
    }

    /// The definitions of all links.
    #[must_use]
    pub fn definitions(&self) -> Vec<Definition> {
        self.inner.definitions().into_values().collect()
    }

    /// The names of the settings that [`Self::set`] would change.
    ///
    /// # Errors
    /// If the link is too large for a tenant, or its topics need another prefix.
    pub fn changes(&self, definition: &Definition) -> Result<Vec<String>, OpenError> {
        let topology = self.inner.options.metadata.topology();
        let stored =
            topology.configs(resource_type::LINK, self.inner.tenant.name(), &definition.name);
        let changes = self.command(definition)?.changes.into_iter().filter(|change| {
            stored.and_then(|it| it.get(&*change.name)).map(String::as_str)
                != change.value.as_deref()
        });
        Ok(changes.map(|change| change.name.to_string()).collect())
    }

    fn command(&self, definition: &Definition) -> Result<SetConfigs, OpenError> {
        // A topic that the link writes stays selected. Otherwise it would stop being copied.
        let (mut definition, former) = (definition.clone(), self.inner.definitions());
        let former = former.get(&definition.name);
        for linked in self.inner.states.written_by(&definition.name) {
            if let Some(former) = former.filter(|former| {
                former.prefix != definition.prefix && former.selects_local(linked.name())
            }) {
                return Err(OpenError::Unknown(format!(
                    "the link {} would stop copying {} if its prefix changed; pass --prefix '{}', \
                     or create a link with another name",
                    former.name,
                    linked.name(),
                    former.prefix
                )));
            }
            let source = definition.source_name(linked.name());
            let was_selected = former.is_some_and(|former| former.local_name(source).is_some());
            if was_selected && definition.local_name(source).is_none() {
                definition.topics.extend(NamePattern::new(source).ok());
            }
        }
        let mut command = definition.command(self.inner.tenant.name());
        if !self.inner.tenant.is_none() {
            tenants::check_size(&definition)?;
            // Properties must not accumulate, and a password must not go to another source.
            let former = former.iter().flat_map(|former| former.client.iter());
            let dropped =
                former.filter(|(name, _)| definition.client.iter().all(|of| of.0 != *name));
            let removal = |(name, _): (&str, _)| ConfigChange { name: name.into(), value: None };
            command.changes.extend(dropped.map(removal));
        }
        Ok(command)
    }

    /// Deletes a link. Its topics stay unchanged, and reject producers until they are made
    /// writable.
    ///
    /// # Errors
    /// If there is none, or the metadata refuses the change.
    pub async fn delete(&self, name: &str) -> Result<(), OpenError> {
        self.inner.delete(name).await
    }

    /// Returns all links and the progress of their topics.
    pub async fn status(&self, options: StatusOptions) -> Vec<LinkStatus> {
        let definitions = self.inner.definitions();
        let links: Vec<_> =
            definitions.values().map(|link| self.inner.status(link, options)).collect();
        join_all(links).await
    }

    /// What the source of a link has besides the selected topics, and whether the link copies it.
    ///
    /// # Errors
    /// If there is no such link, or its source is unavailable.
    pub async fn inventory(&self, name: &str) -> Result<LinkInventory, OpenError> {
        let definition = self.inner.definitions().remove(name).ok_or_else(|| unknown(name))?;
        let session = Session::open(&self.inner, &definition).await?;
        let catalog = session.catalog(|_| true).await?;
        Ok(LinkInventory { items: session.inventory(&session.linkable(&catalog)).await.items })
    }

    /// Executes one step of a failback to the link `name`.
    ///
    /// # Errors
    /// If the topic is not as the step expects, the source does not answer, or the metadata refuses
    /// the change.
    pub async fn fail_back(&self, name: &str, step: &Step) -> Result<(), OpenError> {
        let definition = self.inner.definitions().remove(name).ok_or_else(|| unknown(name))?;
        Ok(Box::pin(step.take(&self.inner, &definition)).await?)
    }
}

impl Inner {
    fn new(options: Arc<LinksOptions>, tenant: Tenant) -> Self {
        let states = States::new(options.metadata.clone(), tenant.clone());
        let confinement =
            (!tenant.is_none()).then(|| tenants::confinement(Arc::clone(&options.settings)));
        let (problems, committing) = Default::default();
        Self {
            options,
            tenant,
            confinement,
            problems,
            states,
            committing,
            followed_offsets: Mutex::default(),
            group_configs: Mutex::default(),
            encrypted_subjects: Mutex::default(),
        }
    }

    pub(crate) fn definitions(&self) -> BTreeMap<String, Definition> {
        let topology = self.options.metadata.topology();
        let stored = topology.configs_of_type(resource_type::LINK, self.tenant.name());
        let read =
            stored.map(|(name, configs)| (name.to_string(), Definition::read(name, configs)));
        // A cutover may have written its deadline after the link was deleted.
        read.filter(|(_, definition)| !definition.bootstrap().is_empty()).collect()
    }

    /// Cheaper than [`Self::definitions`], which compiles patterns.
    pub(crate) fn has_link(&self, name: &str) -> bool {
        let topology = self.options.metadata.topology();
        let configs = topology.configs(resource_type::LINK, self.tenant.name(), name);
        configs.is_some_and(|configs| configs.contains_key(BOOTSTRAP))
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), OpenError> {
        let topology = self.options.metadata.topology();
        let configs = topology
            .configs(resource_type::LINK, self.tenant.name(), name)
            .ok_or_else(|| unknown(name))?;
        let change = |name: &String| ConfigChange { name: name.as_str().into(), value: None };
        let forget = SetConfigs {
            resource_type: resource_type::LINK,
            tenant: self.tenant.name().into(),
            resource_name: name.into(),
            changes: configs.keys().map(change).collect(),
        };
        self.options.metadata.propose(forget).await?;
        Ok(())
    }

    /// A client of this cluster.
    pub(crate) async fn own_client(&self) -> Result<Client, ClientError> {
        let forwarder = self.options.forwarders.of(&self.tenant);
        Box::pin(Client::forwarded(forwarder, ClientOptions::default())).await
    }
}

fn check_name(name: &str) -> Result<(), OpenError> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if (1..=NAME_LEN_MAX).contains(&name.len()) && name.chars().all(is_valid) {
        return Ok(());
    }
    let rule = format!("use 1 to {NAME_LEN_MAX} letters, digits, '.', '_' and '-'");
    Err(OpenError::Unknown(format!("invalid link name {name:?}: {rule}")))
}

fn check_prefix(prefix: &str) -> Result<(), OpenError> {
    if check_topic_name(&format!("{prefix}t")).is_ok() {
        return Ok(());
    }
    let advice = match prefix.split_once('/') {
        Some((tenant, _)) if Tenant::is_valid(tenant) => {
            format!("to copy into a tenant, use --tenant {tenant} instead")
        }
        _ => format!("use fewer than {NAME_LEN_MAX} letters, digits, '.', '_' and '-'"),
    };
    Err(OpenError::Unknown(format!("no topic name can have the prefix {prefix:?}: {advice}")))
}

pub(crate) fn unknown(name: &str) -> OpenError {
    OpenError::Unknown(format!("there is no link {name}"))
}
