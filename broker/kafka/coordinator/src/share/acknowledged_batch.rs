//! A contiguous range of records that a member of a share group acknowledges.

use strandline_protocol::ErrorCode;

use super::acknowledgement::Acknowledgement;

/// A range of offsets with one acknowledgement for all of them, or one for each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcknowledgedBatch {
    first_offset: i64,
    last_offset: i64,
    acknowledgements: Vec<Acknowledgement>,
}

impl AcknowledgedBatch {
    /// # Errors
    /// INVALID_REQUEST if the range is empty, or the number of acknowledgements does not match it.
    pub fn new(
        first_offset: i64,
        last_offset: i64,
        acknowledgements: Vec<Acknowledgement>,
    ) -> Result<Self, ErrorCode> {
        let count = last_offset.checked_sub(first_offset).and_then(|count| count.checked_add(1));
        let count = count.and_then(|count| usize::try_from(count).ok());
        let fits = acknowledgements.len() == 1 || Some(acknowledgements.len()) == count;
        if first_offset < 0 || first_offset > last_offset || !fits {
            return Err(ErrorCode::InvalidRequest);
        }
        Ok(Self { first_offset, last_offset, acknowledgements })
    }

    pub fn first_offset(&self) -> i64 {
        self.first_offset
    }

    pub fn last_offset(&self) -> i64 {
        self.last_offset
    }

    /// Ranges with one acknowledgement each.
    pub(super) fn ranges(&self) -> impl Iterator<Item = (i64, i64, Acknowledgement)> + '_ {
        let last = |first| if self.acknowledgements.len() == 1 { self.last_offset } else { first };
        let each = (self.first_offset..=self.last_offset).zip(&self.acknowledgements);
        each.map(move |(first, acknowledgement)| (first, last(first), *acknowledgement))
    }
}
