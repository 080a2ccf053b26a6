//! Reads the offsets of groups in the source.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use strandline_client::{ClientError, Connection};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::{DescribeAclsRequest, ListGroupsRequest, OffsetFetchRequest};

use crate::problems::check_answer;
use crate::session::{REQUESTS_MAX, Session, concurrently};

/// The last version for a single group, which every supported source has in some form.
const FETCH_VERSION: i16 = 7;

const PERMISSION: &str = "Describe permission on the group";

/// The position of a group in a partition.
#[derive(Debug, Clone)]
pub(crate) struct Offset {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// Kafka Streams keeps its stream time here.
    pub(crate) metadata: StrBytes,
}

/// A group of the source.
#[derive(Debug, Default)]
pub(crate) struct SourceGroup {
    pub(crate) id: String,
    pub(crate) is_share: bool,
    /// With the names of their topics in the source.
    pub(crate) offsets: Vec<(StrBytes, Offset)>,
    /// Why the source does not show its offsets.
    pub(crate) hidden: Option<String>,
    /// By topic and partition, the offset at which a share group would be if it had acknowledged
    /// its records in order. While records are written, only its bounds are known.
    pub(super) progress: BTreeMap<(StrBytes, i32), RangeInclusive<i64>>,
}

impl SourceGroup {
    /// Whether it is known to have no offsets. It may still have configs.
    pub(crate) fn is_unused(&self) -> bool {
        self.offsets.is_empty() && self.hidden.is_none()
    }
}

impl Session {
    /// The groups that the link selects. Fails instead of returning a partial list, for example while
    /// a coordinator is loading.
    pub(crate) async fn source_groups(&self) -> Result<Vec<SourceGroup>> {
        if self.definition.groups.is_empty() {
            return Ok(Vec::new());
        }
        let read = self.read_groups(|id| self.definition.has_group(id)).await?;
        read.into_values().collect()
    }

    /// Also those that the link does not select. A group that cannot be read counts as hidden.
    pub(crate) async fn all_source_groups(&self) -> Result<Vec<SourceGroup>> {
        let read = self.read_groups(|_| true).await?.into_iter().map(|(id, group)| {
            group.unwrap_or_else(|error| SourceGroup {
                id,
                hidden: Some(error.root_cause().to_string()),
                ..SourceGroup::default()
            })
        });
        Ok(read.collect())
    }

    async fn read_groups(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, Result<SourceGroup>>> {
        // A broker lists the groups that it coordinates.
        let mut listed = BTreeMap::new();
        for broker in self.source.metadata(Some(&[])).await?.brokers {
            let broker = self.source.broker(broker.node_id).await?;
            let answer = broker.request(&ListGroupsRequest::default()).await?;
            check_answer(answer.error_code, PERMISSION).context("list the source's groups")?;
            for group in &answer.groups {
                if is_wanted(&group.group_id) {
                    let is_share = &*group.protocol_type == "share";
                    listed
                        .insert(group.group_id.to_string(), (Some(Arc::clone(&broker)), is_share));
                }
            }
        }
        // The list lacks the groups that the link's user may not describe.
        for name in self.definition.groups.iter().filter_map(|pattern| pattern.as_name()) {
            listed.entry(name.to_owned()).or_insert((None, false));
        }
        let ids: Vec<String> = listed.keys().cloned().collect();
        let mut reads = Vec::new();
        for (id, (coordinator, is_share)) in listed {
            let group = SourceGroup { id, is_share, ..SourceGroup::default() };
            reads.push(self.read_group(group, coordinator));
        }
        let mut read: BTreeMap<_, _> =
            ids.into_iter().zip(concurrently(REQUESTS_MAX, reads).await).collect();
        let configured = Box::pin(self.configured_groups()).await?.unwrap_or_default();
        for id in configured.into_iter().filter(|id| is_wanted(id)) {
            read.entry(id.clone())
                .or_insert_with(|| Ok(SourceGroup { id, ..SourceGroup::default() }));
        }
        Ok(read)
    }

    async fn read_group(
        &self,
        mut group: SourceGroup,
        coordinator: Option<Arc<Connection>>,
    ) -> Result<SourceGroup> {
        let coordinator = match coordinator {
            Some(coordinator) => Ok(coordinator),
            None => Box::pin(self.source.coordinator(&group.id)).await,
        };
        let codes = match coordinator {
            Ok(coordinator) if group.is_share => {
                Box::pin(self.share_offsets(&coordinator, &mut group)).await
            }
            Ok(coordinator) => committed_offsets(&coordinator, &mut group).await,
            Err(ClientError::Kafka { code, .. }) => Ok(vec![code]),
            Err(error) => Err(error),
        };
        let codes = match codes {
            Err(error @ ClientError::UnsupportedApi(_)) => {
                return Ok(SourceGroup { hidden: Some(error.to_string()), ..group });
            }
            codes => codes.with_context(|| format!("group {}", group.id))?,
        };
        group.offsets.retain(|(_, offset)| offset.offset >= 0);
        let code = codes.into_iter().find(|code| *code != 0).unwrap_or(0);
        match (check_answer(code, PERMISSION), ErrorCode::from_code(code)) {
            (Ok(()), _) | (_, ErrorCode::GroupIdNotFound) => Ok(group),
            (Err(error), code) if code.is_retriable() => {
                Err(error.context(format!("group {}", group.id)))
            }
            (Err(error), _) => Ok(SourceGroup { hidden: Some(error.to_string()), ..group }),
        }
    }

    /// A warning if the source may have groups that it does not list. It lists all of them only for a
    /// user who may describe the cluster, which DescribeAcls requires too.
    pub(crate) async fn hidden_groups(&self) -> Option<String> {
        let any = 1;
        let request = DescribeAclsRequest {
            resource_type_filter: any,
            resource_name_filter: Some("strandline-link".into()),
            pattern_type_filter: any,
            principal_filter: None,
            host_filter: None,
            operation: any,
            permission_type: any,
        };
        let code = self.source.request(&request).await.ok()?.error_code;
        (code == ErrorCode::ClusterAuthorizationFailed.code()).then(|| {
            "groups may be hidden: without the Describe permission on the source cluster, the link \
             sees only the groups that its user may describe"
                .to_owned()
        })
    }
}

/// Adds the offsets to `group`, and returns the error codes of the response.
async fn committed_offsets(
    coordinator: &Connection,
    group: &mut SourceGroup,
) -> Result<Vec<i16>, ClientError> {
    let version = coordinator.version::<OffsetFetchRequest>()?.min(FETCH_VERSION);
    let group_id = group.id.as_str().into();
    let request = OffsetFetchRequest { group_id, topics: None, ..Default::default() };
    let answer = coordinator.request_at(&request, version).await?;
    let mut codes = vec![answer.error_code];
    for topic in answer.topics {
        for found in topic.partitions {
            codes.push(found.error_code);
            let (partition, offset) = (found.partition_index, found.committed_offset);
            let metadata = found.metadata.unwrap_or_default();
            group.offsets.push((topic.name.clone(), Offset { partition, offset, metadata }));
        }
    }
    Ok(codes)
}
