//! `strandline bench`: measures a cluster with the load of `strandline-load`.

use std::process::ExitCode;

use anyhow::{Result, bail};
use strandline_admin::topics::config;
use strandline_load::{NewTopic, Plan, Report, Topic};
use strandline_supervisor::spawn_owned;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::arguments::{Bench, DataFormat};
use super::descriptors;
use super::output::{INTERRUPTED, TERMINATED, json, line, note};

pub(super) fn run(arguments: &Bench) -> Result<ExitCode> {
    descriptors::make_room();
    // Unlike other clients, this one needs every core to keep up with a cluster.
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(Box::pin(measure(arguments)))
}

async fn measure(arguments: &Bench) -> Result<ExitCode> {
    let plan = plan(arguments)?;
    anyhow::ensure!(
        arguments.bootstrap.config.tenant.is_none(),
        "--tenant only shows state; log in as a user of the tenant"
    );
    let (address, options) = arguments.bootstrap.resolve()?;
    let interrupt = CancellationToken::new();
    let status = cancel_on_signal(interrupt.clone())?;
    let measured =
        strandline_load::run(&address, options, &plan, &interrupt, |event| note(event.to_string()));
    let outcome = measured.await.and_then(|report| show(&report, arguments.output.output));
    if !interrupt.is_cancelled() {
        return outcome.map(|()| ExitCode::SUCCESS);
    }
    if let Err(error) = outcome {
        note(format!("strandline: {error:#}"));
    }
    Ok(ExitCode::from(status.await?))
}

fn plan(arguments: &Bench) -> Result<Plan> {
    let owned = |text: &String| config(text).map(|(name, value)| (name.to_owned(), value));
    let topic = match &arguments.topic {
        Some(name) => Topic::Existing(name.clone()),
        None => Topic::Temporary(NewTopic {
            partitions: arguments.partitions,
            replication_factor: arguments.replication_factor,
            configs: arguments.set.iter().map(owned).collect::<Result<_>>()?,
        }),
    };
    Ok(Plan {
        topic,
        duration: arguments.duration,
        record_bytes: arguments.record_size,
        batch_bytes: arguments.batch_size,
        connections: arguments.connections,
        in_flight: arguments.in_flight,
        acks: arguments.acks.code(),
        rate: arguments.rate,
        consume: !arguments.produce_only,
    })
}

/// Prints the report, and returns its error.
fn show(report: &Report, format: DataFormat) -> Result<()> {
    let printed = match format {
        DataFormat::Json => json(&serde_json::to_value(report)?),
        // A table of zeros would only distract from the error.
        DataFormat::Text if report.produce.records == 0 && report.error.is_some() => Ok(()),
        DataFormat::Text => line(report.to_string()),
    };
    // A closed pipe counts as success, so it must not hide a failed run.
    if let Some(error) = &report.error {
        bail!("{error}");
    }
    Ok(printed?)
}

/// The first signal cancels the token, and the task returns the exit status for it. Another Ctrl-C
/// exits without cleaning up, because the cluster may not answer.
fn cancel_on_signal(token: CancellationToken) -> Result<JoinHandle<u8>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(spawn_owned(async move {
        let status = tokio::select! {
            _ = interrupt.recv() => INTERRUPTED,
            _ = terminate.recv() => TERMINATED,
        };
        note("stopping; press Ctrl-C again to exit at once, which can leave a temporary topic");
        token.cancel();
        spawn_owned(async move {
            interrupt.recv().await;
            std::process::exit(INTERRUPTED.into());
        });
        status
    }))
}
