//! Records of consumer groups, classic and modern.

use std::sync::Arc;

use strandline_protocol::codec::StrBytes;

use super::offsets::check_shard;
use super::{Image, assignment_epochs};
use crate::image::offset_expiration::is_idle;
use crate::image::tables::GroupEntry;
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{DeleteGroup, PutGroup, UpdateModernGroup};

impl Image {
    /// I13: generations only grow.
    pub(super) fn put_group(&mut self, command: PutGroup) -> Outcome {
        let record = command.group;
        check_shard(command.shard, &record.group_id)?;
        self.admit_group(&record.group_id)?;
        self.tables.change_group(&record.group_id.clone(), |shard| {
            let group = shard.groups.get(&record.group_id);
            if group.is_some_and(|group| record.generation < generation(group)) {
                return Err(Refusal::IllegalGeneration);
            }
            let group = Arc::make_mut(shard.groups.entry(record.group_id.clone()).or_default());
            group.record = Some(Arc::new(record));
            group.modern = None;
            Ok(Reply::Done)
        })
    }

    /// I13: epochs only grow, also when a classic group becomes a modern one.
    pub(super) fn update_modern_group(&mut self, command: UpdateModernGroup) -> Outcome {
        let mut record = command.group;
        check_shard(command.shard, &record.group_id)?;
        if !level::allows(self.topology.level, level::MEMBER_PRINCIPALS) {
            record.members.iter_mut().for_each(|member| member.principal = StrBytes::default());
        }
        let has_assignment_epochs = level::allows(self.topology.level, level::ASSIGNMENT_EPOCHS)
            && !record.is_share()
            && !record.is_streams();
        self.admit_group(&record.group_id)?;
        self.tables.change_group(&record.group_id.clone(), |shard| {
            let group = shard.groups.get(&record.group_id);
            if !command.replaces && group.is_none_or(|group| group.modern.is_none()) {
                return Err(Refusal::GroupIdNotFound);
            }
            if group.is_some_and(|group| record.epoch < generation(group)) {
                return Err(Refusal::IllegalGeneration);
            }
            let group = shard.groups.entry(record.group_id.detached()).or_default();
            let group = Arc::make_mut(group);
            if command.replaces {
                (group.record, group.modern) = (None, None);
            }
            let modern = group.modern.get_or_insert_default();
            for member in record.members.iter_mut().filter(|_| has_assignment_epochs) {
                let former = modern.members.get(&member.member_id);
                assignment_epochs::carry_over(former.map(Arc::as_ref), member);
            }
            Arc::make_mut(modern).update(record, &command.removed_members);
            Ok(Reply::Done)
        })
    }

    pub(super) fn delete_group(&mut self, command: &DeleteGroup) -> Outcome {
        check_shard(command.shard, &command.group_id)?;
        self.tables.change_group(&command.group_id, |shard| {
            let group = shard.groups.get(&command.group_id).ok_or(Refusal::GroupIdNotFound)?;
            if !is_idle(group) {
                return Err(Refusal::NonEmptyGroup);
            }
            shard.groups.remove(&command.group_id);
            Ok(Reply::Done)
        })
    }
}

/// The last generation or group epoch.
fn generation(group: &GroupEntry) -> i32 {
    let classic = group.record.as_ref().map_or(0, |record| record.generation);
    classic.max(group.modern.as_ref().map_or(0, |modern| modern.record.epoch))
}
