//! Reads the positions of share groups in the source.
//!
//! Kafka's start offset stays before the last acknowledged batch until the group reads on. Only the
//! lag shows that records after it are acknowledged, and it does not show which ones.

use std::collections::{BTreeMap, BTreeSet};

use strandline_client::{ClientError, Connection, LATEST};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::DescribeShareGroupOffsetsRequest;
use strandline_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_replica::Isolation;

use super::source::{Offset, SourceGroup};
use crate::ends::Leaders;
use crate::session::Session;

impl Session {
    /// Adds the offsets to `group`, and returns the error codes of the response.
    pub(super) async fn share_offsets(
        &self,
        coordinator: &Connection,
        group: &mut SourceGroup,
    ) -> Result<Vec<i16>, ClientError> {
        let wanted = DescribeShareGroupOffsetsRequestGroup {
            group_id: group.id.as_str().into(),
            topics: None,
        };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![wanted] };
        let first = coordinator.request(&request).await?;
        let names: BTreeSet<&str> =
            first.groups.iter().flat_map(|it| &it.topics).map(|it| &*it.topic_name).collect();
        let names: Vec<&str> = names.into_iter().collect();
        let leaders = Leaders::find(&self.source, &names).await?;
        let ends = leaders.offsets(LATEST, Isolation::ReadCommitted).await;
        let ends: BTreeMap<_, _> = names.iter().copied().zip(ends).collect();
        let mut codes = Vec::new();
        // The lags must be newer than the ends, or records written in between would be skipped.
        let second = coordinator.request(&request).await?;
        let later_ends: BTreeMap<_, _> = names.iter().copied().zip(leaders.ends().await).collect();
        for described in second.groups {
            codes.push(described.error_code);
            for topic in described.topics {
                let ends = [&ends, &later_ends]
                    .map(|all| all.get(&*topic.topic_name).and_then(Option::as_ref));
                for found in topic.partitions {
                    codes.push(found.error_code);
                    let partition = found.partition_index;
                    let [least, most] = ends.map(|ends| {
                        let end =
                            usize::try_from(partition).ok().and_then(|at| ends?.get(at).copied());
                        progress(found.start_offset, found.lag, end)
                    });
                    group
                        .progress
                        .insert((topic.topic_name.clone(), partition), least..=most.max(least));
                    let offset = if found.lag == 0 { least } else { found.start_offset };
                    let offset = Offset { partition, offset, metadata: StrBytes::default() };
                    group.offsets.push((topic.topic_name.clone(), offset));
                }
            }
        }
        Ok(codes)
    }

    /// Whether a share group would receive records here that it has acknowledged in the source.
    pub(crate) fn repeats_records(&self, group: &SourceGroup) -> bool {
        group.offsets.iter().any(|(topic, it)| {
            let start = self.offset_here(group, topic, it.partition).unwrap_or(0).max(it.offset);
            group
                .progress
                .get(&(topic.clone(), it.partition))
                .is_some_and(|done| *done.start() > start)
        })
    }
}

/// The start offset plus the number of records after it that are known to be acknowledged. A
/// negative start offset or lag is unknown.
fn progress(start: i64, lag: i64, end: Option<i64>) -> i64 {
    end.filter(|_| start >= 0 && lag >= 0).map_or(start, |end| end.saturating_sub(lag).max(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_lag_and_end_show_acknowledged_records() {
        assert_eq!([0, 3, 60, -1].map(|lag| progress(150, lag, Some(200))), [200, 197, 150, 150]);
        assert_eq!(progress(150, 0, None), 150);
        assert_eq!(progress(150, 0, Some(100)), 150);
        assert_eq!(progress(-1, 0, Some(200)), -1);
    }
}
