//! The committed offsets of an owner's group.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{OffsetCommitRequest, OffsetFetchRequest};

use super::owner::Owner;
use super::records::some_partition;
use super::session::GROUP;
use crate::nodes::clients::check;
use crate::simulator::random::{self, pick};

impl Owner {
    fn group(&self) -> String {
        format!("{}readers", self.prefix)
    }

    pub(super) async fn commit(&mut self, name: &str) {
        self.session.settle().await;
        let (topic, group) = (&self.reference.live[name], self.group());
        let (partition_index, index) = some_partition(topic);
        let end = topic.logs[index].end();
        let committed_offset = pick(&[end, random::range(0..=end)]);
        let partitions = vec![OffsetCommitRequestPartition {
            partition_index,
            committed_offset,
            ..Default::default()
        }];
        let topics =
            vec![OffsetCommitRequestTopic { name: name.into(), partitions, ..Default::default() }];
        let request =
            OffsetCommitRequest { group_id: group.as_str().into(), topics, ..Default::default() };
        let what = format!("commit {committed_offset} in {name}-{partition_index}");
        tracing::info!("{}: {what}", self.session.user);
        let attempt = async || {
            let node = self.session.coordinator(&group, GROUP).await?;
            check(self.session.send(node, &request, 8).await?.topics[0].partitions[0].error_code)
        };
        self.world.persist(&what, attempt).await;
        self.topic(name).offsets.insert(partition_index, committed_offset..=committed_offset);
    }

    /// The group has no other offsets than its own, in the topics that exist now.
    pub(super) async fn compare_offsets(&self) -> Result<()> {
        let group = self.group();
        let request = OffsetFetchRequest {
            group_id: group.as_str().into(),
            topics: None,
            ..Default::default()
        };
        let node = self.session.coordinator(&group, GROUP).await?;
        let response = self.session.send(node, &request, 7).await?;
        check(response.error_code)?;
        let mut found = BTreeMap::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                check(partition.error_code)?;
                found.insert((&*topic.name, partition.partition_index), partition.committed_offset);
            }
        }
        let mut expected = BTreeMap::new();
        for (name, topic) in &self.reference.live {
            expected
                .extend(topic.offsets.iter().map(|(index, offsets)| ((&**name, *index), offsets)));
        }
        let is_equal = found.keys().eq(expected.keys())
            && found.iter().all(|(place, offset)| expected[place].contains(offset));
        ensure!(is_equal, "the group has {found:?} instead of {expected:?}");
        Ok(())
    }
}
