//! Health checks for load balancers and orchestrators. They need no login, so they name no topics.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::extract::State;
use axum::http::StatusCode;
use strandline_admin::availability::catching_up;
use strandline_metadata::controller::replacements;
use strandline_metadata::{Metadata, NO_BROKER};

use crate::stages::Process;

type Verdict = Result<&'static str, (StatusCode, String)>;

/// The process runs. It also does while its disk hangs, which a restart would not change.
pub(super) async fn healthy(State(process): State<Arc<Process>>) -> String {
    let problem = process.disk_problem();
    problem.map_or_else(|| "ok\n".to_owned(), |problem| format!("ok, but {problem}\n"))
}

/// The broker serves clients.
pub(super) async fn ready(State(process): State<Arc<Process>>) -> Verdict {
    serving(&process).map(|_| "ready\n").map_err(unavailable)
}

/// The broker serves clients, and has caught up since its start, so that a rolling update can
/// continue. A replica that falls behind later does not take the broker out of service.
pub(super) async fn synced(State(process): State<Arc<Process>>) -> Verdict {
    let metadata = serving(&process).map_err(unavailable)?;
    if !process.has_synced.load(Ordering::Relaxed) {
        check_synced(metadata).await.map_err(unavailable)?;
        process.has_synced.store(true, Ordering::Relaxed);
    }
    Ok("synced\n")
}

fn unavailable(reason: String) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, reason)
}

pub(super) fn serving(process: &Process) -> Result<&Metadata, String> {
    if let Some(problem) = process.disk_problem() {
        return Err(problem + "\n");
    }
    let joined = process.stages.joined().ok().filter(|_| process.readiness.is_ready());
    let metadata = &joined.ok_or("starting\n")?.metadata;
    if metadata.controller_id() == NO_BROKER {
        let text = "there is no majority of the metadata voters: see strandline cluster status\n";
        return Err(text.to_owned());
    }
    if *metadata.refuses_clients().borrow() {
        let text = "other brokers have taken over, because this one is cut off or its disk is full or slow\n";
        return Err(text.to_owned());
    }
    Ok(metadata)
}

async fn check_synced(metadata: &Metadata) -> Result<(), String> {
    // A slow disk may never be current, and nothing waits for it.
    let own = metadata.broker_id();
    let is_current = metadata.topology().is_set_aside(own) || metadata.try_catch_up().await;
    let topology = metadata.topology();
    if !is_current || !topology.is_live(own, Some(metadata.incarnation())) {
        return Err("catching up with the metadata\n".to_owned());
    }
    if let Some(waiting) = replacements(&topology).iter().find(|it| it.successor == own) {
        let lost = waiting.lost;
        return Err(format!("waiting to replace broker {lost}: see strandline cluster status\n"));
    }
    if metadata.has_pending_vote() {
        return Err("waiting for a change of the metadata voters\n".to_owned());
    }
    match catching_up(&topology, own) {
        0 => Ok(()),
        count => Err(format!("catching up in {count} partitions\n")),
    }
}
