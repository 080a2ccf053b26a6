//! `health`: every broker reports what is wrong, and operations outlive their brokers.

mod operations;
mod report;
mod settings;

use std::time::Duration;

use anyhow::Result;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;
use strandline_harness::needs::Need;
use strandline_harness::parallel;

use super::admin::Api;
use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "health",
    about: "every broker's report has a fault until it ends; operations are killed with their broker",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[Need::Minio],
    inputs: &[],
    run,
};

/// How long anything may take on an overloaded machine.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Three brokers with a MinIO of their own.
struct Site {
    cluster: Cluster,
    minio: Minio,
    /// Another way to it.
    proxy: LatencyProxy,
    dir: std::path::PathBuf,
}

type Check = fn(&mut Site) -> Result<()>;

const CHECKS: [(&str, Check); 3] = [
    ("one broker loses the bucket", report::one_broker_loses_the_bucket),
    ("operations are killed with their broker", operations::killed),
    ("settings differ between brokers", settings::differ),
];

fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir().to_owned();
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let checks: Vec<_> = CHECKS.into_iter().filter(|(name, _)| name.contains(&selected)).collect();
    let outcomes = parallel::map(&checks, CHECKS.len(), |(name, check)| {
        check(&mut Site::start(dir.join(name.replace(' ', "-")))?)
    });
    for ((name, _), outcome) in checks.iter().zip(outcomes) {
        run.check(name, outcome);
    }
    let name = "refused commits are reported";
    if name.contains(&selected) {
        run.check(name, report::refused_commits(&dir.join("commits")));
    }
    Ok(())
}

impl Site {
    fn start(dir: std::path::PathBuf) -> Result<Self> {
        let minio = Minio::start(&dir.join("minio"))?;
        let url = minio.tier("health", "first");
        let settings = [
            ("tier.url", url.as_str()),
            ("tier.tail.interval", "500"),
            ("tier.restore.interval", "1000"),
            ("tier.seal.max.age", "1000"),
        ];
        let cluster = Cluster::start(&dir.join("cluster"), &settings)?;
        cluster.wait_for_live(NODES.len())?;
        let proxy = LatencyProxy::start(minio.endpoint().trim_start_matches("http://").parse()?)?;
        Ok(Self { cluster, minio, proxy, dir })
    }

    fn api(&self, node: i32) -> Result<Api> {
        self.cluster.admin_address(node).map(Api::new)
    }
}
