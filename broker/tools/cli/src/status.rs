//! `strandline status`: the health of the cluster, and the state of one broker.

use anyhow::{Context as _, Result, ensure};
use strandline_admin::pages::StatusPage;

use super::admin::AdminPort;
use super::arguments::Status;

pub(super) async fn run(arguments: Status) -> Result<()> {
    let admin = AdminPort::new(arguments.admin, &arguments.config)?;
    let page = StatusPage::read(&admin).await;
    admin.show(&page, "/status", arguments.output.output).await?;
    if arguments.check {
        let health = page.ok().and_then(|page| page.health);
        let health =
            health.context("the broker is older than this CLI, and has no health report")?;
        ensure!(health.is_healthy, "the cluster is not healthy");
    }
    Ok(())
}
