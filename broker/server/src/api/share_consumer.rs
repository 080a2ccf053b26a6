//! The common part of ShareFetch and ShareAcknowledge.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_coordinator::share::{
    AcknowledgedBatch, Acknowledgement, Member, NO_SESSION, ShareChanges, ShareSettings,
};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Operation, Resource};

use super::forwarding::NO_CONNECTION;
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

/// First and last offset, and the codes of one acknowledgement for all or one for each.
pub(super) type Acknowledged = (i64, i64, Vec<i8>);

/// The longest id of a member, as in Kafka.
const MEMBER_ID_MAX: usize = 36;

/// A member of a share group that reads from this broker.
pub(super) struct ShareConsumer {
    /// The key of the group.
    pub(super) group: StrBytes,
    group_id: StrBytes,
    pub(super) member_id: StrBytes,
    pub(super) member: Member,
    pub(super) has_session: bool,
    pub(super) settings: ShareSettings,
}

impl ShareConsumer {
    /// # Errors
    /// GROUP_AUTHORIZATION_FAILED, or INVALID_REQUEST without group or member.
    pub(super) fn new(
        broker: &Broker,
        context: &RequestContext,
        group_id: Option<StrBytes>,
        member_id: Option<StrBytes>,
        session_epoch: i32,
    ) -> Result<Self, ErrorCode> {
        let group_id = group_id.unwrap_or_default();
        authorization::require(broker, context, Operation::Read, Resource::group(&group_id))?;
        let is_valid = |id: &StrBytes| !id.is_empty() && id.len() <= MEMBER_ID_MAX;
        let member_id = member_id.filter(is_valid).ok_or(ErrorCode::InvalidRequest)?;
        if group_id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let group = StrBytes::from(&*broker.namespace.group_key(&context.tenant, &group_id));
        let topology = broker.metadata.topology();
        let tenant = context.tenant.name();
        let settings = ShareSettings::new(&broker.settings, &topology, tenant, &group_id);
        let has_session = session_epoch != NO_SESSION || context.connection_id != NO_CONNECTION;
        let member =
            if has_session { Member::new(&member_id) } else { Member::without_session(&member_id) };
        Ok(Self { group, group_id, member_id, member, has_session, settings })
    }

    /// The settings as they are now: they can change while a fetch waits.
    pub(super) fn current_settings(
        &self,
        broker: &Broker,
        context: &RequestContext,
    ) -> ShareSettings {
        let (topology, tenant) = (broker.metadata.topology(), context.tenant.name());
        ShareSettings::new(&broker.settings, &topology, tenant, &self.group_id)
    }

    pub(super) fn lock_ms(&self) -> i32 {
        i32::try_from(self.settings.limits.lock.as_millis()).unwrap_or(i32::MAX)
    }

    /// Applies acknowledgements as part of `changes`. `renews` is whether the request may extend locks.
    pub(super) async fn acknowledge(
        &self,
        (broker, context): (&Arc<Broker>, &RequestContext),
        changes: &mut ShareChanges,
        partitions: Vec<(TopicPartition, Vec<Acknowledged>)>,
        renews: bool,
    ) -> BTreeMap<TopicPartition, ErrorCode> {
        let mut errors = BTreeMap::new();
        for (tp, batches) in partitions {
            let result = self.acknowledge_one((broker, context), changes, (tp, &batches), renews);
            errors.insert(tp, result.await.err().unwrap_or(ErrorCode::None));
        }
        errors
    }

    async fn acknowledge_one(
        &self,
        (broker, context): (&Arc<Broker>, &RequestContext),
        changes: &mut ShareChanges,
        (tp, batches): (TopicPartition, &[Acknowledged]),
        renews: bool,
    ) -> Result<(), ErrorCode> {
        let find = || TopicRef::Id(tp.topic_id).resolve(broker, context, Operation::Read);
        broker.check(context, find).await?;
        let batches = batches.iter().map(|batch| self.check(batch, renews));
        let batches = batches.collect::<Result<Vec<_>, _>>()?;
        let partition = broker.leading(&tp)?;
        let opened = broker.shares.open(&self.group, &partition, self.settings.limits)?;
        let shared = opened.ok_or(ErrorCode::InvalidRecordState)?;
        changes.apply(&shared, |machine| machine.acknowledge(self.member, &batches))
    }

    fn check(
        &self,
        (first, last, codes): &Acknowledged,
        renews: bool,
    ) -> Result<AcknowledgedBatch, ErrorCode> {
        let acknowledgements = codes.iter().map(|code| Acknowledgement::from_code(*code));
        let acknowledgements: Option<Vec<_>> = acknowledgements.collect();
        let acknowledgements = acknowledgements.ok_or(ErrorCode::InvalidRequest)?;
        if acknowledgements.contains(&Acknowledgement::Renew) {
            if !renews {
                return Err(ErrorCode::InvalidRequest);
            }
            if !self.settings.renews {
                return Err(ErrorCode::InvalidRecordState);
            }
        }
        AcknowledgedBatch::new(*first, *last, acknowledgements)
    }

    /// Gives back everything that the consumer has in these partitions.
    pub(super) fn release(&self, broker: &Broker, partitions: &[TopicPartition]) {
        broker.shares.release(&self.group, self.member, partitions);
    }
}
