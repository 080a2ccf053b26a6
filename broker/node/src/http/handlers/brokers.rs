//! Brokers that leave the cluster.

use strandline_admin::departure::{self, Departing};
use strandline_admin_api::types::{
    DrainBroker, Operation, OperationKind, RemoveBroker, ReplaceBroker, UndoDrain,
};
use strandline_admin_api::{Code, Reporter, Result};
use strandline_metadata::Metadata;

use super::failed;
use crate::http::session::Session;
use strandline_operations::{Entry, Start, Work};

pub(super) async fn drain(cx: &Session, request: DrainBroker) -> Result<Operation> {
    let node = request.broker;
    check_known(cx, node)?;
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    if request.dry_run == Some(true) {
        departure::check_drain(&client, node, true).await.map_err(failed)?;
        return Ok(Operation { kind: OperationKind::Drain, ..Operation::default() });
    }
    let (names_topics, undoing) = (cx.sees_all_topics(), cx.kafka().await?);
    let work = |entry: &Entry| {
        let (reporter, metadata) = (entry.reporter.clone(), entry.metadata.clone());
        let work = Work::new(async move {
            let (client, observer, reporter) = (&client, &observer, &reporter);
            let departing = Departing { node, client, observer, reporter, names_topics };
            tokio::select! {
                drained = departing.drain() => drained.map_err(failed),
                () = undone(&metadata, node) => Err(Code::Conflict.because("the drain was undone")),
            }
        });
        work.undone_by(
            async move { departure::set_drain(&undoing, node, false).await.map_err(failed) },
        )
    };
    cx.operate(Start::new(&request, OperationKind::Drain, format!("broker {node}")), work).await
}

pub(super) async fn undo_drain(cx: &Session, request: UndoDrain) -> Result<()> {
    check_known(cx, request.broker)?;
    let client = cx.kafka().await?;
    match request.dry_run {
        Some(true) => departure::check_drain(&client, request.broker, false).await,
        _ => departure::set_drain(&client, request.broker, false).await,
    }
    .map_err(failed)
}

pub(super) async fn remove(cx: &Session, request: RemoveBroker) -> Result<()> {
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    let is_dry_run = request.dry_run == Some(true);
    departure::remove(&client, &observer, request.broker, is_dry_run).await.map_err(failed)
}

pub(super) async fn replace(cx: &Session, request: ReplaceBroker) -> Result<Operation> {
    let ReplaceBroker { broker: node, unclean, dry_run } = request;
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    if departure::replicas(&observer, node).await.map_err(failed)? == 0 {
        check_known(cx, node)?;
    }
    if dry_run == Some(true) {
        let (client, observer, reporter) =
            (&client, &observer, &Reporter::new(Operation::default()));
        let names_topics = cx.sees_all_topics();
        let departing = Departing { node, client, observer, reporter, names_topics };
        departing.check_replace(unclean).await.map_err(failed)?;
        return Ok(Operation { kind: OperationKind::Replace, ..Operation::default() });
    }
    let work = |entry: &Entry| {
        let (reporter, names_topics) = (entry.reporter.clone(), cx.sees_all_topics());
        Work::new(async move {
            let (client, observer, reporter) = (&client, &observer, &reporter);
            let departing = Departing { node, client, observer, reporter, names_topics };
            departing.replace(unclean).await.map_err(failed)
        })
    };
    cx.operate(Start::new(&request, OperationKind::Replace, format!("broker {node}")), work).await
}

/// Waits until a broker has been drained, and no longer is.
async fn undone(metadata: &Metadata, broker: i32) {
    for is_draining in [true, false] {
        loop {
            let index = metadata.applied_index();
            if metadata.topology().is_draining(broker) == is_draining {
                break;
            }
            metadata.wait_until_newer(index).await;
        }
    }
}

pub(super) fn check_known(cx: &Session, broker: i32) -> Result<()> {
    match cx.metadata()?.topology().brokers.contains_key(&broker) {
        true => Ok(()),
        false => Err(Code::NotFound.because(format!("there is no broker {broker}"))),
    }
}
