//! Read-ahead of sealed files.
//!
//! Entries of all partitions are interleaved in a file. A fetch reads each partition in small
//! pieces, but all its partitions together nearly cover the file. The whole range is announced to
//! the kernel before the first piece is read, along with an equal amount after it for the next
//! fetch. The kernel then has many large reads in flight, and the page cache serves other readers
//! of the same records.

use std::collections::BTreeMap;
use std::ops::Range;

use super::run_reader::READ_GAP_MAX;
use crate::disk::Disk;
use crate::store::files::FilePin;

/// Bytes of one hint. The kernel ignores what exceeds the largest request of the device.
const HINT_BYTES: usize = 256 << 10;

/// What will be read of files, by file number.
pub(super) type FileRanges<'a> = BTreeMap<u64, (&'a FilePin, Vec<Range<u64>>)>;

/// Tells the kernel what will be read.
pub(super) fn read_ahead(disk: &dyn Disk, files: FileRanges<'_>) {
    for (pin, ranges) in files.into_values() {
        // A file that cannot be opened is an error of the read.
        let Ok(file) = pin.0.reader(disk) else {
            continue;
        };
        for range in merged(ranges) {
            for position in range.clone().step_by(HINT_BYTES) {
                file.will_need(position, (range.end - position).min(HINT_BYTES as u64));
            }
        }
    }
}

/// Joins ranges with small gaps between them.
fn merged(mut ranges: Vec<Range<u64>>) -> Vec<Range<u64>> {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, range| {
        let is_near = next.start <= range.end + READ_GAP_MAX;
        if is_near {
            range.end = range.end.max(next.end);
        }
        is_near
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_with_small_gaps_are_one() {
        let gap = READ_GAP_MAX;
        let far = 2 * gap + 11;
        let ranges = vec![far..far + 1, 5..9, 0..10, 10 + gap..10 + gap];
        assert_eq!(merged(ranges), [0..10 + gap, far..far + 1]);
        assert!(merged(Vec::new()).is_empty());
    }
}
