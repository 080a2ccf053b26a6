//! The object store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_admin::tier_cost::{self, Bound, REPLICATION_STORE};
use strandline_admin_api::types::{
    AdoptStore, CancelOperation, CancelTierMove, Footprint, GetFootprint, GetPrices, JobCost,
    ListCosts, ListJobCosts, ListObjects, ListOperations, ListZoneCosts, MoveTier, ObjectUse,
    Operation, OperationKind, Outcome, Prices, Progress, StoredCost, StoredKind, StoredObject,
    TopicCost, ZoneCost,
};
use strandline_admin_api::{Code, Page, Paged as _, Problem, Result};
use strandline_backup::{TierMove, TierMoveError};
use strandline_metrics::topic_label;
use strandline_replica::ZoneUsage;
use strandline_replica::tier::{ObjectCursor, StoredTopic, TierInventory};
use strandline_settings::own_settings::{
    TIER_PRICE_GET, TIER_PRICE_PUT, TIER_PRICE_STORAGE, TIER_PRICE_TRANSFER,
};
use strandline_tiering::footprint::{Amount, Kind};
use strandline_tiering::transfer::Copied;
use strandline_tiering::{ErrorKind, TierError};

use crate::http::session::Session;
use crate::stages::StoreServices;
use strandline_operations::{Entry, Start, Work};

/// Time between two updates of the progress of a move.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

pub(super) fn unavailable(error: TierError) -> Problem {
    Code::Unavailable.because(error.explain())
}

/// The objects of the topics that the visitor may see.
fn inventory(cx: &Session) -> Result<TierInventory> {
    let visitor = cx.visitor.clone();
    Ok(cx.inventory()?.showing(move |topic| visitor.sees_topic(topic)))
}

pub(super) async fn objects(cx: &Session, request: ListObjects) -> Result<Page<StoredObject>> {
    let (inventory, ListObjects { topic, missing, after, limit }) = (inventory(cx)?, request);
    let invalid = || Code::Invalid.because("`after` is not the `next` of a page");
    let after = after.map(|text| ObjectCursor::parse(&text).ok_or_else(invalid)).transpose()?;
    let listed = inventory.objects(topic.as_deref(), missing, after, limit.0).await;
    let (objects, next) = listed.map_err(unavailable)?;
    let objects = objects.into_iter().map(|of| StoredObject {
        tenant: Some(of.topic.tenant.to_string()).filter(|tenant| !tenant.is_empty()),
        topic: of.topic.name.to_string(),
        partition: of.partition,
        used_as: ObjectUse::from_word(of.object.used_as.label()).unwrap_or_default(),
        start: of.object.start_offset,
        end: of.object.end_offset,
        bytes: of.object.bytes,
        key: of.object.key,
    });
    Ok(Page { items: objects.collect(), next: next.map(|cursor| cursor.to_string()) })
}

pub(super) async fn prices(cx: &Session, _: GetPrices) -> Result<Prices> {
    let settings = &cx.process.settings;
    Ok(Prices {
        storage: settings.get(&TIER_PRICE_STORAGE),
        put: settings.get(&TIER_PRICE_PUT),
        get: settings.get(&TIER_PRICE_GET),
        transfer: Some(settings.get(&TIER_PRICE_TRANSFER)),
    })
}

pub(super) async fn costs(cx: &Session, request: ListCosts) -> Result<Page<TopicCost>> {
    let (inventory, prices) = (inventory(cx)?, prices(cx, GetPrices {}).await?);
    let topics =
        inventory.stored_topics(cx.process.clock.unix_millis()).await.map_err(unavailable)?;
    let topology = cx.metadata()?.topology();
    let costs = topics.into_iter().map(|of| {
        let StoredTopic {
            tenant,
            name,
            objects,
            bytes,
            saved_bytes,
            objects_per_month,
            bytes_per_month,
        } = of;
        let bound = topology.topic_by_name(&tenant, &name).and_then(|topic| {
            let config = cx.process.settings.topic(&topic.configs);
            let all =
                |bytes: u64| Bound::Bytes(bytes.saturating_mul(topic.partitions.len() as u64));
            if config.cleanup_delete {
                config.retention_bytes.map(all)
            } else {
                Some(Bound::Compaction)
            }
        });
        let topic = topic_label(&tenant, &name).into_owned();
        let usage = TopicCost {
            topic,
            objects,
            bytes,
            saved_bytes: Some(saved_bytes),
            objects_per_month,
            bytes_per_month,
            ..Default::default()
        };
        tier_cost::priced(usage, &prices, request.retention_ms.map(Duration::from_millis), bound)
    });
    Ok(request.page(costs, |of| of.topic.clone()))
}

pub(super) async fn job_costs(cx: &Session, request: ListJobCosts) -> Result<Page<JobCost>> {
    let (inventory, prices) = (cx.inventory()?, prices(cx, GetPrices {}).await?);
    let costs = if request.broker == Some(cx.process.node_id) {
        let jobs = inventory.job_requests().into_iter();
        let rates = jobs.map(|of| (of.job.label(), of.puts_per_second, of.gets_per_second));
        let costs = rates.map(|(job, puts, gets)| tier_cost::job_cost(job, puts, gets, &prices));
        costs.chain(replication_requests(cx, &prices)?).collect()
    } else {
        let of = |broker| ListJobCosts { broker: Some(broker), ..Default::default() };
        cx.gather(request.broker, of).await?
    };
    let mut sums = BTreeMap::<String, JobCost>::new();
    for JobCost { job, puts, gets, requests } in costs {
        let sum = sums.entry(job.clone()).or_insert_with(|| JobCost { job, ..JobCost::default() });
        (sum.puts, sum.gets, sum.requests) =
            (sum.puts + puts, sum.gets + gets, sum.requests + requests);
    }
    Ok(request.page(sums.into_values(), |of| of.job.clone()))
}

/// The requests of this broker to `replication.store.url`, if it has that setting.
fn replication_requests(cx: &Session, prices: &Prices) -> Result<Option<JobCost>> {
    let replication = cx.serving()?.replicas.replication.as_ref();
    Ok(replication.filter(|replication| replication.carriers().is_some()).map(|replication| {
        let ZoneUsage { time, puts, gets, .. } = replication.zone_usage();
        let seconds = time.as_secs_f64().max(1.0);
        tier_cost::job_cost(REPLICATION_STORE, puts as f64 / seconds, gets as f64 / seconds, prices)
    }))
}

fn zone_costs_here(cx: &Session, zones: usize, prices: &Prices) -> Result<Vec<ZoneCost>> {
    let process = &cx.process;
    let uptime = process.clock.monotonic().saturating_sub(process.started);
    let price = prices.transfer.unwrap_or_default();
    let cost = |kind, time| tier_cost::zone_cost(kind, time, zones, price);
    let mut costs = Vec::from(process.metrics.zones.of_clients().map(|kind| cost(kind, uptime)));
    if let Some(replication) = &cx.serving()?.replicas.replication {
        let ZoneUsage { time, bytes, .. } = replication.zone_usage();
        costs.push(cost(("replication", bytes, true), time));
    }
    if let Some(JobCost { job, requests, .. }) = replication_requests(cx, prices)? {
        costs.push(ZoneCost { traffic: job, bytes: 0, estimated: false, cost: requests });
    }
    Ok(costs)
}

pub(super) async fn zone_costs(cx: &Session, request: ListZoneCosts) -> Result<Page<ZoneCost>> {
    let (process, topology) = (&cx.process, cx.metadata()?.topology());
    let zones: BTreeSet<_> = topology.brokers.keys().filter_map(|id| topology.rack(*id)).collect();
    let costs = if zones.len() < 2 {
        Vec::new()
    } else if request.broker == Some(process.node_id) {
        zone_costs_here(cx, zones.len(), &prices(cx, GetPrices {}).await?)?
    } else {
        let request_for = |broker| ListZoneCosts { broker: Some(broker), ..Default::default() };
        cx.gather(request.broker, request_for).await?
    };
    let mut sums = BTreeMap::<String, ZoneCost>::new();
    for one in costs {
        let sum = sums.entry(one.traffic.clone()).or_default();
        *sum = ZoneCost { bytes: sum.bytes + one.bytes, cost: sum.cost + one.cost, ..one };
    }
    Ok(request.page(sums.into_values(), |sum| sum.traffic.clone()))
}

pub(super) async fn footprint(cx: &Session, _: GetFootprint) -> Result<Footprint> {
    let (prices, by_class) = (prices(cx, GetPrices {}).await?, cx.process.settings.class_prices());
    let listed = cx.store()?.bucket.footprint(cx.process.clock.unix_millis()).await;
    let listed = listed.map_err(unavailable)?;
    let items = listed.amounts.into_iter().map(|((kind, class), amount)| {
        let kind = match kind {
            Kind::Segments => StoredKind::Segments,
            Kind::Tails => StoredKind::Tails,
            Kind::RestorePoints => StoredKind::RestorePoints,
            Kind::Other => StoredKind::Other,
            Kind::OldVersions => StoredKind::OldVersions,
            Kind::Uploads => StoredKind::Uploads,
        };
        let Amount { objects, bytes, recent_objects } = amount;
        let price = class.as_ref().and_then(|class| by_class.get(class)).unwrap_or(&prices.storage);
        let storage = bytes as f64 / tier_cost::GIGABYTE * price;
        let requests = tier_cost::backup_requests(kind, recent_objects, &prices);
        StoredCost { kind, class, objects, bytes, storage, requests }
    });
    Ok(Footprint { items: items.collect(), uncounted: listed.uncounted })
}

pub(super) async fn adopt(cx: &Session, _: AdoptStore) -> Result<()> {
    let (inventory, store) = (cx.inventory()?, cx.store().ok());
    let failed = |error| Code::Conflict.because(error);
    let mut was_restored = false;
    if let Some(StoreServices { lineage, .. }) = store {
        Box::pin(lineage.keep_own_history()).await.map_err(failed)?;
        was_restored = Box::pin(lineage.is_store_restored()).await;
    }
    inventory.adopt().await.map_err(|reason| Code::Conflict.because(reason))?;
    if let Some(StoreServices { lineage, .. }) = store {
        Box::pin(lineage.complete_adoption(was_restored)).await.map_err(failed)?;
    }
    Ok(())
}

pub(super) async fn start_move(cx: &Session, request: MoveTier) -> Result<Operation> {
    let start = Start::new(&request, OperationKind::Move, &request.url).continued("");
    let store = cx.store()?;
    cx.operate(start, |entry| moving(store, entry, request.url, false)).await
}

pub(super) fn moving(
    store: &StoreServices,
    entry: &Entry,
    url: String,
    is_continued: bool,
) -> Work {
    let parts = (store.tier_move.through(entry.metadata.clone()), entry.reporter.clone(), url);
    let (moving, reporter, url) = parts.clone();
    let work = Work::new(async move {
        if is_continued && !moving.has_begun(&url).await.map_err(|error| not_moved(error.into()))? {
            let text = "the move was cancelled, or had not begun when its broker stopped";
            return Err(Code::Conflict.because(text));
        }
        let copied = Copied::default();
        let mut running = Box::pin(moving.run(&url, &copied));
        loop {
            let moved = tokio::time::timeout(PROGRESS_INTERVAL, &mut running).await;
            let [objects, bytes] =
                [&copied.objects, &copied.bytes].map(|n| n.load(Ordering::Relaxed));
            reporter.progress(Progress::objects(objects, bytes));
            if let Ok(moved) = moved {
                return moved.map_err(not_moved);
            }
        }
    });
    let (moving, reporter, url) = parts;
    work.undone_by(async move {
        // A move to another store is not this operation's to cancel.
        if moving.is_moving_to(&url).await.map_err(|error| not_moved(error.into()))? {
            reporter.note(cancel(&moving).await?);
        }
        Ok(())
    })
}

pub(super) async fn cancel_move(cx: &Session, _: CancelTierMove) -> Result<Outcome> {
    let message = cancel(&cx.store()?.tier_move).await?;
    // A broker that does not respond stops copying at the next step of the move.
    for broker in cx.live_brokers()? {
        let (peer, list) =
            (cx.on(broker), ListOperations { broker: Some(broker), ..Default::default() });
        for operation in peer.all(list).await.unwrap_or_default() {
            if operation.kind == OperationKind::Move && operation.is_running() {
                drop(peer.call(CancelOperation { id: operation.id }).await);
            }
        }
    }
    Ok(Outcome { message })
}

async fn cancel(moving: &TierMove) -> Result<String> {
    Box::pin(moving.cancel()).await.map_err(not_moved)
}

fn not_moved(error: TierMoveError) -> Problem {
    let code = match &error {
        TierMoveError::Store(error) if error.kind() == ErrorKind::Retriable => Code::Unavailable,
        TierMoveError::Point(_) | TierMoveError::Stale(_) => Code::Unavailable,
        _ => Code::Conflict,
    };
    code.because(error.to_string().replace('\n', " "))
}
