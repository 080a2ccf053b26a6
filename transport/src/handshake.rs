//! The handshake on the first stream of a connection.
//!
//! The connecting node sends its identity and supported versions. The other one answers with its
//! own, or with a reason for refusing. Both log a refusal in one line.

use std::ops::RangeInclusive;

use strandline_protocol::Uuid;

use crate::certificates::Name;
use crate::connection::Shared;
use crate::error::LinkError;
use crate::frame::Stream;
use crate::link::{NodeId, Peer};
use crate::records::{self, Hello, HelloAnswer, NodeSource};

/// Versions of the protocol between nodes that this build speaks.
const PROTOCOL: RangeInclusive<i16> = 1..=1;

/// What a node sends in the handshake. Its certificate proves cluster and node id.
#[derive(Debug, Clone)]
pub struct Identity {
    /// This process start.
    pub incarnation: Uuid,
    /// The data directory.
    pub directory_id: Uuid,
    /// Levels that the binary supports.
    pub levels: RangeInclusive<i32>,
}

/// Introduces this node on the first stream of a connection to `node`.
pub(crate) async fn introduce(
    mut stream: Stream,
    cluster_id: Uuid,
    shared: &Shared,
    node: NodeId,
) -> Result<Peer, LinkError> {
    let identity = &shared.identity;
    let hello = Hello {
        protocol_min: *PROTOCOL.start(),
        protocol_max: *PROTOCOL.end(),
        level_min: *identity.levels.start(),
        level_max: *identity.levels.end(),
        cluster_id,
        incarnation: identity.incarnation,
        directory_id: identity.directory_id,
    };
    stream.sender.send(records::encode(&hello)).await?;
    stream.sender.finish();
    let answer = stream.receiver.receive().await?.unwrap_or_default();
    let answer: HelloAnswer = records::decode(answer)?;
    match answer.refusal {
        Some(refusal) => {
            Err(LinkError::Refused(format!("node {node} refused the connection: {refusal}")))
        }
        None => {
            let parse = |source: &NodeSource| {
                Some((source.node_id.cast_unsigned(), source.ip.parse().ok()?))
            };
            shared.addresses.add_sources(answer.sources.iter().filter_map(parse));
            Ok(Peer { node, incarnation: answer.incarnation, directory_id: answer.directory_id })
        }
    }
}

/// Answers the first stream of a connection from the node that `name` proves.
pub(crate) async fn answer(
    mut stream: Stream,
    cluster_id: Uuid,
    shared: &Shared,
    name: Name,
) -> Result<Peer, LinkError> {
    let identity = &shared.identity;
    let hello: Hello = records::decode(stream.receiver.receive().await?.unwrap_or_default())?;
    let refusal = refusal(&hello, cluster_id, &identity.levels);
    let sources = shared
        .addresses
        .sources()
        .into_iter()
        .map(|(node, ip)| NodeSource { node_id: node.cast_signed(), ip: ip.to_string().into() });
    let answer = HelloAnswer {
        sources: sources.collect(),
        refusal: refusal.as_deref().map(Into::into),
        protocol: *PROTOCOL.end(),
        incarnation: identity.incarnation,
        directory_id: identity.directory_id,
    };
    stream.sender.send(records::encode(&answer)).await?;
    stream.sender.finish();
    match refusal {
        Some(refusal) => Err(LinkError::Refused(refusal)),
        None => Ok(Peer {
            node: name.node,
            incarnation: hello.incarnation,
            directory_id: hello.directory_id,
        }),
    }
}

fn refusal(hello: &Hello, cluster_id: Uuid, levels: &RangeInclusive<i32>) -> Option<String> {
    let disjoint = |min: i64, max: i64, ours: (i64, i64)| min > ours.1 || max < ours.0;
    if hello.cluster_id != cluster_id {
        return Some(format!("it belongs to cluster {}, not to {cluster_id}", hello.cluster_id));
    }
    let (min, max) = (hello.protocol_min.into(), hello.protocol_max.into());
    let ours = (i64::from(*PROTOCOL.start()), i64::from(*PROTOCOL.end()));
    if disjoint(min, max, ours) {
        return Some(format!(
            "it speaks versions {min} to {max}, we speak {} to {}",
            ours.0, ours.1
        ));
    }
    let (min, max) = (hello.level_min.into(), hello.level_max.into());
    let ours = (i64::from(*levels.start()), i64::from(*levels.end()));
    if disjoint(min, max, ours) {
        return Some(format!(
            "it supports levels {min} to {max}, we support {} to {}",
            ours.0, ours.1
        ));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_are_refused_with_a_reason() {
        let ours = Uuid([1; 16]);
        let hello = |cluster_id, level| Hello {
            protocol_min: 1,
            protocol_max: 3,
            level_min: level,
            level_max: level,
            cluster_id,
            ..Hello::default()
        };
        assert_eq!(refusal(&hello(ours, 1), ours, &(1..=2)), None);
        let foreign = refusal(&hello(Uuid([2; 16]), 1), ours, &(1..=2)).unwrap();
        assert!(foreign.contains("belongs to cluster"), "{foreign}");
        let newer = refusal(&hello(ours, 3), ours, &(1..=2)).unwrap();
        assert_eq!(newer, "it supports levels 3 to 3, we support 1 to 2");
        let other = Hello { protocol_min: 2, ..hello(ours, 1) };
        assert!(refusal(&other, ours, &(1..=2)).unwrap().contains("versions 2 to 3"));
    }
}
