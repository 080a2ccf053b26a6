//! Starts, stops and resets.

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use strandline_harness::broker::refuses;
use strandline_harness::command::Cmd;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;

use super::{Laptop, TIMEOUT, names};

const WRITE: &str =
    "strandline topic create t; echo old | strandline produce t; strandline tier offload t";

pub(super) fn shared_bucket(laptop: &Laptop) -> Result<()> {
    let minio = Minio::start(&laptop.dir.join("server"))?;
    minio.request("PUT", "shared", &[], "")?;
    minio.request("PUT", "shared/tier/notes.txt", &[], "not ours")?;
    let exec = |options: &str| {
        let command = laptop.exec(&format!("--tier s3://shared/tier {options}"), WRITE);
        command.with_minio().env("AWS_ENDPOINT_URL", minio.endpoint())
    };
    for options in ["--ephemeral", "--ephemeral --nodes 3"] {
        exec(options).output()?;
        ensure!(minio.objects("shared")? == ["tier/notes.txt"], "{:?}", minio.objects("shared")?);
    }
    let segments = || {
        let objects = minio.objects("shared")?.into_iter();
        Ok::<_, anyhow::Error>(objects.filter(|key| key.ends_with(".segment")).collect::<Vec<_>>())
    };
    exec("--data one --nodes 3").output()?;
    let first = segments()?;
    refuses(exec("--data other --reset --yes"), "has not created")?;
    ensure!(first.len() == 1 && segments()? == first, "another directory has changed {first:?}");
    exec("--data one --reset --yes").output()?;
    let second = segments()?;
    ensure!(second.len() == 1 && second != first, "{first:?} became {second:?}");
    // As in a directory that `cluster restore` has filled.
    std::fs::remove_file(laptop.dir.join("one/founded-by-dev"))?;
    refuses(exec("--data one --reset --yes"), "has not created")?;
    ensure!(
        segments()? == second && laptop.dir.join("one/journal").exists(),
        "it has deleted data"
    );
    ensure!(minio.objects("shared")?.contains(&"tier/notes.txt".to_owned()), "the notes are gone");
    Ok(())
}

pub(super) fn minio_restarts(laptop: &Laptop) -> Result<()> {
    refuses(laptop.strandline("dev --minio").env("PATH", "/nowhere"), "conda install")?;
    let own_login = format!("{WRITE}; [ \"$AWS_ACCESS_KEY_ID\" = mine ]");
    laptop.exec("--minio --nodes 3", &own_login).env("AWS_ACCESS_KEY_ID", "mine").output()?;
    let read = laptop.exec("--nodes 3", "strandline consume t").output()?;
    ensure!(read.ends_with("old\n"), "after a restart it reads: {read}");
    laptop.exec("--minio --reset --yes", WRITE).output()?;
    let clusters = names(&laptop.dir.join("strandline-data/minio/objects/strandline/tier"))?;
    ensure!(clusters.len() == 2, "the bucket has more than an owner and a cluster: {clusters:?}");
    // MinIO must not outlive a `dev` that is killed.
    Laptop::start(laptop.strandline("dev --free-ports"))?.process.signal(Signal::KILL)
}

pub(super) fn signals(laptop: &Laptop) -> Result<()> {
    for (options, signal, code) in [
        ("--ephemeral", Signal::TERM, 143),
        ("--ephemeral", Signal::HUP, 143),
        ("--ephemeral --nodes 2 --minio", Signal::INT, 130),
    ] {
        let started = laptop.dir.join(format!("started-{}", signal.as_raw()));
        let script =
            format!("(trap '' TERM INT; sleep 600) & touch {}; sleep 600", started.display());
        let mut dev = Laptop::start(laptop.exec(options, &script))?;
        wait_until("the command runs", TIMEOUT, || Ok(started.exists()))?;
        dev.process.signal(signal)?;
        let status = dev.process.wait_end(TIMEOUT)?;
        ensure!(status.code() == Some(code), "it ended with {status}");
    }
    let failed = laptop.exec("--ephemeral", "[ -n \"$SCHEMA_REGISTRY_URL\" ]; exit 7");
    let status = failed.into_std().output()?.status;
    ensure!(status.code() == Some(7), "it ended with {status}");
    Ok(())
}

pub(super) fn cluster_options(laptop: &Laptop) -> Result<()> {
    let partitions = |topic: &str, command: fn(Cmd) -> Cmd, options: &str| {
        let script = format!("strandline topic create {topic} >&2; strandline tier ls {topic}");
        let printed = command(laptop.exec(options, &script)).output()?;
        Ok::<_, anyhow::Error>(printed.lines().filter(|line| line.starts_with(topic)).count())
    };
    let with_variable = |command: Cmd| command.env("STRANDLINE_NUM_PARTITIONS", "2");
    let counts = [
        partitions("first", with_variable, "--nodes 2")?,
        partitions("second", with_variable, "--nodes 2 --set num.partitions=3")?,
        partitions("third", |command| command, "--nodes 2")?,
    ];
    ensure!(counts == [2, 3, 3], "the topics have {counts:?} partitions");
    refuses(laptop.exec("--nodes 2 --set node.id=5", "true"), "cannot be used with --nodes")?;
    let [one, other] =
        [(); 2].map(|()| Laptop::start(laptop.strandline("dev --ephemeral --free-ports")));
    let (one, other) = (one?, other?);
    let mixed = laptop.client(&one, "status").env("STRANDLINE_ADMIN", other.first("admin"));
    refuses(mixed, "another cluster").context("status")?;
    one.stop().and_then(|()| other.stop())
}

pub(super) fn named_directory(laptop: &Laptop) -> Result<()> {
    let write =
        "strandline topic create t; echo one | strandline produce t; strandline tier offload t";
    laptop.exec("--data a --nodes 2 --tier store", write).output()?;
    let elsewhere = laptop.exec("--data ../a --nodes 2", "strandline consume t");
    let read = elsewhere.dir(&laptop.dir.join("bin")).output()?;
    ensure!(read.lines().any(|line| line == "one"), "another directory has read: {read}");
    refuses(laptop.exec("--data b --nodes 2 --tier store", "true"), "another cluster")?;
    laptop.exec("--data a --nodes 2 --reset --yes", "true").output()?;
    ensure!(!laptop.dir.join("store/owner").exists(), "the reset has left the objects");
    refuses(laptop.exec("--ephemeral --tier s3:/bucket", "true"), "is no URL")?;
    refuses(laptop.exec("--ephemeral --set data.dir=c", "true"), "cannot be used with data.dir")
}
