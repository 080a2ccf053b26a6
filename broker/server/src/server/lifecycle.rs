//! Starts and stops serving clients.

use std::sync::Arc;
use std::time::Duration;

use strandline_supervisor::{Phase, Supervisor};
use tokio_util::task::TaskTracker;

use super::acceptor::{Acceptor, Connections};
use crate::api::Broker;

/// For running requests and unread responses.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// For connections that are closed after that.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The connections of all listeners.
#[derive(Debug)]
pub struct Server {
    broker: Arc<Broker>,
    tasks: TaskTracker,
}

impl Server {
    /// Accepts clients until the supervisor stops [`Phase::Clients`].
    pub fn start(broker: Arc<Broker>, acceptors: Vec<Acceptor>, supervisor: &Supervisor) -> Self {
        let (connections, tasks) = (Arc::new(Connections::default()), TaskTracker::new());
        broker.metrics.add_source(Box::new(Arc::clone(&connections)));
        for acceptor in acceptors {
            if let Some(tls) = acceptor.listener().tls.clone() {
                broker.metrics.add_source(Box::new(Arc::clone(&tls)));
                supervisor.spawn("certificates", Phase::Background, tls.watch());
            }
            let (stopping, connections) = (broker.stopping.clone(), Arc::clone(&connections));
            let accepting =
                acceptor.serve(Arc::clone(&broker), connections, tasks.clone(), stopping);
            supervisor.spawn_graceful("acceptor", Phase::Clients, accepting);
        }
        Self { broker, tasks }
    }

    /// Waits for the running requests after that stop, and then closes all connections.
    pub async fn drain(self) {
        self.tasks.close();
        if tokio::time::timeout(GRACE_PERIOD, self.tasks.wait()).await.is_err() {
            self.broker.gate.close();
        }
        if tokio::time::timeout(CLOSE_TIMEOUT, self.tasks.wait()).await.is_err() {
            tracing::warn!("some connections did not close in time");
        }
    }
}
