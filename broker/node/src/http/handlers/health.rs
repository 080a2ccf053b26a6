//! The health report.

use strandline_admin_api::Result;
use strandline_admin_api::types::{GetHealth, Health};
use strandline_health::{Freshness, Report, Viewer};

use crate::http::session::Session;
use crate::own_health::starting;

pub(super) async fn get(cx: &Session, _: GetHealth) -> Result<Health> {
    Ok(read(cx, freshness(cx)).await)
}

/// Only the operator can have all brokers asked.
pub(super) fn freshness(cx: &Session) -> Freshness {
    if cx.visitor.tenant().is_none() { Freshness::Now } else { Freshness::Recent }
}

/// What the visitor may see of the report.
pub(super) async fn read(cx: &Session, freshness: Freshness) -> Health {
    let report = match cx.joined() {
        Ok(joined) => joined.health.report(freshness).await,
        Err(waiting) => {
            let (broker, time_ms) = (cx.process.node_id, cx.process.clock.unix_millis());
            let mut finding = starting(broker).caused_by(waiting.detail);
            let uptime = cx.process.clock.monotonic().saturating_sub(cx.process.started);
            finding.since_ms = time_ms - i64::try_from(uptime.as_millis()).unwrap_or(0);
            Report { broker, time_ms, findings: vec![finding], ..Report::default() }.into()
        }
    };
    let (tenant, sees) = (cx.visitor.tenant().name(), &|topic: &str| cx.visitor.sees(topic));
    let is_inspecting = cx.visitor.is_inspecting();
    Viewer { tenant, sees, sees_all_topics: cx.sees_all_topics(), is_inspecting }.view(&report)
}
