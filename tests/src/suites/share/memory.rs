//! Many ordered queues with full windows stay within `memory`, and are listed with few requests.

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::http::metric_sum;
use strandline_harness::wire::Wire;

use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::fixtures::share_member::{ACCEPT, ShareMember};
use crate::suites::fixtures::state::{batch, configure_group, with_client};

const MEMORY: u64 = 128 << 20;
const QUEUES: usize = 1_000;
const WINDOW: usize = 4_000;

/// All records have one key, so each queue reads its whole window to deliver one record. Without a
/// limit, that takes 500 MB.
pub(super) fn check(run: &Run) -> Result<()> {
    let mut broker = BrokerOptions::new(run.dir().join("memory")).set("memory", MEMORY).start()?;
    let bootstrap = broker.bootstrap().to_owned();
    Wire::connect(&bootstrap)?.create_topic("jobs", 1, &[("retention.ms", "-1")])?;
    with_client(&bootstrap, async |client| {
        client
            .produce("jobs", 0, batch(&vec![("key", Some("")); WINDOW], None)?.to_bytes())
            .await?;
        let (window, mut workers) = (WINDOW.to_string(), Vec::new());
        let configs = [
            ("share.ordering", "key"),
            ("share.partition.max.record.locks", &window),
            ("share.record.lock.duration.ms", "60000"),
        ];
        for group in (0..QUEUES).map(|number| format!("queue-{number}")) {
            configure_group(&client, &group, &configs).await?;
            let mut worker = ShareMember::join(&client, &group, "jobs").await?;
            ensure!(worker.acquire().await? == [0].into(), "{group} begins with other records");
            workers.push(worker);
        }
        let last = workers.last_mut().context("there are no queues")?;
        last.acknowledge(0..=0, ACCEPT).await?;
        ensure!(last.acquire().await? == [1].into(), "the last queue does not continue");
        Ok(())
    })?;
    // The samples of the queues' ages are fetches.
    let requests = |metrics: &str| {
        let count =
            |labels| metric_sum(metrics, "strandline_request_duration_seconds_count", labels);
        count(&[]) - count(&["api=\"Fetch\""])
    };
    let before = requests(&broker.metrics()?);
    let listed = Api::new(broker.admin()).column("/v1/queues", "queue")?.len();
    let needed = requests(&broker.metrics()?) - before;
    ensure!(listed == QUEUES && needed < 10.0, "{listed} queues are listed with {needed} requests");
    // The pages of the program are no part of `memory`.
    let peak =
        broker.process().status_bytes("VmHWM")? - broker.process().status_bytes("RssFile")?;
    ensure!(peak < MEMORY, "the broker has used {peak} bytes");
    broker.stop()
}
