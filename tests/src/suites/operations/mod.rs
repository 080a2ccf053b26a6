//! `operations`: the life of a cluster under load, with the checks of the suite `chaos`. Brokers are added, drained,
//! removed, replaced and restarted, and partitions moved with Kafka's own tools: no client gets an error, nothing is lost,
//! and leaders are where they belong.

pub(super) mod stage;
pub(super) mod tools;

use anyhow::{Result, ensure};
use strandline_harness::clients::Client;
use strandline_harness::process::Process;

use self::stage::Stage;
use self::tools::TIMEOUT;
use crate::shared::witnesses::Witnesses;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "operations",
    about: "brokers added, drained, replaced and restarted under load; Kafka's tools for operators",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 220,
    needs: &[Need::Java, Need::Python, Need::Kafka],
    inputs: &[],
    run,
};

/// The topic of the witnesses.
const TOPIC: &str = "operations";

type Step = fn(&Run, &mut Stage) -> Result<()>;

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::Java, Client::Confluent] {
        client.install()?;
    }
    let mut stage = Stage::start(run.dir())?;
    let (configs, rate) = ([("retention.ms", "-1")], run.amount(150, 500));
    let witnesses = Witnesses::start_at_rate(stage.bootstrap(), TOPIC, &configs, rate)?;
    let under_load: [(&str, Step); 8] = [
        ("the tools describe the cluster", tools_describe_the_cluster),
        ("a throttled move is cancelled", a_throttled_move_is_cancelled),
        ("a new replica copies only what the store lacks", a_new_replica_is_small),
        ("preferred leaders are elected", preferred_leaders_are_elected),
        ("a new broker gets its share", a_new_broker_gets_its_share),
        ("a broker is drained and removed", a_broker_is_drained_and_removed),
        ("a dead broker is replaced", a_dead_broker_is_replaced),
        ("every broker is restarted", every_broker_is_restarted),
    ];
    for (name, step) in under_load {
        let outcome = step(run, &mut stage);
        run.note(format_args!("after {:.0?}: {name}", run.elapsed()));
        if !run.check(name, outcome) {
            break;
        }
    }
    witnesses.judge(run)?;
    run.check("an unclean election", an_unclean_election(&mut stage));
    run.check("clean stop", stage.cluster.stop());
    Ok(())
}

fn tools_describe_the_cluster(_: &Run, stage: &mut Stage) -> Result<()> {
    let quorum = stage.kafka("MetadataQuorumCommand", &["describe", "--status"])?;
    let leader = format!("LeaderId:               {}\n", stage.cluster.controller()?);
    let voters = quorum.lines().find(|line| line.starts_with("CurrentVoters:")).unwrap_or_default();
    ensure!(quorum.contains(&leader) && voters.matches("\"id\": ").count() == 3, "{quorum}");
    let versions = stage.kafka("BrokerApiVersionsCommand", &[])?;
    let count = versions.matches("ElectLeaders(43): 0 to 2 [usable: 2]").count();
    ensure!(count == 3, "{count} brokers: {versions}");
    let stored = stage.stored(TOPIC)?;
    ensure!(stored.len() == 18 && stored.values().all(|bytes| *bytes > 0), "{stored:?}");
    stage.verify_replicas(TOPIC)
}

fn a_throttled_move_is_cancelled(_: &Run, stage: &mut Stage) -> Result<()> {
    let topic = "ballast";
    stage.create_filled(topic, 1, 16, &[("remote.storage.enable", "false")])?;
    // 16 MB at 100 kB a second: the tools take less time.
    let started = stage.reassign(topic, &[3], &["--execute", "--throttle", "100000"])?;
    ensure!(started.contains("Successfully started partition reassignment"), "{started}");
    let listed = stage.kafka("reassign.ReassignPartitionsCommand", &["--list"])?;
    ensure!(listed.contains("ballast-0: replicas: 3,1. adding: 3. removing: 1."), "{listed}");
    let moves = stage.cluster.ask(2, "cluster moves")?;
    ensure!(moves.contains("ballast-0") && moves.contains("1 -> 3"), "{moves}");
    let cancelled = stage.reassign(topic, &[3], &["--cancel"])?;
    ensure!(cancelled.contains("Successfully cancelled partition reassignment"), "{cancelled}");
    let replicas = stage.placements(topic)?.remove(0).replicas;
    ensure!(replicas == [1], "the replicas are {replicas:?}");
    stage.wait_for("the new replica is deleted", |stage| Ok(stage.local_bytes(3, topic)? == 0))
}

/// What is in the object store is read from there, by the new replica too.
fn a_new_replica_is_small(run: &Run, stage: &mut Stage) -> Result<()> {
    let topic = "tiered";
    let (megabytes, copied_max, segment) =
        run.amount((16, 4_000_000, "1048576"), (5_000, 200_000_000, "67108864"));
    let configs = [("segment.bytes", segment), ("remote.storage.enable", "true")];
    stage.create_filled(topic, 1, megabytes, &configs)?;
    stage.wait_for("segments are uploaded", |stage| {
        let mut wire = stage.wire_to(1)?;
        let (end, tiered) = (wire.list_offset(topic, 0, -1)?, wire.list_offset(topic, 0, -5)?);
        // Only the open segment is left.
        let (all, missing) = (end.unsigned_abs(), end.abs_diff(tiered));
        Ok(all > 0 && missing * megabytes * 2_000_000 <= all * copied_max)
    })?;
    stage.reassign(topic, &[2], &["--execute"])?;
    stage.wait_for("it moves", |stage| Ok(stage.placements(topic)?.remove(0).replicas == [2]))?;
    let copied = stage.local_bytes(2, topic)?;
    ensure!(copied < copied_max, "{copied} bytes of {megabytes} MB were copied");
    let verified = stage.reassign(topic, &[2], &["--verify"])?;
    ensure!(verified.contains("Reassignment of partition tiered-0 is completed."), "{verified}");
    stage.wait_for("the beginning is readable", |stage| {
        Ok(!stage.wire_to(2)?.fetch(topic, 0, 0, 1 << 20)?.records.is_empty())
    })
}

fn preferred_leaders_are_elected(_: &Run, stage: &mut Stage) -> Result<()> {
    stage.cluster.stop_one(2)?;
    stage.cluster.start_again(2)?;
    stage.cluster.wait_for_sync()?;
    ensure!(stage.strays(TOPIC)? > 0, "every leader is the preferred one already");
    let preferred = ["--election-type", "preferred", "--all-topic-partitions"];
    let elected = stage.kafka("LeaderElectionCommand", &preferred)?;
    ensure!(elected.contains("Successfully completed leader election (PREFERRED)"), "{elected}");
    ensure!(stage.strays(TOPIC)? == 0, "{:?}", stage.placements(TOPIC)?);
    Ok(())
}

fn a_new_broker_gets_its_share(_: &Run, stage: &mut Stage) -> Result<()> {
    stage.cluster.add(4)?;
    let enable = ["--alter", "--entity-type", "brokers", "--entity-default", "--add-config"];
    stage.kafka("ConfigCommand", &[&enable[..], &["balancer.enable=true"]].concat())?;
    stage.strandline("add", 4)?;
    let placements = stage.placements(TOPIC)?;
    ensure!(placements.iter().all(|now| now.replicas.len() == 3), "{placements:?}");
    // Which topics they are of depends on their sizes.
    let described = stage.kafka("TopicCommand", &["--describe"])?;
    let replicas = described.lines().filter_map(|line| line.split("Replicas: ").nth(1));
    let replicas: Vec<&str> = replicas
        .flat_map(|line| line.split_whitespace().next().unwrap_or_default().split(','))
        .collect();
    let own = replicas.iter().filter(|broker| **broker == "4").count();
    ensure!(own + 1 >= replicas.len() / 4, "{own} of {}: {described}", replicas.len());
    Ok(())
}

fn a_broker_is_drained_and_removed(_: &Run, stage: &mut Stage) -> Result<()> {
    stage.strandline("drain", 2)?;
    let left = stage.placements(TOPIC)?.iter().any(|now| now.replicas.contains(&2));
    ensure!(!left, "{:?}", stage.placements(TOPIC)?);
    let moves = stage.cluster.ask(1, "cluster moves")?;
    ensure!(moves.contains("broker 2 is drained: nothing is left on it"), "{moves}");
    stage.cluster.stop_one(2)?;
    stage.strandline("remove", 2)?;
    stage.check_members(&[1, 3, 4])
}

fn a_dead_broker_is_replaced(_: &Run, stage: &mut Stage) -> Result<()> {
    // A broker with the only replica of a partition cannot be replaced.
    for topic in ["ballast", "tiered"] {
        stage.kafka("TopicCommand", &["--delete", "--topic", topic])?;
    }
    stage.cluster.kill(3)?;
    stage.cluster.wait_for_live(2)?;
    let removed = stage.unregister(3)?;
    ensure!(removed.contains("Broker 3 is no longer registered."), "{removed}");
    // The rest of the same operation. The new broker starts later, because the command does not know a
    // removed broker whose replicas have all moved.
    let mut replacing = Process::start("cluster replace", stage.cluster_command("replace", 3)?)?;
    replacing
        .wait_for("its first report", TIMEOUT, |line| line.contains("broker 3").then_some(()))?;
    ensure!(!replacing.has_ended()?, "it ends without a new broker: {:?}", replacing.lines());
    stage.cluster.add(5)?;
    ensure!(replacing.wait_end(TIMEOUT)?.success(), "{:?}", replacing.lines());
    stage.cluster.wait_for_sync()?;
    stage.check_members(&[1, 4, 5])
}

/// Afterwards the leaderships return by themselves.
fn every_broker_is_restarted(_: &Run, stage: &mut Stage) -> Result<()> {
    let brokers: Vec<i32> = stage.cluster.live().collect();
    for broker in brokers {
        stage.cluster.stop_one(broker)?;
        stage.cluster.set(broker, "leader.imbalance.check.interval.seconds", "1")?;
        stage.cluster.start_again(broker)?;
        stage.cluster.wait_for_sync()?;
    }
    stage.wait_for("leaders are back", |stage| Ok(stage.strays(TOPIC)? == 0))
}

/// A partition whose only replica in sync is gone gets the other one as leader when somebody asks for it.
fn an_unclean_election(stage: &mut Stage) -> Result<()> {
    let topic = "unclean";
    stage.wire()?.create_topic_at(topic, &[[5, 4]], &[("min.insync.replicas", "1")])?;
    stage.cluster.freeze(4, true)?;
    stage.wait_for("one replica is in sync", |stage| {
        Ok(stage.wire_to(1)?.placements(topic)?.remove(0).in_sync == [5])
    })?;
    stage.cluster.kill(5)?;
    stage.cluster.freeze(4, false)?;
    stage.wait_for("nobody leads it", |stage| {
        Ok(stage.wire_to(1)?.placements(topic)?.remove(0).leader == -1)
    })?;
    let unclean = ["--election-type", "unclean", "--topic", topic, "--partition", "0"];
    let elected = stage.kafka("LeaderElectionCommand", &unclean)?;
    ensure!(elected.contains("Successfully completed leader election (UNCLEAN)"), "{elected}");
    let leader = stage.wire_to(1)?.placements(topic)?.remove(0).leader;
    ensure!(leader == 4, "broker {leader} leads it");
    stage.cluster.start_again(5)?;
    stage.cluster.wait_for_sync()
}
