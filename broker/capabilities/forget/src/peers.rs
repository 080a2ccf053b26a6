//! What the broker that runs a removal asks of every broker, itself included.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_protocol::Uuid;
use strandline_replica::request;
use strandline_supervisor::{Phase, Supervisor};
use strandline_transport::{Lane, LinkError, Service, answer};

use crate::forgetter::{Forgetter, Lag};
use crate::marks::Marks;

const FORGET: Service = Service(25);

/// For every step but the purge, which takes as long as the journal needs.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Step {
    Mark { time_ms: i64 },
    Compact { goal: Vec<i64>, seals: bool },
    Purge { goal: Vec<i64> },
}

#[derive(Debug, Serialize, Deserialize)]
struct Question {
    topic_id: [u8; 16],
    step: Step,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Answer {
    /// For a mark: the ends of the partitions that the broker leads.
    pub(crate) ends: BTreeMap<i32, i64>,
    /// For a mark: all that the broker has of the topic.
    pub(crate) marks: BTreeMap<i32, Marks>,
    /// For the other steps: what was not compacted when the step began.
    pub(crate) lags: Vec<Lag>,
}

impl Forgetter {
    pub(crate) fn serve(self: Arc<Self>, supervisor: &Supervisor) {
        let Some(link) = self.parts.link.clone() else { return };
        supervisor.spawn("forget_requests", Phase::Background, async move {
            answer(&link, FORGET, move |frame| Arc::clone(&self).answer(frame).boxed()).await;
        });
    }

    async fn answer(self: Arc<Self>, frame: Bytes) -> Result<Bytes, LinkError> {
        let invalid = |error: serde_json::Error| LinkError::Lost(error.to_string());
        let answer = self.handle(&serde_json::from_slice(&frame).map_err(invalid)?).await;
        Ok(serde_json::to_vec(&answer).map_err(invalid)?.into())
    }

    async fn handle(&self, question: &Question) -> Result<Answer, String> {
        let topic_id = Uuid(question.topic_id);
        let mut answer = Answer::default();
        match &question.step {
            Step::Mark { time_ms } => {
                let ends = self.mark(&[topic_id], *time_ms, true).await?;
                answer.ends.extend(ends.into_iter().map(|(tp, end)| (tp.partition, end)));
                let marks =
                    self.read_state(|state| state.marks.get(&topic_id.to_string()).cloned());
                answer.marks = marks.await.unwrap_or_default();
            }
            Step::Compact { goal, seals } => answer.lags = self.compact(topic_id, goal, *seals),
            Step::Purge { goal } => {
                // The pass has to know which clones are deleted.
                if !self.parts.metadata.catch_up().await {
                    return Err("the metadata quorum does not respond".to_owned());
                }
                answer.lags = self.compact(topic_id, goal, false);
                self.parts.passes.purge(vec![topic_id]).await?;
            }
        }
        Ok(answer)
    }

    /// Asks the brokers without a replica too, because they may have had one.
    pub(crate) async fn ask_all(&self, topic_id: Uuid, step: Step) -> Vec<Result<Answer, Holder>> {
        let timeout = if matches!(step, Step::Purge { .. }) { Duration::MAX } else { TIMEOUT };
        let question = &Question { topic_id: topic_id.0, step };
        let ask = |broker: i32| async move {
            let answer = tokio::select! {
                biased;
                () = self.down(broker) => {
                    Err("it is down. Start it, or remove it and wipe its disk".to_owned())
                }
                answer = tokio::time::timeout(timeout, self.ask(broker, question).boxed()) => {
                    answer.unwrap_or_else(|_| Err("it does not answer".to_owned()))
                }
            };
            answer
                .map_err(|reason| HolderKind::Broker.because(format!("broker {broker}: {reason}")))
        };
        let brokers: Vec<i32> = self.parts.metadata.topology().brokers.keys().copied().collect();
        join_all(brokers.into_iter().map(ask)).await
    }

    async fn ask(&self, broker: i32, question: &Question) -> Result<Answer, String> {
        if broker == self.parts.metadata.broker_id() {
            return self.handle(question).await;
        }
        let frame = serde_json::to_vec(question).map_err(|error| error.to_string())?.into();
        let answer = request(self.parts.link.as_ref(), broker, Lane::Bulk, FORGET, frame).await;
        let answer = answer.map_err(|error| format!("it does not answer: {error}"))?;
        serde_json::from_slice(&answer).map_err(|error| error.to_string())?
    }

    /// Returns once a broker is fenced.
    async fn down(&self, broker: i32) {
        let metadata = &self.parts.metadata;
        let mut changes = metadata.watch();
        while metadata.topology().live_broker(broker).is_some() && changes.changed().await.is_ok() {
        }
    }
}
