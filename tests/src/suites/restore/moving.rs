//! `tier move` of three brokers under load, from a directory to MinIO.
//!
//! A first move fails in the middle and is cancelled. The second one loses its command and a broker. Afterwards the old store is
//! deleted, so that every record that is read or restored has come through the new one.

use std::path::Path;

use anyhow::{Context, Result};
use strandline_harness::clients::Client;
use strandline_harness::cluster::Cluster;
use strandline_harness::minio::Minio;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::{
    CONFIGS, INTERVALS, PARTITIONS, RATE, TIMEOUT, broker, check_stored, fails, read, restore,
    strandline, topic,
};
use crate::suite::Run;
use crate::suites::history::segments;

pub(super) fn run(run: &Run, minio: &Minio) -> Result<()> {
    let dir = run.dir().join("move");
    let (old, data, new) = (dir.join("old"), dir.join("restored"), minio.tier("moved", "new"));
    let old_url = old.display().to_string();
    let settings: Vec<_> = INTERVALS.into_iter().chain([("tier.url", old_url.as_str())]).collect();
    let mut cluster = Cluster::start(&dir.join("three"), &settings)?;
    let input = topic(cluster.bootstrap(), "input");
    let configs: Vec<_> = CONFIGS.into_iter().chain([("local.retention.ms", "1")]).collect();
    Wire::connect(&input.bootstrap)?.create_topic(&input.name, PARTITIONS, &configs)?;
    let writer = Client::FranzGo.produce_until_told(&input, "writer", RATE)?;
    let mut found = Vec::new();
    wait_until("segments are uploaded", TIMEOUT, || {
        // Files come and go while they are listed.
        found = segments(&old).unwrap_or_default();
        Ok(found.len() > 10)
    })?;
    let admin = cluster.admin_address(1)?.to_owned();
    fails(strandline(&["tier", "move", &old_url, "--admin", &admin])?, "empty prefix")?;
    fail_and_cancel(&dir, found[0].strip_prefix(&old)?, &admin, &new)?;

    let mut first =
        Process::start("the move", strandline(&["tier", "move", &new, "--admin", &admin])?)?;
    wait_until("the move has begun", TIMEOUT, || {
        Ok(minio
            .objects("moved")
            .is_ok_and(|keys| keys.iter().any(|key| key.ends_with(".segment"))))
    })?;
    first.kill()?;
    cluster.kill(1)?;
    cluster.start_again(1)?;
    cluster.wait_for_live(3)?;
    let admin = cluster.admin_address(2)?.to_owned();
    strandline(&["tier", "move", &new, "--admin", &admin])?.output().context("going on")?;
    fails(restore(&data, &["--from", &old_url])?, "has moved to s3://moved/new")?;
    std::fs::remove_dir_all(&old)?;
    // With the tier.url that it had.
    cluster.kill(3)?;
    cluster.start_again(3)?;
    writer.wait_for(writer.count() + 500, TIMEOUT)?;
    let acknowledged = writer.end()?;
    cluster.wait_for_live(3)?;
    check_stored(&read(&input)?, &acknowledged)?;
    strandline(&["tier", "snapshot", "--admin", &admin])?.output()?;
    strandline(&["tier", "verify", "--admin", &admin])?.output()?;
    cluster.stop()?;

    restore(&data, &["--from", &new])?.output()?;
    let mut restored = broker(&data).tier(&new).start()?;
    check_stored(&read(&topic(restored.bootstrap(), "input"))?, &acknowledged)
        .context("restored")?;
    restored.stop()?;
    restored.check_diagnostics()
}

/// The new store refuses the object `key`: a folder is in its place.
fn fail_and_cancel(dir: &Path, key: &Path, admin: &str, other: &str) -> Result<()> {
    let refusing = dir.join("refusing");
    std::fs::create_dir_all(refusing.join(key).join("in the way"))?;
    let url = refusing.display().to_string();
    fails(strandline(&["tier", "move", &url, "--admin", admin])?, "run the command again")?;
    fails(restore(&dir.join("restored"), &["--from", &url])?, "only some of")?;
    fails(strandline(&["tier", "move", other, "--admin", admin])?, "in progress")?;
    strandline(&["tier", "move", "--cancel", "--admin", admin])?.output().map(drop)
}
