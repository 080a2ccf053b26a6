//! Many changes of one kind, each kind with one of Kafka's requests.

use strandline_admin::{acls, topics};
use strandline_admin_api::types::{
    BATCH_ITEMS_MAX, BatchFailure, BatchResult, CheckTopics, CreateAcls, CreateTopic, CreateTopics,
};
use strandline_admin_api::{Code, Problem, Result};
use strandline_metadata::Limit;

use super::access::new_rule;
use super::exceeded_limit::{self, refused};
use super::failed;
use super::topics::assignments;
use crate::http::session::Session;

pub(super) async fn create_topics(cx: &Session, request: CreateTopics) -> Result<BatchResult> {
    create_or_check(cx, &request.items, false).await
}

pub(super) async fn check_topics(cx: &Session, request: CheckTopics) -> Result<BatchResult> {
    create_or_check(cx, &request.items, true).await
}

async fn create_or_check(
    cx: &Session,
    items: &[CreateTopic],
    validate_only: bool,
) -> Result<BatchResult> {
    check_length(items)?;
    let creatable = |it: &CreateTopic| {
        topics::creatable(&it.name, it.partitions, it.replication_factor, &assignments(&it.configs))
    };
    let wanted = items.iter().map(creatable).collect::<anyhow::Result<_>>().map_err(failed)?;
    let created = topics::create_each(&cx.kafka().await?, wanted, validate_only).await;
    let problems = created.map_err(failed)?.into_iter().zip(items).map(|(created, item)| {
        let added = exceeded_limit::of_topic(cx, item.partitions, &item.configs);
        created.err().map(|error| refused(cx, &error, &added))
    });
    Ok(result(problems))
}

pub(super) async fn create_acls(cx: &Session, request: CreateAcls) -> Result<BatchResult> {
    check_length(&request.items)?;
    let rules = request.items.into_iter().map(new_rule).collect::<Result<Vec<_>>>()?;
    let created = acls::create_each(&cx.kafka().await?, &rules).await.map_err(failed)?;
    let added = [(Limit::Acls, rules.len() as u64)];
    Ok(result(created.into_iter().map(|it| it.err().map(|error| refused(cx, &error, &added)))))
}

fn check_length<T>(items: &[T]) -> Result<()> {
    if items.len() > BATCH_ITEMS_MAX {
        let text = format!("the request has {} items; the limit is {BATCH_ITEMS_MAX}", items.len());
        return Err(Code::Invalid.because(text));
    }
    Ok(())
}

fn result(problems: impl Iterator<Item = Option<Problem>>) -> BatchResult {
    let failure =
        |(index, error): (usize, Option<Problem>)| Some(BatchFailure { index, error: error? });
    BatchResult { failures: problems.enumerate().filter_map(failure).collect() }
}
