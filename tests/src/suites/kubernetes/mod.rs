//! `kubernetes`: the life of a Helm release while Java and librdkafka write and read through its
//! load balancers. No error reaches them, and nothing is lost.

mod control_plane;
mod network;
mod release;

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use strandline_harness::clients::Client;
use strandline_harness::minio::Minio;
use strandline_harness::process::Process;
use strandline_harness::wire::Wire;

use self::control_plane::{ControlPlane, IPV4};
use self::release::Release;
use super::chart;
use super::containers::engine::{Engine, TIMEOUT};
use crate::shared::witnesses::Witnesses;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "kubernetes",
    about: "the Helm chart under load: install, upgrade, scale, lose a volume, stop, restore",
    when: When::Full,
    class: Class::Cpu,
    budget_seconds: 1_100,
    needs: &[Need::Root, Need::Git, Need::Java, Need::Python, Need::Minio, Need::Kubernetes],
    inputs: &["packaging", "tests/containers"],
    run,
};

const TOPIC: &str = "witnessed";

/// Records per second from each producer.
const RATE: u32 = 100;

type Step = fn(&Release<'_>) -> Result<()>;

const UNDER_LOAD: [(&str, Step); 11] = [
    ("applications reach the registry and the catalog, but not the admin port", network::policy),
    ("a pod waits to stop while another is down", network::second_stop),
    ("roll back before the upgrade is finalized", |it| {
        one_at_a_time(it, || it.helm("rollback strandline"))
    }),
    ("finalize", finalize),
    ("helm test", helm_test),
    ("upgrade after kubectl has scaled down", undo_kubectl_scale),
    ("refuse to scale to one broker", refuse_one_broker),
    ("scale to five brokers and back", scale),
    ("scale up with the volume of a removed broker", reuse_volume),
    ("lose a volume", lose_volume),
    ("stop everything and start again", stop_everything),
];

fn run(run: &mut Run) -> Result<()> {
    [Client::Java, Client::Confluent].into_iter().try_for_each(Client::install)?;
    let engine = Engine::open(run.dir())?;
    life(run, &engine)?;
    step(run, "install with IPv6 alone", || network::ipv6(&engine));
    Ok(())
}

fn life(run: &mut Run, engine: &Engine) -> Result<()> {
    let _store = Minio::start_in(&run.dir().join("store"), &engine.network)?;
    let cluster = ControlPlane::start(engine, IPV4)?;
    let release = Release::prepare(engine, &cluster)?;
    run.check("the API server accepts the variants", dry_runs(&cluster));
    run.check("hooks before Argo CD's first sync", first_sync(&cluster));
    if !step(run, "install the released chart", || install(&release)) {
        return Ok(());
    }
    let witnesses =
        Witnesses::start_at_rate(&release.bootstrap()?, TOPIC, &[("retention.ms", "-1")], RATE)?;
    step(run, "upgrade to this chart", || one_at_a_time(&release, || release.upgrade("brokers=3")));
    let update = || one_at_a_time(&release, || release.upgrade("image.tag=next"));
    if let Some(ms) =
        run.attempt("upgrade, one pod at a time", network::longest_wait(&release, update))
    {
        run.note(format_args!("a Java producer within the cluster waited at most {ms} ms"));
    }
    let is_done = UNDER_LOAD.iter().all(|(name, work)| {
        step(run, name, || work(&release).and_then(|()| witnesses.wait_for_all_partitions(TIMEOUT)))
    });
    witnesses.judge(run)?;
    if is_done {
        step(run, "restore into a new installation with TLS and logins", || restore(&release));
    }
    Ok(())
}

fn step(run: &mut Run, name: &str, work: impl FnOnce() -> Result<()>) -> bool {
    let started = Instant::now();
    let has_passed = run.check(name, work());
    run.note(format_args!("{:>4} s  {name}", started.elapsed().as_secs()));
    has_passed
}

fn dry_runs(cluster: &ControlPlane) -> Result<()> {
    for (values, _) in &chart::VARIANTS[..8] {
        let rendered = chart::helm("template strandline", values)?.output()?;
        let apply = cluster.kubectl("apply --dry-run=server --warnings-as-errors --filename -")?;
        apply.input(rendered).output().context(*values)?;
    }
    Ok(())
}

/// Argo CD runs the hooks of an upgrade before it has created anything, such as the Secret.
fn first_sync(cluster: &ControlPlane) -> Result<()> {
    let words = "template first --show-only templates/hooks.yaml";
    let hooks = chart::helm(words, "credentials.existingSecret=later")?.output()?;
    let before = hooks.split("\n---").filter(|part| !part.contains("first-strandline-finish"));
    let before = before.collect::<Vec<_>>().join("\n---");
    cluster.kubectl("apply --filename -")?.input(before.as_str()).output()?;
    let wait = "wait --for condition=complete job/first-strandline-prepare --timeout 90s";
    cluster.kubectl(wait)?.output()?;
    cluster.kubectl("delete --filename -")?.input(before).output().map(drop)
}

fn install(release: &Release<'_>) -> Result<()> {
    release.install_released()?;
    release.brokers(3)?;
    let status = release.json("cluster status")?;
    let racks: BTreeSet<_> =
        (0..3).filter_map(|at| status["brokers"][at]["rack"].as_str()).collect();
    ensure!(racks.len() == 3, "the brokers are not in three racks: {status}");
    let exported = release.strandline("export").output()?;
    ensure!(exported.contains("orders:") && exported.contains("alice:"), "not applied: {exported}");
    let anonymous = release.strandline("cluster status --admin 127.0.0.1:9644").finish()?;
    ensure!(!anonymous.is_success(), "the admin port needs no login");
    Ok(())
}

/// Checks that `change` replaces every pod, and that two are ready throughout.
fn one_at_a_time(release: &Release<'_>, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let uids = || -> Result<BTreeSet<String>> {
        let pods = release.cluster.get("pods --selector app.kubernetes.io/component=broker")?;
        Ok((0..3).map(|at| pods["items"][at]["metadata"]["uid"].to_string()).collect())
    };
    let watch = r#"get statefulset/strandline --watch --output jsonpath=ready={.status.readyReplicas}{"\n"}"#;
    let (before, watch) = (uids()?, Process::start("the watch", release.cluster.kubectl(watch)?)?);
    change()?;
    ensure!(before.is_disjoint(&uids()?), "a pod was not replaced");
    let counts = BTreeSet::from_iter(watch.lines());
    ensure!(counts == ["ready=2", "ready=3"].map(str::to_owned).into(), "{:?}", watch.lines());
    release.brokers(3).map(drop)
}

fn finalize(release: &Release<'_>) -> Result<()> {
    release.strandline("cluster upgrade --finalize").output()?;
    release.brokers(3).map(drop)
}

fn helm_test(release: &Release<'_>) -> Result<()> {
    release.helm("test strandline")?;
    let pod = release.cluster.get("pod/strandline-test")?;
    ensure!(pod["status"]["phase"] == "Succeeded", "the test has not run: {pod}");
    let topics = release.strandline("topic list").output()?;
    ensure!(!topics.contains("strandline-test"), "its topic is left: {topics}");
    Ok(())
}

/// The hook must not wait for the deleted pod, and Helm must get the number of replicas back.
fn undo_kubectl_scale(release: &Release<'_>) -> Result<()> {
    let before = release.brokers(3)?;
    release.cluster.kubectl("scale statefulset/strandline --replicas 2")?.output()?;
    release.cluster.kubectl("wait --for delete pod/strandline-2 --timeout 90s")?.output()?;
    release.upgrade("brokers=3")?;
    ensure!(release.brokers(3)? == before, "other brokers have started");
    Ok(())
}

fn refuse_one_broker(release: &Release<'_>) -> Result<()> {
    ensure!(!release.try_upgrade("brokers=1")?.is_success(), "it has scaled");
    let reason = release.hook_logs();
    ensure!(reason.contains("cannot scale from 3 to 1 brokers"), "{reason}");
    release.brokers(3).map(drop)
}

fn scale(release: &Release<'_>) -> Result<()> {
    let before = release.brokers(3)?;
    grow(release, 5)?;
    // The votes of the brokers that leave must move before their pods are deleted.
    let first = before["strandline-0"];
    release.strandline(&format!("cluster drain {first}")).output()?;
    release.upgrade("brokers=3")?;
    ensure!(release.brokers(3)? == before, "other brokers are left");
    Ok(())
}

fn reuse_volume(release: &Release<'_>) -> Result<()> {
    grow(release, 4)?;
    let log = std::fs::read_to_string(release.cluster.logs.join("strandline-3.log"))?;
    ensure!(log.contains("joining as a new broker"), "the volume was not kept");
    release.upgrade("brokers=3")
}

/// Returns when the last broker has replicas.
fn grow(release: &Release<'_>, count: usize) -> Result<()> {
    release.upgrade(&format!("brokers={count}"))?;
    let last = release.brokers(count)?[&format!("strandline-{}", count - 1)];
    release.strandline(&format!("cluster add {last}")).output()?;
    let mut wire = Wire::connect(&release.bootstrap()?)?;
    let placements = [wire.placements(TOPIC)?, wire.placements("orders")?];
    let mut replicas = placements.iter().flatten().flat_map(|it| &it.replicas);
    ensure!(replicas.any(|id| i64::from(*id) == last), "broker {last} has no replicas");
    Ok(())
}

fn lose_volume(release: &Release<'_>) -> Result<()> {
    let (before, pod) = (release.brokers(3)?, release.cluster.get("pod/strandline-1")?);
    release.cluster.kubectl("delete pvc data-strandline-1 --wait=false")?.output()?;
    release.cluster.kubectl("delete pod strandline-1 --force")?.output()?;
    release.wait_for_new_pod("strandline-1", &pod["metadata"]["uid"])?;
    // Ready means that the next broker can stop.
    let after = release.brokers(3)?;
    ensure!(after["strandline-1"] != before["strandline-1"], "the volume was not lost");
    release.strandline(&format!("cluster can-stop {}", after["strandline-0"])).output().map(drop)
}

fn stop_everything(release: &Release<'_>) -> Result<()> {
    let before = release.brokers(3)?;
    release.cluster.kubectl("scale statefulset/strandline --replicas 0")?.output()?;
    release
        .cluster
        .kubectl(
            "wait --for delete pods --selector app.kubernetes.io/component=broker --timeout 90s",
        )?
        .output()?;
    ensure!(release.helm("test strandline").is_err(), "helm test passes without brokers");
    release.cluster.kubectl("scale statefulset/strandline --replicas 3")?.output()?;
    (0..3)
        .try_for_each(|at| release.wait_for_new_pod(&format!("strandline-{at}"), &Value::Null))?;
    ensure!(
        release.brokers(3)? == before && release.ready_pods()? == 3,
        "other brokers have started"
    );
    Ok(())
}

fn restore(release: &Release<'_>) -> Result<()> {
    let read = || {
        let records =
            release.strandline(&format!("consume {TOPIC} --format %p:%o:%k\\n")).output()?;
        anyhow::Ok(records.lines().map(str::to_owned).collect::<BTreeSet<_>>())
    };
    let records = read()?;
    release.strandline("tier snapshot").output()?;
    release.helm("uninstall strandline --wait")?;
    release.cluster.kubectl("delete pvc --all")?.output()?;

    let secure = "external.type=none,auth.enabled=true,tls.enabled=true";
    ensure!(
        !release.try_upgrade(&format!("{secure},hooks.timeout=15s"))?.is_success(),
        "it has started"
    );
    ensure!(release.hook_logs().contains("cluster restore"), "{}", release.hook_logs());
    release.upgrade(&format!("{secure},restore.id=first"))?;
    ensure!(read()? == records, "the restored cluster has other records");
    ensure!(
        release.strandline("acl list prometheus").output()?.contains("describe"),
        "no ACL for metrics"
    );

    // The value stays set, and must not restore a second time.
    release.strandline("topic create later").output()?;
    let pod = release.cluster.get("pod/strandline-2")?;
    release.cluster.kubectl("delete pvc data-strandline-2 --wait=false")?.output()?;
    release.cluster.kubectl("delete pod strandline-2")?.output()?;
    release.wait_for_new_pod("strandline-2", &pod["metadata"]["uid"])?;
    release.brokers(3)?;
    release.engine.exec("strandline-2", "strandline topic describe later").output().map(drop)
}
