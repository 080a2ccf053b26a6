//! Buffers socket reads below TLS, which would otherwise read only 4 KiB at a time.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

/// Bytes of one read.
const READ_BYTES: usize = 64 << 10;

/// A stream that has a buffer only while its peer sends more than the reader asks for: idle connections cost nothing.
#[derive(Debug)]
pub(super) struct ReadAhead<S> {
    stream: S,
    buffer: BytesMut,
}

impl<S> ReadAhead<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, buffer: BytesMut::new() }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadAhead<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, buffer } = self.get_mut();
        if buffer.is_empty() {
            buffer.reserve(READ_BYTES);
            let read = pin!(stream.read_buf(buffer)).poll(context);
            if read.is_pending() {
                *buffer = BytesMut::new();
            }
            ready!(read)?;
        }
        let length = buffer.len().min(out.remaining());
        out.put_slice(&buffer[..length]);
        buffer.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadAhead<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn small_reads_get_everything_and_waiting_holds_no_memory() {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        let sent: Vec<u8> = (0..=255).cycle().take(3 * READ_BYTES + 5).collect();
        far.write_all(&sent).await.unwrap();
        let (mut stream, mut piece, mut received) = (ReadAhead::new(near), [0; 1000], Vec::new());
        while received.len() < sent.len() {
            let length = stream.read(&mut piece).await.unwrap();
            received.extend_from_slice(&piece[..length]);
        }
        assert_eq!(received, sent);
        assert!(stream.read(&mut piece).now_or_never().is_none());
        assert_eq!(stream.buffer.capacity(), 0);
    }
}
