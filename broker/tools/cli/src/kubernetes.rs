//! `strandline kubernetes`: the commands of the Helm chart's pods.

mod broker;
mod credentials;
mod restore;
mod round_trip;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use strandline_admin_api::Code;
use strandline_admin_api::types::{AclEffect, AclOperation, AclResourceType, CreateAcl};
use strandline_apply::Target;
use strandline_kubernetes::{Api, Rollout};
use strandline_security::Resource;

use self::credentials::{Credentials, METRICS_USER};
use super::admin::AdminPort;
use super::apply::{Mode, apply};
use super::arguments::{DataFormat, KubernetesCommand, Upgrade};
use super::client;
use super::output::note;

pub(super) fn run(command: KubernetesCommand) -> Result<ExitCode> {
    match command {
        KubernetesCommand::Credentials { secret, host } => {
            client(credentials::create(&secret, host))
        }
        KubernetesCommand::Broker(pod) => broker::run(&pod),
        KubernetesCommand::Prepare(upgrade) => client(async {
            // Argo CD also runs this hook before the first installation, when the Secret may not exist.
            if !Api::of_pod()?.has_stateful_set(&upgrade.stateful_set).await? {
                return Ok(());
            }
            let (api, admin) = connect(&upgrade)?;
            rollout(&upgrade, &api, &admin).prepare().await
        }),
        KubernetesCommand::Finish { upgrade, resources, prune } => {
            client(finish(&upgrade, resources.as_deref(), prune))
        }
        KubernetesCommand::Test { bootstrap, credentials } => {
            client(round_trip::run(&bootstrap, &credentials))
        }
    }
}

async fn finish(upgrade: &Upgrade, resources: Option<&Path>, prune: bool) -> Result<()> {
    let (api, admin) = connect(upgrade)?;
    rollout(upgrade, &api, &admin).finish().await?;
    allow_metrics(&admin).await?;
    if let Some(file) = resources {
        let caller = &strandline_apply::identify(&admin, admin.login()).await?;
        let target =
            Target { admin: &admin, caller, exempt: Some(METRICS_USER), prune, is_dry_run: false };
        apply(target, file, Mode::Confirm, DataFormat::Text).await?;
    }
    Ok(())
}

/// Lets Prometheus read the metrics, if the cluster uses ACLs.
async fn allow_metrics(admin: &AdminPort) -> Result<()> {
    let acl = CreateAcl {
        user: METRICS_USER.to_owned(),
        effect: AclEffect::Allow,
        operation: AclOperation::Describe,
        resource_type: AclResourceType::Cluster,
        name: Resource::CLUSTER.name.to_owned(),
        ..Default::default()
    };
    match admin.call(acl).await {
        Err(problem) if problem.code == Code::Conflict => Ok(()),
        created => created.context("cannot allow Prometheus to read the metrics"),
    }
}

fn connect(upgrade: &Upgrade) -> Result<(Api, AdminPort)> {
    Ok((Api::of_pod()?, Credentials::read(&upgrade.credentials)?.admin_port(&upgrade.admin)?))
}

fn rollout<'a>(upgrade: &'a Upgrade, api: &'a Api, admin: &'a AdminPort) -> Rollout<'a> {
    let Upgrade { stateful_set, brokers, timeout, .. } = upgrade;
    Rollout { api, admin, stateful_set, brokers: *brokers, timeout: *timeout, log: &log }
}

fn log(text: &str) {
    note(text);
}
