//! Starts the broker of a pod, with the settings that a template cannot know.

use std::process::ExitCode;

use anyhow::{Context as _, Result};
use strandline_auth::KeyStore;
use strandline_kubernetes::{Api, external_address, node_label};
use strandline_security::key_store;
use strandline_settings::Settings;
use strandline_settings::broker_settings::{ADVERTISED_LISTENERS, BROKER_RACK};
use strandline_settings::own_settings::ADMIN_LISTENER;
use strandline_settings::security_settings::PLAIN_SASL_JAAS_CONFIG;
use tokio::signal::unix::{SignalKind, signal};

use super::credentials::Credentials;
use super::{log, restore};
use crate::arguments::{Configured, Pod, Server};
use crate::output::note;
use crate::{profile, server};

/// The listener for commands in the pod, which has the same logins as the admin port.
const TOOLS: &str = "TOOLS";

/// The listener for applications within the cluster.
const CLIENT: &str = "CLIENT";

pub(super) fn run(pod: &Pod) -> Result<ExitCode> {
    let credentials = Credentials::read(&pod.credentials)?;
    let settings = settings(pod)?;
    save_profile(&settings, &credentials)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let prepared = runtime.block_on(async {
        // The first process of a container has no default action for this signal.
        let mut terminate = signal(SignalKind::terminate())?;
        let preparing = async {
            restore::if_requested(pod, &settings, &credentials).await?;
            placement(pod, &settings).await
        };
        tokio::select! {
            assignments = Box::pin(preparing) => assignments.map(Some),
            _ = terminate.recv() => Ok(None),
        }
    })?;
    runtime.shutdown_background();
    let Some(mut set) = prepared else { return Ok(ExitCode::SUCCESS) };
    for listener in ["ADMIN", TOOLS] {
        let (name, users) = (PLAIN_SASL_JAAS_CONFIG.name, credentials.users());
        set.push(format!("listener.name.{}.{name}={users}", listener.to_lowercase()));
    }
    server::run(&Server { config: Some(pod.config.clone()), set, ..Server::default() })
}

/// The settings that the chart has rendered.
pub(super) fn settings(pod: &Pod) -> Result<Settings> {
    server::settings(&Configured { config: Some(pod.config.clone()), set: Vec::new() })
}

/// The assignments for the rack and the advertised addresses.
async fn placement(pod: &Pod, settings: &Settings) -> Result<Vec<String>> {
    let mut assignments = Vec::new();
    if let Some(label) = &pod.rack_label {
        match node_label(&Api::of_pod()?, &pod.node, label).await? {
            Some(rack) => assignments.push(format!("{}={rack}", BROKER_RACK.name)),
            None => {
                note(format!("node {} has no label {label}, so this broker has no rack", pod.node))
            }
        }
    }
    let mut advertised = settings.advertised_listeners();
    if let Some(host) = pod.client_host.as_ref().filter(|host| is_certified(settings, host)) {
        advertised
            .iter_mut()
            .filter(|it| it.name == CLIENT)
            .for_each(|it| it.host.clone_from(host));
    }
    let mut advertised: Vec<String> = advertised.iter().map(ToString::to_string).collect();
    if let Some(service) = &pod.external_service {
        let host = pod.external_host.as_deref();
        let address = external_address(&Api::of_pod()?, service, &pod.node, host, &log).await?;
        advertised.push(format!("EXTERNAL://{address}"));
    }
    assignments.push(format!("{}={}", ADVERTISED_LISTENERS.name, advertised.join(",")));
    Ok(assignments)
}

/// Whether clients accept this broker under the name `host`. Older certificates name only the pods.
fn is_certified(settings: &Settings, host: &str) -> bool {
    let Some(source) = key_store(settings.of_listener(CLIENT)) else { return true };
    let is_covered = KeyStore::read(&source).is_ok_and(|own| own.covers(host));
    if !is_covered {
        note(format!(
            "the certificate does not cover {host}, so clients use the address of the pod, and a \
             restart can delay them by 30 s; see docs/operations/kubernetes.md#tls"
        ));
    }
    is_covered
}

/// Lets `kubectl exec` run commands in the pod without options.
fn save_profile(settings: &Settings, credentials: &Credentials) -> Result<()> {
    let tools = settings.listeners().into_iter().find(|listener| listener.name == TOOLS);
    let tools = tools.with_context(|| format!("the chart's listener {TOOLS} is missing"))?.port;
    let admin = settings.get(&ADMIN_LISTENER).unwrap_or_default();
    let admin = admin.rsplit(':').next().unwrap_or_default();
    profile::save_as_only(
        "pod",
        format!("localhost:{tools}"),
        format!("localhost:{admin}"),
        &credentials.properties(),
    )
}
