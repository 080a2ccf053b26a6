//! Compares what was acknowledged with what was read, stream by stream.

/// Positions in one stream, counted in records.
#[derive(Debug, Clone, Copy, Default)]
struct Stream {
    acknowledged: u64,
    /// May be ahead of `acknowledged`, because a fetch can overtake the acknowledgement.
    read: u64,
}

#[derive(Debug)]
pub(crate) struct Ledger {
    streams: Vec<Stream>,
    /// Records in gaps. They were acknowledged, or their lane would not have continued.
    skipped: u64,
    duplicates: u64,
}

impl Ledger {
    pub(crate) fn new(streams: usize) -> Self {
        Self { streams: vec![Stream::default(); streams], skipped: 0, duplicates: 0 }
    }

    /// The sequence number of the stream's next batch.
    pub(crate) fn sequence(&self, stream: usize) -> u64 {
        self.streams[stream].acknowledged
    }

    pub(crate) fn acknowledge(&mut self, stream: usize, records: u64) {
        self.streams[stream].acknowledged += records;
    }

    /// Returns whether the batch is new. A retry may have written it twice.
    pub(crate) fn read(&mut self, stream: usize, sequence: u64, records: u64) -> bool {
        let Some(stream) = self.streams.get_mut(stream) else { return false };
        if sequence < stream.read {
            self.duplicates += records;
            return false;
        }
        self.skipped += sequence - stream.read;
        stream.read = sequence + records;
        true
    }

    /// Acknowledged records that the consumers may still reach.
    pub(crate) fn lag(&self) -> u64 {
        self.streams.iter().map(|stream| stream.acknowledged.saturating_sub(stream.read)).sum()
    }

    /// Acknowledged records that were not read.
    pub(crate) fn missing(&self) -> u64 {
        self.skipped + self.lag()
    }

    pub(crate) fn duplicates(&self) -> u64 {
        self.duplicates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duplicate_does_not_hide_a_lost_batch() {
        let mut ledger = Ledger::new(1);
        ledger.acknowledge(0, 30);
        assert_eq!([0, 0, 20].map(|sequence| ledger.read(0, sequence, 10)), [true, false, true]);
        assert_eq!((ledger.lag(), ledger.missing(), ledger.duplicates()), (0, 10, 10));
    }

    #[test]
    fn an_unacknowledged_batch_does_not_hide_the_lost_end_of_another_stream() {
        let mut ledger = Ledger::new(2);
        ledger.acknowledge(0, 10);
        ledger.read(1, 0, 10);
        assert_eq!(ledger.missing(), 10);
        ledger.read(0, 0, 10);
        assert_eq!(ledger.missing(), 0);
    }
}
