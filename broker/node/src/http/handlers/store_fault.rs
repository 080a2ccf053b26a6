//! Faults of the object store on demand, for `strandline dev` only.

use std::time::Duration;

use futures::future::try_join_all;
use strandline_admin_api::types::InjectStoreFault;
use strandline_admin_api::{Code, Result};
use strandline_settings::Profile;
use strandline_tiering::store::InjectedFault;

use crate::http::session::Session;

const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

pub(super) async fn inject(cx: &Session, request: InjectStoreFault) -> Result<()> {
    if cx.process.settings.profile() != Profile::Dev {
        return Err(Code::NotFound.because("only the brokers of `strandline dev` have this route"));
    }
    let duration = Duration::from_millis(request.duration_ms);
    let delay = request.delay_ms.map(Duration::from_millis);
    if duration.max(delay.unwrap_or_default()) > DURATION_MAX {
        return Err(Code::Invalid.because("a fault and its delay can last one day at most"));
    }
    if request.broker != Some(cx.process.node_id) {
        let brokers = request.broker.map_or_else(|| cx.live_brokers(), |only| Ok(vec![only]))?;
        let request = &request;
        let on = |broker| async move {
            cx.on(broker).call(InjectStoreFault { broker: Some(broker), ..request.clone() }).await
        };
        return try_join_all(brokers.into_iter().map(on)).await.map(drop);
    }
    let replicas = &cx.serving()?.replicas;
    let fault = delay.map_or(InjectedFault::Unavailable, InjectedFault::Slow);
    replicas.tier.as_ref().ok_or_else(|| cx.no_store())?.inject_fault(fault, duration);
    if let Some(carriers) = replicas.replication.as_ref().and_then(|it| it.carriers()) {
        carriers.inject_fault(fault, duration);
    }
    Ok(())
}
