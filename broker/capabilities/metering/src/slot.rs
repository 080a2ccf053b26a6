//! The layout of the usage file: a header, and a slot for each tenant and topic.
//!
//! A slot has two banks of figures. One counts the current hour, while the other keeps the previous
//! hour until it is reported.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use strandline_metadata::UsageFigures;
use strandline_metrics::{Measure, Meter};
use strandline_protocol::codec::{StrBytes, Uuid};

use crate::chunk::{CHUNK_BYTES, Chunk};

const SLOT_WORDS: usize = 128;
pub(crate) const SLOTS_PER_CHUNK: usize = CHUNK_BYTES / 8 / SLOT_WORDS;

/// Words of the header, which takes the place of the first slot.
const MAGIC: u64 = u64::from_le_bytes(*b"STRANDUC");
const CURRENT_BANK: usize = 4;
const HOURS: usize = 5;

/// Words of a slot.
const NAME_LENGTH: usize = 0;
const BANKS: usize = 1;
const NAME: usize = 32;

const FIGURES: usize = size_of::<UsageFigures>() / 8;

/// The bank with the totals of a tenant.
pub(crate) const TOTALS: usize = 2;

/// A tenant, and a topic or nothing.
pub(crate) type Name = (StrBytes, StrBytes);

#[derive(Debug, Clone)]
pub(crate) struct Header(pub(crate) Arc<Chunk>);

impl Header {
    fn identity(cluster_id: Uuid, broker_id: i32) -> [u64; CURRENT_BANK] {
        let cluster = u128::from_le_bytes(cluster_id.0);
        [MAGIC, cluster as u64, (cluster >> 64) as u64, broker_id.unsigned_abs().into()]
    }

    pub(crate) fn initialize(&self, cluster_id: Uuid, broker_id: i32, hour: i64) {
        self.set_hour(0, Some(hour));
        let words = self.0.words().iter().zip(Self::identity(cluster_id, broker_id));
        words.for_each(|(word, value)| word.store(value, Release));
    }

    pub(crate) fn belongs_to(&self, cluster_id: Uuid, broker_id: i32) -> bool {
        let mut words = self.0.words().iter().zip(Self::identity(cluster_id, broker_id));
        words.all(|(word, value)| word.load(Relaxed) == value)
            && self.hour(self.current_bank()).is_some()
    }

    pub(crate) fn current_bank(&self) -> usize {
        usize::from(self.0.words()[CURRENT_BANK].load(Acquire) != 0)
    }

    pub(crate) fn set_current_bank(&self, bank: usize) {
        self.0.words()[CURRENT_BANK].store(bank as u64, Release);
    }

    /// The hour that a bank counts; `None` if it is free.
    pub(crate) fn hour(&self, bank: usize) -> Option<i64> {
        Some(self.0.words()[HOURS + bank].load(Acquire).cast_signed()).filter(|hour| *hour > 0)
    }

    pub(crate) fn set_hour(&self, bank: usize, hour: Option<i64>) {
        self.0.words()[HOURS + bank].store(hour.unwrap_or(0).cast_unsigned(), Release);
    }
}

#[derive(Debug)]
pub(crate) struct Slot {
    pub(crate) header: Header,
    pub(crate) chunk: Arc<Chunk>,
    /// Its position in the file.
    pub(crate) number: usize,
    /// For a topic, the slot of its tenant.
    pub(crate) tenant: Option<Arc<Self>>,
}

impl Slot {
    fn words(&self) -> &[AtomicU64] {
        &self.chunk.words()[self.number % SLOTS_PER_CHUNK * SLOT_WORDS..][..SLOT_WORDS]
    }

    fn bank(&self, bank: usize) -> &[AtomicU64] {
        &self.words()[BANKS + bank * FIGURES..][..FIGURES]
    }

    /// `None` if the slot is free.
    pub(crate) fn name(&self) -> Option<Name> {
        let words = self.words();
        let length = usize::try_from(words[NAME_LENGTH].load(Relaxed)).ok()?;
        let bytes = words[NAME..].iter().flat_map(|word| word.load(Relaxed).to_le_bytes());
        let text = String::from_utf8(bytes.take(length).collect()).ok()?;
        text.split_once('/').map(|(tenant, topic)| (tenant.into(), topic.into()))
    }

    /// Takes a free slot. The length is written last, so a crash leaves it free or complete.
    pub(crate) fn take(&self, (tenant, topic): &Name) {
        (0..=TOTALS).for_each(|bank| self.clear(bank));
        let text = format!("{}/{}", &**tenant, &**topic);
        for (word, part) in self.words()[NAME..].iter().zip(text.as_bytes().chunks(8)) {
            let mut bytes = [0; 8];
            bytes[..part.len()].copy_from_slice(part);
            word.store(u64::from_le_bytes(bytes), Relaxed);
        }
        self.words()[NAME_LENGTH].store(text.len() as u64, Release);
    }

    pub(crate) fn free(&self) {
        self.words()[NAME_LENGTH].store(0, Release);
    }

    pub(crate) fn figures(&self, bank: usize) -> UsageFigures {
        let words = self.bank(bank);
        std::array::from_fn(|at| words[at].load(Relaxed))
    }

    /// Raises a bank to at least these figures.
    pub(crate) fn raise(&self, bank: usize, figures: UsageFigures) {
        for (word, figure) in self.bank(bank).iter().zip(figures).filter(|(_, to)| *to > 0) {
            word.fetch_max(figure, Relaxed);
        }
    }

    pub(crate) fn clear(&self, bank: usize) {
        // A write of the same value would make the kernel write the page again.
        let used = self.bank(bank).iter().filter(|word| word.load(Relaxed) > 0);
        used.for_each(|word| word.store(0, Relaxed));
    }
}

impl Meter for Slot {
    fn add(&self, measure: Measure, amount: u64) {
        self.bank(self.header.current_bank())[measure as usize].fetch_add(amount, Relaxed);
        if matches!(measure, Measure::InBytes | Measure::OutBytes | Measure::Requests) {
            let tenant = self.tenant.as_deref().unwrap_or(self);
            tenant.bank(TOTALS)[measure as usize].fetch_add(amount, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_holds_the_longest_name_beside_its_figures() {
        let chunk = Arc::new(Chunk::in_memory());
        let header = Header(Arc::clone(&chunk));
        header.initialize(Uuid([7; 16]), 1, 5);
        let slot = Slot { header: header.clone(), chunk, number: 63, tenant: None };
        assert_eq!(slot.name(), None);
        let name: Name = ("a".repeat(253).into(), "t".repeat(249).into());
        slot.take(&name);
        slot.add(Measure::InBytes, 3);
        header.set_current_bank(1);
        slot.add(Measure::InBytes, 4);
        slot.add(Measure::ConnectionMillis, 9);
        assert_eq!([0, 1, TOTALS].map(|bank| slot.figures(bank)[0]), [3, 4, 7]);
        assert_eq!(slot.name(), Some(name));
    }
}
