//! Compares the topics of a link in both clusters: their configs, their start and end offsets, their
//! records, and the offsets and configs of groups. Changes nothing.

mod comparison;
mod records;
mod starts;
mod topics;

pub(crate) use strandline_admin_api::types::{Comparison as Report, Difference, DifferenceKind};
pub(crate) use topics::{Pair, group_differences};
