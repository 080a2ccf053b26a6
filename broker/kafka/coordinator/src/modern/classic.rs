//! Members of the classic protocol in a consumer group with member epochs: their generation is the member epoch
//! (`GroupMetadataManager.classicGroupJoinToConsumerGroup` and its siblings).

use std::time::Duration;

use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, subscription::CONSUMER};

use super::classic_protocol::{encode, owned, subscription};
use super::member::{ClassicProtocol, Member, MemberState};
use super::modern_group::{GroupKind, ModernGroup};
use super::topics::Topics;
use crate::group::{
    Answer, Effect, JoinAnswer, JoinRequest, LeaveRequest, LeavingMember, Protocol, SyncAnswer,
    SyncRequest,
};

impl ModernGroup {
    /// JoinGroup. Responds at once: nobody waits for others.
    pub fn join(
        &mut self,
        now: Duration,
        request: &JoinRequest,
        topics: &dyn Topics,
        effects: &mut Vec<Effect>,
    ) {
        let answer = self.join_classic(now, request, topics).unwrap_or_else(|error| {
            let is_asked = error == ErrorCode::MemberIdRequired;
            let id = if is_asked { &request.new_member_id } else { &request.member_id };
            JoinAnswer::refused(error, id.clone())
        });
        self.persist(effects);
        effects.push(Effect::Reply(request.token, Answer::Join(answer)));
    }

    fn join_classic(
        &mut self,
        now: Duration,
        request: &JoinRequest,
        topics: &dyn Topics,
    ) -> Result<JoinAnswer, ErrorCode> {
        let is_new = request.member_id.is_empty();
        let id = if is_new { &request.new_member_id } else { &request.member_id };
        if self.members.len() >= self.options.max_size && !self.members.contains_key(id) {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let first = request.protocols.first().ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let read = subscription(&first.metadata);
        let is_possible = self.kind() == GroupKind::Consumer && request.protocol_type == *CONSUMER;
        let read = read.filter(|_| is_possible && self.speaks(request));
        let read = read.ok_or(ErrorCode::InconsistentGroupProtocol)?;
        if is_new && request.group_instance_id.is_none() && request.requires_known_member_id {
            return Err(ErrorCode::MemberIdRequired);
        }
        let (before, replaced) = self.find_classic(id, is_new, request)?;
        let mut member = updated(&before, request);
        member.topic_names = read.topics.iter().map(StrBytes::detached).collect();
        member.topic_names.sort_unstable();
        member.topic_names.dedup();
        member.rack_id = read.rack_id.as_ref().map(StrBytes::detached).or(member.rack_id);
        if let Some(former) = replaced {
            self.remove(&former);
        }
        let resubscribes = !member.subscribes_as(&before);
        self.put(member);
        if resubscribes || self.epoch == 0 || self.topics_changed(now, topics) {
            self.rebalance(now, topics);
        }
        let mut member = self.advance(now, id, Some(&owned(&read, topics)));
        if resubscribes {
            member = self.unsubscribe(member, topics);
        }
        self.set_deadlines(id, |deadlines| {
            deadlines.session = now + request.session_timeout;
            deadlines.classic = Some(now + request.rebalance_timeout);
        });
        Ok(JoinAnswer {
            error: ErrorCode::None,
            generation: member.epoch,
            protocol_type: Some(CONSUMER.into()),
            protocol_name: Some(first.name.clone()),
            // Nobody: the coordinator assigns.
            leader: StrBytes::default(),
            skip_assignment: false,
            member_id: id.clone(),
            members: Vec::new(),
        })
    }

    /// Whether a protocol of the request is supported by all members of the classic protocol: one of them may
    /// have to lead the group later.
    fn speaks(&self, request: &JoinRequest) -> bool {
        let others = self.members.values().filter(|member| member.member_id != request.member_id);
        let mut others = others.filter_map(|member| member.classic.as_ref()).collect::<Vec<_>>();
        others.dedup_by(|a, b| a.protocols == b.protocols);
        let supports =
            |of: &ClassicProtocol, name: &str| of.protocols.iter().any(|p| p.name == *name);
        let mut names = request.protocols.iter().map(|protocol| &protocol.name);
        names.any(|name| others.iter().all(|other| supports(other, name)))
    }

    fn find_classic(
        &self,
        id: &StrBytes,
        is_new: bool,
        request: &JoinRequest,
    ) -> Result<(Member, Option<StrBytes>), ErrorCode> {
        let Some(instance) = &request.group_instance_id else {
            let known = self.members.get(id).cloned();
            return Ok((known.unwrap_or_else(|| Member::new(id.clone())), None));
        };
        match self.static_members.get(instance).and_then(|id| self.members.get(id)) {
            Some(holder) if holder.member_id == *id => Ok((holder.clone(), None)),
            Some(holder) if is_new => {
                Ok((holder.returned_as(id.clone()), Some(holder.member_id.clone())))
            }
            Some(_) => Err(ErrorCode::FencedInstanceId),
            None if is_new => Ok((Member::new(id.clone()), None)),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// SyncGroup: the member's partitions.
    pub fn sync(
        &mut self,
        request: &SyncRequest,
        now: Duration,
        topics: &dyn Topics,
    ) -> SyncAnswer {
        let (id, instance) = (&request.member_id, request.group_instance_id.as_deref());
        let (member, classic) = match self.classic_member(id, instance) {
            Ok(found) => found,
            Err(error) => return SyncAnswer::refused(error),
        };
        let Some(protocol) = classic.protocols.first() else {
            return SyncAnswer::refused(ErrorCode::UnknownServerError);
        };
        let is_other = |asked: &Option<StrBytes>, ours: &str| {
            asked.as_ref().is_some_and(|asked| **asked != *ours)
        };
        if request.generation != member.epoch {
            return SyncAnswer::refused(ErrorCode::IllegalGeneration);
        }
        if is_other(&request.protocol_type, CONSUMER)
            || is_other(&request.protocol_name, &protocol.name)
        {
            return SyncAnswer::refused(ErrorCode::InconsistentGroupProtocol);
        }
        if member.epoch < self.epoch && member.state != MemberState::UnrevokedPartitions {
            self.expect_join(now, id);
            return SyncAnswer::refused(ErrorCode::RebalanceInProgress);
        }
        let answer = SyncAnswer {
            error: ErrorCode::None,
            protocol_type: request.protocol_type.clone(),
            protocol_name: request.protocol_name.clone(),
            assignment: encode(&member.assigned, &protocol.metadata, topics),
        };
        self.set_deadlines(id, |deadlines| deadlines.classic = None);
        answer
    }

    /// Heartbeat of a member of the classic protocol.
    ///
    /// # Errors
    /// REBALANCE_IN_PROGRESS if it has to join again, to give partitions back or to get more.
    pub fn classic_heartbeat(
        &mut self,
        now: Duration,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(), ErrorCode> {
        let (member, classic) = self.classic_member(member_id, instance_id)?;
        if generation != member.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        let waits = || {
            let mut missing = member.target.iter().filter(|p| !member.assigned.contains(*p));
            missing.any(|partition| self.is_taken(partition, member_id))
        };
        let rejoins = member.epoch < self.epoch
            || member.state == MemberState::UnrevokedPartitions
            || (member.state == MemberState::UnreleasedPartitions && !waits());
        let (id, session) = (member.member_id.clone(), now + classic.session_timeout);
        self.set_deadlines(&id, |deadlines| deadlines.session = session);
        if rejoins {
            self.expect_join(now, &id);
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// The member was told to join again, and has the rebalance timeout for it.
    fn expect_join(&mut self, now: Duration, member_id: &StrBytes) {
        let timeout = self.members[member_id].rebalance_timeout;
        self.set_deadlines(member_id, |deadlines| {
            deadlines.classic.get_or_insert(now + timeout);
        });
    }

    fn classic_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(&Member, &ClassicProtocol), ErrorCode> {
        let member = self.named_member(member_id, instance_id)?;
        let classic = member.classic.as_ref().ok_or(ErrorCode::UnknownMemberId)?;
        Ok((member, classic))
    }

    /// A member of either protocol.
    fn named_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<&Member, ErrorCode> {
        if let Some(instance) = instance_id {
            match self.static_members.get(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if *current != *member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)
    }

    /// LeaveGroup: one code per member.
    pub fn leave_classic(
        &mut self,
        request: &LeaveRequest,
        topics: &dyn Topics,
        effects: &mut Vec<Effect>,
    ) {
        let codes: Vec<ErrorCode> =
            request.members.iter().map(|leaving| self.leave_one(leaving)).collect();
        if codes.iter().any(|code| code.is_none()) {
            self.settle_removal(topics);
        }
        self.persist(effects);
        effects.push(Effect::Reply(request.token, Answer::Leave(Ok(codes))));
    }

    fn leave_one(&mut self, leaving: &LeavingMember) -> ErrorCode {
        let instance = leaving.group_instance_id.as_ref();
        if leaving.member_id.is_empty() {
            // An administrator removes a static member under any member id.
            let current = instance.and_then(|id| self.static_members.get(id)).cloned();
            let removed = current.and_then(|id| self.remove(&id));
            return removed.map_or(ErrorCode::UnknownMemberId, |_| ErrorCode::None);
        }
        match self.named_member(&leaving.member_id, instance.map(|id| id.as_str())) {
            Ok(_) => {
                self.remove(&leaving.member_id);
                ErrorCode::None
            }
            Err(error) => error,
        }
    }
}

fn updated(member: &Member, request: &JoinRequest) -> Member {
    let protocol = |protocol: &Protocol| protocol.clone();
    let instance_id = request.group_instance_id.clone().or_else(|| member.instance_id.clone());
    Member {
        instance_id,
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        rebalance_timeout: request.rebalance_timeout,
        topic_regex: None,
        server_assignor: None,
        classic: Some(ClassicProtocol {
            session_timeout: request.session_timeout,
            protocols: request.protocols.iter().map(protocol).collect(),
        }),
        ..member.clone()
    }
}
