//! Goal: Kafka 2.1 is a source, also with offsets above 2³² and with transactions that end in
//! another journal file than they began in. Method: the broker restarts while transactions are open
//! in the source, and after the cutover the committed records are read from its disk and from the
//! store.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_client::{
    Client, ClientError, ClientOptions, LATEST, Offsets, TransactionalProducer,
};
use strandline_harness::batch::batch;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;
use strandline_harness::old_kafka::OldKafka;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    CreateTopicsRequest, FindCoordinatorRequest, OffsetCommitRequest,
};
use tokio::runtime::{Builder, Runtime};

use crate::suite::Run;

const TOPIC: &str = "busy";
const GROUP: &str = "readers";
const START: i64 = 5_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(300);

/// `ListOffsets`: the first offset on the broker's disk.
const EARLIEST_LOCAL: i64 = -4;

const KAFKA: [(&str, &str); 2] =
    [("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")];

pub(super) fn check(run: &Run) -> Result<()> {
    let dir = run.dir().join("oldest-kafka");
    // Kafka takes the start of a log from the name of its file.
    let log = dir.join(format!("data/{TOPIC}-0"));
    std::fs::create_dir_all(&log)?;
    std::fs::write(log.join(format!("{START:020}.log")), [])?;
    let kafka = OldKafka::start_from(&tools::oldest_kafka_jars()?, &dir, &KAFKA)?;
    let source = Source::create(&kafka.bootstrap())?;
    let mut broker = BrokerOptions::new(run.dir().join("from-oldest")).allow_warnings().start()?;
    let link = format!("link create old --from {} --topics * --groups *", kafka.bootstrap());
    command(&link, "--admin", broker.admin())?;

    let [mut kept, mut dropped] = [source.begin("kept")?, source.begin("dropped")?];
    for _ in 0..2 {
        source.write(&mut kept)?;
        source.write(&mut dropped)?;
        source.wait_for_copy(&broker)?;
        broker.stop()?;
        broker.start_again()?;
    }
    source.runtime.block_on(kept.commit("", &Offsets::new(), ""))?;
    // A new producer with the same id aborts the transaction.
    let mut next = source.begin("dropped")?;
    source.write(&mut next)?;
    source.runtime.block_on(next.commit("", &Offsets::new(), ""))?;
    source.commit_offset(START + 2)?;
    wait_until("the group's offset is copied", TIMEOUT, || {
        let offsets = Wire::connect(broker.bootstrap())?.committed_offsets(GROUP, TOPIC);
        Ok(offsets.is_ok_and(|offsets| offsets.get(&0) == Some(&(START + 2))))
    })?;
    command(&format!("link cutover {TOPIC}"), "--admin", broker.admin())?;

    let wanted = committed(&kafka.bootstrap())?;
    ensure!(wanted.len() == 3, "the source has committed {wanted:?}");
    let compare = |broker: &mut Broker, place: &str| {
        broker.stop()?;
        broker.start_again()?;
        let found = committed(broker.bootstrap())?;
        ensure!(found == wanted, "{found:?} from the {place}, but {wanted:?} from the source");
        Ok(())
    };
    compare(&mut broker, "disk")?;
    let tiered = "--config tier.seal.max.age=1000 --config local.retention.ms=1";
    command(&format!("topic alter {TOPIC} {tiered}"), "-b", broker.bootstrap())?;
    wait_until("the records are only in the store", TIMEOUT, || {
        let mut wire = Wire::connect(broker.bootstrap())?;
        Ok(wire.list_offset(TOPIC, 0, EARLIEST_LOCAL)? == wire.list_offset(TOPIC, 0, LATEST)?)
    })?;
    compare(&mut broker, "store")?;
    broker.stop()
}

fn command(words: &str, option: &str, address: &str) -> Result<()> {
    let command = Broker::command_line()?.args(words.split(' ')).args([option, address]);
    command.timeout(TIMEOUT).output().map(drop)
}

/// The offsets that librdkafka reads with `read_committed`.
fn committed(bootstrap: &str) -> Result<Vec<String>> {
    let kcat = Cmd::new(tools::kcat()?).args(["-C", "-e", "-q", "-b", bootstrap, "-t", TOPIC]);
    let kcat = kcat.args(["-X", "isolation.level=read_committed", "-f", "%o\n"]);
    Ok(kcat.timeout(TIMEOUT).output()?.lines().map(str::to_owned).collect())
}

/// A client of the source. Those of the harness use versions that Kafka 2.1 lacks.
struct Source {
    client: Arc<Client>,
    runtime: Runtime,
}

impl Source {
    /// Creates the topic.
    fn create(bootstrap: &str) -> Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let client = runtime.block_on(Client::connect(bootstrap, ClientOptions::default()))?;
        let forever =
            CreatableTopicConfig { name: "retention.ms".into(), value: Some("-1".into()) };
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: 1,
            replication_factor: 1,
            configs: vec![forever],
            ..Default::default()
        };
        let create =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 20_000, ..Default::default() };
        wait_until("the topic is served", TIMEOUT, || {
            runtime.block_on(client.request(&create))?;
            let end = runtime.block_on(client.offset_at(TOPIC, 0, LATEST));
            Ok(end.is_ok_and(|end| end == Some(START)))
        })?;
        Ok(Self { client: Arc::new(client), runtime })
    }

    fn begin(&self, id: &str) -> Result<TransactionalProducer> {
        let mut producer = None;
        wait_until("the coordinator is ready", TIMEOUT, || {
            let start = TransactionalProducer::start(Arc::clone(&self.client), id, 3 * TIMEOUT);
            producer = match self.runtime.block_on(start) {
                Err(ClientError::Kafka { .. }) => None,
                started => Some(started?),
            };
            Ok(producer.is_some())
        })?;
        producer.ok_or_else(|| anyhow::anyhow!("no producer"))
    }

    fn write(&self, producer: &mut TransactionalProducer) -> Result<()> {
        Ok(self.runtime.block_on(producer.send(TOPIC, 0, batch(1, 20, 1).into()))?)
    }

    fn wait_for_copy(&self, broker: &Broker) -> Result<()> {
        let end = self.runtime.block_on(self.client.offset_at(TOPIC, 0, LATEST))?;
        wait_until("the records are copied", TIMEOUT, || {
            Ok(Wire::connect(broker.bootstrap())?.list_offset(TOPIC, 0, LATEST).ok() == end)
        })
    }

    fn commit_offset(&self, committed_offset: i64) -> Result<()> {
        let partitions =
            vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let topic =
            OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() };
        let commit = OffsetCommitRequest {
            group_id: GROUP.into(),
            topics: vec![topic],
            ..Default::default()
        };
        // This makes Kafka create its topic for offsets.
        let find = FindCoordinatorRequest { key: GROUP.into(), ..Default::default() };
        wait_until("the offset is committed", TIMEOUT, || {
            self.runtime.block_on(self.client.request(&find))?;
            let answer = self.runtime.block_on(self.client.request(&commit))?;
            Ok(answer.topics[0].partitions[0].error_code == 0)
        })
    }
}
