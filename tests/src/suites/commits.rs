//! `commits`: members of consumer groups commit while others join and leave (KIP-1251).
//!
//! Single requests check the rule, and librdkafka checks what an application sees. In full, Apache
//! Kafka is compared.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::tools;
use strandline_harness::wire::Wire;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{ConsumerGroupHeartbeatRequest, OffsetCommitRequest};

use super::model::{Session, To, check, persist};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "commits",
    about: "commits during rebalances, across a change of coordinator",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 240,
    needs: &[Need::Python],
    inputs: &[],
    run,
};

const TOPIC: &str = "work";

/// Sessions that outlast the restarts of the brokers. The heartbeat interval keeps its default,
/// because librdkafka loses an assignment whose response takes longer than that interval.
const SETTINGS: [(&str, &str); 2] = [
    ("group.consumer.max.session.timeout.ms", "600000"),
    ("group.consumer.session.timeout.ms", "600000"),
];

fn run(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("cluster"), &SETTINGS)?;
    Wire::connect(cluster.bootstrap())?.create_topic(TOPIC, 2, &[])?;
    let groups = Group::rebalance_some(&cluster)?;
    for (broker, offset) in NODES.into_iter().zip(2..) {
        cluster.kill(broker)?;
        let accepted = groups.iter().try_for_each(|group| {
            group.commit_all(ErrorCode::None, offset)?;
            group.expect_offset(offset)
        });
        run.check(format_args!("an earlier epoch without broker {broker}"), accepted);
        cluster.start_again(broker)?;
        cluster.wait_for_sync()?;
    }
    restart_members(run, "Strandline", cluster.bootstrap());
    run.check("clean stop", cluster.stop());
    if run.is_full() {
        let mut kafka = ApacheKafka::start(&run.dir().join("kafka"), "512m", &SETTINGS)?;
        restart_members(run, "Apache Kafka", &kafka.bootstrap());
        kafka.kill()?;
    }
    Ok(())
}

fn restart_members(run: &mut Run, system: &str, bootstrap: &str) {
    for mode in ["commit", "copy"] {
        let outcome = tools::python_client("rolling_restart").and_then(|program| {
            let mut wire = Wire::connect(bootstrap)?;
            wire.create_topic(mode, 6, &[])?;
            wire.create_topic(&format!("{mode}-copy"), 1, &[])?;
            let program = program.args([bootstrap, mode, mode]).timeout(Duration::from_secs(600));
            let result: Value = serde_json::from_str(&program.output()?)?;
            run.note(format_args!("{system}, {mode}: {result}"));
            ensure!(result["errors"] == json!([]), "{result}");
            Ok(())
        });
        run.check(format_args!("{system}: a rolling restart of members that {mode}"), outcome);
    }
}

/// A group whose member `first` had both partitions in `earlier_epoch`, and has given one away since.
struct Group {
    bootstrap: String,
    id: String,
    earlier_epoch: i32,
    epoch: i32,
    assigned: Vec<TopicPartitions>,
}

impl Group {
    /// Enough groups to spread over the coordinators.
    fn rebalance_some(cluster: &Cluster) -> Result<Vec<Self>> {
        (0..9).map(|number| Self::rebalance(cluster, format!("group-{number}"))).collect()
    }

    fn rebalance(cluster: &Cluster, id: String) -> Result<Self> {
        let bootstrap = cluster.bootstrap().to_owned();
        let mut group = Self { bootstrap, id, earlier_epoch: 0, epoch: 0, assigned: Vec::new() };
        (group.epoch, group.assigned) = group.heartbeat("first", 0, &[])?;
        group.earlier_epoch = group.epoch;
        group.heartbeat("second", 0, &[])?;
        // It learns what to give back, and confirms that.
        for _ in 0..2 {
            (group.epoch, group.assigned) =
                group.heartbeat("first", group.epoch, &group.assigned)?;
        }
        ensure!(group.epoch > group.earlier_epoch, "the epoch is still {}", group.epoch);
        group.commit(group.epoch, group.kept(), 1, ErrorCode::None)?;
        Ok(group)
    }

    fn kept(&self) -> i32 {
        self.assigned[0].partitions[0]
    }

    fn heartbeat(
        &self,
        member: &str,
        member_epoch: i32,
        owned: &[TopicPartitions],
    ) -> Result<(i32, Vec<TopicPartitions>)> {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.id.as_str().into(),
            member_id: member.into(),
            member_epoch,
            rebalance_timeout_ms: 600_000,
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            topic_partitions: Some(owned.to_vec()),
            ..Default::default()
        };
        let answer = persist(|| {
            let session = Session::connect(&self.bootstrap, None)?;
            let answer = session.send(To::Group(&self.id), &request, 1)?;
            check(answer.error_code, &[]).map(|()| answer)
        })?;
        let topics = answer.assignment.context("no assignment")?.topic_partitions.into_iter();
        let topics =
            topics.map(|it| TopicPartitions { topic_id: it.topic_id, partitions: it.partitions });
        Ok((answer.member_epoch, topics.collect()))
    }

    /// Commits with the wrong epochs. Only the earlier one for the kept partition may succeed.
    fn commit_all(&self, for_kept: ErrorCode, offset: i64) -> Result<()> {
        self.commit(self.earlier_epoch, self.kept(), offset, for_kept)?;
        self.commit(self.earlier_epoch, 1 - self.kept(), 100, ErrorCode::StaleMemberEpoch)?;
        self.commit(self.epoch + 1, self.kept(), 100, ErrorCode::StaleMemberEpoch)
    }

    fn commit(&self, epoch: i32, partition: i32, offset: i64, expected: ErrorCode) -> Result<()> {
        let partitions = vec![OffsetCommitRequestPartition {
            partition_index: partition,
            committed_offset: offset,
            ..Default::default()
        }];
        let request = OffsetCommitRequest {
            group_id: self.id.as_str().into(),
            generation_id_or_member_epoch: epoch,
            member_id: "first".into(),
            topics: vec![OffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        let error = persist(|| {
            let session = Session::connect(&self.bootstrap, None)?;
            let answer = session.send(To::Group(&self.id), &request, 9)?;
            let error = ErrorCode::from_code(answer.topics[0].partitions[0].error_code);
            ensure!(!error.is_retriable(), "{error}");
            Ok(error)
        })?;
        ensure!(
            error == expected,
            "{}: {error} for partition {partition} in epoch {epoch}",
            self.id
        );
        Ok(())
    }

    fn expect_offset(&self, offset: i64) -> Result<()> {
        let found = persist(|| Wire::connect(&self.bootstrap)?.committed_offsets(&self.id, TOPIC))?;
        let found: Vec<_> = found.into_iter().filter(|(_, offset)| *offset >= 0).collect();
        ensure!(found == [(self.kept(), offset)], "{} has committed {found:?}", self.id);
        Ok(())
    }
}
