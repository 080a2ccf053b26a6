//! `strandline cluster`.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, anyhow, bail};
use serde_json::json;
use strandline_admin::pages::{ClusterStatus, Moves, humane};
use strandline_admin_api::types::{FinalizeLevel, GetLevel};
use strandline_metadata::MetadataError;
use strandline_node::StartError;
use strandline_node::cluster::{certificates_dir, init};
use strandline_node::password_request::set_password;
use strandline_settings::Settings;
use strandline_settings::own_settings::CLUSTER_LISTENER;
use strandline_transport::Authority;

use super::admin::AdminPort;
use super::arguments::{Cluster, ClusterCommand, Configured, Consent, DataFormat};
use super::directory_owner::give_to_owner;
use super::output::{note, report, result, show_page, would};
use super::server::settings;
use super::{
    add_scram, can_stop, client, cluster_config, cluster_drain, join, recover, restore, user,
};

/// Long enough for a broker that has just been started to join its cluster.
const PASSWORD_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn run(arguments: Cluster) -> Result<ExitCode> {
    match arguments.command {
        ClusterCommand::Init { configured, add_scram, output, dry_run } => {
            initialize(&configured, &add_scram, dry_run, output.output)
        }
        ClusterCommand::SetPassword { name, configured, output, dry_run } => {
            let data_dir = settings(&configured)?.data_dir();
            if dry_run {
                let action = format!("set the password of {name} in {}", data_dir.display());
                return would(output.output, action).map(|()| ExitCode::SUCCESS);
            }
            let password = user::password()?;
            note(format!(
                "waiting for the broker of {}; after Ctrl-C, the password may still be set",
                data_dir.display()
            ));
            set_password(&data_dir, &name, &password, PASSWORD_TIMEOUT)?;
            report(output.output, &json!({ "user": name }), format!("{name} can log in"))?;
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Certificate { node, out, output, configured, dry_run } => {
            certificate(node, &out, &settings(&configured)?, dry_run, output.output)?;
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Status { output, target } => client(async {
            let admin = AdminPort::of(&target).await?;
            show_page(output.output, &ClusterStatus::read(&admin).await?)
        }),
        ClusterCommand::Moves { output, target } => client(async {
            let admin = AdminPort::of(&target).await?;
            show_page(output.output, &Moves::read(&admin).await?)
        }),
        ClusterCommand::Config(arguments) => client(cluster_config::run(arguments)),
        ClusterCommand::CanStop(arguments) => client(can_stop::run(arguments)),
        ClusterCommand::Add { node, hold: true, bootstrap, output, .. } => {
            client(join::hold(node, bootstrap, output.output))
        }
        ClusterCommand::Add { node, hold: false, check_routes, bootstrap, output } => {
            client(join::watch(node, check_routes, bootstrap, output.output))
        }
        ClusterCommand::Drain { node, undo: true, target } => {
            client(cluster_drain::undo(node, target))
        }
        ClusterCommand::Drain { node, undo: false, target } => {
            client(cluster_drain::drain(node, target))
        }
        ClusterCommand::Remove { node, target } => client(cluster_drain::remove(node, target)),
        ClusterCommand::Replace { node, unclean, target } => {
            client(cluster_drain::replace(node, unclean, target))
        }
        ClusterCommand::Restore(arguments) => restore::run(arguments),
        ClusterCommand::Recover { lost, yes, output, configured, dry_run } => {
            recover::run(&configured, &lost, Consent { dry_run, yes }, output.output)
        }
        ClusterCommand::Upgrade { finalize, output, target, dry_run } => {
            let finalize = finalize && !dry_run;
            client(async { upgrade(AdminPort::of(&target).await?, finalize, output.output).await })
        }
    }
}

fn initialize(
    configured: &Configured,
    users: &[String],
    dry_run: bool,
    format: DataFormat,
) -> Result<ExitCode> {
    let settings = settings(configured)?;
    let users = users.iter().map(|text| add_scram::parse(text)).collect::<Result<Vec<_>>>()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let names: Vec<String> = users.iter().map(|user| user.user.to_string()).collect();
    if dry_run {
        let action = format!(
            "create a cluster in {} unless there is one, and set the passwords of {names:?}",
            settings.data_dir().display()
        );
        return would(format, action).map(|()| ExitCode::SUCCESS);
    }
    let initialized = runtime.block_on(init(&settings, users));
    // A refused attempt has opened the metadata too, and may have created files.
    let given = give_to_owner(&settings.data_dir());
    let cluster_id = initialized.map_err(with_advice)?;
    given?;
    let made = json!({ "cluster_id": cluster_id.to_string(), "users": names });
    report(format, &made, format!("cluster {cluster_id}"))?;
    if !names.is_empty() {
        note(format!("The password of {} is set.", names.join(", ")));
    }
    if settings.get(&CLUSTER_LISTENER).is_none() {
        note("To let other brokers join, set cluster.listener before you start this one.");
    }
    note(format!(
        "Issue a certificate for each new broker with: strandline cluster certificate NODE --out \
         DIR. Like those in {}, these certificates are for brokers only.",
        certificates_dir(&settings).display()
    ));
    Ok(ExitCode::SUCCESS)
}

/// Names the command that sets a password in a cluster that exists already.
fn with_advice(error: StartError) -> Error {
    let advice = "To create a user or set its password, run `strandline cluster set-password NAME \
                  --config FILE` while the broker is running";
    match error {
        StartError::Metadata(MetadataError::NeedsPeers) => {
            anyhow!("this broker already belongs to a cluster of several. {advice}")
        }
        StartError::Metadata(MetadataError::InUse { .. } | MetadataError::ForeignNode { .. }) => {
            anyhow!("{error}. {advice}")
        }
        error => error.into(),
    }
}

fn certificate(
    node: u64,
    out: &Path,
    settings: &Settings,
    dry_run: bool,
    format: DataFormat,
) -> Result<()> {
    let dir = certificates_dir(settings);
    if out == dir {
        bail!("{} contains this broker's own certificate; choose another directory", out.display());
    }
    let authority = Authority::open(&dir).context(
        "cannot open the cluster's certificate authority; run this command on the broker where \
         the cluster was created",
    )?;
    if dry_run {
        let action = format!("write the files of broker {node} over any in {}", out.display());
        return would(format, action);
    }
    authority.issue(node, out)?;
    note(format!(
        "Copy {} to the new broker, point cluster.certificates to it, and set node.id = {node}. \
         Keep these files secret.",
        out.display()
    ));
    Ok(result(format, &json!({ "broker": node, "directory": out.to_string_lossy() }))?)
}

async fn upgrade(admin: AdminPort, finalize: bool, format: DataFormat) -> Result<()> {
    let level = match finalize {
        true => admin.call(FinalizeLevel {}).await?,
        false if format == DataFormat::Text => {
            return show_page(format, &admin.call(GetLevel {}).await?.page(humane));
        }
        false => admin.call(GetLevel {}).await?,
    };
    Ok(report(format, &json!(level), level.to_string())?)
}
