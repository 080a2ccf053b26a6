//! Brokers that leave the cluster.

use strandline_admin::departure::{self, Departing};
use strandline_admin_api::types::{
    DrainBroker, Operation, OperationKind, RemoveBroker, ReplaceBroker, UndoDrain,
};
use strandline_admin_api::{Code, Result};
use strandline_metadata::Metadata;

use super::failed;
use crate::admin::operations::Entry;
use crate::admin::session::Session;

pub(super) async fn drain(cx: &Session, request: DrainBroker) -> Result<Operation> {
    let node = request.broker;
    check_known(cx, node)?;
    let entry = Entry::new(cx, &request, OperationKind::Drain, format!("broker {node}"));
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    let (reporter, names_topics) = (entry.reporter.clone(), cx.sees_all_topics());
    let metadata = cx.metadata()?.clone();
    let work = async move {
        let (client, observer, reporter) = (&client, &observer, &reporter);
        let departing = Departing { node, client, observer, reporter, names_topics };
        tokio::select! {
            drained = departing.drain() => drained.map_err(failed),
            () = undone(&metadata, node) => Err(Code::Conflict.because("the drain was undone")),
        }
    };
    let undoing = cx.kafka().await?;
    let undo = async move { departure::set_drain(&undoing, node, false).await.map_err(failed) };
    entry.start(cx, Box::pin(work), Some(Box::pin(undo)))
}

pub(super) async fn undo_drain(cx: &Session, UndoDrain { broker }: UndoDrain) -> Result<()> {
    check_known(cx, broker)?;
    departure::set_drain(&cx.kafka().await?, broker, false).await.map_err(failed)
}

pub(super) async fn remove(cx: &Session, RemoveBroker { broker }: RemoveBroker) -> Result<()> {
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    departure::remove(&client, &observer, broker).await.map_err(failed)
}

pub(super) async fn replace(cx: &Session, request: ReplaceBroker) -> Result<Operation> {
    let ReplaceBroker { broker: node, unclean } = request;
    let entry = Entry::new(cx, &request, OperationKind::Replace, format!("broker {node}"));
    let (client, observer) = (cx.kafka().await?, cx.kafka_as_broker().await?);
    if departure::replicas(&observer, node).await.map_err(failed)? == 0 {
        check_known(cx, node)?;
    }
    let (reporter, names_topics) = (entry.reporter.clone(), cx.sees_all_topics());
    let work = async move {
        let (client, observer, reporter) = (&client, &observer, &reporter);
        let departing = Departing { node, client, observer, reporter, names_topics };
        departing.replace(unclean).await.map_err(failed)
    };
    entry.start(cx, Box::pin(work), None)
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
