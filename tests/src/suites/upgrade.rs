//! `upgrade`: the brokers of a cluster get the current version one by one under load, the former one again, and the current
//! one for good: no client gets an error, nothing is lost. The former version takes minutes to build, so the short form
//! begins with the current one at the former level.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::{Broker, refuses};
use strandline_harness::clients::Client;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::wire::Wire;
use strandline_harness::{tools, workspace};

use super::admin::Api;
use super::fixtures::share_member::{ACCEPT, RELEASE, ShareMember};
use super::fixtures::state::{batch, configure_group, with_client};
use crate::shared::witnesses::Witnesses;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "upgrade",
    about: "a rolling restart at the former level under load, then finalized; in full with the former version, and back",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 40,
    needs: &[Need::Java, Need::Python],
    inputs: &[],
    run,
};

const TOPIC: &str = "upgrade";

/// The level that the current version finalizes.
const LEVEL: i32 = tools::PREVIOUS_LEVEL + 1;

/// The variable that names the program of an older release, from which the cluster is upgraded.
pub(super) const OLDER_PROGRAM: &str = "STRANDLINE_TEST_OLDER_PROGRAM";

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::Java, Client::Confluent] {
        client.install()?;
    }
    let (data, current) = (run.dir().join("cluster"), workspace::broker_program()?);
    let previous = match std::env::var_os(OLDER_PROGRAM) {
        Some(program) => Some(program.into()),
        None => run.is_full().then(tools::previous_program).transpose()?,
    };
    let first = if previous.is_some() { "upgraded" } else { "restarted at the former level" };
    let mut to_all = vec![(first, &current)];
    let mut cluster = match &previous {
        Some(previous) => {
            to_all.extend([("taken back", previous), ("upgraded again", &current)]);
            Cluster::start_with(previous, &data, &[])?
        }
        None => {
            run.note("only the current version runs; `tests/run full upgrade` uses the former one");
            Cluster::start(&data, &[("metadata.initial.level", &(LEVEL - 1).to_string())])?
        }
    };
    let witnesses = Witnesses::start(cluster.bootstrap(), TOPIC, &[("retention.ms", "-1")])?;
    let mut queue = Queue::create(cluster.bootstrap())?;
    for (name, program) in to_all {
        let outcome = restart_all(&mut cluster, program);
        run.note(format_args!("after {:.0?}: {name}", run.elapsed()));
        if !run.check(format_args!("every broker is {name}"), outcome) {
            break;
        }
        run.check(format_args!("a queue continues when they are {name}"), queue.work());
    }
    let former = level(&cluster)?;
    run.check("the level is finalized", finalize(&cluster));
    run.check("the queue continues at the new level", queue.work());
    if let Some(previous) = &previous {
        run.check(
            "there is no way back",
            refuse_previous(&mut cluster, previous, former, &current),
        );
    }
    witnesses.judge(run)?;
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// An ordered queue in which one key fails again and again, while the records of another are finished one by one.
struct Queue {
    bootstrap: String,
    finished: i64,
}

impl Queue {
    const NAME: &str = "upgrade-queue";

    fn create(bootstrap: &str) -> Result<Self> {
        // With one replica, its leader does not move between a fetch and its acknowledgement.
        Wire::connect(bootstrap)?.create_topic_on(
            Self::NAME,
            &NODES[..1],
            &[("retention.ms", "-1")],
        )?;
        with_client(bootstrap, async |client| {
            let configs = [("share.ordering", "key"), ("share.delivery.count.limit", "10")];
            configure_group(&client, Self::NAME, &configs).await?;
            let records = [("failing", Some("job")), ("other", Some("job"))].repeat(6);
            Ok(client.produce(Self::NAME, 0, batch(&records, None)?.to_bytes()).await?)
        })?;
        let mut queue = Self { bootstrap: bootstrap.to_owned(), finished: 0 };
        queue.work().map(|()| queue)
    }

    fn work(&mut self) -> Result<()> {
        let next = 2 * self.finished + 1;
        self.finished += 1;
        with_client(&self.bootstrap, async |client| {
            let mut worker = ShareMember::join(&client, Self::NAME, Self::NAME).await?;
            let mut acquired = worker.acquire().await?;
            // A record that has often failed comes alone.
            if acquired.len() == 1 {
                acquired.extend(worker.acquire().await?);
            }
            ensure!(acquired == [0, next].into(), "it has delivered {acquired:?}");
            worker.acknowledge(0..=0, RELEASE).await?;
            worker.acknowledge(next..=next, ACCEPT).await
        })
    }
}

/// Starts one broker after the other with a program, while the others serve.
fn restart_all(cluster: &mut Cluster, program: &Path) -> Result<()> {
    cluster.use_program(program);
    for broker in NODES {
        cluster.stop_one(broker)?;
        cluster.start_again(broker)?;
        cluster.wait_for_sync()?;
    }
    Ok(())
}

/// Until it is finalized, a cluster has the highest level of the version that founded it.
fn level(cluster: &Cluster) -> Result<i64> {
    let level = Api::new(cluster.admin_address(NODES[1])?).get("/v1/cluster/level")?;
    level["current"].as_i64().context("no level")
}

fn finalize(cluster: &Cluster) -> Result<()> {
    let shown = upgrade(cluster, &[])?;
    ensure!(shown.contains(&format!("Every broker supports level {LEVEL}")), "{shown}");
    let finalized = upgrade(cluster, &["--finalize"])?;
    ensure!(finalized.contains(&format!("is at level {LEVEL}")), "{finalized}");
    Ok(())
}

fn refuse_previous(
    cluster: &mut Cluster,
    previous: &Path,
    former: i64,
    current: &Path,
) -> Result<()> {
    cluster.stop_one(NODES[0])?;
    cluster.use_program(previous);
    refuses(
        cluster.start_command(NODES[0]),
        &format!("level {LEVEL}, this build supports levels 1 to {former}"),
    )?;
    cluster.use_program(current);
    cluster.start_again(NODES[0])?;
    cluster.wait_for_sync()
}

fn upgrade(cluster: &Cluster, args: &[&str]) -> Result<String> {
    let command = Broker::command_line()?.args(["cluster", "upgrade", "--admin"]);
    let command = command.arg(cluster.admin_address(NODES[1])?).args(args);
    command.timeout(Duration::from_secs(60)).output()
}
