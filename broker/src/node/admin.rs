//! What the admin port gets from the node.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use strandline_admin_api::REGISTRY_PATH;
use strandline_settings::Key;
use strandline_settings::broker_settings::BROKER_SESSION_TIMEOUT_MS;
use strandline_settings::own_settings::{ADMIN_LISTENER, CONSOLE_ENABLE, SCHEMA_REGISTRY_LISTENER};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::metrics::MetadataMetrics;
use super::{Node, Parts, StartError, reachable};
use crate::admin::{
    AdminState, DiskWatch, Guard, Operations, Readiness, serve_admin_port, serve_peers,
    serve_registry_port,
};
use crate::api::Listener;
use crate::server::{BoundListener, bind_error_reason};

/// The addresses of the ports that are open.
#[derive(Debug, Clone, Copy)]
pub(super) struct HttpPorts {
    admin: Option<SocketAddr>,
    registry: Option<SocketAddr>,
    has_tls: bool,
}

impl Node {
    /// The address of the admin port, `-` if there is none.
    pub fn admin(&self) -> String {
        self.http.admin.map_or_else(|| "-".to_owned(), |address| reachable(address).to_string())
    }

    /// The URL of the schema registry, `-` if there is no port for it.
    pub fn registry(&self) -> String {
        let scheme = if self.http.has_tls { "https" } else { "http" };
        match self.http {
            HttpPorts { registry: Some(own), .. } => format!("{scheme}://{}", reachable(own)),
            HttpPorts { admin: Some(admin), .. } => {
                format!("{scheme}://{}{REGISTRY_PATH}", reachable(admin))
            }
            _ => "-".to_owned(),
        }
    }

    /// Completes the admin API. A broker without an admin port still answers those of the others.
    pub(super) fn serve_admin(&self, state: Arc<AdminState>) {
        // The node starts once, so the cell is empty.
        let _ = state.forwarding.set(self.forwarding.clone());
        self.background
            .spawn(self.stop_background.clone().run_until_cancelled_owned(serve_peers(state)));
    }
}

impl Parts {
    /// Opens the admin port and the registry's own port, if they are set.
    pub(super) async fn start_admin(
        &self,
        clients: &[BoundListener],
        readiness: &Readiness,
        stop: &CancellationToken,
    ) -> Result<(HttpPorts, Arc<AdminState>), StartError> {
        let state = Arc::new(self.admin_state(readiness, stop));
        let admin = self.bind_http(&ADMIN_LISTENER).await?;
        let registry = self.bind_http(&SCHEMA_REGISTRY_LISTENER).await?;
        let mut ports = HttpPorts {
            has_tls: false,
            admin: admin.as_ref().map(|(_, address)| *address),
            registry: registry.as_ref().map(|(_, address)| *address),
        };
        let Some(first) = ports.admin.or(ports.registry) else { return Ok((ports, state)) };
        self.metrics.add_source(Box::new(MetadataMetrics(Arc::clone(&self.admin_metadata))));
        let clients: Vec<&Listener> = clients.iter().map(|of| &**of.listener()).collect();
        let guard = Guard::open(&self.settings, first, &clients, Arc::clone(&self.admin_access));
        let guard = guard.map_err(StartError::Listen)?;
        if let Some(tls) = guard.tls() {
            ports.has_tls = true;
            self.metrics.add_source(Box::new(Arc::clone(tls)));
            drop(tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::clone(tls).watch())));
        }
        if let Some((listener, address)) = registry {
            if guard.registry_is_open_at(address) {
                tracing::warn!(
                    "the schema registry at {address} has no authentication: anyone who can reach it can change schemas"
                );
            }
            serve_registry_port(listener, &state, guard.clone(), stop.clone());
        }
        if let Some(bound) = admin {
            if let Some(warning) = guard.warning(first) {
                tracing::warn!("{warning}");
            }
            serve_admin_port(bound, &state, guard, stop.clone());
        }
        Ok((ports, state))
    }

    async fn bind_http(
        &self,
        setting: &Key<Option<String>>,
    ) -> Result<Option<(TcpListener, SocketAddr)>, StartError> {
        let Some(address) = self.settings.get(setting) else { return Ok(None) };
        let failed = |error: std::io::Error| {
            let reason = bind_error_reason(&error);
            StartError::Listen(format!("cannot listen on {address} ({}): {reason}", setting.name))
        };
        let listener = TcpListener::bind(&address).await.map_err(failed)?;
        let bound = listener.local_addr().map_err(failed)?;
        Ok(Some((listener, bound)))
    }

    fn admin_state(&self, readiness: &Readiness, stop: &CancellationToken) -> AdminState {
        let services = self.services.clone();
        AdminState {
            node_id: self.node_id,
            settings: Arc::clone(&self.settings),
            metrics: Arc::clone(&self.metrics),
            readiness: readiness.clone(),
            has_synced: false.into(),
            disk: DiskWatch {
                writing: Arc::clone(&self.writing),
                write_timeout: self.settings.get(&BROKER_SESSION_TIMEOUT_MS),
            },
            warnings: self.warnings.clone(),
            clock: Arc::clone(&self.clock),
            started: self.clock.monotonic(),
            operations: Operations::new(stop.clone()),
            stored_topic_turns: strandline_security::TenantTurns::new(4),
            metadata: Arc::clone(&self.admin_metadata),
            loads: Arc::clone(&self.admin_loads),
            access: Arc::clone(&self.admin_access),
            inventory: Arc::clone(&self.inventory),
            restore_points: services.restore_points,
            tier_move: services.tier_move,
            stored_topics: services.stored_topics,
            drills: services.drills,
            bucket: services.bucket,
            lineage: services.lineage,
            forwarding: OnceLock::new(),
            links: services.links,
            tables: services.tables,
            usage_history: services.usage_history,
            usage_counters: services.usage_counters,
            console: self.settings.get(&CONSOLE_ENABLE).then_some(services.console),
        }
    }
}
