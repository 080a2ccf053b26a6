//! `strandline status`: the health of the cluster, and the state of one broker.

use anyhow::{Context as _, Result, ensure};
use strandline_admin::pages::{HealthPage, StatusPage};
use strandline_admin_api::Code;

use super::arguments::Status;

pub(super) async fn run(arguments: Status) -> Result<()> {
    let admin = arguments.bootstrap.admin(arguments.admin).await?;
    let page = StatusPage::read(&admin).await;
    let format = arguments.output.output;
    // A tenant's user may not see a broker, but has a report of its own.
    let is_forbidden = page.as_ref().is_err_and(|problem| problem.code == Code::Forbidden);
    let own = if is_forbidden { HealthPage::read(&admin).await.ok() } else { None };
    match &own {
        Some(own) => admin.show(&Ok(own), "", format).await?,
        None => admin.show(&page, "/status", format).await?,
    }
    if arguments.check {
        let health = own.map(|own| own.health).or_else(|| page.ok()?.health);
        let health =
            health.context("the broker is older than this CLI, and has no health report")?;
        ensure!(health.is_healthy, "the cluster is not healthy");
    }
    Ok(())
}
