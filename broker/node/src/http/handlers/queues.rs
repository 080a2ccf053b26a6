//! Queues: the rights on their topics, and the brokers that a request has to reach.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_admin::configs::{self, Owner};
use strandline_admin::groups;
use strandline_admin_api::types::{
    AcknowledgeRecords, AcknowledgedRecords, CreateQueue, DeadLetter, DeleteQueue, GetQueue,
    ListDeadLetters, ListQueues, PauseQueue, Queue, QueueSummary, ReceiveRecords, ReceivedRecords,
    ResumeQueue, RetryRecord, ReturnDeadLetters, ReturnedDeadLetters, SkipRecord, SkippedRecord,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_client::Isolation;
use strandline_coordinator::share::{Repair, Repaired};
use strandline_metadata::{ProposeError, Topic, level};
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_queues::{DeadLetters, QueueView, Worker};
use strandline_security::{Operation, Resource};
use strandline_settings::group_settings::{GROUP_SHARE_ISOLATION_LEVEL, GROUP_SHARE_PAUSED};

use super::{failed, not_committed};
use crate::http::session::Session;

/// Before level 10, the metadata has no locks, so nothing can be shown or repaired.
fn check_level(cx: &Session) -> Result<()> {
    let (needed, level) = (level::QUEUES, cx.metadata()?.topology().level);
    (level >= needed)
        .then_some(())
        .ok_or_else(|| not_committed(&ProposeError::Level { needed, level }))
}

/// A queue as this broker knows it, which is enough for workers.
async fn find_known(cx: &Session, queue: &str) -> Result<QueueView> {
    check_level(cx)?;
    match QueueView::of(cx.metadata()?, cx.visitor.tenant().name(), queue) {
        Some(view) if !view.topics.is_empty() => Ok(view),
        _ => find(cx, queue).await,
    }
}

async fn find(cx: &Session, queue: &str) -> Result<QueueView> {
    check_level(cx)?;
    let view = QueueView::of(cx.current_metadata().await?, cx.visitor.tenant().name(), queue);
    view.ok_or_else(|| {
        Code::NotFound
            .because(format!("there is no queue `{queue}`; list them with `strandline queue list`"))
    })
}

fn require(cx: &Session, operation: Operation, topic: &str) -> Result<()> {
    let access = (operation, Resource::topic(topic));
    cx.visitor.may(access.0, access.1).then_some(()).ok_or_else(|| cx.visitor.refusal(access))
}

/// Leaves out the topics that the visitor may not know of.
fn visible(cx: &Session, mut view: QueueView) -> QueueView {
    view.topics.retain(|topic| cx.visitor.sees(&topic.name));
    view.dead_letter_topic.take_if(|topic| !cx.visitor.sees(&topic.name));
    view
}

pub(super) async fn list(cx: &Session, request: ListQueues) -> Result<Page<QueueSummary>> {
    cx.visitor.identity()?;
    if request.broker != Some(cx.process.node_id) {
        let of = |broker| ListQueues { broker: Some(broker), ..Default::default() };
        // While a group moves, two brokers can report it.
        let queues =
            cx.gather(request.broker, of).await?.into_iter().map(|it| (it.queue.clone(), it));
        return Ok(request.page(queues.collect::<BTreeMap<_, _>>().into_values(), |summary| {
            summary.queue.clone()
        }));
    }
    let metadata = cx.current_metadata().await?;
    let mut views = QueueView::coordinated(metadata, Some(cx.visitor.tenant().name()));
    views.retain(|view| cx.visitor.may(Operation::Describe, Resource::group(&view.name)));
    let views: Vec<_> = views.into_iter().map(|view| visible(cx, view)).collect();
    Ok(request.page(cx.serving()?.queues.summaries(&views).await, |summary| summary.queue.clone()))
}

pub(super) async fn get(cx: &Session, GetQueue { queue }: GetQueue) -> Result<Queue> {
    cx.visitor.identity()?;
    let mut described = cx.serving()?.queues.describe(&visible(cx, find(cx, &queue).await?)).await;
    if !cx.visitor.may(Operation::DescribeConfigs, Resource::group(&queue)) {
        described.configs.clear();
    }
    Ok(described)
}

pub(super) async fn create(cx: &Session, request: CreateQueue) -> Result<Queue> {
    check_level(cx)?;
    let (client, metadata) = (cx.kafka().await?, cx.current_metadata().await?);
    let place = (metadata, cx.visitor.tenant().name());
    strandline_queues::create(&client, place, &cx.process.settings, &request)
        .await
        .map_err(failed)?;
    get(cx, GetQueue { queue: request.queue }).await
}

pub(super) async fn delete(
    cx: &Session,
    DeleteQueue { queue, dry_run }: DeleteQueue,
) -> Result<()> {
    let (view, client) = (find(cx, &queue).await?, cx.kafka().await?);
    if cx.metadata()?.tables().has_group(&view.key) {
        let done = match dry_run {
            true => groups::check_delete(&client, &queue).await,
            false => groups::delete(&client, &queue).await,
        };
        done.map_err(failed)?;
    }
    let resets = view.configs.keys().map(|name| (name.clone(), None));
    configs::alter_humane(&client, Owner::Group(&queue), resets.collect::<Vec<_>>(), dry_run)
        .await
        .map_err(failed)
}

pub(super) async fn pause(cx: &Session, PauseQueue { queue }: PauseQueue) -> Result<()> {
    set_paused(cx, &queue, Some("true".to_owned())).await
}

pub(super) async fn resume(cx: &Session, ResumeQueue { queue }: ResumeQueue) -> Result<()> {
    set_paused(cx, &queue, None).await
}

async fn set_paused(cx: &Session, queue: &str, value: Option<String>) -> Result<()> {
    find(cx, queue).await?;
    let change = [(GROUP_SHARE_PAUSED.name.to_owned(), value)];
    configs::alter_humane(&cx.kafka().await?, Owner::Group(queue), change, false)
        .await
        .map_err(failed)
}

pub(super) async fn skip(cx: &Session, request: SkipRecord) -> Result<SkippedRecord> {
    let view = find(cx, &request.queue).await?;
    let (tp, leader) = locate(cx, &view, request.topic.as_deref(), request.partition)?;
    if leader != cx.process.node_id {
        return cx.on(leader).call(request).await;
    }
    check_deliverable(cx, &view, (tp, request.offset)).await?;
    let kind = if request.dry_run { Repair::CheckSkip } else { Repair::Skip };
    let is_in_flight = repair(cx, &view, (tp, request.offset), kind).await? == Repaired::AfterLock;
    Ok(SkippedRecord {
        is_in_flight,
        dead_letter_topic: view.dead_letter_name().map(str::to_owned),
    })
}

/// As a dead letter, a marker or an aborted record could be put back, and reach a worker.
async fn check_deliverable(
    cx: &Session,
    view: &QueueView,
    (tp, offset): (TopicPartition, i64),
) -> Result<()> {
    let isolation = match view.is_set(GROUP_SHARE_ISOLATION_LEVEL.name, "read_committed") {
        true => Isolation::ReadCommitted,
        false => Isolation::ReadUncommitted,
    };
    let topic = view.topics.iter().find(|it| it.id == tp.topic_id).map_or("", |it| &it.name);
    let client = cx.kafka().await?;
    let fetched =
        match client.fetch_with(topic, tp.partition, offset, Duration::ZERO, 1, isolation).await {
            Ok(fetched) if offset < fetched.high_watermark => fetched,
            Err(error) if error.is_retriable() => return Err(failed(error)),
            // A damaged record can be skipped, and the leader refuses an offset that is out of range.
            _ => return Ok(()),
        };
    let has_it = |batch: &RecordBatch| {
        (batch.header().base_offset..batch.header().end_offset()).contains(&offset)
    };
    let reason = match fetched.committed() {
        _ if offset >= fetched.end => "workers do not get it before an open transaction has ended",
        Ok(batches) if !batches.iter().any(has_it) => {
            "workers never get it, because it is a transaction's marker, aborted or compacted away"
        }
        _ => return Ok(()),
    };
    Err(Code::Conflict
        .because(format!("cannot skip offset {offset} of partition {}: {reason}", tp.partition)))
}

pub(super) async fn retry(cx: &Session, request: RetryRecord) -> Result<()> {
    let view = find(cx, &request.queue).await?;
    let (tp, leader) = locate(cx, &view, request.topic.as_deref(), request.partition)?;
    if leader != cx.process.node_id {
        return cx.on(leader).call(request).await;
    }
    repair(cx, &view, (tp, request.offset), Repair::Retry).await.map(drop)
}

/// A partition of a queue, and its leader.
fn locate(
    cx: &Session,
    view: &QueueView,
    topic: Option<&str>,
    partition: i32,
) -> Result<(TopicPartition, i32)> {
    let is_meant = |it: &&std::sync::Arc<Topic>| {
        topic.is_none_or(|name| *it.name == *name) && cx.visitor.sees(&it.name)
    };
    let topic = match view.topics.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [topic] => topic,
        [] => {
            return Err(
                Code::NotFound.because(format!("`{}` does not read such a topic", view.name))
            );
        }
        _ => {
            return Err(
                Code::Invalid.because(format!("`{}` reads several topics; name one", view.name))
            );
        }
    };
    require(cx, Operation::Read, &topic.name)?;
    let missing = || Code::NotFound.because(format!("{} has no partition {partition}", topic.name));
    match topic.partition(partition).ok_or_else(missing)?.leader {
        leader @ 0.. => Ok((TopicPartition { topic_id: topic.id, partition }, leader)),
        _ => Err(Code::Unavailable.because(format!("{}-{partition} has no leader", topic.name))),
    }
}

async fn repair(
    cx: &Session,
    view: &QueueView,
    at: (TopicPartition, i64),
    kind: Repair,
) -> Result<Repaired> {
    let verb = if kind == Repair::Retry { "retry" } else { "skip" };
    let what = format!("cannot {verb} offset {} of partition {}", at.1, at.0.partition);
    match cx.broker()?.repair_record(&view.key, at, kind).await {
        Ok(repaired) => {
            repaired.map_err(|error| Code::Conflict.because(format!("{what}: {error}")))
        }
        Err(ErrorCode::OffsetOutOfRange) => {
            Err(Code::NotFound.because(format!("{what}: there is no such record")))
        }
        Err(ErrorCode::GroupIdNotFound) => {
            Err(Code::Conflict.because(format!("{what}: no worker has read that partition yet")))
        }
        Err(code) => Err(Code::Unavailable.because(format!("{what}: {}", code.message()))),
    }
}

/// The progress of putting back is the broker's own, so the visitor needs no rights on that.
async fn open_dead_letters<'a>(cx: &'a Session, view: &'a QueueView) -> Result<DeadLetters<'a>> {
    let none = || Code::Conflict.because(format!("`{}` has no dead-letter topic", view.name));
    require(cx, Operation::Read, view.dead_letter_name().ok_or_else(none)?)?;
    DeadLetters::open(cx.kafka_within(&view.tenant).await?, view, cx.process.clock.unix_millis())
        .map_err(failed)
}

pub(super) async fn dead_letters(
    cx: &Session,
    request: ListDeadLetters,
) -> Result<Page<DeadLetter>> {
    let view = find(cx, &request.queue).await?;
    let letters = open_dead_letters(cx, &view).await?;
    letters.list(request.after.as_deref(), request.limit.0).await.map_err(failed)
}

pub(super) async fn return_dead_letters(
    cx: &Session,
    request: ReturnDeadLetters,
) -> Result<ReturnedDeadLetters> {
    let view = find(cx, &request.queue).await?;
    view.topics.iter().try_for_each(|topic| require(cx, Operation::Write, &topic.name))?;
    let mut returned =
        open_dead_letters(cx, &view).await?.put_back(&request).await.map_err(failed)?;
    returned.other_groups = view.other_readers(cx.metadata()?);
    returned
        .other_groups
        .retain(|group| cx.visitor.may(Operation::Describe, Resource::group(group)));
    Ok(returned)
}

pub(super) async fn receive(cx: &Session, request: ReceiveRecords) -> Result<ReceivedRecords> {
    let view = find_known(cx, &request.queue).await?;
    let worker = Worker { client: &cx.kafka().await?, metadata: cx.metadata()?, queue: &view };
    worker.receive(&request).await.map_err(failed)
}

pub(super) async fn acknowledge(
    cx: &Session,
    request: AcknowledgeRecords,
) -> Result<AcknowledgedRecords> {
    let view = find_known(cx, &request.queue).await?;
    let worker = Worker { client: &cx.kafka().await?, metadata: cx.metadata()?, queue: &view };
    worker.acknowledge(&request).await.map_err(failed)
}
