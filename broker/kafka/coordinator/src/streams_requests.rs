//! The requests of streams groups.

use strandline_protocol::ErrorCode;
use strandline_protocol::messages::StreamsGroupTopologyDescriptionUpdateRequest;
use strandline_protocol::messages::streams_group_describe_response::DescribedGroup;

use super::any_group::{AnyGroup, Input, not_streams};
use super::group::{Answer, Token};
use super::group_coordinator::GroupCoordinator;
use super::modern::HeartbeatError;
use super::streams::{StreamsAnswer, StreamsHeartbeat};

/// Memory that is reserved before a member joins; the group reserves what it really needs afterwards.
const JOIN_BYTES: usize = 16 << 10;

impl GroupCoordinator {
    /// StreamsGroupHeartbeat. `make` gets the token for the request.
    pub async fn streams_heartbeat(
        &self,
        group_id: &str,
        make: impl FnOnce(Token) -> StreamsHeartbeat,
    ) -> StreamsAnswer {
        let heartbeat = Box::new(make(self.token()));
        let (token, joins) = (heartbeat.token, heartbeat.request.member_epoch == 0);
        let bytes = if joins { JOIN_BYTES } else { 0 };
        streams_answer(
            self.submit(group_id, joins, bytes, token, Input::StreamsHeartbeat(heartbeat)).await,
        )
    }

    /// StreamsGroupTopologyDescriptionUpdate. Only the error of the answer counts.
    pub async fn set_streams_description(
        &self,
        group_id: &str,
        update: StreamsGroupTopologyDescriptionUpdateRequest,
    ) -> StreamsAnswer {
        let token = self.token();
        let input = Input::StreamsDescription(token, Box::new(update));
        streams_answer(self.submit(group_id, false, 0, token, input).await)
    }

    /// Describes a streams group, without its id.
    ///
    /// # Errors
    /// NOT_COORDINATOR or GROUP_ID_NOT_FOUND.
    pub fn describe_streams_group(
        &self,
        group_id: &str,
        with_description: bool,
    ) -> Result<DescribedGroup, HeartbeatError> {
        let owned = self.owned(group_id)?;
        let in_memory = owned.shard.groups.get(group_id).map(|slot| &slot.group);
        let stored = in_memory.is_none().then(|| self.restore(group_id)).flatten();
        match in_memory.or(stored.as_ref()) {
            Some(AnyGroup::Streams(group)) => Ok(group.describe(with_description)),
            _ => Err(not_streams()),
        }
    }
}

fn streams_answer(submitted: Result<Answer, HeartbeatError>) -> StreamsAnswer {
    let error = match submitted {
        Ok(Answer::Streams(answer)) => return *answer,
        Ok(_) => ErrorCode::UnknownServerError,
        // There is no such group.
        Err(refused) if refused.code == ErrorCode::UnknownMemberId => ErrorCode::GroupIdNotFound,
        Err(refused) => return refused.into(),
    };
    HeartbeatError::from(error).into()
}
