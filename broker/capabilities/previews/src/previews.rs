//! Asks the leaders what topics would lose, and says how that can be undone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{FutureExt as _, StreamExt as _, stream};
use strandline_admin_api::types::Loss;
use strandline_backup::{RestorePoints, date, undo_period};
use strandline_metadata::{Metadata, Topic};
use strandline_metrics::topic_label;
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_replica::Partitions;
use strandline_replica::tier::lacks_store;
use strandline_settings::Settings;
use strandline_settings::own_settings::TIER_TRASH_RETENTION;
use strandline_supervisor::{Phase, Supervisor};
use strandline_tiering::Tier;
use strandline_transport::{Json, Lane, Link, Rpc, Service};
use tokio::time::{Instant, timeout_at};

use crate::deletion::Deletion;
use crate::leader::{PartitionLoss, measure};
use crate::undo_points::{Undo, UndoPoints, Wish};

const PREVIEWS: Rpc<Json<Question>, Json<Answer>> = Rpc::new(Service::Previews, Lane::Bulk);

/// How long a leader may measure. The partitions that it has not reached by then are unknown.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(4);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);

const UNCONFIRMED: &str =
    "The object store has not confirmed the newest records, so they may be lost for good";
const OPEN_TRANSACTION: &str = "A transaction is open, and would come back as aborted.";

const CONCURRENT_PARTITIONS: usize = 32;

type Question = Vec<([u8; 16], Deletion)>;

/// The position of a topic in the question, one of its partitions, and what that would lose.
type Answer = Vec<(usize, i32, PartitionLoss)>;

/// What [`Previews`] works with.
#[derive(Debug)]
pub struct PreviewOptions {
    /// The settings of this broker.
    pub settings: Arc<Settings>,
    /// Its metadata.
    pub metadata: Metadata,
    /// Its partitions.
    pub partitions: Arc<Partitions>,
    /// `None` without an object store.
    pub tier: Option<Arc<Tier>>,
    /// `None` without an object store that this broker writes to.
    pub restore_points: Option<Arc<RestorePoints>>,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
    /// Its clock.
    pub clock: Arc<dyn Clock>,
}

/// Computes what changes would delete.
#[derive(Debug)]
pub struct Previews {
    pub(crate) options: PreviewOptions,
    /// `None` without an object store that this broker writes to.
    undo_points: Option<UndoPoints>,
}

impl Previews {
    /// Begins to answer the other brokers.
    pub fn start(options: PreviewOptions, supervisor: &Supervisor) -> Arc<Self> {
        let link = options.link.clone();
        let store = options.restore_points.clone().zip(options.tier.clone());
        let undo_points = store.map(|(points, tier)| UndoPoints::new(points, tier));
        let previews = Arc::new(Self { options, undo_points });
        let serving = PREVIEWS.serve(link, Arc::clone(&previews), |this, asked| async move {
            Ok(this.measure_led(&asked).await)
        });
        supervisor.spawn("preview_requests", Phase::Background, serving);
        previews
    }

    /// The topics that would lose records, under the names by which the users of `tenant` know them.
    /// Unless it `is_dry_run`, this makes a restore point, without which an undo would lack the records
    /// since the last regular one.
    pub async fn preview(
        &self,
        tenant: &str,
        changes: &[(Arc<Topic>, Deletion)],
        is_dry_run: bool,
    ) -> Vec<Loss> {
        let mut losses: Vec<_> = changes.iter().zip(self.losses(changes).await).collect();
        losses.retain(|(_, loss)| loss.offsets > 0 || loss.unknown_partitions > 0);
        let stored = || losses.iter().map(|(change, _)| change).filter(|it| self.is_stored(&it.0));
        let is_needed = stored().any(|(_, deletion)| *deletion != Deletion::Topic);
        let undo_points = self.undo_points.as_ref().filter(|_| stored().next().is_some());
        let undo = match undo_points {
            Some(points) => points.prepare(Wish { tenant, is_needed, is_dry_run }).await,
            None => Undo::Unconfirmed,
        };
        let now_ms = self.options.clock.unix_millis();
        // The promise must not outlast the point.
        let (at_ms, since_ms) = match &undo {
            Undo::Point(point) => (now_ms.max(point.created_ms), now_ms.min(point.created_ms)),
            _ => (now_ms, now_ms),
        };
        let describe = |((topic, deletion), mut loss): (&(Arc<Topic>, Deletion), Loss)| {
            loss.topic =
                topic_label(if *topic.tenant == *tenant { "" } else { &topic.tenant }, &topic.name)
                    .into_owned();
            loss.dry_run = is_dry_run;
            if self.is_stored(topic) {
                loss.undo_until_ms = Some(self.undo_until_ms(since_ms));
                loss.undo = Some(match deletion {
                    Deletion::Topic => format!("strandline topic undelete {}", loss.topic),
                    _ => self.clone_command(topic, &loss.topic, at_ms),
                });
                loss.undo_limits.extend(undo_limit(&undo, topic, &loss, tenant));
            } else {
                loss.undo_limits.clear();
            }
            loss
        };
        losses.into_iter().map(describe).collect()
    }

    /// The figures of each topic, without its name.
    pub async fn losses(&self, changes: &[(Arc<Topic>, Deletion)]) -> Vec<Loss> {
        let question: Question =
            changes.iter().map(|(topic, deletion)| (topic.id.0, *deletion)).collect();
        let leaders = changes.iter().flat_map(|(topic, _)| &topic.partitions).map(|it| it.leader);
        let leaders: BTreeSet<i32> = leaders.filter(|leader| *leader >= 0).collect();
        let answers = join_all(leaders.into_iter().map(|leader| self.ask(leader, &question))).await;
        let empty = |(topic, deletion): &(Arc<Topic>, Deletion)| Loss {
            is_upper_bound: deletion.is_upper_bound(),
            unknown_partitions: topic.partitions.len(),
            ..Loss::default()
        };
        let (mut losses, mut counted): (Vec<_>, _) =
            (changes.iter().map(empty).collect(), BTreeSet::new());
        for (at, partition, part) in answers.into_iter().flatten().flatten() {
            // During an election, two brokers may answer for one partition.
            let Some(loss) = losses.get_mut(at).filter(|_| counted.insert((at, partition))) else {
                continue;
            };
            loss.unknown_partitions = loss.unknown_partitions.saturating_sub(1);
            loss.offsets += part.offsets;
            loss.all_offsets += part.all_offsets;
            loss.bytes += part.bytes;
            loss.first_ms = loss.first_ms.into_iter().chain(part.first_ms).min();
            loss.last_ms = loss.last_ms.max(part.last_ms);
            if part.has_open_transaction {
                loss.undo_limits = vec![OPEN_TRANSACTION.to_owned()];
            }
        }
        losses
    }

    /// Whether restore points have the records of a topic.
    pub(crate) fn is_stored(&self, topic: &Topic) -> bool {
        let config = self.options.settings.topic(&topic.configs);
        self.options.restore_points.is_some() && config.tiered && !config.tier_copy_disabled
    }

    pub(crate) fn undo_until_ms(&self, deleted_ms: i64) -> i64 {
        let period = undo_period(self.options.settings.get(&TIER_TRASH_RETENTION));
        deleted_ms.saturating_add(i64::try_from(period.as_millis()).unwrap_or(i64::MAX))
    }

    /// The command that brings back the records which `topic`, called `label`, had at `at_ms`.
    pub(crate) fn clone_command(&self, topic: &Topic, label: &str, at_ms: i64) -> String {
        let (topology, mut name) =
            (self.options.metadata.topology(), format!("{}-recovered", topic.name));
        if topology.topic_by_name(&topic.tenant, &name).is_some() {
            name = format!("{name}-{at_ms}");
        }
        format!("strandline topic clone {label} {name} --at {at_ms}")
    }

    async fn ask(&self, broker: i32, question: &Question) -> Option<Answer> {
        if broker == self.options.metadata.broker_id() {
            return Some(self.measure_led(question).await);
        }
        PREVIEWS.call(self.options.link.as_ref(), broker, question, RESPONSE_TIMEOUT).await.ok()
    }

    async fn measure_led(&self, question: &Question) -> Answer {
        let PreviewOptions { partitions, tier, clock, metadata, .. } = &self.options;
        let (deadline, now_ms) = (Instant::now() + MEASURE_TIMEOUT, clock.unix_millis());
        // A topic that was just created may not have its partitions yet.
        let _ = timeout_at(deadline, partitions.applied(metadata.topology().index)).await;
        let mut measurements = Vec::new();
        for (at, &(topic_id, deletion)) in question.iter().enumerate() {
            let led = partitions.of_topic(&Uuid(topic_id)).into_iter();
            let led = led.filter(|it| it.leader_epoch().is_some() && !lacks_store(metadata, it));
            measurements.extend(led.map(|partition| {
                async move {
                    let loss = timeout_at(
                        deadline,
                        measure(&partition, tier.as_deref(), deletion, now_ms),
                    );
                    Some((at, partition.topic_partition().partition, loss.await.ok()?.ok()?))
                }
                .boxed()
            }));
        }
        let measured: Vec<_> =
            stream::iter(measurements).buffer_unordered(CONCURRENT_PARTITIONS).collect().await;
        measured.into_iter().flatten().collect()
    }
}

/// What the undo of a topic may lack, for the users of `tenant`.
fn undo_limit(undo: &Undo, topic: &Topic, loss: &Loss, tenant: &str) -> Option<String> {
    let is_confirmed = match undo {
        Undo::Point(point) => point.incomplete.iter().all(|(tp, _)| tp.topic_id != topic.id),
        Undo::Expected => loss.unknown_partitions == 0,
        Undo::BeyondShare { until_ms } => {
            return Some(format!(
                "It may lack the records of the last hour: no restore point is made for it, because \
                 your share of those is used up until {}.",
                date(*until_ms)
            ));
        }
        Undo::Unconfirmed => false,
    };
    // The health report of a tenant does not show the state of the store.
    let advice = if tenant.is_empty() { "see `strandline status`" } else { "ask the operator" };
    (!is_confirmed).then(|| format!("{UNCONFIRMED}; {advice}."))
}
