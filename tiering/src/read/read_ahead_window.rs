//! How many chunks are requested ahead of a sequential reader.
//!
//! The window doubles when the reader has to wait for the store. So it grows to about the product
//! of the store's latency and the reader's speed, without measuring either.

/// The window of the first reads. Clients fetch a few times even if they want one record.
const FIRST_WINDOWS: [u32; 4] = [0, 1, 4, 12];

/// After those, the window is at most this many times what was read. That bounds what a reader
/// wastes when it stops.
const CHUNKS_PER_READ_CHUNK: u32 = 4;

/// The largest GET. Larger ones would save little money, and one connection is slower than many.
pub(super) const GET_CHUNKS_MAX: u32 = 8;

/// For a reader that never waits: one GET arrives while it reads another.
const CHUNKS_MIN: u32 = 2 * GET_CHUNKS_MAX;

const CHUNKS_MAX: u32 = 16 * GET_CHUNKS_MAX;

#[derive(Debug, Default)]
pub(super) struct ReadAheadWindow {
    reads: usize,
    read_chunks: u32,
    doublings: u32,
    /// The chunks up to this count were requested before the window last grew, so a wait for them
    /// says nothing about its size.
    grows_from: u32,
}

impl ReadAheadWindow {
    /// A read begins, `chunks` behind the beginning of the last one.
    pub(super) fn advance(&mut self, chunks: u32) {
        self.reads += 1;
        self.read_chunks = self.read_chunks.saturating_add(chunks);
    }

    /// The store has not sent what this read needs.
    pub(super) fn wait(&mut self) {
        let chunks = CHUNKS_MIN << self.doublings;
        if chunks == self.chunks() && chunks < CHUNKS_MAX && self.read_chunks >= self.grows_from {
            self.doublings += 1;
            self.grows_from = self.read_chunks.saturating_add(chunks);
        }
    }

    pub(super) fn reads(&self) -> usize {
        self.reads
    }

    pub(super) fn chunks(&self) -> u32 {
        let [.., least] = FIRST_WINDOWS;
        let earned = self.read_chunks.saturating_mul(CHUNKS_PER_READ_CHUNK);
        let later = earned.clamp(least, CHUNKS_MIN << self.doublings);
        FIRST_WINDOWS.get(self.reads.saturating_sub(1)).copied().unwrap_or(later)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The windows of a reader that waits whenever fewer than `needed` chunks are ahead of it.
    fn windows(needed: u32) -> Vec<u32> {
        let mut window = ReadAheadWindow::default();
        let read = |number| {
            window.advance(u32::from(number > 0));
            if window.chunks() < needed {
                window.wait();
            }
            window.chunks()
        };
        (0..200).map(read).collect()
    }

    #[test]
    fn the_window_grows_as_far_as_the_reader_needs() {
        for (needed, expected) in [(0, 16), (16, 16), (17, 32), (50, 64), (1_000, 128)] {
            let windows = windows(needed);
            assert_eq!(windows[..4], [0, 1, 4, 12]);
            assert_eq!(windows.last(), Some(&expected));
            assert!((0..).zip(windows).all(|(read, window)| window <= 4 * read));
        }
    }
}
