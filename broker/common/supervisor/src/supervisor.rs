//! Starts tasks, and stops them phase by phase.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{Job, JobSpec, JobStatus, spawn_owned};

/// When a task stops, in the order of a shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// When the broker stops accepting requests, such as the coordinators.
    Clients,
    /// After the last responses and the last uploads.
    Background,
    /// Just before the journal is closed.
    Replication,
}

/// The background work of one broker. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Supervisor(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    phases: [Tasks; 3],
    jobs: Mutex<Vec<Job>>,
}

/// The tasks of one phase.
#[derive(Debug, Default)]
struct Tasks {
    stopping: CancellationToken,
    /// How many are running under each name.
    running: watch::Sender<BTreeMap<&'static str, usize>>,
}

/// Counts a task as running until it is dropped.
struct Running(watch::Sender<BTreeMap<&'static str, usize>>, &'static str);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.send_modify(|running| *running.entry(self.1).or_default() -= 1);
    }
}

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

impl Supervisor {
    /// Runs `work` until it ends, or drops it when `phase` stops.
    pub fn spawn(
        &self,
        name: &'static str,
        phase: Phase,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let (stopping, work): (_, Task) = (self.stopping(phase), Box::pin(work));
        self.spawn_graceful(name, phase, async move {
            stopping.run_until_cancelled(work).await;
        });
    }

    /// Runs `work` that has to clean up. It must end by itself after [`Self::stopping`].
    pub fn spawn_graceful(
        &self,
        name: &'static str,
        phase: Phase,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        self.start(name, phase, Box::pin(work));
    }

    /// As [`Self::spawn`], for work that reports its attempts.
    pub fn spawn_job<F>(&self, spec: JobSpec, work: impl FnOnce(Job) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(spec.name, spec.phase, work(self.job(spec)));
    }

    /// Adds a job to [`Self::jobs`]. The caller starts its task.
    pub fn job(&self, spec: JobSpec) -> Job {
        let job = Job::new(spec);
        self.0.jobs.lock().push(job.clone());
        job
    }

    /// How all jobs are doing.
    pub fn jobs(&self) -> Vec<JobStatus> {
        self.0.jobs.lock().iter().map(Job::status).collect()
    }

    /// Is cancelled when `phase` begins to stop.
    pub fn stopping(&self, phase: Phase) -> CancellationToken {
        self.tasks(phase).stopping.clone()
    }

    /// Stops the tasks of `phase`. Logs and returns the names of those that have not ended after
    /// `timeout`.
    pub async fn stop(&self, phase: Phase, timeout: Duration) -> Vec<&'static str> {
        let tasks = self.tasks(phase);
        tasks.stopping.cancel();
        let mut running = tasks.running.subscribe();
        let ended = running.wait_for(|running| running.values().all(|count| *count == 0));
        drop(tokio::time::timeout(timeout, ended).await);
        let running = tasks.running.borrow();
        let hanging: Vec<_> =
            running.iter().filter(|(_, count)| **count > 0).map(|(name, _)| *name).collect();
        for job in &hanging {
            tracing::warn!(job, ?timeout, "a background job did not stop in time");
        }
        hanging
    }

    fn start(&self, name: &'static str, phase: Phase, task: Task) {
        let counts = self.tasks(phase).running.clone();
        counts.send_modify(|running| *running.entry(name).or_default() += 1);
        let running = Running(counts, name);
        spawn_owned(async move {
            task.await;
            drop(running);
        });
    }

    fn tasks(&self, phase: Phase) -> &Tasks {
        &self.0.phases[phase as usize]
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_phase_stops_only_its_tasks_and_names_those_that_hang() {
        let (supervisor, second) = (Supervisor::default(), Duration::from_secs(1));
        let (alive, has_ended) = watch::channel(());
        supervisor.spawn("later", Phase::Replication, async move {
            let _alive = alive;
            pending::<()>().await;
        });
        supervisor.spawn("dropped", Phase::Background, pending());
        supervisor.spawn_graceful("deaf", Phase::Background, pending());
        let stopping = supervisor.stopping(Phase::Background);
        supervisor.spawn_graceful("tidy", Phase::Background, async move {
            stopping.cancelled().await;
            tokio::time::sleep(second).await;
        });
        assert_eq!(supervisor.stop(Phase::Background, 2 * second).await, ["deaf"]);
        assert!(has_ended.has_changed().is_ok());
        assert!(supervisor.stop(Phase::Replication, second).await.is_empty());
        assert!(has_ended.has_changed().is_err());
    }
}
