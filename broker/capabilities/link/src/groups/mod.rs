//! The offsets and configs of consumer groups and share groups.

mod config_rules;
mod configs;
mod copy;
mod rewinds;
mod shares;
mod skipping;
mod source;

pub(crate) use config_rules::GroupConfigs;
pub(crate) use configs::CopiedConfigs;
pub(crate) use copy::{Behind, rewind};
pub(crate) use rewinds::FollowedOffsets;
pub(crate) use skipping::unmatched;
pub(crate) use source::SourceGroup;
