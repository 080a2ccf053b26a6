//! Kafka API: ListTransactions. The transactional ids that this broker coordinates; clients query every broker.

use std::sync::Arc;

use strandline_metadata::TransactionState as State;
use strandline_metadata::records::TransactionRecord;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::list_transactions_response::TransactionState;
use strandline_protocol::messages::{ListTransactionsRequest, ListTransactionsResponse};
use strandline_security::{Operation, Resource};
use strandline_settings::whole_match_regex;

use super::list_groups::client_name;
use super::{Broker, RequestContext, authorization};

/// Maximum size of a compiled transactional id pattern.
const PATTERN_BYTES_MAX: usize = 10 << 20;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ListTransactionsRequest,
) -> ListTransactionsResponse {
    let is_unknown = |name: &StrBytes| !State::ALL.iter().any(|state| *state.name() == **name);
    let (unknown, known): (Vec<_>, Vec<_>) =
        request.state_filters.into_iter().partition(|name| is_unknown(name));
    let pattern = request.transactional_id_pattern.filter(|pattern| !pattern.is_empty());
    // The whole id has to match.
    let pattern = pattern.map(|pattern| whole_match_regex(&pattern, PATTERN_BYTES_MAX)).transpose();
    let Ok(pattern) = pattern else {
        let error_code = ErrorCode::InvalidRegularExpression.code();
        return ListTransactionsResponse { error_code, ..ListTransactionsResponse::default() };
    };
    let only_unknown = known.is_empty() && !unknown.is_empty();
    let now = broker.transactions.now_ms();
    let is_wanted = |record: &TransactionRecord| {
        let state = record.current_state();
        // Without a beginning it is older than any duration, as in Kafka.
        let age = now.saturating_sub(record.began_at());
        !only_unknown
            && (known.is_empty() || known.iter().any(|name| **name == *state.name()))
            && (request.producer_id_filters.is_empty()
                || request.producer_id_filters.contains(&record.producer_id))
            && (request.duration_filter < 0 || age >= request.duration_filter)
    };
    let listed = broker.transactions.list(is_wanted).into_iter().filter_map(|record| {
        let id = client_name(&context.tenant, record.transactional_id.clone())?;
        let matches = pattern.as_ref().is_none_or(|pattern| pattern.is_match(&id));
        let resource = Resource::transactional_id(&id);
        let is_shown =
            matches && authorization::is_allowed(broker, context, Operation::Describe, resource);
        is_shown.then(|| TransactionState {
            producer_id: record.producer_id,
            transaction_state: record.current_state().name().into(),
            transactional_id: id,
        })
    });
    ListTransactionsResponse {
        transaction_states: listed.collect(),
        unknown_state_filters: unknown,
        ..ListTransactionsResponse::default()
    }
}
