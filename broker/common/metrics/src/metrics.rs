//! Counters and histograms of the request path.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

use super::declared::find;
use super::histogram::Histogram;
use super::meter::{Measure, Meter, Meters};
use super::samples::{MetricsSource, Scraped, Sources, Values};
use super::snapshot::{Reading, Snapshot};
use super::tenants::{TenantMetrics, Tenants};
use super::zones::ZoneTraffic;

type Labels = [(&'static str, String); 1];
type HistogramFamily = Family<Labels, Histogram, fn() -> Histogram>;

const PREFIX: &str = "strandline";

/// Kafka's API keys are below this number (KIP-1071 reached 94).
const API_KEYS_MAX: usize = 128;

/// Number of series per topic.
const TOPIC_SERIES: usize = 4;

/// Share of the series for topics; the rest is for APIs, pools and others.
const TOPIC_SHARE: usize = 2;

/// Maximum number of tenants with their own series. It is independent of the series limit, because
/// tenants may be billed by these metrics.
const TENANTS_MAX: usize = 10_000;

/// Label value for topics and tenants beyond the limit.
pub(super) const OTHERS: &str = "_other";

/// Bounds of the latency histogram in seconds. Only ten, because each API has one.
const LATENCY_BOUNDS_SECONDS: [f64; 10] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 1.0, 5.0];

/// Bounds of the time of a group commit in seconds: about 100 microseconds on NVMe.
const GROUP_BOUNDS_SECONDS: [f64; 10] =
    [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.25, 1.0];

/// Bounds of the size of a group commit in bytes: from one block to the largest batch.
const GROUP_BOUNDS_BYTES: [f64; 6] =
    [4096.0, 16384.0, 65536.0, 262_144.0, 1_048_576.0, 4_194_304.0];

/// Metrics of one API.
#[derive(Debug, Clone)]
pub struct ApiMetrics {
    name: &'static str,
    latency: Histogram,
    errors: Counter,
}

impl ApiMetrics {
    /// Counts a completed request.
    pub fn observe(&self, duration: Duration) {
        self.latency.observe(duration.as_secs_f64());
    }

    /// The number of requests, and their mean time.
    fn mean(&self) -> (u64, Duration) {
        let latency = self.latency.read();
        let mean = Duration::try_from_secs_f64(latency.sum / latency.count.max(1) as f64);
        (latency.count, mean.unwrap_or_default())
    }

    /// Counts a request that ended with a closed connection.
    pub fn error(&self) {
        self.errors.inc();
    }
}

/// Metrics of one topic. Partitions keep a clone, so that counting is one addition.
#[derive(Debug, Clone, Default)]
pub struct TopicMetrics {
    in_bytes: Counter,
    in_records: Counter,
    out_bytes: Counter,
    out_records: Counter,
    /// The same four for this value and its clones alone. Topics beyond the limit of series share
    /// the others.
    own: Arc<[AtomicU64; TOPIC_SERIES]>,
    /// `None` for a topic without a tenant.
    tenant: Option<TenantMetrics>,
    meter: Option<Arc<dyn Meter>>,
}

/// The work on packed batches.
#[derive(Debug, Default, Clone)]
pub struct Packing {
    pub packed_batches: Counter,
    pub saved_bytes: Counter,
    pub unpacked_batches: Counter,
}

impl Packing {
    /// Counts a packed batch that was appended.
    pub fn appended(&self, original: &[u8], packed: &[u8]) {
        self.packed_batches.inc();
        self.saved_bytes.inc_by((original.len() - packed.len()) as u64);
    }

    fn registered(registry: &mut Registry) -> Self {
        let packing = Self::default();
        for (name, counter) in packing.counters() {
            registry.register(name, help(name), counter.clone());
        }
        packing
    }

    fn counters(&self) -> [(&'static str, &Counter); 3] {
        [
            ("packed_batches", &self.packed_batches),
            ("packing_saved_bytes", &self.saved_bytes),
            ("unpacked_batches", &self.unpacked_batches),
        ]
    }
}

impl TopicMetrics {
    fn counters(&self) -> [(&'static str, &Counter); TOPIC_SERIES] {
        [
            ("topic_in_bytes", &self.in_bytes),
            ("topic_in_records", &self.in_records),
            ("topic_out_bytes", &self.out_bytes),
            ("topic_out_records", &self.out_records),
        ]
    }

    /// The durable counters of a tenant's topic.
    pub fn meter(&self) -> Option<&Arc<dyn Meter>> {
        self.meter.as_ref()
    }

    /// The bytes and records that this value has counted as appended, and then as sent.
    pub fn own(&self) -> [u64; TOPIC_SERIES] {
        self.own.each_ref().map(|count| count.load(Ordering::Relaxed))
    }

    /// Counts an appended batch. It is metered only when it is acknowledged.
    pub fn appended(&self, bytes: u64, records: u64) {
        self.in_bytes.inc_by(bytes);
        self.in_records.inc_by(records);
        self.own[0].fetch_add(bytes, Ordering::Relaxed);
        self.own[1].fetch_add(records, Ordering::Relaxed);
        if let Some(tenant) = &self.tenant {
            tenant.in_bytes.inc_by(bytes);
        }
    }

    /// Counts batches sent to a consumer.
    pub fn sent(&self, bytes: u64, records: u64) {
        self.out_bytes.inc_by(bytes);
        self.out_records.inc_by(records);
        self.own[2].fetch_add(bytes, Ordering::Relaxed);
        self.own[3].fetch_add(records, Ordering::Relaxed);
        if let Some(tenant) = &self.tenant {
            tenant.out_bytes.inc_by(bytes);
        }
        if let Some(meter) = &self.meter {
            meter.add(Measure::OutBytes, bytes);
        }
    }
}

/// Metrics of the journal's group commits.
#[derive(Debug, Clone)]
pub struct JournalGroups {
    seconds: Histogram,
    bytes: Histogram,
    all: Counter,
    slow: Counter,
}

impl JournalGroups {
    fn new() -> Self {
        Self {
            seconds: Histogram::new(GROUP_BOUNDS_SECONDS),
            bytes: Histogram::new(GROUP_BOUNDS_BYTES),
            all: Counter::default(),
            slow: Counter::default(),
        }
    }

    /// Counts one group.
    pub fn written(&self, bytes: usize, took: Duration) {
        self.seconds.observe(took.as_secs_f64());
        self.bytes.observe(bytes as f64);
        self.all.inc();
        self.slow.inc_by(u64::from(took > Duration::from_millis(100)));
    }

    /// The number of groups, and of those that took more than 100 ms.
    #[must_use]
    pub fn slow_writes(&self) -> (u64, u64) {
        (self.all.get(), self.slow.get())
    }
}

/// The content of `/metrics`.
pub struct Metrics {
    registry: Registry,
    apis: Box<[OnceLock<ApiMetrics>]>,
    api_latency: HistogramFamily,
    api_errors: Family<Labels, Counter>,
    topics: Mutex<HashMap<String, TopicMetrics>>,
    topics_max: usize,
    /// They stay in the sum of all topics, because Prometheus takes a falling counter for a restart.
    deleted_topics: TopicMetrics,
    tenants: Arc<Tenants>,
    meters: OnceLock<Arc<dyn Meters>>,
    /// Connections accepted since start.
    pub connections_accepted: Counter,
    refused: Family<Labels, Counter>,
    /// The counters of `refused` by reason, because a family cannot be iterated.
    refused_by_reason: Mutex<BTreeMap<&'static str, Counter>>,
    /// Rebalances completed since start.
    pub group_rebalances: Counter,
    /// Records that share groups rejected or got too often.
    pub share_archived_records: Counter,
    /// Bytes that consumers got from partitions that this broker follows.
    pub follower_out_bytes: Counter,
    /// Partitions that fetches have checked for records.
    pub fetch_partitions: Counter,
    pub packing: Packing,
    pub zones: ZoneTraffic,
    pub journal_groups: JournalGroups,
    sources: Sources,
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

fn help(name: &str) -> &'static str {
    find(name).map_or("", |declared| declared.help)
}

/// The label of a topic.
pub fn topic_label<'a>(tenant: &str, name: &'a str) -> Cow<'a, str> {
    if tenant.is_empty() { name.into() } else { format!("{tenant}/{name}").into() }
}

fn latency_histogram() -> Histogram {
    Histogram::new(LATENCY_BOUNDS_SECONDS)
}

fn registered(registry: &mut Registry, name: &'static str) -> Counter {
    let counter = Counter::default();
    registry.register(name, help(name), counter.clone());
    counter
}

impl Metrics {
    /// Metrics with at most about `series_max` series.
    #[must_use]
    pub fn new(series_max: usize) -> Self {
        let mut registry = Registry::with_prefix(PREFIX);
        let api_latency = HistogramFamily::new_with_constructor(latency_histogram);
        let api_errors = Family::default();
        let refused = Family::default();
        let sources = Sources::default();
        let topics_max = series_max / TOPIC_SHARE / TOPIC_SERIES;
        let tenants = Tenants::new(TENANTS_MAX);
        sources.add(Box::new(Arc::clone(&tenants)));
        let zones = ZoneTraffic::default();
        sources.add(Box::new(zones.clone()));
        registry.register(
            "request_duration_seconds",
            help("request_duration_seconds"),
            api_latency.clone(),
        );
        registry.register("request_errors", help("request_errors"), api_errors.clone());
        let connections_accepted = registered(&mut registry, "connections_accepted");
        registry.register("connections_refused", help("connections_refused"), refused.clone());
        let share_archived_records = registered(&mut registry, "share_archived_records");
        let group_rebalances = registered(&mut registry, "group_rebalances");
        let follower_out_bytes = registered(&mut registry, "follower_out_bytes");
        let fetch_partitions = registered(&mut registry, "fetch_partitions");
        let packing = Packing::registered(&mut registry);
        let journal_groups = JournalGroups::new();
        for (name, histogram) in [
            ("journal_group_write_seconds", &journal_groups.seconds),
            ("journal_group_bytes", &journal_groups.bytes),
        ] {
            registry.register(name, help(name), histogram.clone());
        }
        Self {
            registry,
            apis: (0..API_KEYS_MAX).map(|_| OnceLock::new()).collect(),
            api_latency,
            api_errors,
            topics: Mutex::default(),
            topics_max,
            deleted_topics: TopicMetrics::default(),
            tenants,
            meters: OnceLock::new(),
            connections_accepted,
            refused,
            refused_by_reason: Mutex::default(),
            group_rebalances,
            share_archived_records,
            follower_out_bytes,
            fetch_partitions,
            packing,
            zones,
            journal_groups,
            sources,
        }
    }

    /// The metrics of an API; `name` is the label of its series.
    ///
    /// # Panics
    /// If `api_key` is not one of Kafka's keys.
    pub fn api(&self, api_key: i16, name: &'static str) -> &ApiMetrics {
        let index = usize::try_from(api_key).expect("parsed API keys are not negative");
        self.apis[index].get_or_init(|| {
            let labels = [("api", name.to_owned())];
            ApiMetrics {
                name,
                latency: self.api_latency.get_or_create_owned(&labels),
                errors: self.api_errors.get_or_create_owned(&labels),
            }
        })
    }

    /// Meters the tenants and topics whose metrics are requested from now on. Only the first call
    /// has an effect.
    pub fn set_meters(&self, meters: Arc<dyn Meters>) {
        let _ = self.meters.set(meters);
    }

    fn meter(&self, tenant: &str, topic: &str) -> Option<Arc<dyn Meter>> {
        self.meters.get().filter(|_| !tenant.is_empty())?.meter(tenant, topic)
    }

    /// The counters of a tenant. Frequent callers must keep them.
    pub fn tenant(&self, name: &str) -> TenantMetrics {
        TenantMetrics { meter: self.meter(name, ""), ..self.tenants.get(name) }
    }

    /// The metrics of a topic; `tenant` is empty if it has none. Frequent callers must keep them.
    pub fn topic(&self, tenant: &str, name: &str) -> TopicMetrics {
        let (meter, own) = (self.meter(tenant, name), Arc::default());
        TopicMetrics { meter, own, ..self.topic_series(tenant, name) }
    }

    fn topic_series(&self, tenant: &str, name: &str) -> TopicMetrics {
        let name = &*topic_label(tenant, name);
        let tenant = (!tenant.is_empty()).then(|| self.tenants.get(tenant));
        let mut topics = self.topics.lock();
        let has_own = topics.len() < self.topics_max || topics.contains_key(name);
        let label = if has_own { name } else { OTHERS };
        TopicMetrics { tenant, ..topics.entry(label.to_owned()).or_default().clone() }
    }

    /// Drops the series of a deleted topic.
    pub fn forget_topic(&self, tenant: &str, name: &str) {
        let mut topics = self.topics.lock();
        let Some(topic) = topics.remove(&*topic_label(tenant, name)) else { return };
        for ((_, all), (_, own)) in self.deleted_topics.counters().iter().zip(topic.counters()) {
            all.inc_by(own.get());
        }
    }

    /// Counts a refused or closed connection. `reason` is from a fixed set of words.
    pub fn connection_refused(&self, reason: &'static str) {
        let create = || self.refused.get_or_create_owned(&[("reason", reason.to_owned())]);
        self.refused_by_reason.lock().entry(reason).or_insert_with(create).inc();
    }

    /// Adds a source that is read at every scrape.
    pub fn add_source(&self, source: Box<dyn MetricsSource>) {
        self.sources.add(source);
    }

    /// Connections refused since the start.
    pub fn refused(&self) -> u64 {
        self.refused_by_reason.lock().values().map(Counter::get).sum()
    }

    /// The APIs with the highest mean time: name, requests, mean time.
    pub fn slowest(&self, count: usize) -> Vec<(&'static str, u64, Duration)> {
        let mut apis: Vec<_> = self
            .apis
            .iter()
            .filter_map(OnceLock::get)
            .map(|api| (api.name, api.mean()))
            .filter(|(_, (requests, _))| *requests > 0)
            .map(|(name, (requests, mean))| (name, requests, mean))
            .collect();
        apis.sort_by_key(|(_, _, mean)| std::cmp::Reverse(*mean));
        apis.truncate(count);
        apis
    }

    /// The current value of a metric, summed over its labels; for `status` and tests.
    #[must_use]
    pub fn read(&self, name: &str) -> f64 {
        self.find(name).unwrap_or(0.0)
    }

    /// The same; `None` if no source has the metric.
    pub fn find(&self, name: &str) -> Option<f64> {
        let values = self.sources.read();
        values.get(name).map(|values| values.values().sum())
    }

    /// The current values of all sources, by metric and label.
    pub fn values(&self) -> BTreeMap<&'static str, BTreeMap<String, f64>> {
        self.sources.read()
    }

    /// Bytes from producers and to consumers, of the topics that exist.
    pub fn traffic(&self) -> (u64, u64) {
        let topics = self.topics.lock();
        let sum = |of: fn(&TopicMetrics) -> u64| topics.values().map(of).sum();
        (sum(|topic| topic.in_bytes.get()), sum(|topic| topic.out_bytes.get()))
    }

    /// The current values of a metric by label, the largest first.
    pub fn by_label(&self, name: &str) -> Vec<(String, f64)> {
        let sources = self.sources.read();
        let values = sources.get(name).into_iter().flatten();
        let mut values: Vec<_> = values.map(|(label, value)| (label.clone(), *value)).collect();
        values.sort_by(|a, b| b.1.total_cmp(&a.1));
        values
    }

    /// All metrics in the OpenMetrics format, also those of clients.
    #[must_use]
    pub fn encode(&self) -> String {
        let mut text = self.exposition(self.polled(false));
        self.sources.write_foreign(&mut text);
        text + "# EOF\n"
    }

    /// The same without the names of tenants, topics and groups, and without the metrics of clients.
    /// Each metric with such names has one series for all of them, so alerts still fire.
    #[must_use]
    pub fn encode_without_names(&self) -> String {
        let mut polled = self.polled(true);
        for (name, values) in &mut polled {
            if let Some(declared) = find(name).filter(|declared| declared.has_names()) {
                *values = [(OTHERS.to_owned(), declared.combined(values.values().copied()))].into();
            }
        }
        self.exposition(polled) + "# EOF\n"
    }

    fn exposition(&self, polled: Values) -> String {
        let mut scraped = Registry::with_prefix(PREFIX);
        scraped.register_collector(Box::new(Scraped(polled)));
        let mut text = String::with_capacity(64 * 1024);
        for registry in [&self.registry, &scraped] {
            encode_registry(&mut text, registry).expect("writing to a string cannot fail");
        }
        text
    }

    /// The values of the sources and of the topics.
    fn polled(&self, with_deleted_topics: bool) -> Values {
        let mut values = self.sources.read();
        let topics = self.topics.lock();
        let existing = topics.iter().map(|(label, topic)| (label.as_str(), topic));
        for (label, topic) in
            existing.chain(with_deleted_topics.then_some(("", &self.deleted_topics)))
        {
            for (name, counter) in topic.counters() {
                values.entry(name).or_default().insert(label.to_owned(), counter.get() as f64);
            }
        }
        values
    }

    /// The current values of the broker's own metrics, without those that clients have pushed.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        let mut all = Snapshot::default();
        let count = |counter: &Counter| Reading::Number(counter.get() as f64);
        let distribution = |histogram: &Histogram| Reading::Histogram(histogram.read());
        for api in self.apis.iter().filter_map(OnceLock::get) {
            all.add("request_duration_seconds", api.name, distribution(&api.latency));
            all.add("request_errors", api.name, count(&api.errors));
        }
        for (reason, refused) in &*self.refused_by_reason.lock() {
            all.add("connections_refused", reason, count(refused));
        }
        all.add("connections_accepted", "", count(&self.connections_accepted));
        all.add("share_archived_records", "", count(&self.share_archived_records));
        all.add("follower_out_bytes", "", count(&self.follower_out_bytes));
        all.add("fetch_partitions", "", count(&self.fetch_partitions));
        for (name, counter) in self.packing.counters() {
            all.add(name, "", count(counter));
        }
        all.add("group_rebalances", "", count(&self.group_rebalances));
        all.add("journal_group_write_seconds", "", distribution(&self.journal_groups.seconds));
        all.add("journal_group_bytes", "", distribution(&self.journal_groups.bytes));
        for (name, values) in self.polled(false) {
            for (label, value) in values {
                all.add(name, &label, Reading::Number(value));
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::super::samples::Sample;
    use super::*;

    #[derive(Debug)]
    struct Fixed;

    #[test]
    fn snapshot_has_every_metric_of_the_exposition() {
        let metrics = Metrics::new(1000);
        metrics.add_source(Box::new(Fixed));
        metrics.topic("tenant", "t").appended(10, 2);
        metrics.api(0, "Produce").observe(Duration::from_millis(2));
        metrics.connection_refused("limit");
        let text = metrics.encode();
        let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE strandline_"));
        let mut exposed: Vec<_> = types.filter_map(|line| line.split(' ').next()).collect();
        let mut read: Vec<_> =
            metrics.snapshot().iter().map(|(declared, _)| declared.name).collect();
        exposed.sort_unstable();
        read.sort_unstable();
        assert_eq!(read, exposed);
    }

    impl MetricsSource for Fixed {
        fn read(&self, samples: &mut Vec<Sample>) {
            samples.push(Sample::plain("connections", 3.0));
            samples.push(Sample::labelled("memory_used_bytes", "requests", 5.0));
            samples.push(Sample::labelled("memory_used_bytes", "responses", 7.0));
        }
    }

    #[test]
    fn exposition_shows_counters_histograms_and_sources() {
        let metrics = Metrics::new(2_000);
        metrics.api(0, "Produce").observe(Duration::from_millis(2));
        metrics.topic("", "orders").appended(100, 3);
        metrics.topic("acme", "orders").appended(7, 1);
        metrics.topic("acme", "orders").sent(5, 1);
        metrics.tenant("acme").requests.inc();
        metrics.journal_groups.written(65_536, Duration::from_micros(120));
        metrics.add_source(Box::new(Fixed));
        let text = metrics.encode();
        for line in [
            "strandline_topic_in_bytes_total{topic=\"orders\"} 100",
            "strandline_topic_in_records_total{topic=\"orders\"} 3",
            "strandline_topic_in_bytes_total{topic=\"acme/orders\"} 7",
            "strandline_tenant_in_bytes_total{tenant=\"acme\"} 7",
            "strandline_tenant_out_bytes_total{tenant=\"acme\"} 5",
            "strandline_tenant_requests_total{tenant=\"acme\"} 1",
            "strandline_request_duration_seconds_count{api=\"Produce\"} 1",
            "strandline_request_duration_seconds_bucket{le=\"0.0025\",api=\"Produce\"} 1",
            "strandline_journal_group_write_seconds_bucket{le=\"0.00025\"} 1",
            "strandline_journal_group_bytes_bucket{le=\"65536.0\"} 1",
            "strandline_connections 3.0",
            "strandline_memory_used_bytes{pool=\"responses\"} 7.0",
        ] {
            assert!(text.contains(line), "{line} is missing in:\n{text}");
        }
        assert!((metrics.read("memory_used_bytes") - 12.0).abs() < f64::EPSILON);
    }

    #[derive(Debug)]
    struct Named;

    impl MetricsSource for Named {
        fn read(&self, samples: &mut Vec<Sample>) {
            for name in ["group_lag", "table_lag_seconds", "tenant_limit_used_ratio"] {
                samples.push(Sample::labelled(name, "secret-1", 0.5));
                samples.push(Sample::labelled(name, "secret-2", 0.25));
            }
        }

        fn write_foreign(&self, text: &mut String) {
            text.push_str("kafka_client_sent{topic=\"secret\"} 1\n");
        }
    }

    #[test]
    fn without_names_each_metric_has_one_value_for_all_of_them() {
        let metrics = Metrics::new(2_000);
        metrics.add_source(Box::new(Named));
        metrics.add_source(Box::new(Fixed));
        metrics.topic("secret", "a").appended(7, 1);
        metrics.topic("", "secret").appended(3, 1);
        metrics.forget_topic("", "secret");
        let text = metrics.encode_without_names();
        assert!(!text.contains("secret") && text.ends_with("# EOF\n"), "{text}");
        for line in [
            "strandline_topic_in_bytes_total{topic=\"_other\"} 10.0",
            "strandline_tenant_in_bytes_total{tenant=\"_other\"} 7.0",
            "strandline_group_lag{group=\"_other\"} 0.75",
            "strandline_table_lag_seconds{topic=\"_other\"} 0.5",
            "strandline_tenant_limit_used_ratio{tenant=\"_other\"} 0.5",
            "strandline_memory_used_bytes{pool=\"responses\"} 7.0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in:\n{text}");
        }
    }

    #[test]
    fn topics_beyond_the_limit_share_series_and_a_deleted_one_leaves() {
        let metrics = Metrics::new(2_000);
        for i in 0..250 + 50 {
            metrics.topic("", &format!("t{i}")).appended(1, 1);
        }
        let text = metrics.encode();
        assert!(text.contains("strandline_topic_in_bytes_total{topic=\"_other\"} 50"), "{text}");
        assert!(text.lines().count() < 2_000);
        metrics.forget_topic("", "t1");
        assert!(!metrics.encode().contains("topic=\"t1\""));
    }
}
