//! Adds the limit that has refused a request to its problem. Kafka's errors name it only in their
//! text, so it is found again from what the request would have added.

use std::collections::BTreeMap;

use strandline_admin::answer;
use strandline_admin_api::{ExceededLimit, Problem};
use strandline_metadata::Limit;
use strandline_protocol::ErrorCode;
use strandline_settings::Value;
use strandline_settings::broker_settings::NUM_PARTITIONS;
use strandline_settings::topic_settings::RETENTION_MS;

use crate::http::session::Session;

pub(super) fn naming(problem: Problem, limit: Limit, value: u64) -> Problem {
    Problem { limit: Some(Box::new(ExceededLimit { name: limit.to_string(), value })), ..problem }
}

/// The problem of a Kafka request that would have added these amounts.
pub(super) fn refused(cx: &Session, error: &anyhow::Error, added: &[(Limit, u64)]) -> Problem {
    let (problem, tenant) = (answer::problem(error), cx.visitor.tenant().name());
    let may_be_limit = matches!(
        answer::error_code(error),
        Some(ErrorCode::PolicyViolation | ErrorCode::InvalidCommitOffsetSize)
    );
    let exceeded = |&(limit, added): &(Limit, u64)| {
        let (topology, tables) = (cx.metadata().ok()?.topology(), cx.metadata().ok()?.tables());
        let used = topology.count(tenant, limit).or_else(|| tables.count(&topology, tenant, limit));
        let value = topology.limit(tenant, limit).filter(|_| may_be_limit && added > 0)?;
        (used.unwrap_or(0).saturating_add(added) > value).then_some((limit, value))
    };
    match added.iter().find_map(exceeded) {
        Some((limit, value)) => naming(problem, limit, value),
        None => problem,
    }
}

/// The retention that a config asks for, as an amount for [`refused`].
pub(super) fn retention(text: Option<&String>) -> (Limit, u64) {
    let ms = match text.map(|text| RETENTION_MS.setting().parse_humane(text)) {
        Some(Ok(Value::Int(ms))) => ms.try_into().unwrap_or(u64::MAX),
        _ => 0,
    };
    (Limit::RetentionMs, ms)
}

/// What a new topic adds.
pub(super) fn of_topic(
    cx: &Session,
    partitions: Option<i32>,
    configs: &BTreeMap<String, String>,
) -> [(Limit, u64); 3] {
    let partitions = partitions.unwrap_or_else(|| cx.process.settings.get(&NUM_PARTITIONS));
    [
        retention(configs.get(Limit::RetentionMs.name())),
        (Limit::Topics, 1),
        (Limit::Partitions, partitions.unsigned_abs().into()),
    ]
}
