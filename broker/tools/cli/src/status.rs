//! `strandline status`: the health of the cluster, and the state of one broker.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::pages::{HealthPage, StatusPage};
use strandline_admin_api::Code;
use strandline_admin_api::types::{BrokerState, GetCluster};

use super::admin::AdminPort;
use super::arguments::{Bootstrap, Status};
use super::command_config::check_same_cluster;
use super::output::show_page;
use super::routes;

pub(super) async fn run(arguments: Status) -> Result<()> {
    let admin = arguments.bootstrap.admin(arguments.admin).await?;
    let page = StatusPage::read(&admin).await;
    let format = arguments.output.output;
    // A tenant's user may not see a broker, but has a report of its own.
    let is_forbidden = page.as_ref().is_err_and(|problem| problem.code == Code::Forbidden);
    let own = if is_forbidden { HealthPage::read(&admin).await.ok() } else { None };
    let health = if let Some(own) = own {
        show_page(format, &own)?;
        own.health
    } else {
        let page = page?;
        show_page(format, &page)?;
        page.health
    };
    if arguments.check_routes {
        Box::pin(check_routes(&arguments.bootstrap, &admin)).await?;
    }
    ensure!(!arguments.check || health.is_healthy, "the cluster is not healthy");
    Ok(())
}

async fn check_routes(bootstrap: &Bootstrap, admin: &AdminPort) -> Result<()> {
    let (servers, options) = bootstrap.resolve()?;
    let connected = bootstrap.connect_to_brokers().await;
    let client = connected.with_context(|| format!("cannot check the routes through {servers}"))?;
    // Clients are not told of a broker that lacks their listener, so only the operator can notice it.
    let live = match admin.call(GetCluster {}).await {
        Ok(cluster) => {
            check_same_cluster(&cluster.cluster_id, &client, &servers).await?;
            cluster
                .brokers
                .iter()
                .filter(|it| it.state != BrokerState::Down)
                .map(|it| it.id)
                .collect()
        }
        Err(problem) if problem.code == Code::Forbidden => Vec::new(),
        Err(problem) => return Err(problem.into()),
    };
    routes::check(&client, &options, &live, Duration::ZERO).await
}
