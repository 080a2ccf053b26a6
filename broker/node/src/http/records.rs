//! Connects the port for records to the node's listener and guard.

use std::sync::Arc;

use axum::http::HeaderMap;
use axum::serve::Listener as _;
use futures::future::BoxFuture;
use strandline_admin_api::{Code, Result};
use strandline_gateway::{Entrance, Login, Port, Slot};
use strandline_security::Tenant;
use strandline_supervisor::Phase;
use tokio::net::TcpListener;
use tokio_util::task::TaskTracker;

use super::guard::Guard;
use super::listener::{AdminListener, Peer};
use super::probes;
use super::session::Session;
use crate::stages::Process;

pub(super) fn serve(process: &Arc<Process>, socket: TcpListener, guard: Guard) {
    let port = Arc::<Port>::default();
    process.metrics.add_source(Box::new(Arc::clone(&port)));
    let mut listener = AdminListener::new(socket, guard.clone(), &process.settings);
    let supervisor = &process.supervisor;
    let stopping = supervisor.stopping(Phase::Clients);
    let process = Arc::clone(process);
    supervisor.spawn_graceful("records_port", Phase::Clients, async move {
        let connections = TaskTracker::new();
        while let Some((stream, peer)) = stopping.run_until_cancelled(listener.accept()).await {
            let entrance = Guarded { process: Arc::clone(&process), guard: guard.clone(), peer };
            connections.spawn(Arc::clone(&port).serve(
                Box::new(stream),
                Box::new(entrance),
                stopping.child_token(),
            ));
        }
        drop(listener);
        connections.close();
        connections.wait().await;
    });
}

/// One connection of the port.
struct Guarded {
    process: Arc<Process>,
    guard: Guard,
    peer: Peer,
}

impl Entrance for Guarded {
    fn admit<'a>(&'a self, headers: &'a HeaderMap) -> BoxFuture<'a, Result<Login>> {
        Box::pin(async move {
            let Self { process, guard, peer } = self;
            let serving = process.stages.serving()?;
            // A broker that is cut off would not learn that a login or a right has ended.
            if !process.readiness.is_ready()
                || *process.stages.joined()?.metadata.refuses_clients().borrow()
            {
                let text =
                    "this broker is starting, stopping or cut off from its cluster; try again";
                return Err(Code::Unavailable.because(text));
            }
            let visitor = guard.admit_or_refuse(peer, headers).await?;
            Ok(Login {
                gateway: Arc::clone(&serving.gateway),
                tenant: visitor.tenant().clone(),
                principal: visitor.principal().clone(),
                host: peer.address.ip(),
                forwarder: serving.forwarding.forwarder(visitor.identity()?),
                admin: Session { process: Arc::clone(process), visitor }.client(),
            })
        })
    }

    fn has_listed_origin(&self, headers: &HeaderMap) -> bool {
        self.guard.has_listed_origin(headers)
    }

    fn occupy(&self, tenant: &Tenant) -> Option<Slot> {
        Some(Box::new(self.peer.connection.as_ref()?.serve(tenant.name())?))
    }

    fn occupy_as_reader(&self) -> Option<Slot> {
        Some(Box::new(self.peer.connection.as_ref()?.wait_for_records()?))
    }

    fn readiness(&self) -> Result<(), String> {
        probes::serving(&self.process).map(drop)
    }
}
