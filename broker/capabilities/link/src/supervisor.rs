//! Starts and stops the workers of all links, whichever tenants they belong to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::{TenantState, resource_type};
use strandline_security::Tenant;
use strandline_settings::own_settings::TENANT_LINK_ALLOWED_ADDRESSES;
use strandline_supervisor::spawn_owned;
use strandline_supervisor::{Job, JobSpec, Phase, Supervisor};
use tokio::task::JoinHandle;

use crate::definition::{BOOTSTRAP, Definition};
use crate::links::{Inner, Links};
use crate::producers::abort_transactions;
use crate::worker::Worker;

const CUTOVERS: JobSpec = JobSpec::new("cutovers", "Cutovers of linked topics do not end.");

/// Interval between checks of the link definitions, and of topics that were made writable.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A running link. Dropping this stops it.
struct Running {
    inner: Arc<Inner>,
    /// What the definition was read from. Reading it compiles patterns.
    configs: Arc<BTreeMap<String, String>>,
    definition: Definition,
    task: JoinHandle<()>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
        self.inner.problems.forget(&self.definition.name);
    }
}

/// By tenant and name.
type Workers = BTreeMap<(String, String), Running>;

impl Links {
    /// Runs the links of the operator and of all tenants.
    pub fn start(&self, supervisor: &Supervisor) {
        let (working, attending) = (self.clone(), self.clone());
        supervisor.spawn("links", Phase::Background, async move { working.run_workers().await });
        supervisor.spawn_job(CUTOVERS, |job| async move { attending.attend(&job).await });
    }

    async fn attend(&self, job: &Job) {
        loop {
            let mut failure = None;
            for tenant in self.driven_tenants() {
                if let Err(error) = job.watch(self.of(&tenant).inner.attend_cutovers()).await {
                    tracing::debug!(%error, %tenant, "cannot update the cutovers of links");
                    failure = Some(error.to_string());
                }
            }
            failure.map_or_else(|| job.succeeded(), |failure| job.failed(failure));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The operator and the active tenants with cutovers, if this broker drives them.
    fn driven_tenants(&self) -> BTreeSet<Tenant> {
        if !self.inner.states.is_driver() {
            return BTreeSet::new();
        }
        let topology = self.inner.options.metadata.topology();
        let cutting = topology.topics().filter(|topic| {
            !topic.tenant.is_empty()
                && topic.link_state().is_some_and(|state| state.request.is_some())
                && topology.tenant_state(&topic.tenant) == TenantState::Active
        });
        cutting.map(|topic| Tenant::new(&topic.tenant)).chain([Tenant::default()]).collect()
    }

    async fn run_workers(&self) {
        let (options, mut allowed) = (&self.inner.options, Vec::new());
        let mut workers = Workers::new();
        loop {
            // Connections to addresses that are no longer allowed must end.
            let current = options.settings.get(&TENANT_LINK_ALLOWED_ADDRESSES);
            if current != allowed {
                workers.retain(|(tenant, _), _| tenant.is_empty());
                allowed = current;
            }
            workers = self.update(workers);
            for partition in options.partitions.with_config(|config| config.link.is_some()) {
                abort_transactions(&partition);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Keeps the workers whose definitions are unchanged, and starts the missing ones.
    fn update(&self, mut before: Workers) -> Workers {
        let (topology, mut workers) = (self.inner.options.metadata.topology(), Workers::new());
        for (tenant, name) in topology.resources_with(resource_type::LINK, BOOTSTRAP) {
            let configs = topology.configs(resource_type::LINK, tenant, name);
            let is_active = topology.tenant_state(tenant) == TenantState::Active;
            let Some(configs) = configs.filter(|_| is_active) else {
                continue;
            };
            let key = (tenant.to_string(), name.to_string());
            let is_unchanged = |running: &Running| {
                Arc::ptr_eq(&running.configs, configs)
                    || running.definition == Definition::read(name, configs)
            };
            let mut running = before.remove(&key).filter(is_unchanged).unwrap_or_else(|| {
                let (inner, definition) =
                    (self.of(&Tenant::new(tenant)).inner, Definition::read(name, configs));
                let worker = Worker { definition: definition.clone(), inner: Arc::clone(&inner) };
                let task = spawn_owned(worker.run());
                Running { inner, configs: Arc::clone(configs), definition, task }
            });
            running.configs = Arc::clone(configs);
            workers.insert(key, running);
        }
        workers
    }
}
