//! How long producers wait when one of the brokers that they write to freezes, as if its machine had
//! lost its power or its network.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::clients::{Acks, Topic};

use super::failover::{CLIENTS, RATE, TIMEOUT};
use super::{TOPIC, cluster};
use crate::compare::Run;
use crate::load::create_replicated_topic;
use crate::row::{Row, Target};
use crate::system::System;

/// The acknowledgements that were on their way have arrived after this time.
const IN_FLIGHT: Duration = Duration::from_millis(500);

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for (name, is_controller) in [("broker frozen", false), ("controller frozen", true)] {
        let (ours, theirs) =
            run.alternate_clusters(|system, dir| measure(system, dir, is_controller))?;
        for (at, client) in CLIENTS.iter().enumerate() {
            let of = |rounds: &[Vec<f64>]| rounds.iter().map(|it| it[at]).collect::<Vec<_>>();
            let metric = format!("{}, {name}", client.name());
            rows.push(Row::new(metric, "s", &of(&ours), &of(&theirs), Target::AtMost(8.0)));
        }
    }
    Ok(rows)
}

/// The seconds until each client has written to all partitions again. Each broker leads one.
fn measure(system: &dyn System, dir: &Path, is_controller: bool) -> Result<Vec<f64>> {
    let mut brokers = cluster::spawn(system, dir)?;
    let count = brokers.len();
    create_replicated_topic(&brokers, TOPIC, count.try_into()?, &[])?;
    let addresses: Vec<String> = brokers.iter().map(|broker| broker.bootstrap.clone()).collect();
    let topic = Topic { bootstrap: addresses.join(","), name: TOPIC.to_owned() };
    let producers = CLIENTS.map(|client| client.produce_with_defaults(&topic, client.name(), RATE));
    let producers = producers.into_iter().collect::<Result<Vec<Acks>>>()?;
    // franz-go asks for metadata every 5 s at most.
    producers.iter().try_for_each(|producer| producer.wait_for(5_000, TIMEOUT))?;
    let victim = (cluster::controller(&brokers)? + usize::from(!is_controller)) % count;
    let frozen = Instant::now();
    brokers[victim].freeze()?;
    std::thread::sleep(IN_FLIGHT);
    let pause = |producer: &Acks| {
        producer.wait_for_partitions(count, TIMEOUT).map(|()| frozen.elapsed().as_secs_f64())
    };
    let pauses = std::thread::scope(|scope| {
        let waiting: Vec<_> = producers.iter().map(|it| scope.spawn(move || pause(it))).collect();
        waiting.into_iter().map(|it| it.join().expect("waiting does not panic")).collect()
    });
    brokers[victim].kill()?;
    pauses
}
