//! Reacts immediately when the process of another broker exits. Detecting that from missed
//! heartbeats would take seconds.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_protocol::codec::Uuid;
use strandline_protocol::panics;
use strandline_transport::{NodeId, ProcessEvent};
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

use super::active_controller::ActiveController;
use super::suspects::Suspects;
use crate::quorum::Event;

pub(super) struct ProcessEvents {
    pub(super) events: broadcast::Receiver<ProcessEvent>,
    pub(super) controller: Arc<ActiveController>,
    pub(super) suspects: Arc<Suspects>,
}

impl ProcessEvents {
    pub(super) async fn run(mut self) {
        // Another process may have its id by the time it is certain.
        let mut suspected: HashMap<NodeId, Uuid> = HashMap::new();
        loop {
            panics::point("process events");
            let event = match self.events.recv().await {
                Ok(event) => event,
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return,
            };
            match event {
                ProcessEvent::Suspected(node) => {
                    let (id, now) = (broker_id(node), self.controller.quorum.now());
                    let topology = self.controller.published.topology();
                    if let Some(incarnation) = self.suspects.add(id, &topology, now) {
                        suspected.insert(node, incarnation);
                    }
                }
                ProcessEvent::Alive(node) => {
                    suspected.remove(&node);
                    self.suspects.remove(broker_id(node));
                }
                ProcessEvent::Ended(node) => {
                    if let Some(incarnation) = suspected.remove(&node) {
                        tracing::info!(node, "the process of a broker has exited");
                        self.controller.report_ended(broker_id(node), incarnation);
                    }
                    self.controller.quorum.handle(Event::ProcessEnded(node));
                }
            }
        }
    }
}

fn broker_id(node: NodeId) -> i32 {
    i32::try_from(node).unwrap_or(i32::MAX)
}
