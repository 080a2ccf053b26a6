//! What one request may create: the limits of the tenant, and the client's quota (KIP-599).

use strandline_metadata::{Limit, Topology};
use strandline_protocol::ErrorCode;
use strandline_security::explain_refusal;
use strandline_security::quota::ControllerMutationQuota;
use strandline_tenancy::Work;

use super::api_error::{ApiError, charge_mutations};
use super::{Broker, RequestContext};

/// The topics and partitions that a request has been granted so far. `apply` checks the limits
/// again; checking here serves `validate_only`, and charges no quota for what would be refused.
pub(super) struct PartitionBudget<'a> {
    mutations: ControllerMutationQuota<'a>,
    context: &'a RequestContext,
    validate_only: bool,
    topics: usize,
    partitions: usize,
}

impl<'a> PartitionBudget<'a> {
    /// `knows_quota`: the client knows THROTTLING_QUOTA_EXCEEDED. Other clients are only paused
    /// afterwards, as in Kafka, but a tenant must not escape its quota with an old version.
    pub(super) fn new(
        broker: &'a Broker,
        context: &'a RequestContext,
        knows_quota: bool,
        validate_only: bool,
    ) -> Self {
        let is_strict = knows_quota || !context.tenant.is_none();
        let mutations = broker.quotas.controller_mutations(context.quota_client(), is_strict);
        Self { mutations, context, validate_only, topics: 0, partitions: 0 }
    }

    /// Grants new topics and partitions.
    ///
    /// # Errors
    /// POLICY_VIOLATION with the limit, or THROTTLING_QUOTA_EXCEEDED.
    pub(super) fn take(
        &mut self,
        topology: &Topology,
        topics: usize,
        partitions: usize,
    ) -> Result<(), ApiError> {
        let (tenant, all_topics) = (self.context.tenant.name(), self.topics + topics);
        topology
            .check_room(tenant, Limit::Topics, all_topics)
            .and_then(|()| {
                topology.check_room(tenant, Limit::Partitions, self.partitions + partitions)
            })
            .map_err(|refusal| {
                ApiError::new(
                    refusal.error_code(),
                    explain_refusal(topology, tenant, &refusal.into()),
                )
            })?;
        // Kafka lets one topic overdraw the budget by any amount.
        if let Some(burst) = self.mutations.burst().filter(|_| !tenant.is_empty())
            && partitions > burst
        {
            let text = format!(
                "cannot create {partitions} partitions at once: the quota controller_mutation_rate \
                 allows {burst}; create fewer, and add the others in steps"
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, text));
        }
        if !self.validate_only {
            charge_mutations(&mut self.mutations, partitions)?;
            self.context.charge(Work::Partitions(partitions));
        }
        (self.topics, self.partitions) = (all_topics, self.partitions + partitions);
        Ok(())
    }

    /// How long the client has to pause, for the response.
    pub(super) fn throttle_time_ms(&self) -> i32 {
        self.mutations.throttle_time_ms()
    }
}
