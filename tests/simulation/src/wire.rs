//! Messages between two brokers, in order until the connection breaks.

use strandline_carrier::{Outgoing, SectionReceipt};
use strandline_protocol::Uuid;
use strandline_replica::epoch_history::{EpochHistory, Resumption};

use crate::log::Record;

/// One direction of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Wire {
    pub(crate) from: i32,
    pub(crate) to: i32,
    /// The broker whose stream it carries; `None` if it carries the streams of both.
    pub(crate) follower: Option<i32>,
}

/// What replicas send each other: the frames of replication without their bytes.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    Follow {
        session: i32,
        incarnation: Uuid,
        metadata_index: u64,
        leader_epoch: i32,
        history: EpochHistory,
    },
    /// `None`: the session has ended.
    Answer {
        session: i32,
        resumption: Option<Resumption>,
    },
    Push {
        session: i32,
        high_watermark: i64,
        base: i64,
        records: Vec<Record>,
    },
    Acknowledge {
        session: i32,
        end: i64,
    },
    Section(Outgoing),
    Receipt(SectionReceipt),
}

impl Message {
    pub(crate) fn is_from_follower(&self) -> bool {
        matches!(self, Self::Follow { .. } | Self::Acknowledge { .. } | Self::Receipt(_))
    }
}
