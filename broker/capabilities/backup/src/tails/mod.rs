//! Uploads and finds tail objects, which hold the records that no segment has yet.

pub(crate) mod packed_ranges;
pub(crate) mod tail_copies;
pub(crate) mod tail_index;
mod tail_pace;
pub(crate) mod tail_packer;
pub(crate) mod tail_prefetch;
pub(crate) mod tail_resumption;
pub(crate) mod tail_uploads;
