//! What replicas ask each other, generated from `schema/`.

mod generated;

use strandline_transport::numbered_records;

pub(crate) use self::generated::*;

numbered_records! {
    /// A request to another replica.
    pub(crate) enum Question {
        CopyRequest,
        DamageReport,
        CheckRequest,
    }
}
