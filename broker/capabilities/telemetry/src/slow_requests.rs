//! Traces of requests that took long.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_resources::random_id;

use crate::otlp::{KeyValue, Span, unix_nanos};

/// Spans that wait for the next export. Later requests get none.
const SPANS_MAX: usize = 4096;

/// `SpanKind`.
const INTERNAL: i32 = 1;
const SERVER: i32 = 2;

/// The way of one request. Times are on the broker's monotonic clock.
#[derive(Debug)]
pub struct RequestTrace {
    pub api: &'static str,
    pub version: i16,
    pub client_id: Option<StrBytes>,
    pub peer: SocketAddr,
    pub received: Duration,
    /// How long the client has asked to wait.
    pub requested_wait: Duration,
    /// Name and end of each step so far.
    pub steps: Vec<(&'static str, Duration)>,
}

#[derive(Debug)]
pub struct SlowRequests {
    threshold: Duration,
    clock: Arc<dyn Clock>,
    spans: Mutex<Vec<Span>>,
}

impl SlowRequests {
    pub fn new(threshold: Duration, clock: Arc<dyn Clock>) -> Self {
        Self { threshold, clock, spans: Mutex::default() }
    }

    /// Keeps the trace of a request whose response was written now, if it was slow.
    pub fn finish(&self, mut trace: RequestTrace) {
        let now = self.clock.monotonic();
        if now.saturating_sub(trace.received) < self.threshold.saturating_add(trace.requested_wait)
        {
            return;
        }
        trace.steps.push(("write response", now));
        let (trace_id, end) = (random_id().0, unix_nanos(self.clock.unix_millis()));
        let unix = |at| {
            end.saturating_sub(u64::try_from(now.saturating_sub(at).as_nanos()).unwrap_or(u64::MAX))
        };
        let span = |name: &str, from, to| Span {
            trace_id: trace_id.into(),
            span_id: random_id().0[8..].into(),
            name: name.to_owned(),
            kind: INTERNAL,
            start_time_unix_nano: unix(from),
            end_time_unix_nano: unix(to),
            ..Span::default()
        };
        let client_id: String =
            trace.client_id.iter().flat_map(|id| id.chars()).take(256).collect();
        let attributes = vec![
            KeyValue::new("messaging.system", "kafka"),
            KeyValue::new("messaging.client.id", client_id),
            KeyValue::new("client.address", trace.peer.ip()),
            KeyValue::new("kafka.api.version", trace.version),
        ];
        let root = Span { kind: SERVER, attributes, ..span(trace.api, trace.received, now) };
        let mut spans = self.spans.lock();
        if spans.len() >= SPANS_MAX {
            return;
        }
        let mut from = trace.received;
        for (name, to) in trace.steps {
            spans.push(Span { parent_span_id: root.span_id.clone(), ..span(name, from, to) });
            from = to;
        }
        spans.push(root);
    }

    pub(crate) fn take(&self) -> Vec<Span> {
        std::mem::take(&mut self.spans.lock())
    }
}
