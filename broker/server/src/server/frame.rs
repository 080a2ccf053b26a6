//! Frames: an int32 length, big endian, followed by that many bytes.
//!
//! **Memory.** An idle connection holds only [`READ_BUFFER_BYTES`]. A frame reserves memory while its bytes
//! arrive: at most eight times what the client has sent of it, twice its last frame, or 16 KiB. Frames up to
//! that size have their own pool, so that they do not wait behind large ones; if it is full, they use free
//! memory of the large pool. A complete frame is contiguous, so that batches are slices of it.
//!
//! **System calls.** The read that completes a frame also takes the length of the next one. So a producer's
//! frames take one read each, and are never moved.

use std::io;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use strandline_resources::{MemoryBudget, MemoryError, Reservation, yield_now};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::Instant;

use super::send_buffer::{EVICTION_INTERVAL, STALL_TIMEOUT, STALL_TIMEOUT_CONTENDED};

/// Bytes read before the length of the next frame is known. Small requests arrive in one system call, often
/// several at once.
pub const READ_BUFFER_BYTES: usize = 2048;

/// The first buffer of a frame that is larger than the read buffer. Frames up to this size are small.
const FIRST_BYTES: usize = 16 * 1024;

/// The length in front of a frame.
const LENGTH_BYTES: usize = size_of::<i32>();

/// Growth factor of a frame's buffer.
const GROWTH: usize = 8;

/// Of a large frame, received or moved.
const BYTES_BEFORE_YIELD: usize = 64 * 1024;

/// Frames above this size are large. Kafka's clients send no larger ones by default, and yielding would
/// cost more than it gains there.
const LARGE_BYTES: usize = 1 << 20;

/// The connection is closed after it.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the connection cannot deliver another frame.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    #[error("closed by the peer")]
    Closed,
    #[error("closed by the peer in the middle of a frame")]
    Truncated,
    /// The length is negative or above `socket.request.max.bytes`.
    #[error("a frame of {length} bytes exceeds the limit of {limit} bytes")]
    BadLength { length: i32, limit: usize },
    #[error("no memory for a request: {0}")]
    Memory(#[from] MemoryError),
    #[error("timed out waiting for the rest of a request")]
    Stalled,
    #[error("reading failed: {0}")]
    Io(#[from] io::Error),
}

/// A complete frame, without its length.
#[derive(Debug)]
pub struct Frame {
    /// Contiguous.
    pub bytes: Bytes,
    /// The reserved memory; must be kept until the response is ready.
    pub memory: Reservation,
}

#[derive(Debug)]
struct Partial {
    length: usize,
    bytes: BytesMut,
    /// The new buffer while `bytes` are moved, with the bytes that are already there.
    larger: Option<BytesMut>,
    memory: Reservation,
}

/// Reads frames from a stream. Cancel safe: a dropped call loses no byte.
#[derive(Debug)]
pub struct FrameReader {
    limit: usize,
    budget: MemoryBudget,
    buffer: [u8; READ_BUFFER_BYTES],
    start: usize,
    end: usize,
    partial: Option<Partial>,
    last_length: usize,
}

impl FrameReader {
    /// Reads frames up to `limit` bytes, with memory from `budget`.
    pub fn new(limit: usize, budget: MemoryBudget) -> Self {
        let buffer = [0; READ_BUFFER_BYTES];
        Self { limit, budget, buffer, start: 0, end: 0, partial: None, last_length: 0 }
    }

    /// Sets the size of the largest frame from the next one on; gives the former.
    pub(super) fn set_limit(&mut self, limit: usize) -> usize {
        std::mem::replace(&mut self.limit, limit)
    }

    /// Takes the memory of the following frames from `budget`.
    pub(super) fn set_budget(&mut self, budget: MemoryBudget) {
        self.budget = budget;
    }

    /// The next frame of `stream`.
    ///
    /// # Errors
    /// [`FrameError`]; the connection cannot be used any further.
    pub async fn next<S>(&mut self, stream: &mut S) -> Result<Frame, FrameError>
    where
        S: AsyncRead + Unpin,
    {
        while self.partial.is_none() {
            if self.begin()? {
                break;
            }
            self.fill_buffer(stream).await?;
        }
        loop {
            let partial = self.partial.as_mut().expect("set above");
            if partial.bytes.len() >= partial.length {
                return Ok(self.complete());
            }
            if partial.bytes.capacity() == partial.bytes.len() {
                let expected = (2 * self.last_length).min(LARGE_BYTES);
                partial.grow(&self.budget, expected).await?;
            }
            let wanted = partial.length + LENGTH_BYTES;
            let room = wanted.min(partial.bytes.capacity()) - partial.bytes.len();
            let turn = partial.bytes_before_yield();
            let mut target = (&mut partial.bytes).limit(room.min(turn));
            let read = receive(stream, &mut target, &partial.memory).await?;
            if read == 0 {
                return Err(FrameError::Truncated);
            }
            if read == turn {
                yield_now().await;
            }
        }
    }

    /// Whether the next call of [`Self::next`] returns a frame without waiting.
    pub fn holds_frame(&self) -> bool {
        let held = &self.buffer[self.start..self.end];
        held.split_first_chunk::<4>().is_some_and(|(length, rest)| {
            let most = rest.len().min(self.limit);
            usize::try_from(i32::from_be_bytes(*length)).is_ok_and(|length| length <= most)
        })
    }

    /// Starts a frame with the content of the read buffer; `false` if its length is not complete.
    fn begin(&mut self) -> Result<bool, FrameError> {
        let held = &self.buffer[self.start..self.end];
        let Some((length, rest)) = held.split_first_chunk::<4>() else {
            return Ok(false);
        };
        let length = i32::from_be_bytes(*length);
        let limit = self.limit;
        let size = usize::try_from(length).ok().filter(|size| *size <= limit);
        let size = size.ok_or(FrameError::BadLength { length, limit })?;
        let taken = rest.len().min(size);
        let pool = match size {
            ..=FIRST_BYTES => self.budget.small_requests(),
            _ => self.budget.requests(),
        };
        let mut memory = pool.reservation();
        // At most the read buffer, which every connection may hold anyway.
        memory.try_grow(taken);
        let mut bytes = BytesMut::with_capacity(taken);
        bytes.put_slice(&rest[..taken]);
        self.start += LENGTH_BYTES + taken;
        self.partial = Some(Partial { length: size, bytes, larger: None, memory });
        Ok(true)
    }

    /// Returns if the peer closes the connection between two frames. It keeps what arrives for [`Self::next`].
    pub(super) async fn closed<S: AsyncRead + Unpin>(&mut self, stream: &mut S) {
        let is_between_frames = self.partial.is_none() && self.start == self.end;
        if !is_between_frames || self.fill_buffer(stream).await.is_ok() {
            std::future::pending::<()>().await;
        }
    }

    async fn fill_buffer<S>(&mut self, stream: &mut S) -> Result<(), FrameError>
    where
        S: AsyncRead + Unpin,
    {
        if self.start > 0 {
            self.buffer.copy_within(self.start..self.end, 0);
            self.end -= self.start;
            self.start = 0;
        }
        let read = stream.read(&mut self.buffer[self.end..]).await?;
        if read == 0 {
            let inside = self.end > 0;
            return Err(if inside { FrameError::Truncated } else { FrameError::Closed });
        }
        self.end += read;
        Ok(())
    }

    fn complete(&mut self) -> Frame {
        let Partial { length, mut bytes, memory, .. } =
            self.partial.take().expect("called with a whole frame");
        if let next @ [_, ..] = &bytes[length..] {
            // The read buffer is empty: this frame has taken all of it.
            self.buffer[..next.len()].copy_from_slice(next);
            (self.start, self.end) = (0, next.len());
        }
        bytes.truncate(length);
        self.last_length = length;
        Frame { bytes: bytes.freeze(), memory }
    }
}

/// One read of a frame's bytes. Fails after [`STALL_TIMEOUT`] without data, or after [`STALL_TIMEOUT_CONTENDED`] if others
/// wait for memory.
async fn receive<S>(
    stream: &mut S,
    target: &mut impl BufMut,
    memory: &Reservation,
) -> Result<usize, FrameError>
where
    S: AsyncRead + Unpin,
{
    let began = Instant::now();
    loop {
        let timeout = if began.elapsed() < STALL_TIMEOUT_CONTENDED {
            STALL_TIMEOUT_CONTENDED
        } else {
            EVICTION_INTERVAL
        };
        match tokio::time::timeout(timeout, stream.read_buf(target)).await {
            Ok(read) => return Ok(read?),
            Err(_) if began.elapsed() >= STALL_TIMEOUT || memory.pool().must_evict() => {
                return Err(FrameError::Stalled);
            }
            Err(_) => {}
        }
    }
}

impl Partial {
    fn bytes_before_yield(&self) -> usize {
        match self.length {
            ..=LARGE_BYTES => usize::MAX,
            _ => BYTES_BEFORE_YIELD,
        }
    }

    /// Moves a full buffer to one that is [`GROWTH`] times larger, or has the `expected` size. Cancel safe.
    async fn grow(&mut self, budget: &MemoryBudget, expected: usize) -> Result<(), MemoryError> {
        let capacity = (self.bytes.len() * GROWTH).max(FIRST_BYTES.max(expected)).min(self.length);
        let more = capacity.saturating_sub(self.memory.bytes());
        if !self.memory.try_grow(more) {
            match budget.requests().try_reserve(capacity) {
                Some(memory) => self.memory = memory,
                None => self.memory.grow(more, MEMORY_TIMEOUT).await?,
            }
        }
        // `BytesMut::reserve` would round up beyond the reservation.
        let turn = self.bytes_before_yield();
        let capacity = capacity + if capacity == self.length { LENGTH_BYTES } else { 0 };
        let larger = self.larger.get_or_insert_with(|| BytesMut::with_capacity(capacity));
        while larger.len() < self.bytes.len() {
            let rest = &self.bytes[larger.len()..];
            larger.put_slice(&rest[..rest.len().min(turn)]);
            if larger.len() < self.bytes.len() {
                yield_now().await;
            }
        }
        self.bytes = std::mem::take(larger);
        self.larger = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strandline_resources::MemoryBudget;
    use tokio::io::AsyncWriteExt;

    use super::*;

    fn framed(bodies: &[Vec<u8>]) -> Vec<u8> {
        let mut wire = Vec::new();
        for body in bodies {
            wire.extend(u32::try_from(body.len()).unwrap().to_be_bytes());
            wire.extend(body);
        }
        wire
    }

    fn body(length: usize) -> Vec<u8> {
        (0..length).map(|i| (i % 251) as u8).collect()
    }

    #[tokio::test]
    async fn frames_split_at_every_byte_arrive_whole() {
        let bodies = [body(0), body(1), body(700), body(3), body(600)];
        let wire = framed(&bodies);
        let budget = MemoryBudget::new(1 << 20);
        for split in 0..=wire.len() {
            let (mut near, mut far) = tokio::io::duplex(1 << 20);
            let mut reader = FrameReader::new(1000, budget.clone());
            near.write_all(&wire[..split]).await.unwrap();
            let mut got = Vec::new();
            // Drops the call after it has read everything that is available.
            loop {
                tokio::select! {
                    biased;
                    frame = reader.next(&mut far) => got.push(frame.unwrap()),
                    () = std::future::ready(()) => break,
                }
            }
            near.write_all(&wire[split..]).await.unwrap();
            drop(near);
            while got.len() < bodies.len() {
                got.push(reader.next(&mut far).await.unwrap());
            }
            for (frame, body) in got.iter().zip(&bodies) {
                assert_eq!(frame.bytes, body);
            }
            assert!(matches!(reader.next(&mut far).await, Err(FrameError::Closed)));
        }
        assert_eq!(budget.small_requests().used(), 0);
    }

    #[tokio::test]
    async fn a_large_frame_yields_and_survives_cancelled_reads() {
        let largest = FIRST_BYTES * GROWTH * GROWTH * GROWTH;
        let body = body(largest + BYTES_BEFORE_YIELD + 1);
        let wire = framed(std::slice::from_ref(&body));
        let (mut near, mut far) = tokio::io::duplex(wire.len());
        near.write_all(&wire).await.unwrap();
        let budget = MemoryBudget::new(100 << 20);
        let mut reader = FrameReader::new(wire.len(), budget.clone());
        let mut dropped = 0;
        let frame = loop {
            tokio::select! {
                biased;
                frame = reader.next(&mut far) => break frame.unwrap(),
                () = std::future::ready(()) => dropped += 1,
            }
        };
        assert!(frame.bytes == body, "other bytes");
        // While it was received, and while it was moved to a larger buffer.
        let turns = (body.len() + largest) / BYTES_BEFORE_YIELD;
        assert!(dropped >= turns - 2, "{dropped} of {turns} turns");
        drop(frame);
        assert_eq!(budget.requests().used(), 0);
    }

    #[tokio::test]
    async fn memory_follows_the_bytes_that_arrived() {
        let budget = MemoryBudget::new(400 << 20);
        let pool = Arc::clone(budget.requests());
        let (mut near, mut far) = tokio::io::duplex(1 << 20);
        let mut reader = FrameReader::new(100 << 20, budget);
        near.write_all(&(90_i32 << 20).to_be_bytes()).await.unwrap();
        near.write_all(&body(1000)).await.unwrap();
        tokio::select! {
            biased;
            _ = reader.next(&mut far) => unreachable!("the frame is not complete"),
            () = std::future::ready(()) => {}
        }
        assert_eq!(pool.used(), FIRST_BYTES as u64);
        drop(near);
        assert!(matches!(reader.next(&mut far).await, Err(FrameError::Truncated)));
        drop(reader);
        assert_eq!(pool.used(), 0);
    }

    #[tokio::test]
    async fn small_frames_do_not_wait_behind_large_ones() {
        let budget = MemoryBudget::new(10 << 20);
        let pool = budget.requests();
        let _large = pool.try_reserve(pool.available()).unwrap();
        let bodies = [body(READ_BUFFER_BYTES + 1), body(FIRST_BYTES)];
        let mut wire = &framed(&bodies)[..];
        let mut reader = FrameReader::new(1 << 20, budget.clone());
        for body in &bodies {
            assert_eq!(reader.next(&mut wire).await.unwrap().bytes, body);
        }
        assert_eq!((budget.small_requests().used(), pool.waits()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_half_sent_frame_gives_its_memory_to_those_who_wait() {
        let length = 4 << 20;
        // Room for the frames of two peers, three of which stop in the middle.
        let budget = MemoryBudget::new(40 << 20);
        let wire = framed(&[body(length)]);
        let mut stalled = Vec::new();
        for _ in 0..3 {
            let (mut near, mut far) = tokio::io::duplex(length);
            near.write_all(&wire[..length * 3 / 4]).await.unwrap();
            let mut reader = FrameReader::new(length, budget.clone());
            stalled.push(strandline_supervisor::spawn_owned(async move {
                let frame = reader.next(&mut far).await;
                drop((near, frame));
            }));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        let began = Instant::now();
        let mut reader = FrameReader::new(length, budget.clone());
        let frame = reader.next(&mut &wire[..]).await.unwrap();
        assert_eq!(frame.bytes.len(), length);
        assert!(began.elapsed() < 2 * STALL_TIMEOUT_CONTENDED, "{:?}", began.elapsed());
    }

    #[tokio::test]
    async fn lengths_out_of_bounds_are_refused() {
        let budget = MemoryBudget::new(1 << 20);
        for length in [-1, i32::MIN, 1001, i32::MAX] {
            let mut wire = &length.to_be_bytes()[..];
            let mut reader = FrameReader::new(1000, budget.clone());
            let refused = reader.next(&mut wire).await;
            assert!(matches!(refused, Err(FrameError::BadLength { .. })), "{length}");
        }
    }
}
