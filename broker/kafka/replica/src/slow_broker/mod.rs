//! A broker that writes keep waiting for is set aside (ADR 0063).
//!
//! Every acknowledgement waits for the whole ISR, so one slow disk or link delays all partitions.
//! Each broker measures its waits (`meter`), and the controller compares them (`judge`). The slow
//! broker stops its appends (`step_aside`), and one entry of the metadata takes its leaderships and
//! coordinator shards. The leaders then leave it out of their ISRs (`leader.rs`).

mod judge;
mod meter;
mod step_aside;

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_metadata::{NO_BROKER, SlowBroker, Topology, level};
use strandline_settings::own_settings::BALANCER_SLOW_DISK_ENABLE;
use strandline_transport::{Lane, LinkError, Rpc, Service};
use tokio::time::sleep;

pub use self::judge::Verdict;
use self::judge::{DISK_WAIT_MAX, Judge, Report};
use self::meter::Wait;
pub(crate) use self::meter::WaitMeter;
use self::step_aside::{DRAIN_TIMEOUT, StepAside};
use super::records::{ReplicaWait, WaitAnswer, WaitRequest};
use super::replication::Replication;

/// The other lane is the one that may be congested.
const WAITS: Rpc<WaitRequest, WaitAnswer> = Rpc::new(Service::Waits, Lane::Control);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The time between two rounds of reports. It is twice as long while no wait is long.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long the slow broker stays in the ISRs after the last `can-stop` of another broker.
const NEEDED_MS: i64 = 60_000;

/// If the metadata cannot be changed, slow writes are better than none for this time.
const RETRY_DELAY: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct SlowBrokers {
    meters: Mutex<BTreeMap<i32, Arc<Mutex<WaitMeter>>>>,
    judge: Mutex<Judge>,
    /// The broker that this judge asks to step aside, and whether it has answered that it is drained.
    asked: Mutex<Option<(i32, bool)>>,
    step_aside: StepAside,
}

impl SlowBrokers {
    pub(super) fn meter(&self, follower: i32) -> Arc<Mutex<WaitMeter>> {
        Arc::clone(self.meters.lock().entry(follower).or_default())
    }
}

impl Replication {
    /// The slow brokers, if this one is their judge.
    pub fn slow_brokers(&self) -> Vec<(i32, Verdict)> {
        self.slow.judge.lock().verdicts().collect()
    }

    /// Lets the slow broker return to the ISRs for a while, because `stopping` is about to stop.
    pub async fn prepare_stop_of(&self, stopping: i32) {
        let until_ms = self.metadata().cluster_now_ms() + NEEDED_MS;
        let topology = self.metadata().topology();
        if let Some(slow) = topology.slow_broker().filter(|slow| slow.id != stopping)
            && slow.needed_until_ms < Some(until_ms - NEEDED_MS / 4)
        {
            self.note(&topology, Some(SlowBroker { needed_until_ms: Some(until_ms), ..slow }))
                .await;
        }
    }

    pub(super) fn watch_waits(self: Arc<Self>) -> impl Future<Output = ()> {
        let answer = |this: Arc<Self>, asked| ready(Ok::<_, LinkError>(this.report_waits(&asked)));
        let serving = WAITS.serve(Some(Arc::clone(self.link())), Arc::clone(&self), answer);
        async move {
            tokio::join!(
                serving,
                self.probe_disk(),
                self.collect_reports(),
                self.follow_verdicts(),
                self.step_aside()
            );
        }
    }

    /// Without writes, neither a slow or hung disk nor its recovery would show.
    async fn probe_disk(&self) {
        let (journal, metadata) = (self.loads().journal(), self.metadata());
        loop {
            sleep(CHECK_INTERVAL).await;
            // The Raft log is on the same disk, so a lost controller can mean that it hangs.
            if journal.last_write().1.max(metadata.log_write_age()) > DISK_WAIT_MAX / 2
                || metadata.controller_id() == NO_BROKER
                || metadata.topology().is_set_aside(self.node_id())
            {
                journal.probe();
            }
        }
    }

    fn report_waits(&self, asked: &WaitRequest) -> WaitAnswer {
        let (journal, now) = (self.loads().journal(), self.now());
        let (ended, (count, last)) = (journal.take_longest_write(), journal.last_write());
        let disk = (count > 0).then(|| (self.node_id(), Wait { ended, recent: last.max(ended) }));
        let is_uncommitted = |tp, end_offset| {
            let led = self.partitions().get(&tp).filter(|it| it.leader_epoch().is_some());
            led.is_some_and(|it| it.high_watermark() < end_offset)
        };
        let meters = self.slow.meters.lock();
        let followers = meters
            .iter()
            .filter_map(|(id, it)| Some((*id, it.lock().report(now, is_uncommitted)?)));
        let micros = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
        let replicas = followers.chain(disk).map(|(broker_id, wait)| ReplicaWait {
            broker_id,
            ended_micros: micros(wait.ended),
            recent_micros: micros(wait.recent),
        });
        let is_drained = asked.step_aside && self.slow.step_aside.ask(now);
        WaitAnswer { is_drained, replicas: replicas.collect() }
    }

    /// The brokers that this one judges: all or none. One of release 0.9.0 judges only its own disk,
    /// so while it is the controller, the first of the others takes its place.
    fn judged(&self, topology: &Topology) -> Vec<i32> {
        let reporting = topology.live_brokers().filter(|it| it.levels.1 >= level::SLOW_BROKERS);
        let reporting: Vec<i32> = reporting.map(|it| it.broker_id).collect();
        let judge = match self.metadata().controller_id() {
            controller if reporting.contains(&controller) => Some(controller),
            NO_BROKER => None,
            _ => reporting.first().copied(),
        };
        if judge == Some(self.node_id()) { reporting } else { Vec::new() }
    }

    async fn collect_reports(&self) {
        loop {
            let is_calm = self.slow.judge.lock().is_calm();
            sleep(if is_calm { 2 * CHECK_INTERVAL } else { CHECK_INTERVAL }).await;
            let topology = self.metadata().topology();
            let judged = self.judged(&topology);
            self.slow.judge.lock().follow(topology.slow_broker(), &judged, self.now());
            let reports = join_all(judged.into_iter().map(|id| self.ask_for_report(&topology, id)));
            let reports = reports.await.into_iter().flatten().collect();
            self.slow.judge.lock().observe(&reports, self.now());
        }
    }

    async fn ask_for_report(&self, topology: &Topology, id: i32) -> Option<(i32, Report)> {
        let is_asked = self.slow.asked.lock().is_some_and(|(asked, _)| asked == id);
        // The slow broker may be the last to learn that it is set aside.
        let is_aside =
            topology.is_set_aside(id) && !self.slow.judge.lock().is_recovering(id, self.now());
        let request = WaitRequest { step_aside: is_asked || is_aside };
        let answer = match id == self.node_id() {
            true => self.report_waits(&request),
            false => WAITS.call(Some(self.link()), id, &request, RESPONSE_TIMEOUT).await.ok()?,
        };
        if let Some((_, is_drained)) = self.slow.asked.lock().as_mut().filter(|it| it.0 == id) {
            *is_drained = answer.is_drained;
        }
        let time = |micros: i64| Duration::from_micros(micros.try_into().unwrap_or(0));
        let wait = |it: &ReplicaWait| {
            (it.broker_id, Wait { ended: time(it.ended_micros), recent: time(it.recent_micros) })
        };
        Some((id, answer.replicas.iter().map(wait).collect()))
    }

    /// Brings the metadata in line with the verdicts.
    async fn follow_verdicts(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let (topology, mut verdicts) = (self.metadata().topology(), self.slow_brokers());
            verdicts.retain(|_| self.settings().get(&BALANCER_SLOW_DISK_ENABLE));
            let aside = topology.slow_broker().filter(|it| self.slow.judge.lock().judges(it.id));
            let is_over = |ms: i64| ms < self.metadata().cluster_now_ms();
            match aside {
                Some(slow) if verdicts.iter().all(|(id, _)| *id != slow.id) => {
                    tracing::info!(broker_id = slow.id, "a broker is no longer set aside");
                    self.note(&topology, None).await;
                }
                Some(slow) if slow.needed_until_ms.is_some_and(is_over) => {
                    self.note(&topology, Some(SlowBroker { needed_until_ms: None, ..slow })).await;
                }
                Some(_) => {}
                None => {
                    if let Some((id, verdict)) =
                        verdicts.iter().find(|it| topology.may_set_aside(it.0))
                    {
                        self.set_aside(&topology, *id, *verdict).await;
                    }
                }
            }
        }
    }

    async fn set_aside(&self, topology: &Topology, id: i32, Verdict { cause, waits }: Verdict) {
        tracing::warn!(broker_id = id, ?cause, ?waits, "writes wait for a broker: it is set aside");
        *self.slow.asked.lock() = Some((id, false));
        // Its answers may be too late, or lost.
        let deadline = self.now() + DRAIN_TIMEOUT + 2 * RESPONSE_TIMEOUT;
        while *self.slow.asked.lock() == Some((id, false)) && self.now() < deadline {
            sleep(CHECK_INTERVAL / 10).await;
        }
        let is_noted =
            self.note(topology, Some(SlowBroker { id, cause, needed_until_ms: None })).await;
        *self.slow.asked.lock() = None;
        let deadline = self.now() + RETRY_DELAY;
        while !is_noted && !self.metadata().topology().is_set_aside(id) && self.now() < deadline {
            sleep(CHECK_INTERVAL).await;
        }
    }

    async fn note(&self, topology: &Topology, slow: Option<SlowBroker>) -> bool {
        let noted = self.metadata().propose(topology.change_slow_broker(slow)).await;
        noted
            .inspect_err(|error| tracing::debug!(%error, "cannot change the slow broker now"))
            .is_ok()
    }
}
