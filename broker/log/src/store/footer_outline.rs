//! Finds runs in a footer that is no longer in memory.
//!
//! A footer lists the runs of all partitions, and with small batches it takes a tenth of its file.
//! Consumers that read one partition at a time would read it again for each. Its outline is about
//! 200 times smaller, and lets them read and verify only the runs that they need.

use std::ops::Range;

use bytes::Bytes;
use strandline_protocol::TopicPartition;

use crate::disk::{DiskFile, read_exact_at};
use crate::format::crc32c;
use crate::format::footer::FileIndex;
use crate::format::run::{RUN_LEN, Run};

const PAGE_BYTES: usize = 256 * RUN_LEN;

/// The runs that a read goes through: those in `offsets`, until their payloads exceed `bytes`.
#[derive(Debug)]
pub(crate) struct WantedRuns {
    pub(crate) tp: TopicPartition,
    pub(crate) offsets: Range<i64>,
    pub(crate) bytes: usize,
}

/// Consecutive runs of one partition in a footer.
#[derive(Debug)]
struct Page {
    tp: TopicPartition,
    end_offset: i64,
    position: u64,
    len: usize,
    crc: u32,
}

#[derive(Debug)]
pub(super) struct Outline {
    first_sequence: i64,
    /// By partition and offset.
    pages: Box<[Page]>,
}

impl Outline {
    /// `index` was decoded from `body`, which is at `position` in its file.
    pub(super) fn new(index: &FileIndex, body: &Bytes, position: u64) -> Self {
        let pages = index.rows().flat_map(|row| {
            index.runs(&row).bytes.chunks(PAGE_BYTES).map(move |runs| Page {
                tp: row.topic_partition,
                end_offset: Run::decode(&runs[runs.len() - RUN_LEN..]).end_offset(),
                // Decoding does not copy, so the runs are a part of `body`.
                position: position + (runs.as_ptr().addr() - body.as_ptr().addr()) as u64,
                len: runs.len(),
                crc: crc32c(runs),
            })
        });
        Self { first_sequence: index.footer().first_sequence, pages: pages.collect() }
    }

    pub(super) fn memory(&self) -> usize {
        size_of_val(&*self.pages) + 128
    }

    /// A footer with at least the wanted runs. `None` if the footer has moved or is damaged.
    pub(super) fn read(&self, file: &dyn DiskFile, wanted: &WantedRuns) -> Option<FileIndex> {
        let start = wanted.offsets.start;
        let first = self.pages.partition_point(|it| (it.tp, it.end_offset) <= (wanted.tp, start));
        let mut encoded = Vec::new();
        let mut bytes = 0;
        for page in self.pages[first..].iter().take_while(|page| page.tp == wanted.tp) {
            let at = encoded.len();
            encoded.resize(at + page.len, 0);
            read_exact_at(file, &mut encoded[at..], page.position).ok()?;
            if crc32c(&encoded[at..]) != page.crc {
                return None;
            }
            let runs = encoded[at..].as_chunks::<RUN_LEN>().0.iter().map(|b| Run::decode(b));
            let runs = runs.filter(|run| run.end_offset() > start);
            bytes += runs.map(|run| run.length as usize).sum::<usize>();
            if bytes > wanted.bytes || page.end_offset >= wanted.offsets.end {
                break;
            }
        }
        Some(FileIndex::excerpt(self.first_sequence, wanted.tp, encoded.into()))
    }
}
