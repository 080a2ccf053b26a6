//! The clients that push metrics, and their last values (KIP-714).

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prost::Message as _;
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::Clock;
use strandline_protocol::compression::{Codec, CompressionError, decompress};
use strandline_protocol::messages::{GetTelemetrySubscriptionsResponse, PushTelemetryRequest};
use strandline_protocol::{ErrorCode, Uuid};
use strandline_resources::random_id;
use strandline_settings::Settings;
use strandline_settings::broker_settings::TELEMETRY_MAX_BYTES;
use strandline_settings::own_settings::TELEMETRY_SERIES_MAX;

use crate::open_metrics::{escaped, identifier};
use crate::otlp::{KeyValue, MetricsData, ResourceMetrics, unix_nanos};
use crate::series::{Series, all_series};
use crate::subscription::{Subscription, Subscriptions};

/// Clients that are remembered. Further ones are answered, and their metrics dropped.
const CLIENTS_MAX: usize = 16_384;

/// A client is forgotten after three intervals of silence, or this long if that is more.
const RETENTION_MIN: Duration = Duration::from_secs(60);

/// A tenant has at most all series divided by this.
const TENANT_SHARE: usize = 4;

/// Characters of a client id that patterns and labels see.
const CLIENT_ID_MAX: usize = 256;

/// The best one first, with the numbers of record batches.
const CODECS: [i8; 4] = [4, 3, 1, 2];

/// Who sends a request.
#[derive(Debug, Clone)]
pub struct ClientIdentity {
    pub tenant: String,
    pub client_id: String,
    pub software_name: String,
    pub software_version: String,
    pub address: SocketAddr,
}

#[derive(Debug)]
pub struct ClientMetrics {
    clock: Arc<dyn Clock>,
    bytes_max: i32,
    series_max: usize,
    /// Decoded metrics can take fifty times their bytes: one push at a time.
    decoding: Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// By tenant and instance id.
    clients: HashMap<(String, Uuid), Instance>,
    series: usize,
    dropped: u64,
    swept: Duration,
}

#[derive(Debug)]
struct Instance {
    client_id: String,
    subscription: Subscription,
    /// Its last request that was accepted, and whether that was a push.
    last: Option<(Duration, bool)>,
    has_ended: bool,
    series: Vec<Series>,
    pushed_unix_millis: i64,
}

impl State {
    /// Forgets silent clients, at most once a second.
    fn sweep(&mut self, now: Duration) {
        if now < self.swept + Duration::from_secs(1) {
            return;
        }
        self.clients.retain(|_, client| {
            let retention = RETENTION_MIN.max(3 * client.subscription.interval);
            client.last.is_some_and(|(at, _)| now < at + retention)
        });
        self.series = self.clients.values().map(|client| client.series.len()).sum();
        self.swept = now;
    }

    /// The client, unless there are too many. One whose subscription has changed may ask at once.
    fn client(
        &mut self,
        who: &ClientIdentity,
        id: Uuid,
        subscription: &Subscription,
    ) -> Option<&mut Instance> {
        let key = (who.tenant.clone(), id);
        if self.clients.len() >= CLIENTS_MAX && !self.clients.contains_key(&key) {
            return None;
        }
        let client = self.clients.entry(key).or_insert_with(|| Instance {
            client_id: who.short_id(),
            subscription: subscription.clone(),
            last: None,
            has_ended: false,
            series: Vec::new(),
            pushed_unix_millis: 0,
        });
        if client.subscription != *subscription {
            (client.subscription, client.last) = (subscription.clone(), None);
        }
        Some(client)
    }
}

impl ClientIdentity {
    fn short_id(&self) -> String {
        self.client_id.chars().take(CLIENT_ID_MAX).collect()
    }

    fn subscription(&self, id: Uuid, all: &Subscriptions) -> Subscription {
        let (name, version) = (self.software_name.clone(), self.software_version.clone());
        let (ip, port) = (self.address.ip().to_string(), self.address.port().to_string());
        Subscription::of(all, &[id.to_string(), self.short_id(), name, version, ip, port])
    }
}

impl Instance {
    /// Clients measure the interval with clocks of their own: half of it is enough.
    fn is_early(&self, now: Duration) -> bool {
        self.last.is_some_and(|(at, _)| now < at + self.subscription.interval / 2)
    }

    fn labels(&self, (tenant, id): &(String, Uuid)) -> Vec<(&'static str, String)> {
        let labels =
            [("client_id", self.client_id.clone()), ("client_instance_id", id.to_string())];
        labels.into_iter().chain((!tenant.is_empty()).then(|| ("tenant", tenant.clone()))).collect()
    }
}

impl ClientMetrics {
    pub fn new(settings: &Settings, clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            bytes_max: settings.get(&TELEMETRY_MAX_BYTES),
            series_max: usize::try_from(settings.get(&TELEMETRY_SERIES_MAX)).unwrap_or_default(),
            decoding: Mutex::default(),
            state: Mutex::default(),
        }
    }

    /// GetTelemetrySubscriptions. A client without an id gets one.
    pub fn subscribe(
        &self,
        who: &ClientIdentity,
        id: Uuid,
        all: &Subscriptions,
    ) -> GetTelemetrySubscriptionsResponse {
        let id = if id == Uuid::default() { random_id() } else { id };
        let (subscription, now) = (who.subscription(id, all), self.clock.monotonic());
        let mut state = self.state.lock();
        state.sweep(now);
        // Nothing is kept of a client that is asked for nothing.
        if !subscription.metrics.is_empty()
            && let Some(client) = state.client(who, id, &subscription)
        {
            if client.is_early(now) {
                let error_code = ErrorCode::ThrottlingQuotaExceeded.code();
                return GetTelemetrySubscriptionsResponse { error_code, ..Default::default() };
            }
            client.last = Some((now, false));
        }
        GetTelemetrySubscriptionsResponse {
            client_instance_id: id,
            subscription_id: subscription.id(),
            accepted_compression_types: CODECS.into(),
            push_interval_ms: i32::try_from(subscription.interval.as_millis()).unwrap_or(i32::MAX),
            telemetry_max_bytes: self.bytes_max,
            // `/metrics` shows totals.
            delta_temporality: false,
            requested_metrics: subscription.metrics.into_iter().map(Into::into).collect(),
            ..Default::default()
        }
    }

    /// PushTelemetry. Blocks while it decodes.
    ///
    /// # Errors
    /// Kafka's code for the client.
    pub fn push(
        &self,
        who: &ClientIdentity,
        request: &PushTelemetryRequest,
        all: &Subscriptions,
    ) -> Result<(), ErrorCode> {
        let id = request.client_instance_id;
        if id == Uuid::default() {
            return Err(ErrorCode::InvalidRequest);
        }
        let (subscription, now) = (who.subscription(id, all), self.clock.monotonic());
        if request.subscription_id != subscription.id() {
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        let mut state = self.state.lock();
        state.sweep(now);
        if let Some(client) = state.client(who, id, &subscription) {
            if client.has_ended {
                return Err(ErrorCode::InvalidRequest);
            }
            // The first push comes at a random time.
            if !request.terminating
                && client.is_early(now)
                && matches!(client.last, Some((_, true)))
            {
                return Err(ErrorCode::ThrottlingQuotaExceeded);
            }
            (client.last, client.has_ended) = (Some((now, true)), request.terminating);
        }
        drop(state);
        let _decoding = self.decoding.lock();
        let data = self.decode(request)?;
        let mut state = self.state.lock();
        let State { clients, series: total, dropped, .. } = &mut *state;
        let others =
            clients.iter().filter(|((tenant, other), _)| *tenant == who.tenant && *other != id);
        let share = match who.tenant.is_empty() {
            true => usize::MAX,
            false => (self.series_max / TENANT_SHARE)
                .saturating_sub(others.map(|(_, other)| other.series.len()).sum()),
        };
        let client = clients.get_mut(&(who.tenant.clone(), id));
        *total -= client.as_ref().map_or(0, |client| client.series.len());
        let room =
            if client.is_some() { share.min(self.series_max.saturating_sub(*total)) } else { 0 };
        let mut kept = Vec::new();
        for series in all_series(&data) {
            match series {
                Some(series) if !subscription.asks_for(&series.name) => {}
                Some(series) if kept.len() < room => kept.push(series),
                _ => *dropped += 1,
            }
        }
        *total += kept.len();
        if let Some(client) = client {
            (client.series, client.pushed_unix_millis) = (kept, self.clock.unix_millis());
        }
        Ok(())
    }

    fn decode(&self, request: &PushTelemetryRequest) -> Result<MetricsData, ErrorCode> {
        let codec =
            u8::try_from(request.compression_type).ok().and_then(|id| Codec::from_id(id).ok());
        let codec = codec.ok_or(ErrorCode::UnsupportedCompressionType)?;
        let limit = usize::try_from(self.bytes_max).unwrap_or_default();
        let bytes = decompress(codec, &request.metrics, limit).map_err(|error| match error {
            CompressionError::TooLarge { .. } => ErrorCode::TelemetryTooLarge,
            _ => ErrorCode::InvalidRecord,
        })?;
        MetricsData::decode(&*bytes).map_err(|_| ErrorCode::InvalidRecord)
    }

    /// For the collector: one resource for each client, with the names that it has used.
    pub(crate) fn resources(&self) -> Vec<ResourceMetrics> {
        let mut state = self.state.lock();
        state.sweep(self.clock.monotonic());
        let clients = state.clients.iter().filter(|(_, client)| !client.series.is_empty());
        let resource = |(key, client): (_, &Instance)| {
            // Prometheus tells resources apart only by these attributes. Clients choose their ids,
            // so the namespace keeps one tenant from writing into the series of another.
            let (tenant, id): &(String, Uuid) = key;
            let service = [
                ("service.name", "kafka-client".to_owned()),
                ("service.instance.id", id.to_string()),
            ];
            let namespace = (!tenant.is_empty()).then(|| ("service.namespace", tenant.clone()));
            let labels = client.labels(key).into_iter().chain(service).chain(namespace);
            let time = unix_nanos(client.pushed_unix_millis);
            let metrics = client.series.iter().map(|series| series.to_metric(time)).collect();
            ResourceMetrics::new(
                labels.map(|(key, value)| KeyValue::new(key, value)).collect(),
                metrics,
            )
        };
        clients.map(resource).collect()
    }
}

impl MetricsSource for ClientMetrics {
    #[expect(clippy::cast_precision_loss, reason = "metrics are floats")]
    fn read(&self, samples: &mut Vec<Sample>) {
        let state = self.state.lock();
        samples.push(Sample::plain("telemetry_series", state.series as f64));
        samples.push(Sample::plain("telemetry_dropped_series", state.dropped as f64));
    }

    fn write_foreign(&self, text: &mut String) {
        let mut state = self.state.lock();
        state.sweep(self.clock.monotonic());
        // Names that differ only in their punctuation become one: a series must not be there twice.
        let mut families: BTreeMap<String, BTreeMap<String, f64>> = BTreeMap::new();
        for (key, client) in &state.clients {
            let own = client.labels(key);
            for series in client.series.iter().filter(|series| series.value.is_finite()) {
                let pushed = series.attributes.iter().map(|(key, value)| (identifier(key), value));
                let labels: BTreeMap<_, _> = pushed
                    .chain(own.iter().map(|(key, value)| ((*key).to_owned(), value)))
                    .collect();
                let labels: Vec<_> = labels
                    .iter()
                    .map(|(key, value)| format!("{key}=\"{}\"", escaped(value)))
                    .collect();
                let name = identifier(series.name.trim_start_matches("org.apache.kafka."));
                families.entry(name).or_default().insert(labels.join(","), series.value);
            }
        }
        drop(state);
        for (name, values) in families {
            let _ = writeln!(text, "# TYPE kafka_client_{name} unknown");
            for (labels, value) in values {
                let _ = writeln!(text, "kafka_client_{name}{{{labels}}} {value}");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::clock::SystemClock;
    use strandline_settings::Profile;

    use super::*;

    #[test]
    fn series_are_bounded_and_stay_text() {
        let metrics = ClientMetrics::new(
            &Settings::defaults(Profile::Server),
            Arc::new(SystemClock::default()),
        );
        let metrics = ClientMetrics { series_max: 2, ..metrics };
        let who = ClientIdentity {
            tenant: String::new(),
            client_id: "a\"\nb".to_owned(),
            software_name: "java".to_owned(),
            software_version: "1".to_owned(),
            address: ([127, 0, 0, 1], 1).into(),
        };
        let subscription = |pattern: &str, metrics: &str| {
            Arc::new(
                [("match", pattern), ("metrics", metrics)]
                    .map(|(k, v)| (k.to_owned(), v.to_owned()))
                    .into(),
            )
        };
        let all = vec![
            subscription("client_software_name=j.*", "x."),
            subscription("client_software_name=j", "*"),
        ];
        let id = Uuid([7; 16]);
        let told = metrics.subscribe(&who, id, &all);
        assert_eq!(told.requested_metrics, ["x."]);
        let series = |name: &str| {
            let attributes = [("client.id".to_owned(), "forged".to_owned())].into();
            Series { name: name.to_owned(), attributes, value: 1.5, counted_since: None }
                .to_metric(0)
        };
        let pushed =
            ResourceMetrics::new(Vec::new(), ["y", "x.a b", "x.c", "x.d"].map(series).into());
        let request = PushTelemetryRequest {
            client_instance_id: id,
            subscription_id: told.subscription_id,
            metrics: MetricsData { resource_metrics: vec![pushed] }.encode_to_vec().into(),
            ..Default::default()
        };
        assert_eq!(metrics.push(&who, &request, &all), Ok(()));
        assert_eq!(metrics.push(&who, &request, &all), Err(ErrorCode::ThrottlingQuotaExceeded));
        let mut text = String::new();
        metrics.write_foreign(&mut text);
        let line = format!(
            "kafka_client_x_a_b{{client_id=\"a\\\"\\nb\",client_instance_id=\"{id}\"}} 1.5"
        );
        assert_eq!((text.lines().count(), text.lines().nth(1)), (4, Some(&*line)));
        assert_eq!(metrics.state.lock().dropped, 1);
    }
}
