//! The job that applies changes of the metadata to this broker.

use std::sync::Arc;
use std::time::Duration;

use strandline_log::LogError;
use strandline_replica::{Applier, Partitions};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use tokio_util::sync::CancellationToken;

const JOB: JobSpec = JobSpec {
    attempt_timeout: Duration::from_secs(120),
    ..JobSpec::new("apply_metadata", "New topics and leaders do not take effect on the broker.")
};

/// After an error of the journal.
const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(crate) fn start(applier: Applier, partitions: Arc<Partitions>, supervisor: &Supervisor) {
    let applying = run(applier, partitions, supervisor.job(JOB), supervisor.stopping(JOB.phase));
    // A change that has begun ends before the journal is closed.
    supervisor.spawn_graceful(JOB.name, JOB.phase, applying);
}

async fn run(mut applier: Applier, partitions: Arc<Partitions>, job: Job, stop: CancellationToken) {
    let mut changes = applier.changes();
    loop {
        let applying = spawn_blocking(move || (applier.apply(), applier));
        // After a panic, the process stops.
        let Ok((result, same)) = job.watch(applying).await else { return };
        applier = same;
        match result {
            Ok(()) => job.succeeded(),
            Err(LogError::Stopped) => return,
            Err(error) => {
                tracing::error!(%error, "cannot apply a metadata change");
                job.failed(error);
            }
        }
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            () = partitions.elected() => {}
            () = tokio::time::sleep(RETRY_DELAY), if job.is_failing() => {}
            () = stop.cancelled() => return,
        }
    }
}
