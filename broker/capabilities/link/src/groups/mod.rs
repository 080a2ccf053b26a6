//! The offsets of consumer groups and share groups.

mod copy;
mod source;

pub(crate) use copy::{Behind, rewind};
pub(crate) use source::SourceGroup;
