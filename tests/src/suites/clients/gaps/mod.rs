//! `clients-gaps`: every client reads a topic whose offsets have gaps of every origin, completely and
//! exactly once: from the bucket, from the disk, and from a linked copy.

mod topic;

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::{Client, Member, Reading, Topic};
use strandline_harness::http::metric_sum;
use strandline_harness::parallel;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::record_batch::HEADER_LEN;

use self::topic::{Awkward, ENDS_IN_GAP, PARTITIONS, TIMEOUT, TOPIC, command};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "clients-gaps",
    about: "every client reads compacted, linked, repaired, restored and transactional partitions",
    when: When::Always,
    class: Class::Cpu,
    budget_seconds: 90,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Node, Need::Go],
    inputs: &[],
    run,
};

/// `ListOffsets`: the end, and the first offset on the broker's disk.
const LATEST: i64 = -1;
const EARLIEST_LOCAL: i64 = -4;

/// KafkaJS and kafka-go do not advance past a gap at the end. They ask for it this often before the test
/// continues, so that a client that returns to an earlier offset shows it.
const GAP_FETCHES: u32 = 25;

const READ_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Disk,
    Bucket,
}

fn run(run: &mut Run) -> Result<()> {
    for client in Client::ALL {
        client.install()?;
    }
    let (mut original, mut awkward) = Awkward::create(run.dir())?;
    Readers::start(run, (&original, "original"), Source::Bucket, &awkward)?.check(run, &awkward);

    let mut copy = BrokerOptions::new(run.dir().join("copy")).allow_warnings().start()?;
    command(&copy, &format!("link create old --from {} --topics {TOPIC}", original.bootstrap()))?;
    let ends = offsets(&original, LATEST)?;
    wait_until("the link has copied the topic", TIMEOUT, || {
        Ok(offsets(&copy, LATEST).is_ok_and(|copied| copied == ends))
    })?;
    run.check("link verify", command(&copy, "link verify --full").map(drop));
    if run.is_full() {
        Readers::start(run, (&copy, "copy"), Source::Disk, &awkward)?.check(run, &awkward);
        command(&copy, &format!("tier offload {TOPIC}"))?;
        Readers::start(run, (&copy, "copy"), Source::Bucket, &awkward)?.check(run, &awkward);
        command(&original, &format!("topic alter {TOPIC} --set tier.local.copy=true"))?;
        wait_until("the topic is downloaded", TIMEOUT, || {
            Ok(offsets(&original, EARLIEST_LOCAL)?.iter().all(|start| *start == 0))
        })?;
    }

    let last = if run.is_full() { (&original, "original") } else { (&copy, "copy") };
    let mut readers = Readers::start(run, last, Source::Disk, &awkward)?;
    awkward.write(&original, ENDS_IN_GAP, "after the gap")?;
    readers.wait(run, &awkward);
    readers.check(run, &awkward);
    for broker in [&mut copy, &mut original] {
        run.check("diagnostics", broker.check_diagnostics());
        run.check("clean stop", broker.stop());
    }
    Ok(())
}

fn offsets(broker: &Broker, which: i64) -> Result<Vec<i64>> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    (0..PARTITIONS).map(|partition| wire.list_offset(TOPIC, partition, which)).collect()
}

/// One consumer of each client library, each in a group of its own.
struct Readers {
    place: String,
    members: Vec<(Client, Member)>,
}

impl Readers {
    /// Returns when they have read everything, and wait at the end.
    fn start(
        run: &mut Run,
        (broker, name): (&Broker, &str),
        source: Source,
        awkward: &Awkward,
    ) -> Result<Self> {
        let metric = |name: &str| anyhow::Ok(metric_sum(&broker.metrics()?, name, &[]));
        let stored_before = metric("strandline_tier_read_bytes_total")?;
        let place = format!("{name}-{source:?}");
        let topic = Topic { bootstrap: broker.bootstrap().to_owned(), name: TOPIC.to_owned() };
        let join = |client: Client| {
            Ok((client, client.join_committed(&topic, &format!("{place}-{}", client.name()))?))
        };
        let members = Client::ALL.into_iter().map(join).collect::<Result<_>>()?;
        let mut readers = Self { place, members };
        readers.wait(run, awkward);
        let sent = || metric("strandline_topic_out_bytes_total");
        let enough = sent()? + f64::from(GAP_FETCHES * u32::try_from(HEADER_LEN)?);
        let repeated = wait_until("the last gap is fetched", TIMEOUT, || Ok(sent()? >= enough));
        run.check(format_args!("{}: a gap at the end", readers.place), repeated);
        let stored = metric("strandline_tier_read_bytes_total")? - stored_before;
        let is_right = (stored > 0.0) == (source == Source::Bucket);
        ensure!(is_right, "{}: {stored} bytes came from the bucket", readers.place);
        Ok(readers)
    }

    /// Waits until they have read all records. Those that fail to are reported and ended.
    fn wait(&mut self, run: &mut Run, awkward: &Awkward) {
        let outcomes = parallel::map(&self.members, self.members.len(), |(client, member)| {
            let count = (0..PARTITIONS).map(|partition| awkward.expected(partition, *client).len());
            member.wait_for(count.sum(), READ_TIMEOUT)
        });
        let mut outcomes = outcomes.into_iter();
        self.members.retain(|(client, _)| {
            let name = format!("{}: {} reads to the end", self.place, client.name());
            outcomes.next().is_some_and(|outcome| run.check(name, outcome))
        });
    }

    fn check(self, run: &mut Run, awkward: &Awkward) {
        std::thread::scope(|scope| {
            let leave =
                |(client, member): (Client, Member)| (client, scope.spawn(|| member.leave()));
            for (client, leaving) in self.members.into_iter().map(leave).collect::<Vec<_>>() {
                let read = leaving.join().ok().context("a panic while leaving").flatten();
                let outcome = read.and_then(|readings| compare(client, &readings, awkward));
                run.check(format_args!("{}: {} reads once", self.place, client.name()), outcome);
            }
        });
    }
}

fn compare(client: Client, readings: &[Reading], awkward: &Awkward) -> Result<()> {
    for partition in 0..PARTITIONS {
        let read: Vec<_> = readings.iter().filter(|it| it.partition == partition).collect();
        let offsets: Vec<i64> = read.iter().map(|reading| reading.offset).collect();
        let expected = awkward.expected(partition, client);
        let is_same = read.len() == expected.len()
            && offsets.is_sorted_by(|one, next| one < next)
            && read.iter().zip(&expected).all(|(read, it)| it.matches(read.key(), read.value()));
        let (count, first) = (expected.len(), &offsets[..offsets.len().min(30)]);
        ensure!(is_same, "partition {partition}: not the {count} records, but those at {first:?}");
    }
    Ok(())
}
