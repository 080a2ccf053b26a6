//! The hooks around a change of the StatefulSet. Each can be interrupted and run again.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;
use strandline_admin_api::types::{
    CheckStop, Departure, DrainBroker, GetCluster, ListDepartures, RemoveBroker, UndoDrain,
};
use strandline_admin_api::{Client, Code, Problem};

use crate::field_owners::release_replicas;
use crate::roster::{Roster, is_running};
use crate::{Api, Log};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A change of the StatefulSet to `brokers` pods, which may be the number that it has.
pub struct Rollout<'a> {
    pub api: &'a Api,
    pub admin: &'a Client,
    pub stateful_set: &'a str,
    pub brokers: u32,
    /// How long to wait for anything other than replicas that are being copied.
    pub timeout: Duration,
    pub log: Log<'a>,
}

#[derive(Debug, Deserialize)]
struct StatefulSet {
    metadata: ObjectMeta,
    spec: Spec,
    status: Status,
}

#[derive(Debug, Deserialize)]
struct ObjectMeta {
    generation: i64,
}

#[derive(Debug, Deserialize)]
struct Spec {
    replicas: u32,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    observed_generation: i64,
    replicas: u32,
    ready_replicas: u32,
    updated_replicas: u32,
}

impl Rollout<'_> {
    /// Fails unless the pods can be restarted one by one. Moves all replicas and votes off the
    /// brokers whose pods will be deleted, and then lets Helm change their number.
    pub async fn prepare(&self) -> Result<()> {
        self.prepare_brokers().await?;
        // Older charts lack the right, and only some upgrades need this. Helm reports those itself.
        if let Err(error) = release_replicas(self.api, self.stateful_set).await {
            (self.log)(&format!("Helm may need --force-conflicts to change `brokers`: {error:#}"));
        }
        Ok(())
    }

    async fn prepare_brokers(&self) -> Result<()> {
        let Some(set) = self.read_stateful_set().await? else { return Ok(()) };
        let (current, count) = (set.spec.replicas, self.brokers);
        let refusal = || format!("cannot scale from {current} to {count} brokers");
        if set.status.ready_replicas == 0 {
            ensure!(count >= current, "{}: no broker is ready, so none can be drained", refusal());
            (self.log)("no broker is ready, so a restart interrupts nothing");
            return Ok(());
        }
        self.check_restarts(current).await?;
        let (roster, departures) = (self.roster().await?, self.departures().await?);
        for broker in roster.within(0..count).filter(|it| is_draining(&departures, it.id)) {
            (self.log)(&format!("broker {} stays, so its drain is cancelled", broker.id));
            self.persist(async || {
                self.admin.call(UndoDrain { broker: broker.id, dry_run: None }).await
            })
            .await?;
        }
        if count < current {
            roster.check_shrink(count).map_err(anyhow::Error::msg).with_context(refusal)?;
            self.drain(&roster).await.with_context(refusal)?;
        }
        Ok(())
    }

    /// Waits until all pods are updated and have caught up, and removes the brokers whose pods are gone.
    pub async fn finish(&self) -> Result<()> {
        self.wait_for_pods().await?;
        let departed: Vec<i32> =
            self.roster().await?.departing(self.brokers).map(|it| it.id).collect();
        for broker in departed {
            let is_down = async || {
                let roster = self.roster().await?;
                let is_up = roster.brokers.iter().any(|it| it.id == broker && is_running(it));
                Ok(is_up.then(|| format!("broker {broker} is still running")))
            };
            self.wait_for(is_down).await?;
            let remove =
                async || match self.admin.call(RemoveBroker { broker, dry_run: None }).await {
                    Err(problem) if problem.code == Code::NotFound => Ok(()),
                    removed => removed,
                };
            self.persist(remove)
                .await
                .context("a pod was deleted before its broker was drained")?;
            (self.log)(&format!("removed broker {broker}"));
        }
        Ok(())
    }

    async fn check_restarts(&self, current: u32) -> Result<()> {
        let blocker = async || {
            let roster = self.roster().await?;
            for broker in roster.to_check(current, self.brokers) {
                let check =
                    self.persist(async || self.admin.call(CheckStop { broker }).await).await?;
                if let Some(reason) = check.blockers.first() {
                    let reason = format!("if broker {broker} restarted, {reason}");
                    self.check_abandoned(&roster, current).await.context(reason.clone())?;
                    return Ok(Some(reason));
                }
                for reason in check.unreplicated {
                    (self.log)(&format!("while broker {broker} restarts, {reason}"));
                }
            }
            Ok(None)
        };
        self.wait_for(blocker).await.context(
            "the brokers cannot be restarted safely now. Fix what `strandline cluster status` \
             shows, or accept an interruption with --no-hooks",
        )
    }

    /// Waiting does not help a broker whose pod `kubectl scale` has deleted, unless this change
    /// brings it back.
    async fn check_abandoned(&self, roster: &Roster<'_>, current: u32) -> Result<()> {
        let departures = self.departures().await?;
        let needed = roster.pods_for(|broker| !is_draining(&departures, broker.id));
        ensure!(
            needed <= current.max(self.brokers),
            "the pod {}-{} was deleted before its broker was drained; upgrade with brokers={needed} \
             first",
            self.stateful_set,
            needed - 1
        );
        Ok(())
    }

    async fn drain(&self, roster: &Roster<'_>) -> Result<()> {
        let leaving: Vec<i32> = roster.departing(self.brokers).map(|broker| broker.id).collect();
        for &broker in &leaving {
            self.persist(async || self.admin.call(DrainBroker { broker, dry_run: None }).await)
                .await?;
        }
        let mut shown = Vec::new();
        loop {
            let mut departures = self.departures().await?;
            departures.retain(|it| leaving.contains(&it.broker));
            let state = |it: &Departure| format!("broker {} {it}", it.broker);
            let has_begun = departures.len() == leaving.len();
            if let Some(stuck) = departures.iter().find(|it| has_begun && it.obstacle.is_some()) {
                for &broker in &leaving {
                    self.persist(async || {
                        self.admin.call(UndoDrain { broker, dry_run: None }).await
                    })
                    .await?;
                }
                bail!("{}. The drain was cancelled", state(stuck));
            }
            let states: Vec<String> = departures.iter().map(state).collect();
            states.iter().filter(|it| !shown.contains(*it)).for_each(|it| (self.log)(it));
            shown = states;
            if has_begun && departures.iter().all(|it| it.replicas == 0) {
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let voter = async || {
            let roster = self.roster().await?;
            let voter = roster.departing(self.brokers).find(|broker| broker.votes);
            Ok(voter.map(|broker| format!("broker {} still has a vote", broker.id)))
        };
        self.wait_for(voter).await
    }

    /// Catching up has no time limit, but a cluster in which no pod is ready does not get there.
    async fn wait_for_pods(&self) -> Result<()> {
        let (mut last_ready, mut shown) = (Instant::now(), String::new());
        loop {
            let set = self.read_stateful_set().await?.context("there is no such StatefulSet")?;
            let Status { observed_generation, replicas, ready_replicas, updated_replicas } =
                set.status;
            let all = set.spec.replicas;
            if observed_generation >= set.metadata.generation
                && [replicas, ready_replicas, updated_replicas] == [all; 3]
            {
                return Ok(());
            }
            let state =
                format!("{updated_replicas} of {all} pods are updated, {ready_replicas} are ready");
            if state != shown {
                (self.log)(&state);
                shown = state;
            }
            if ready_replicas > 0 {
                last_ready = Instant::now();
            }
            ensure!(
                last_ready.elapsed() < self.timeout,
                "no broker is ready; see: kubectl logs {}-0. If the bucket holds a cluster whose \
                 volumes are lost, set the value restore.id, which runs `strandline cluster restore`",
                self.stateful_set
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until `obstacle` finds none.
    async fn wait_for(&self, obstacle: impl AsyncFn() -> Result<Option<String>>) -> Result<()> {
        let started = Instant::now();
        while let Some(reason) = obstacle().await? {
            ensure!(started.elapsed() < self.timeout, "{reason}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Repeats a request while the broker behind the service is unavailable.
    async fn persist<T>(&self, request: impl AsyncFn() -> Result<T, Problem>) -> Result<T> {
        let started = Instant::now();
        loop {
            match request().await {
                Err(problem)
                    if problem.code == Code::Unavailable && started.elapsed() < self.timeout =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                answer => return Ok(answer?),
            }
        }
    }

    async fn roster(&self) -> Result<Roster<'_>> {
        let cluster = self.persist(async || self.admin.call(GetCluster {}).await).await?;
        Ok(Roster { stateful_set: self.stateful_set, brokers: cluster.brokers })
    }

    async fn departures(&self) -> Result<Vec<Departure>> {
        self.persist(async || self.admin.all(ListDepartures::default()).await).await
    }

    async fn read_stateful_set(&self) -> Result<Option<StatefulSet>> {
        self.api.stateful_set(self.stateful_set).await
    }
}

impl std::fmt::Debug for Rollout<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rollout").field("stateful_set", &self.stateful_set).finish_non_exhaustive()
    }
}

fn is_draining(departures: &[Departure], broker: i32) -> bool {
    departures.iter().any(|departure| departure.broker == broker)
}
