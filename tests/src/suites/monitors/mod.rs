//! `monitors`: readers of `__consumer_offsets` see the lag of `group describe`, also after kills.
//!
//! One reader follows the source of Burrow, and the other is Kafka's console consumer with its
//! formatters. Both keep running while the coordinator of each kind of group is killed.

mod monitor;
mod resizing;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Child;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_client::LATEST;
use strandline_harness::apache_kafka::tool_at;
use strandline_harness::batch::batch;
use strandline_harness::cluster::Cluster;
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::wire::Wire;
use strandline_harness::{tools, workspace};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use strandline_protocol::messages::{
    ConsumerGroupHeartbeatRequest, OffsetCommitRequest, StreamsGroupHeartbeatRequest,
};

use self::monitor::Place;
pub(super) use self::monitor::{Monitor, OFFSETS_TOPIC};
use super::model::{Session, To, check, persist};
use crate::shared::common::strandline;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "monitors",
    about: "a reader like Burrow, and kafka-console-consumer, on __consumer_offsets during kills",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[Need::Kafka, Need::Kcat],
    inputs: &[],
    run,
};

const TOPIC: &str = "work";
const PARTITIONS: i32 = 3;

/// A member of kcat reads everything, and commits by itself.
const CLASSIC: &str = "classic";
/// It has one member of the consumer protocol.
const MODERN: &str = "modern";
/// It has only offsets.
const SIMPLE: &str = "simple";

/// The member of [`MODERN`] sends only one heartbeat.
const SETTINGS: [(&str, &str); 2] = [
    ("group.consumer.max.session.timeout.ms", "3600000"),
    ("group.consumer.session.timeout.ms", "3600000"),
];

struct Scene {
    bootstrap: String,
    monitor: Monitor,
    console: Console,
    member_epoch: i32,
    /// Each round adds 10 records to each partition.
    round: i64,
}

fn run(run: &mut Run) -> Result<()> {
    let program = workspace::broker_program()?;
    let mut cluster = Cluster::start_with(&program, &run.dir().join("cluster"), &SETTINGS)?;
    let bootstrap = cluster.bootstrap().to_owned();
    Wire::connect(&bootstrap)?.create_topic(TOPIC, PARTITIONS, &[])?;
    let kcat = Cmd::new(tools::kcat()?).args(["-q", "-b", &bootstrap, "-G", CLASSIC]);
    let options = ["auto.offset.reset=earliest", "auto.commit.interval.ms=200"];
    let kcat = kcat.args(options.iter().flat_map(|option| ["-X", option]));
    let _member = Process::start("kcat", kcat.args(["-E", "-f", "", TOPIC]))?;
    let mut scene = Scene {
        console: Console::start(&bootstrap, "OffsetsMessageFormatter", run.dir())?,
        member_epoch: join(&bootstrap)?,
        bootstrap,
        monitor: Monitor::default(),
        round: 0,
    };
    scene.advance()?;
    scene.command("cluster config --set offsets.topic.enable=true")?;
    run.check("commits from before it was turned on", scene.compare_all());
    for group in [CLASSIC, MODERN, SIMPLE] {
        let coordinator = Wire::connect(&scene.bootstrap)?.coordinator(group)?;
        scene.advance()?;
        cluster.kill(coordinator)?;
        scene.advance()?;
        run.check(format_args!("without the coordinator of `{group}`"), scene.compare_all());
        cluster.start_again(coordinator)?;
        cluster.wait_for_sync()?;
    }
    run.check("Kafka's formatter for the states of groups", scene.compare_states(run.dir()));
    run.check("the owners in a streams group", scene.streams_owners());
    run.check("a group that is deleted while it is off", scene.delete_while_off());
    drop(scene);
    run.check("clean stop", cluster.stop());
    run.check("the replicas follow the cluster's size", resizing::run(&run.dir().join("resizing")));
    Ok(())
}

/// Returns the epoch of the new member.
fn join(bootstrap: &str) -> Result<i32> {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: MODERN.into(),
        member_id: "only".into(),
        rebalance_timeout_ms: 600_000,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    persist(|| {
        let answer = Session::connect(bootstrap, None)?.send(To::Group(MODERN), &request, 1)?;
        check(answer.error_code, &[]).map(|()| answer.member_epoch)
    })
}

impl Scene {
    fn command(&self, words: &str) -> Result<String> {
        strandline(words)?.args(["--bootstrap", &self.bootstrap]).output()
    }

    /// Produces records, and commits some of them.
    fn advance(&mut self) -> Result<()> {
        self.round += 1;
        for partition in 0..PARTITIONS {
            Wire::connect(&self.bootstrap)?.produce_anywhere(
                TOPIC,
                partition,
                &batch(10, 10, 1),
            )?;
        }
        for (group, member, epoch) in [(MODERN, "only", self.member_epoch), (SIMPLE, "", -1)] {
            let commit = |partition_index| OffsetCommitRequestPartition {
                partition_index,
                committed_offset: self.committed(partition_index),
                ..Default::default()
            };
            let (name, partitions) = (TOPIC.into(), (0..PARTITIONS).map(commit).collect());
            let request = OffsetCommitRequest {
                group_id: group.into(),
                generation_id_or_member_epoch: epoch,
                member_id: member.into(),
                topics: vec![OffsetCommitRequestTopic { name, partitions, ..Default::default() }],
                ..Default::default()
            };
            persist(|| {
                let session = Session::connect(&self.bootstrap, None)?;
                let answer = session.send(To::Group(group), &request, 9)?;
                let mut results = answer.topics.iter().flat_map(|topic| &topic.partitions);
                results.try_for_each(|result| check(result.error_code, &[]))
            })?;
        }
        Ok(())
    }

    fn committed(&self, partition: i32) -> i64 {
        self.round * i64::from(partition + 1)
    }

    fn compare_all(&mut self) -> Result<()> {
        [CLASSIC, MODERN, SIMPLE].into_iter().try_for_each(|group| {
            persist(|| self.compare(group)).context(group)?;
            ensure!(self.monitor.groups[group].rewinds == 0, "an offset of {group} went back");
            Ok(())
        })
    }

    fn compare(&mut self, group: &str) -> Result<()> {
        let session = Session::connect(&self.bootstrap, None)?;
        self.monitor.poll(&session)?;
        let seen = self.monitor.groups.get(group).context("the monitor has no such group")?;
        let printed = self.console.offsets(group)?;
        let described = self.command(&format!("group describe {group} --output json"))?;
        let described: Value = serde_json::from_str(&described)?;
        let rows = described["offsets"].as_array().context("no offsets")?;
        ensure!(rows.len() == PARTITIONS as usize, "{described}");
        for (partition, row) in (0..).zip(rows) {
            let end = session.offset(TOPIC, partition, LATEST)?;
            let committed = if group == CLASSIC { end } else { self.committed(partition) };
            let place = (TOPIC.to_owned(), partition);
            let offsets = [seen.offsets.get(&place).map(|it| it.0), printed.get(&place).copied()];
            let lags = offsets.map(|offset| Some(end - offset?));
            ensure!(row["lag"] == end - committed, "it describes {row}");
            ensure!(lags == [row["lag"].as_i64(); 2], "the readers see lags {lags:?} for {row}");
            let member = described["members"][0]["client"].as_str();
            let owner = seen.owners.get(&place).map(String::as_str);
            ensure!(owner == member, "the monitor sees the owner {owner:?} in {described}");
            ensure!(owner.is_some() == (group != SIMPLE), "the owner is {owner:?}");
        }
        Ok(())
    }

    fn compare_states(&self, dir: &Path) -> Result<()> {
        let console = Console::start(&self.bootstrap, "GroupMetadataMessageFormatter", dir)?;
        persist(|| {
            let mut members = BTreeMap::new();
            for record in console.records()? {
                let group = record["key"]["data"]["group"].as_str().context("no group")?.to_owned();
                members.insert(group, record["value"]["data"]["members"].as_array().map(Vec::len));
            }
            let found =
                [CLASSIC, MODERN, SIMPLE].map(|group| members.get(group).copied().flatten());
            ensure!(found == [Some(1), Some(1), Some(0)], "it prints members {members:?}");
            Ok(())
        })
    }

    /// Its three tasks read two topics, of which one has only one partition.
    fn streams_owners(&mut self) -> Result<()> {
        const GROUP: &str = "streams";
        Wire::connect(&self.bootstrap)?.create_topic("narrow", 1, &[])?;
        let source_topics = vec![TOPIC.into(), "narrow".into()];
        let subtopology =
            Subtopology { subtopology_id: "0".into(), source_topics, ..Default::default() };
        let member = StreamsGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: "only".into(),
            ..Default::default()
        };
        let mut request = StreamsGroupHeartbeatRequest {
            rebalance_timeout_ms: 600_000,
            process_id: Some("process".into()),
            topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..member.clone()
        };
        persist(|| {
            let session = Session::connect(&self.bootstrap, None)?;
            let answer = session.send(To::Group(GROUP), &request, 0)?;
            check(answer.error_code, &[])?;
            request = StreamsGroupHeartbeatRequest {
                member_epoch: answer.member_epoch,
                ..member.clone()
            };
            self.monitor.poll(&session)?;
            let seen = self.monitor.groups.get(GROUP).context("the monitor has no such group")?;
            let owned = Vec::from_iter(seen.owners.keys().map(|(topic, at)| (topic.as_str(), *at)));
            ensure!(
                owned == [("narrow", 0), (TOPIC, 0), (TOPIC, 1), (TOPIC, 2)],
                "it sees {owned:?}"
            );
            Ok(())
        })
    }

    fn delete_while_off(&mut self) -> Result<()> {
        self.command("cluster config --set offsets.topic.enable=false")?;
        self.command(&format!("group delete {SIMPLE}"))?;
        self.command("cluster config --set offsets.topic.enable=true")?;
        persist(|| {
            self.monitor.poll(&Session::connect(&self.bootstrap, None)?)?;
            let groups: BTreeSet<_> = self.monitor.groups.keys().map(String::as_str).collect();
            ensure!(!groups.contains(SIMPLE) && groups.contains(MODERN), "it sees {groups:?}");
            let printed = self.console.offsets(SIMPLE)?;
            ensure!(printed.is_empty(), "the console consumer still has {printed:?}");
            Ok(())
        })
    }
}

/// A running `kafka-console-consumer`. Its formatters print JSON without line breaks.
struct Console {
    child: Child,
    output: PathBuf,
}

impl Console {
    fn start(bootstrap: &str, formatter: &str, dir: &Path) -> Result<Self> {
        let output = dir.join(format!("{formatter}.json"));
        let command = tool_at(bootstrap, "consumer.ConsoleConsumer")?
            .args(["--topic", OFFSETS_TOPIC, "--from-beginning", "--formatter"])
            .arg(format!("org.apache.kafka.tools.consumer.{formatter}"))
            // It starts before the topic exists.
            .args(["--command-property", "allow.auto.create.topics=false"])
            .args(["--command-property", "metadata.max.age.ms=1000"]);
        let mut command = command.into_std();
        command.stdout(File::create(&output)?).stderr(File::create(output.with_extension("log"))?);
        Ok(Self { child: command.spawn()?, output })
    }

    /// What it has printed, without an unfinished record at the end.
    fn records(&self) -> Result<Vec<Value>> {
        let text = std::fs::read_to_string(&self.output)?;
        let records = serde_json::Deserializer::from_str(&text).into_iter();
        let whole = records.take_while(|record| !record.as_ref().is_err_and(|it| it.is_eof()));
        Ok(whole.collect::<Result<_, _>>()?)
    }

    fn offsets(&self, group: &str) -> Result<BTreeMap<Place, i64>> {
        let mut offsets = BTreeMap::new();
        for record in self.records()?.iter().filter(|it| it["key"]["data"]["group"] == group) {
            let key = &record["key"]["data"];
            let partition = i32::try_from(key["partition"].as_i64().context("no partition")?)?;
            let place = (key["topic"].as_str().context("no topic")?.to_owned(), partition);
            match record["value"]["data"]["offset"].as_i64() {
                Some(offset) => offsets.insert(place, offset),
                None => offsets.remove(&place),
            };
        }
        Ok(offsets)
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
