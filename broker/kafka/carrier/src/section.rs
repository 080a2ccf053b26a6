//! The content of a section: frames, each after its length in four bytes, big endian.

use bytes::{Buf as _, Bytes};
use strandline_protocol::codec::Records;

/// Why a follower cannot use a section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SectionError {
    /// Its bytes do not match its key.
    #[error("the bucket returned other bytes than the leader wrote")]
    Damaged,
    /// The leader has broken the protocol.
    #[error("the leader sent a malformed section, or skipped one")]
    Malformed,
}

pub(crate) fn append_frame(section: &mut Records, frame: &Records) {
    let length = u32::try_from(frame.len()).expect("the transport limits the size of frames");
    section.push(Bytes::copy_from_slice(&length.to_be_bytes()));
    frame.slices().iter().for_each(|slice| section.push(slice.clone()));
}

pub(crate) fn take_frame(section: &mut Bytes) -> Result<Bytes, SectionError> {
    let length = section.try_get_u32().map_err(|_| SectionError::Malformed)? as usize;
    if length > section.len() {
        return Err(SectionError::Malformed);
    }
    Ok(section.split_to(length))
}
