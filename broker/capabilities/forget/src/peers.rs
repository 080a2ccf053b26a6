//! What the broker that runs a removal asks of every broker, itself included.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_protocol::Uuid;
use strandline_supervisor::{Phase, Supervisor};
use strandline_transport::{Json, Lane, LinkError, Rpc, Service};

use crate::forgetter::{Forgetter, Lag};
use crate::marks::Marks;

const FORGET: Rpc<Json<Question>, Json<Result<Answer, String>>> =
    Rpc::new(Service::Forget, Lane::Bulk);

/// For every step but the purge, which takes as long as the journal needs.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Step {
    Mark {
        time_ms: i64,
    },
    Compact {
        goal: Vec<i64>,
        #[serde(default)]
        starts: Vec<i64>,
        seals: bool,
    },
    Purge {
        goal: Vec<i64>,
        #[serde(default)]
        starts: Vec<i64>,
    },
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
        let serving = FORGET.serve(self.parts.link.clone(), self, |this, asked| async move {
            Ok(this.handle(&asked).boxed().await)
        });
        supervisor.spawn("forget_requests", Phase::Background, serving);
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
            Step::Compact { goal, starts, seals } => {
                answer.lags = self.compact(topic_id, (starts, goal), *seals).await;
            }
            Step::Purge { goal, starts } => {
                // The pass has to know which clones are deleted.
                self.parts.metadata.catch_up().await.map_err(|error| error.to_string())?;
                answer.lags = self.compact(topic_id, (starts, goal), false).await;
                self.parts.passes.purge(vec![topic_id]).await?;
            }
        }
        Ok(answer)
    }

    /// Asks the brokers without a replica too, because they may have had one.
    pub(crate) async fn ask_all(&self, topic_id: Uuid, step: Step) -> Vec<Result<Answer, Holder>> {
        let question = &Question { topic_id: topic_id.0, step };
        let ask = |broker: i32| async move {
            let answer = tokio::select! {
                biased;
                () = self.down(broker) => {
                    Err("it is down. Start it, or remove it and wipe its disk".to_owned())
                }
                answer = self.ask(broker, question).boxed() => answer,
            };
            answer
                .map_err(|reason| HolderKind::Broker.because(format!("broker {broker}: {reason}")))
        };
        let brokers: Vec<i32> = self.parts.metadata.topology().brokers.keys().copied().collect();
        join_all(brokers.into_iter().map(ask)).await
    }

    async fn ask(&self, broker: i32, question: &Question) -> Result<Answer, String> {
        let is_purge = matches!(question.step, Step::Purge { .. });
        let timeout = if is_purge { Duration::MAX } else { TIMEOUT };
        let answer = if broker == self.parts.metadata.broker_id() {
            let answering = tokio::time::timeout(timeout, self.handle(question));
            answering.await.map_err(|_| LinkError::TimedOut)
        } else {
            FORGET.call(self.parts.link.as_ref(), broker, question, timeout).await
        };
        answer.map_err(|error| format!("it does not answer: {error}"))?
    }

    /// Returns once a broker is fenced.
    async fn down(&self, broker: i32) {
        let metadata = &self.parts.metadata;
        let mut changes = metadata.watch();
        while metadata.topology().live_broker(broker).is_some() && changes.changed().await.is_ok() {
        }
    }
}
