//! The figures of queues as metrics.

use std::fmt::Write as _;

use strandline_admin_api::types::QueueSummary;

/// Each metric, and its value for a queue if that is known.
type Metric = (&'static str, fn(&QueueSummary) -> Option<f64>);

pub(crate) const METRICS: [Metric; 8] = [
    ("queue_waiting", |it| Some(it.counts.waiting? as f64)),
    ("queue_in_flight", |it| Some(it.counts.in_flight as f64)),
    ("queue_delayed", |it| Some(it.counts.delayed as f64)),
    ("queue_dead", |it| Some(it.all_dead()? as f64)),
    ("queue_redeliveries", |it| Some(it.counts.redeliveries as f64)),
    ("queue_oldest_age_seconds", |it| Some(it.counts.oldest_age_ms? as f64 / 1e3)),
    ("queue_workers", |it| Some(it.workers as f64)),
    ("queue_paused", |it| Some(u8::from(it.is_paused).into())),
];

/// These queues in the OpenMetrics format, with the names that a broker's own metrics have.
pub fn metrics_text(queues: &[QueueSummary]) -> String {
    let mut text = String::new();
    for (name, value) in METRICS {
        let _ = writeln!(text, "# TYPE strandline_{name} gauge");
        for (queue, value) in queues.iter().filter_map(|it| Some((&it.queue, value(it)?))) {
            let label = queue.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
            let _ = writeln!(text, "strandline_{name}{{group=\"{label}\"}} {value}");
        }
    }
    text + "# EOF\n"
}
