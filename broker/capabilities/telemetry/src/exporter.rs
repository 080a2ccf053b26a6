//! Sends metrics and traces to a collector as OTLP over HTTP. A failed export is not retried:
//! metrics are cumulative, so the next export includes everything.

use std::sync::Arc;
use std::time::Duration;

use strandline_metrics::Metrics;
use strandline_protocol::clock::Clock;
use strandline_settings::Settings;
use strandline_settings::broker_settings::NODE_ID;
use strandline_settings::own_settings::{OTLP_INTERVAL, OTLP_SLOW_REQUEST};

use crate::collector::{Collector, Variables};
use crate::otlp::{
    KeyValue, MetricsData, Resource, ResourceMetrics, ResourceSpans, ScopeSpans, TracesData,
    unix_nanos,
};
use crate::{ClientMetrics, SlowRequests, broker_metrics};

#[derive(Debug)]
pub struct Exporter {
    metrics: Option<Collector>,
    traces: Option<Collector>,
    interval: Duration,
    node_id: i32,
    clock: Arc<dyn Clock>,
    pub slow_requests: SlowRequests,
}

impl Exporter {
    /// `None` without a collector.
    ///
    /// # Errors
    /// If a setting cannot be used.
    pub fn new(settings: &Settings, clock: Arc<dyn Clock>) -> Result<Option<Self>, String> {
        let environment = &|name: &str| std::env::var(name).ok();
        let metrics = Collector::new(settings, Variables { signal: "metrics", environment })?;
        let traces = Collector::new(settings, Variables { signal: "traces", environment })?;
        if metrics.is_none() && traces.is_none() {
            return Ok(None);
        }
        Ok(Some(Self {
            metrics,
            traces,
            interval: settings.get(&OTLP_INTERVAL),
            node_id: settings.get(&NODE_ID),
            slow_requests: SlowRequests::new(settings.get(&OTLP_SLOW_REQUEST), Arc::clone(&clock)),
            clock,
        }))
    }

    /// Never ends.
    pub async fn run(&self, cluster_id: String, own: &Metrics, clients: &ClientMetrics) {
        let attributes = vec![
            KeyValue::new("service.name", "strandline"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.namespace", cluster_id),
            KeyValue::new("service.instance.id", self.node_id),
        ];
        let started = unix_nanos(self.clock.unix_millis());
        let (mut metrics_fail, mut traces_fail) = (false, false);
        loop {
            tokio::time::sleep(self.interval).await;
            if let Some(collector) = &self.metrics {
                let period = started..unix_nanos(self.clock.unix_millis());
                let metrics = broker_metrics::to_otlp(&own.snapshot(), &period);
                let mut resource_metrics = clients.resources();
                resource_metrics.push(ResourceMetrics::new(attributes.clone(), metrics));
                let sent = collector.send(MetricsData { resource_metrics }).await;
                log_change("metrics", &sent, &mut metrics_fail);
            }
            let spans = self.slow_requests.take();
            if let Some(collector) = self.traces.as_ref().filter(|_| !spans.is_empty()) {
                let resource = Some(Resource { attributes: attributes.clone() });
                let resource_spans =
                    vec![ResourceSpans { resource, scope_spans: vec![ScopeSpans { spans }] }];
                let sent = collector.send(TracesData { resource_spans }).await;
                log_change("traces", &sent, &mut traces_fail);
            }
        }
    }
}

fn log_change(signal: &str, sent: &Result<(), String>, is_failing: &mut bool) {
    match (sent, std::mem::replace(is_failing, sent.is_err())) {
        (Err(cause), false) => tracing::warn!(
            "cannot export {signal} to the collector, which must accept OTLP over HTTP, usually on \
             port 4318: {cause}"
        ),
        (Ok(()), true) => tracing::info!("the export of {signal} works again"),
        _ => {}
    }
}
