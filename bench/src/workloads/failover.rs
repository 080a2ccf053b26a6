//! How long applications wait when the leader of their partition fails or restarts. Uses producers
//! of three client libraries with their default error handling.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use strandline_harness::clients::{Acks, Client, Topic};

use super::{TOPIC, cluster, share_of};
use crate::compare::Run;
use crate::load::{Leader, create_replicated_topic};
use crate::row::{Row, Target};
use crate::system::{Broker, System};

pub(super) const CLIENTS: [Client; 3] = [Client::Confluent, Client::Java, Client::FranzGo];

/// Records a second of each: fewer would hide short pauses.
pub(super) const RATE: u32 = 500;

/// Between two faults. librdkafka remembers a failed connection for 10 s, and franz-go asks for metadata every 5 s at most.
const FAULT_INTERVAL: Duration = Duration::from_secs(11);

/// Longest wait for a client.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// What happens to a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Killed,
    /// It led the metadata as well.
    ControllerKilled,
    /// As if its machine had lost its power or its network.
    Frozen,
    Restarted,
}

/// Each fault with the milliseconds that each client had no acknowledgement.
type Pauses = Vec<(Fault, [f64; CLIENTS.len()])>;

/// The rows of a client: fault, name, percentile, and the milliseconds that are wanted.
const ROWS: [(Fault, &str, f64, f64); 6] = [
    (Fault::Killed, "leader killed, p50", 0.5, 150.0),
    (Fault::Killed, "leader killed, p99", 0.99, 500.0),
    (Fault::ControllerKilled, "leader and controller killed, p50", 0.5, 400.0),
    (Fault::ControllerKilled, "leader and controller killed, p99", 0.99, 1_000.0),
    (Fault::Frozen, "leader frozen, p50", 0.5, f64::INFINITY),
    (Fault::Restarted, "leader restarted, p50", 0.5, 50.0),
];

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let (kills, restarts, freezes) = if run.quick { (8, 3, 1) } else { (50, 5, 2) };
    let mut faults = [Fault::Killed, Fault::ControllerKilled].repeat(kills / 2);
    faults.extend([Fault::Restarted].repeat(restarts));
    // Each takes as long as the clients' time-outs: a minute.
    faults.extend([Fault::Frozen].repeat(freezes));
    let mut measure = |system: &dyn System, dir: &Path| measure(system, dir, &faults);
    let ours = run.on_empty_cluster(&run.strandline, &mut measure)?;
    let theirs = run.on_empty_cluster(&*run.other, &mut measure)?;
    let mut rows = Vec::new();
    for (at, client) in CLIENTS.iter().enumerate() {
        for (fault, name, share, most) in ROWS {
            let of = |pauses: &Pauses| {
                let pauses = pauses.iter().filter(|(kind, _)| *kind == fault);
                [share_of(&pauses.map(|(_, pauses)| pauses[at]).collect::<Vec<_>>(), share)]
            };
            // A client finds out by its own time-outs that a broker is frozen.
            let target =
                if most.is_finite() { Target::AtMost(most) } else { Target::RatioAtMost(1.0) };
            let metric = format!("{}, {name}", client.name());
            rows.push(Row::new(metric, "ms", &of(&ours), &of(&theirs), target));
        }
    }
    Ok(rows)
}

fn measure(system: &dyn System, dir: &Path, faults: &[Fault]) -> Result<Pauses> {
    let mut brokers = cluster::spawn(system, dir)?;
    create_replicated_topic(&brokers, TOPIC, 1, &[])?;
    let addresses: Vec<String> = brokers.iter().map(|broker| broker.bootstrap.clone()).collect();
    let topic = Topic { bootstrap: addresses.join(","), name: TOPIC.to_owned() };
    let start = |client: Client| client.produce_with_defaults(&topic, client.name(), RATE);
    let producers = CLIENTS.into_iter().map(start).collect::<Result<Vec<Acks>>>()?;
    // Java compiles what it runs often.
    producers.iter().try_for_each(|producer| producer.wait_for(5_000, TIMEOUT))?;
    let wait_for_records = |records: usize| {
        let progresses = |producer: &Acks| producer.wait_for(producer.count() + records, TIMEOUT);
        producers.iter().try_for_each(progresses)
    };
    let leader = Leader::of(&addresses, TOPIC, 0);
    let mut measured = Pauses::new();
    for fault in faults {
        leader.wait_for_sync(cluster::NODES)?;
        let victim = choose(&brokers, &leader, *fault)?;
        std::thread::sleep(FAULT_INTERVAL);
        wait_for_records(100)?;
        // What was before does not count.
        producers.iter().for_each(|producer| _ = producer.longest_pause());
        match fault {
            Fault::Killed | Fault::ControllerKilled => brokers[victim].kill()?,
            Fault::Frozen => brokers[victim].freeze()?,
            Fault::Restarted => brokers[victim].stop()?,
        }
        wait_for_records(100)?;
        let pause = |at: usize| producers[at].longest_pause().as_secs_f64() * 1e3;
        measured.push((*fault, std::array::from_fn(pause)));
        brokers[victim].kill()?;
        brokers[victim] = system.spawn_node(dir, victim)?;
        brokers[victim].wait_until_listening()?;
    }
    producers.into_iter().try_for_each(|producer| producer.end().map(drop))?;
    Ok(measured)
}

/// Makes the broker that is to suffer the leader of the partition; its place in the list.
fn choose(brokers: &[Broker], leader: &Leader, fault: Fault) -> Result<usize> {
    let controller = cluster::controller(brokers)?;
    let victim = (controller + usize::from(fault != Fault::ControllerKilled)) % brokers.len();
    let mut replicas: Vec<i32> = (1..).take(brokers.len()).collect();
    replicas.rotate_left(victim);
    leader.move_to(&replicas).context("leadership did not move to another broker")?;
    Ok(victim)
}
