//! The follower's end as a state machine without I/O: delivers each section once, in order.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use strandline_resources::Reservation;

use crate::records::{InlineSection, SectionReceipt};
use crate::section::{SectionError, take_frame};

#[derive(Debug)]
struct Section {
    frames: Bytes,
    /// `None` for an inline section, which never waits.
    _memory: Option<Reservation>,
}

/// The sections of one stream.
#[derive(Debug, Default)]
pub struct Inbox {
    /// The first section that has not arrived.
    next_number: i64,
    /// Those from the bucket that have overtaken it.
    early: BTreeMap<i64, Section>,
    ready: VecDeque<Section>,
    receipts: Vec<SectionReceipt>,
}

impl Inbox {
    /// Accepts a section from the bucket, unless the leader has sent it meanwhile.
    pub fn fetched(&mut self, number: i64, frames: Bytes, memory: Reservation) {
        if number >= self.next_number {
            self.early.insert(number, Section { frames, _memory: Some(memory) });
            self.confirm();
        }
    }

    /// Asks the leader for a section that cannot be read from the bucket.
    pub fn failed(&mut self, number: i64, cause: &str) {
        debug_assert!(!cause.is_empty(), "a receipt without a cause confirms the section");
        self.receipts.push(SectionReceipt { number, failure: cause.into() });
    }

    /// Accepts a section from the stream, unless it has come from the bucket meanwhile.
    ///
    /// # Errors
    /// If an earlier section is missing.
    pub fn receive(&mut self, section: &InlineSection) -> Result<(), SectionError> {
        if section.number > self.next_number {
            return Err(SectionError::Malformed);
        }
        if section.number == self.next_number {
            self.ready.push_back(Section { frames: section.frames.to_bytes(), _memory: None });
            self.next_number += 1;
            self.confirm();
        }
        Ok(())
    }

    /// The next frame in order. The caller takes all of them before it reads the stream again,
    /// because a later frame of the stream may continue them.
    ///
    /// # Errors
    /// If a section does not consist of frames.
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, SectionError> {
        while self.ready.pop_front_if(|section| section.frames.is_empty()).is_some() {}
        self.ready.front_mut().map(|section| take_frame(&mut section.frames)).transpose()
    }

    /// What is to be sent to the leader.
    pub fn take_receipts(&mut self) -> Vec<SectionReceipt> {
        std::mem::take(&mut self.receipts)
    }

    fn confirm(&mut self) {
        while let Some(section) = self.early.remove(&self.next_number) {
            self.ready.push_back(section);
            self.receipts.push(SectionReceipt { number: self.next_number, ..Default::default() });
            self.next_number += 1;
        }
    }
}
