//! Reads records.
//!
//! ```text
//! start ──> cursor ──> reader ──> backlog ──> poll (one response), follow (events)
//!                        └── waits for: watermarks
//! ```

mod backlog;
mod cursor;
mod follow;
mod poll;
mod reader;
mod start;
mod watermarks;

pub(crate) use self::follow::{failure_event, follow};
pub(crate) use self::poll::poll;
pub(crate) use self::start::{FOLLOW_PARAMETERS, POLL_PARAMETERS};
pub(crate) use self::watermarks::Watermarks;
