//! What the admin port gets from the node.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use strandline_settings::broker_settings::BROKER_SESSION_TIMEOUT_MS;
use strandline_settings::own_settings::{ADMIN_LISTENER, CONSOLE_ENABLE};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::metrics::MetadataMetrics;
use super::{Node, Parts, StartError};
use crate::admin::{AdminServer, AdminState, DiskWatch, Guard, Operations, Readiness, serve_peers};
use crate::api::Listener;
use crate::server::{BoundListener, bind_error_reason};

impl Node {
    /// Completes the admin API. A broker without an admin port still answers those of the others.
    pub(super) fn serve_admin(&self, state: Arc<AdminState>) {
        // The node starts once, so the cell is empty.
        let _ = state.forwarding.set(self.forwarding.clone());
        self.background
            .spawn(self.stop_background.clone().run_until_cancelled_owned(serve_peers(state)));
    }
}

impl Parts {
    /// Opens the admin port, if there is one, and returns its address.
    pub(super) async fn start_admin(
        &self,
        clients: &[BoundListener],
        readiness: &Readiness,
        stop: &CancellationToken,
    ) -> Result<(Option<SocketAddr>, Arc<AdminState>), StartError> {
        let state = Arc::new(self.admin_state(readiness, stop));
        let Some(address) = self.settings.get(&ADMIN_LISTENER) else {
            return Ok((None, state));
        };
        let failed = |e: std::io::Error| {
            StartError::Listen(format!(
                "cannot listen on {address} (admin.listener): {}",
                bind_error_reason(&e)
            ))
        };
        let listener = TcpListener::bind(&address).await.map_err(failed)?;
        let bound = listener.local_addr().map_err(failed)?;
        self.metrics.add_source(Box::new(MetadataMetrics(Arc::clone(&self.admin_metadata))));
        let clients: Vec<&Listener> = clients.iter().map(|of| &**of.listener()).collect();
        let guard = Guard::open(&self.settings, bound, &clients, Arc::clone(&self.admin_access));
        let guard = guard.map_err(StartError::Listen)?;
        if let Some(warning) = guard.warning(bound) {
            tracing::warn!("{warning}");
        }
        if let Some(tls) = guard.tls() {
            self.metrics.add_source(Box::new(Arc::clone(tls)));
            drop(tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::clone(tls).watch())));
        }
        AdminServer::start(listener, &state, guard, stop.clone()).map_err(failed)?;
        Ok((Some(bound), state))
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
            lineage: services.lineage,
            forwarding: OnceLock::new(),
            links: services.links,
            usage_history: services.usage_history,
            usage_counters: services.usage_counters,
            console: self.settings.get(&CONSOLE_ENABLE).then_some(services.console),
        }
    }
}
