//! Responses that are not written yet. They are written as their segments, by vectored writes.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use strandline_resources::{Reservation, yield_now};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::time::Instant;

/// For a peer that neither takes nor sends a byte.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The same, while others wait for the memory of its responses or request.
pub(super) const STALL_TIMEOUT_CONTENDED: Duration = Duration::from_secs(1);

/// Interval of the checks for that, so that only one connection is closed at a time.
pub(super) const EVICTION_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum number of segments of one system call.
const SLICES_MAX: usize = 64;

/// Maximum size of one system call, after which the connection yields.
const WRITE_MAX_BYTES: usize = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct SendBuffer {
    segments: VecDeque<Bytes>,
    bytes: usize,
    /// The lengths of responses share this allocation.
    lengths: BytesMut,
    /// The reserved memory, released when all of them are written.
    memory: Vec<Reservation>,
}

impl SendBuffer {
    /// Adds a response: its length as int32, then its segments, which hold `memory`.
    pub(super) fn push_response(&mut self, segments: Vec<Bytes>, memory: Option<Reservation>) {
        let length: usize = segments.iter().map(Bytes::len).sum();
        let length = i32::try_from(length).expect("responses are bounded by fetch.max.bytes");
        self.lengths.extend_from_slice(&length.to_be_bytes());
        let length = self.lengths.split().freeze();
        self.push(length);
        for segment in segments {
            self.push(segment);
        }
        self.memory.extend(memory);
    }

    fn push(&mut self, segment: Bytes) {
        if !segment.is_empty() {
            self.bytes += segment.len();
            self.segments.push_back(segment);
        }
    }

    /// Bytes that are not written yet.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Writes everything.
    ///
    /// # Errors
    /// If writing fails, or the peer takes nothing for [`STALL_TIMEOUT`] ([`io::ErrorKind::TimedOut`]), or for
    /// [`STALL_TIMEOUT_CONTENDED`] while others wait for the memory.
    pub(super) async fn write_to<S>(&mut self, stream: &mut S) -> io::Result<()>
    where
        S: AsyncWrite + Unpin,
    {
        while self.bytes > 0 {
            let at_once = poll_fn(|cx| Poll::Ready(self.poll_write(stream, cx))).await;
            let written = match at_once {
                Poll::Ready(written) => written?,
                // Boxed, because it is rare and its timer is large.
                Poll::Pending => Box::pin(self.write_when_ready(stream)).await?,
            };
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            self.advance(written);
            if self.bytes > 0 {
                yield_now().await;
            }
        }
        self.memory.clear();
        stream.flush().await
    }

    async fn write_when_ready<S>(&self, stream: &mut S) -> io::Result<usize>
    where
        S: AsyncWrite + Unpin,
    {
        let began = Instant::now();
        let mut timeout =
            if self.memory.is_empty() { STALL_TIMEOUT } else { STALL_TIMEOUT_CONTENDED };
        loop {
            let writing = poll_fn(|cx| self.poll_write(stream, cx));
            if let Ok(written) = tokio::time::timeout(timeout, writing).await {
                return written;
            }
            let evicted = || self.memory.iter().any(|memory| memory.pool().must_evict());
            if began.elapsed() >= STALL_TIMEOUT || evicted() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            timeout = EVICTION_INTERVAL;
        }
    }

    /// One system call.
    fn poll_write<S>(&self, stream: &mut S, cx: &mut Context<'_>) -> Poll<io::Result<usize>>
    where
        S: AsyncWrite + Unpin,
    {
        let mut slices = [IoSlice::new(&[]); SLICES_MAX];
        let (mut count, mut room) = (0, WRITE_MAX_BYTES);
        for (slice, segment) in slices.iter_mut().zip(&self.segments) {
            let taken = segment.len().min(room);
            *slice = IoSlice::new(&segment[..taken]);
            count += 1;
            room -= taken;
            if room == 0 {
                break;
            }
        }
        Pin::new(stream).poll_write_vectored(cx, &slices[..count])
    }

    fn advance(&mut self, mut written: usize) {
        self.bytes -= written;
        while written > 0 {
            let first = self.segments.front_mut().expect("no more than waits is written");
            let taken = first.len().min(written);
            first.advance(taken);
            written -= taken;
            if first.is_empty() {
                self.segments.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strandline_resources::MemoryBudget;
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn segments_arrive_in_order_through_a_narrow_pipe() {
        let (mut near, mut far) = tokio::io::duplex(7);
        let segments: Vec<Bytes> = (0..200_u8).map(|i| vec![i; i.into()].into()).collect();
        let expected: Vec<u8> = segments.iter().flatten().copied().collect();
        let mut send_buffer = SendBuffer::default();
        send_buffer.push_response(segments, None);
        let writer =
            strandline_supervisor::spawn_owned(
                async move { send_buffer.write_to(&mut near).await },
            );
        let mut got = Vec::new();
        far.read_to_end(&mut got).await.unwrap();
        writer.await.unwrap().unwrap();
        assert_eq!(got[..4], i32::try_from(expected.len()).unwrap().to_be_bytes());
        assert_eq!(got[4..], expected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_reads_nothing_is_disconnected() {
        let budget = MemoryBudget::new(1 << 20);
        let pool = budget.responses();
        let all = usize::try_from(pool.limit()).unwrap();
        for (contended, timeout) in [(false, STALL_TIMEOUT), (true, STALL_TIMEOUT_CONTENDED)] {
            let memory = pool.try_reserve(all);
            assert!(memory.is_some());
            let waiting = contended.then(|| {
                let pool = Arc::clone(pool);
                strandline_supervisor::spawn_owned(
                    async move { pool.reserve(1, STALL_TIMEOUT).await },
                )
            });
            let (mut near, _far) = tokio::io::duplex(7);
            let mut send_buffer = SendBuffer::default();
            send_buffer.push_response(vec![Bytes::from_static(&[0; 100])], memory);
            let begun = Instant::now();
            let error = send_buffer.write_to(&mut near).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
            assert_eq!(begun.elapsed().as_secs(), timeout.as_secs());
            drop(send_buffer);
            if let Some(waiting) = waiting {
                waiting.await.unwrap().unwrap();
            }
        }
    }
}
