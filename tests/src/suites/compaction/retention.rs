//! A tiered topic that is compacted also deletes by time, although every pass changes its oldest object.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::wait::wait_until;

use crate::shared::common::for_broker;

const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn run(dir: &Path) -> Result<()> {
    let mut broker = BrokerOptions::new(dir.join("data"))
        .tier(dir.join("store").display().to_string())
        .set("tier.seal.max.age", 1_000)
        .set("log.cleaner.backoff.ms", 200)
        .set("log.retention.check.interval.ms", 200)
        .start()?;
    let command = |words: &str| for_broker(words, broker.bootstrap(), broker.admin());
    command("topic create events -p 1 -c cleanup.policy=compact,delete -c retention.ms=10000")?
        .output()?;
    let produce =
        |lines: String| command("produce events --key-separator :")?.input(lines).output();
    produce("old:value\n".to_owned())?;
    let mut writes = 0;
    wait_until("the old record is deleted while others are written", TIMEOUT, || {
        writes += 1;
        produce(format!("busy:{}\n", "x".repeat(1_000)).repeat(10))?;
        Ok(!command("consume events")?.output()?.contains("value"))
    })?;
    ensure!(writes > 1, "the record was deleted at once");
    broker.stop()
}
