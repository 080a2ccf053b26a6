//! What a broker and its table writer say to each other.
//!
//! The broker starts the writer with one end of a socket pair as its standard input. The writer sends
//! [`Call`]s, and the broker answers each, in any order. Nothing here is stored, and both programs
//! come from one build, which [`Setup::protocol`] checks.

#![allow(missing_docs, reason = "the library of two binaries, not of others")]

mod file_name;
mod frame;
mod messages;

pub use file_name::{STATES_FOLDER, commit_of_file, file_name, state_copy};
pub use frame::Frame;
pub use messages::*;
