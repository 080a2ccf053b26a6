//! The frames of replication, generated from `schema/`. `docs/formats/transport.md` describes their order.

mod generated;

use strandline_carrier::{InlineSection, SectionPointer, SectionReceipt};
use strandline_transport::numbered_records;

pub(super) use self::generated::*;

numbered_records! {
    /// A frame of a replication stream.
    pub(super) enum Frame {
        FollowRequest,
        FollowAnswer,
        Push,
        Acknowledgement,
        SectionPointer,
        InlineSection,
        SectionReceipt,
    }
}

numbered_records! {
    /// A question about disks.
    pub(super) enum LoadQuestion {
        LoadRequest,
    }
}

numbered_records! {
    /// A request of a transaction coordinator.
    pub(super) enum CoordinatorRequest {
        MarkerRequest,
    }
}
