//! `strandline tier cost`: what the object store costs by topic and month.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use strandline_admin::tier_cost::{GIGABYTE, REPLICATION_STORE};
use strandline_admin_api::Code;
use strandline_admin_api::types::{
    Footprint, GetFootprint, GetPrices, GetZoneSavings, JobCost, LimitedProducer, ListCosts,
    ListJobCosts, ListTopicTraffic, ListZoneCosts, Prices, StoredKind, TopicCost, TopicTraffic,
    ZoneCost, ZoneSaving, ZoneSavings,
};

use super::admin::AdminPort;
use super::arguments::DataFormat;
use super::output::{note, table};

/// A smaller amount in a month is not worth the latency of the store.
const SAVING_MIN: f64 = 1.0;

const NAMES_MAX: usize = 10;

pub(super) async fn run(
    admin: &AdminPort,
    format: DataFormat,
    retention: Option<Duration>,
) -> Result<()> {
    let retention_ms = retention.map(|time| i64::try_from(time.as_millis())).transpose()?;
    let retention_ms = retention_ms.map(i64::unsigned_abs);
    let mut costs = admin.all(ListCosts { retention_ms, ..Default::default() }).await?;
    let mut footprint = match admin.call(GetFootprint {}).await {
        // A read-only replica has no topics of its own, and does not list the store.
        Err(problem) if problem.code == Code::NoStore => {
            let uncounted = vec!["this broker does not own the store".to_owned()];
            Footprint { items: Vec::new(), uncounted }
        }
        footprint => footprint?,
    };
    let prices = admin.call(GetPrices {}).await?;
    let price = prices.storage;
    let segments = footprint.items.iter().filter(|item| item.kind == StoredKind::Segments);
    let (stored, needed): (u64, u64) =
        (segments.map(|item| item.bytes).sum(), costs.iter().map(|topic| topic.bytes).sum());
    if !footprint.items.is_empty() && stored < needed {
        note("The store has less than its topics need: run `strandline tier verify`.");
    }
    costs.extend(beside_topics(&costs, &footprint, price));
    match admin.all(ListJobCosts::default()).await {
        Ok(jobs) => {
            let rows = counted_requests(&jobs, &costs);
            costs.extend(rows);
        }
        // A broker may not respond.
        Err(problem) => footprint.uncounted.push(format!("requests are only estimated: {problem}")),
    }
    let mut columns = vec!["TOPIC", "GB", "GB-PER-MONTH", "STORAGE", "REQUESTS", "TOTAL"];
    columns.extend(retention.map(|_| "TOTAL-WITH-RETENTION"));
    let (mut rows, mut all) = (Vec::new(), [0.0; 4]);
    for cost in &costs {
        let total = cost.storage + cost.requests;
        let changed =
            retention.map(|_| cost.storage_with_retention.unwrap_or(cost.storage) + cost.requests);
        let sums = [cost.storage, cost.requests, total, changed.unwrap_or(0.0)];
        all.iter_mut().zip(sums).for_each(|(all, sum)| *all += sum);
        let mut row = vec![
            json!(cost.topic),
            rounded(cost.bytes as f64 / GIGABYTE),
            rounded(cost.bytes_per_month as f64 / GIGABYTE),
            rounded(cost.storage),
            rounded(cost.requests),
            rounded(total),
        ];
        row.extend(changed.map(rounded));
        rows.push(row);
    }
    table(format, &columns, &rows)?;
    if let DataFormat::Text = format {
        let [storage, requests, total, changed] = all;
        let other = retention
            .map_or_else(String::new, |_| format!("; {changed:.2} with the other retention"));
        note(format!(
            "in total: {total:.2} a month, {storage:.2} for storage and {requests:.2} for requests{other}"
        ));
        let saved = costs.iter().filter_map(|topic| topic.saved_bytes).sum::<u64>();
        if saved > 0 {
            let gigabytes = saved as f64 / GIGABYTE;
            let (gigabytes, amount) = (rounded(gigabytes), gigabytes * price);
            note(format!("compression saves {gigabytes} GB, or {amount:.2} a month"));
        }
        note_zones(admin).await;
        note_prices(&prices);
    }
    footprint.uncounted.iter().for_each(|reason| note(format!("The bill is higher: {reason}")));
    note_left_out(admin, &costs).await;
    Ok(())
}

async fn note_left_out(admin: &AdminPort, costs: &[TopicCost]) {
    let topics = match admin.all(ListTopicTraffic::default()).await {
        Ok(traffic) => left_out(&traffic, costs),
        Err(problem) => Some(format!("which ones is unknown: {problem}")),
    };
    if let Some(topics) = topics {
        note(format!(
            "The estimate leaves out topics that have no segment in the store yet: {topics}. A \
             tiered topic uploads one when it is full (segment.bytes), or after tier.seal.max.age."
        ));
    }
}

/// Names the busiest topics that are written to, but have no segment by which to measure their rate.
fn left_out(traffic: &[TopicTraffic], costs: &[TopicCost]) -> Option<String> {
    let measured: BTreeSet<_> =
        costs.iter().filter(|cost| cost.objects > 0).map(|cost| &cost.topic).collect();
    let mut topics: Vec<_> = traffic
        .iter()
        .filter(|topic| topic.in_bytes > 0 && !measured.contains(&topic.topic))
        .collect();
    topics.sort_by_key(|topic| std::cmp::Reverse(topic.in_bytes));
    let mut names: Vec<_> =
        topics.iter().take(NAMES_MAX).map(|topic| topic.topic.clone()).collect();
    if topics.len() > NAMES_MAX {
        names.push(format!("and {} more", topics.len() - NAMES_MAX));
    }
    (!names.is_empty()).then(|| names.join(", "))
}

/// The rows for the requests that brokers have counted, as far as the `estimated` rows lack them.
fn counted_requests(jobs: &[JobCost], estimated: &[TopicCost]) -> Vec<TopicCost> {
    let sum = |is_replication: bool| -> f64 {
        let chosen = jobs.iter().filter(|job| (job.job == REPLICATION_STORE) == is_replication);
        chosen.map(|job| job.requests).sum()
    };
    let other = sum(false) - estimated.iter().map(|row| row.requests).sum::<f64>();
    [("(other-requests)", other), ("(replication-store)", sum(true))]
        .into_iter()
        .filter(|(_, requests)| *requests > 0.0)
        .map(|(name, requests)| TopicCost { topic: name.into(), requests, ..Default::default() })
        .collect()
}

fn note_prices(Prices { storage, put, get, transfer }: &Prices) {
    let transfer = transfer.map(|price| format!(", transfer {price} per GB")).unwrap_or_default();
    note(format!(
        "prices in US dollars, unless tier.price.* has others: storage {storage} per GB and month, put {put} and get {get} per \
         1,000 requests{transfer}"
    ));
}

async fn note_zones(admin: &AdminPort) {
    // It is only a note, so a broker that does not respond does not fail the command.
    let mut zones = admin.all(ListZoneCosts::default()).await.unwrap_or_default();
    // The total has these requests already.
    zones.retain(|kind| kind.traffic != REPLICATION_STORE);
    if let Some(cost) = zones.iter().map(|traffic| traffic.cost).reduce(|sum, one| sum + one) {
        note(format!("traffic between zones adds {cost:.2} a month; see --zones"));
    }
}

/// `strandline tier cost --by-job`
pub(super) async fn by_job(admin: &AdminPort, format: DataFormat) -> Result<()> {
    let jobs = admin.all(ListJobCosts::default()).await?;
    let row =
        |of: &JobCost| vec![json!(of.job), json!(of.puts), json!(of.gets), rounded(of.requests)];
    let rows: Vec<_> = jobs.iter().map(row).collect();
    table(format, &["JOB", "PUTS-PER-MONTH", "GETS-PER-MONTH", "REQUESTS"], &rows)?;
    note_prices(&admin.call(GetPrices {}).await?);
    Ok(())
}

/// `strandline tier cost --zones`
pub(super) async fn zones(admin: &AdminPort, format: DataFormat, by_topic: bool) -> Result<()> {
    let kinds = admin.all(ListZoneCosts::default()).await?;
    if kinds.is_empty() {
        note("The brokers are not in several zones (broker.rack).");
    }
    if by_topic {
        savings(format, admin.call(GetZoneSavings {}).await?)?;
    } else {
        traffic(admin, format, &kinds).await?;
    }
    note_prices(&admin.call(GetPrices {}).await?);
    Ok(())
}

async fn traffic(admin: &AdminPort, format: DataFormat, kinds: &[ZoneCost]) -> Result<()> {
    let row = |kind: &ZoneCost| {
        vec![
            json!(kind.traffic),
            rounded(kind.bytes as f64 / GIGABYTE),
            json!(kind.estimated),
            rounded(kind.cost),
        ]
    };
    let rows: Vec<_> = kinds.iter().map(row).collect();
    table(format, &["TRAFFIC", "GB-PER-MONTH", "ESTIMATED", "COST"], &rows)?;
    note(
        "Each running broker has counted since its start, and its replication since the last change \
         of a replication.path. Brokers that are down are left out.",
    );
    if format == DataFormat::Text && !kinds.is_empty() {
        note(format!("in total: {:.2} a month\n", kinds.iter().map(|kind| kind.cost).sum::<f64>()));
        match admin.call(GetZoneSavings {}).await {
            Ok(estimate) => savings(format, estimate)?,
            Err(problem) => note(format!("The savings by topic are unknown: {problem}")),
        }
    }
    Ok(())
}

fn savings(format: DataFormat, ZoneSavings { topics, total }: ZoneSavings) -> Result<()> {
    let total = total_row(&topics, total);
    let mut columns = vec!["TOPIC", "GB-PER-MONTH", "DIRECT", "STORE", "SAVING", "ADVICE"];
    let is_json = format == DataFormat::Json;
    if is_json {
        columns.push("PRODUCERS");
    } else {
        let lines = producer_lines(&topics, &total);
        if !lines.is_empty() {
            note("These producers cannot keep their rate with replication.path=store:");
            note(lines.join("\n") + "\n");
        }
        note("Replication by topic and month, with each replication.path:");
    }
    let row = |topic: &ZoneSaving| {
        let mut row = vec![
            json!(topic.topic),
            rounded(topic.bytes as f64 / GIGABYTE),
            rounded(topic.direct),
            rounded(topic.store),
            rounded(topic.direct - topic.store),
            json!(advice(topic)),
        ];
        row.extend(is_json.then(|| json!(topic.limited_producers)));
        row
    };
    let rows: Vec<_> = topics.iter().chain([&total]).map(row).collect();
    table(format, &columns, &rows)?;
    note(
        "These are estimates for a steady load at the average rate so far, with tier.price.*. Topics \
         share objects, so (all) is not their sum. Traffic of brokers that are down, or have no \
         broker.rack, is left out. A producer that waits for each record before it sends the next \
         is not recognized, and must not use the store.",
    );
    Ok(())
}

/// The total counts as switched once the topics that remain direct cost too little to save anything.
fn total_row(topics: &[ZoneSaving], total: ZoneSaving) -> ZoneSaving {
    let switched = topics.iter().filter(|topic| topic.uses_store).map(|topic| topic.direct);
    let remaining = switched.reduce(|sum, one| sum + one).map(|sum| total.direct - sum);
    let uses_store = total.uses_store || remaining.is_some_and(|cost| cost < SAVING_MIN);
    ZoneSaving { topic: "(all)".to_owned(), uses_store, ..total }
}

/// Names the producers that the advice is to change, each with its topic. The advice for the total
/// concerns all topics, also those that would save nothing alone.
fn producer_lines(topics: &[ZoneSaving], total: &ZoneSaving) -> Vec<String> {
    let mut lines = Vec::new();
    let mut named = Vec::<&LimitedProducer>::new();
    let is_concerned =
        |topic: &&ZoneSaving| needs_other_producers(topic) || needs_other_producers(total);
    for topic in topics.iter().chain([total]).filter(is_concerned) {
        for producer in &topic.limited_producers {
            if !named.contains(&producer) {
                named.push(producer);
                lines.push(format!("  {}: {producer}", topic.topic));
            }
        }
    }
    lines
}

fn needs_other_producers(topic: &ZoneSaving) -> bool {
    let saving = topic.direct - topic.store;
    let is_worth_it = if topic.uses_store { saving > 0.0 } else { saving >= SAVING_MIN };
    is_worth_it && !topic.limited_producers.is_empty()
}

fn advice(topic: &ZoneSaving) -> &'static str {
    let saving = topic.direct - topic.store;
    match topic.uses_store {
        true if needs_other_producers(topic) => "change producers, or use direct",
        false if needs_other_producers(topic) => "change producers first, then use store",
        true if saving > 0.0 => "keep store",
        false if saving >= SAVING_MIN => "store would save",
        true if saving <= -SAVING_MIN => "use direct: requests cost more",
        false if saving <= -SAVING_MIN => "keep direct: requests cost more",
        true => "use direct: too little traffic",
        false => "keep direct: too little traffic",
    }
}

/// The rows that, together with `topics`, add up to the whole store. Their names have parentheses,
/// which no topic has. `price` is that of the standard class, at which the topics are priced.
fn beside_topics(topics: &[TopicCost], footprint: &Footprint, price: f64) -> Vec<TopicCost> {
    let named = |name: &str| TopicCost { topic: format!("({name})"), ..TopicCost::default() };
    let standard = |bytes: u64| bytes as f64 / GIGABYTE * price;
    let mut rows = Vec::new();
    for items in footprint.items.chunk_by(|one, other| one.kind == other.kind) {
        let bytes: u64 = items.iter().map(|item| item.bytes).sum();
        let (name, bytes) = match items[0].kind {
            StoredKind::Segments => (
                "other-segments",
                bytes.saturating_sub(topics.iter().map(|topic| topic.bytes).sum()),
            ),
            kind => (kind.word(), bytes),
        };
        let requests = items.iter().map(|item| item.requests).sum();
        rows.push(TopicCost { bytes, storage: standard(bytes), requests, ..named(name) });
    }
    let classed = footprint.items.iter().filter(|item| item.class.is_some());
    let saved =
        classed.map(|item| item.storage - standard(item.bytes)).reduce(|sum, one| sum + one);
    rows.extend(saved.map(|storage| TopicCost { storage, ..named("storage-classes") }));
    rows
}

/// Keeps four decimals for amounts below 1, and two otherwise.
fn rounded(number: f64) -> Value {
    let digits = if number.abs() < 1.0 { 10_000.0 } else { 100.0 };
    json!((number * digits).round() / digits)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saving(topic: &str, uses_store: bool, direct: f64, store: f64) -> ZoneSaving {
        ZoneSaving { topic: topic.to_owned(), uses_store, direct, store, ..ZoneSaving::default() }
    }

    #[test]
    fn written_topics_without_a_segment_are_named() {
        let traffic = [("idle", 0), ("new", 5), ("old", 9), ("busy", 7)].map(|(name, in_bytes)| {
            TopicTraffic { topic: name.to_owned(), in_bytes, ..TopicTraffic::default() }
        });
        let costs = [TopicCost { topic: "old".to_owned(), objects: 1, ..TopicCost::default() }];
        assert_eq!(left_out(&traffic, &costs).as_deref(), Some("busy, new"));
        assert_eq!(left_out(&traffic[..1], &costs), None);
    }

    #[test]
    fn the_total_advises_a_switch_only_while_something_is_left_to_save() {
        let advised = |uses_store, rest| {
            let topics =
                [saving("busy", uses_store, 286.0, 85.0), saving("rest", false, rest, rest)];
            advice(&total_row(&topics, saving("", false, 286.0 + rest, 85.2)))
        };
        assert_eq!(advised(true, 0.22), "keep store");
        assert_eq!(advised(true, 30.0), "store would save");
        assert_eq!(advised(false, 0.22), "store would save");
    }

    #[test]
    fn a_producer_that_only_the_total_depends_on_is_named_with_its_topic() {
        let limited =
            |saving| ZoneSaving { limited_producers: vec![LimitedProducer::default()], ..saving };
        let topics = [limited(saving("side", false, 32.0, 32.0))];
        let lines = producer_lines(&topics, &limited(saving("(all)", false, 497.0, 246.0)));
        assert!(lines.len() == 1 && lines[0].starts_with("  side: "), "{lines:?}");
        assert!(producer_lines(&topics, &limited(saving("(all)", false, 32.0, 32.0))).is_empty());
    }
}
