//! The first 15 minutes after versioning is enabled, in which S3 may deny that new objects exist.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_harness::minio::Minio;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools;

use super::eventually;
use super::site::{Site, TIERED, admin, create, expect, segments, wait_until_tiered};
use crate::suites::restore::fails;

pub(super) fn run(dir: &Path, minio: &Minio) -> Result<()> {
    let mut site = Site::set_up(dir, minio, "new")?;
    let port = free_port()?.to_string();
    let command = tools::python_client("s3_false_404s")?
        .env("PYTHONUNBUFFERED", "1")
        .args([&port, &minio.endpoint()]);
    let proxy = Process::start("the proxy", command)?;
    proxy.wait_for("its start", Duration::from_secs(60), |line| (line == "ready").then_some(()))?;
    site.url = site.url.replace(&minio.endpoint(), &format!("http://127.0.0.1:{port}"));

    site.tier("check")?.output()?;
    let broker = site.broker("data").start()?;
    create(&broker, "t", &TIERED, "first\n")?;
    wait_until_tiered(&broker, "t")?;
    admin(&broker, "tier snapshot")?.output()?;
    admin(&broker, "tier verify")?.output()?;
    expect(&broker, "t", "first\n")?;
    site.tier("recover --at 1h --dry-run")?.output()?;
    ensure!(proxy.lines().iter().any(|line| line.ends_with(".segment")), "no read was denied");
    let alarms = ["tier adopt", "damaged", "is missing", "tiering is blocked"];
    let is_alarm = |line: &String| alarms.iter().any(|alarm| line.contains(alarm));
    let alarm = broker.lines().into_iter().find(is_alarm);
    ensure!(alarm.is_none(), "a false alarm: {alarm:?}");

    // A real loss is still noticed.
    minio.request("DELETE", &format!("new/{}", segments(&broker, "t")?.remove(0)), &[], "")?;
    eventually(|| fails(admin(&broker, "tier verify")?, "missing"))
}
