//! Streams of frames.
//!
//! | bytes | content |
//! |---|---|
//! | 2 | service, once at the beginning of a stream |
//! | 4 | length of a frame, at most [`FRAME_BYTES_MAX`] |
//! | length | the frame |
//!
//! Numbers are big endian.

use std::fmt::Debug;

use async_trait::async_trait;
use bytes::{BufMut as _, Bytes, BytesMut};
use tokio::io::AsyncReadExt as _;

use crate::error::LinkError;
use crate::services::Service;

/// Maximum frame size, large enough for the largest record batch.
pub const FRAME_BYTES_MAX: usize = 136 << 20;

/// Memory for a frame grows with what arrives, in steps of this size.
const GROWTH_STEP_BYTES: usize = 1 << 20;

/// Pieces of a frame below this size are copied together. For every packet, quinn searches the list of
/// all pieces that are not acknowledged yet.
const JOINED_BELOW_BYTES: usize = 16 << 10;

/// Both directions of a stream.
#[derive(Debug)]
pub struct Stream {
    /// To the peer.
    pub sender: Sender,
    /// From the peer.
    pub receiver: Receiver,
}

/// The sending half. Dropped before [`finish`](Self::finish), it breaks the stream, and the peer
/// sees an error.
#[derive(Debug)]
pub struct Sender(SenderKind);

#[derive(Debug)]
enum SenderKind {
    Quic(quinn::SendStream, bool),
    Memory(Box<dyn MemorySender>),
}

/// The receiving half.
#[derive(Debug)]
pub struct Receiver(ReceiverKind);

#[derive(Debug)]
enum ReceiverKind {
    Quic(quinn::RecvStream),
    Memory(Box<dyn MemoryReceiver>),
}

/// The same bytes, with each run of small pieces in one.
fn join_small(pieces: &[Bytes]) -> Vec<Bytes> {
    let runs = pieces.chunk_by(|a, b| a.len().max(b.len()) < JOINED_BELOW_BYTES);
    runs.map(|run| if let [piece] = run { piece.clone() } else { run.concat().into() }).collect()
}

/// What is behind a [`Sender`] in a network without sockets.
#[async_trait]
pub trait MemorySender: Debug + Send + Sync {
    /// See [`Sender::send`].
    async fn send(&mut self, frame: Bytes) -> Result<(), LinkError>;

    /// See [`Sender::finish`].
    fn finish(&mut self);
}

/// What is behind a [`Receiver`] in a network without sockets.
#[async_trait]
pub trait MemoryReceiver: Debug + Send + Sync {
    /// See [`Receiver::receive`].
    async fn receive(&mut self) -> Result<Option<Bytes>, LinkError>;
}

impl Sender {
    pub(crate) fn quic(stream: quinn::SendStream) -> Self {
        Self(SenderKind::Quic(stream, false))
    }

    /// The sending half of a stream without a socket.
    pub fn memory(sender: impl MemorySender + 'static) -> Self {
        Self(SenderKind::Memory(Box::new(sender)))
    }

    /// Sends a frame. Waits while the peer does not read.
    ///
    /// # Errors
    /// If the stream is broken, or the frame is too large.
    pub async fn send(&mut self, frame: Bytes) -> Result<(), LinkError> {
        self.send_segments(vec![frame]).await
    }

    /// Sends a frame that consists of several pieces. Large ones are not copied.
    ///
    /// # Errors
    /// As [`send`](Self::send).
    pub async fn send_segments(&mut self, mut frame: Vec<Bytes>) -> Result<(), LinkError> {
        let bytes: usize = frame.iter().map(Bytes::len).sum();
        if bytes > FRAME_BYTES_MAX {
            return Err(LinkError::Frame(format!("{bytes} bytes")));
        }
        match &mut self.0 {
            SenderKind::Quic(stream, _) => {
                let length = u32::try_from(bytes).expect("checked above");
                frame.insert(0, Bytes::copy_from_slice(&length.to_be_bytes()));
                stream.write_all_chunks(&mut join_small(&frame)).await.map_err(LinkError::lost)
            }
            SenderKind::Memory(sender) => {
                let frame = match frame.len() {
                    1 => frame.swap_remove(0),
                    _ => Bytes::from(frame.concat()),
                };
                sender.send(frame).await
            }
        }
    }

    /// Tells the peer that nothing more comes.
    pub fn finish(&mut self) {
        match &mut self.0 {
            SenderKind::Quic(stream, finished) => {
                *finished = true;
                // This fails only if the peer has already closed the stream.
                let _ = stream.finish();
            }
            SenderKind::Memory(sender) => sender.finish(),
        }
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        if let SenderKind::Quic(stream, false) = &mut self.0 {
            // quinn would finish it, which looks like a complete answer.
            let _ = stream.reset(quinn::VarInt::from_u32(0));
        }
    }
}

impl Receiver {
    pub(crate) fn quic(stream: quinn::RecvStream) -> Self {
        Self(ReceiverKind::Quic(stream))
    }

    /// The receiving half of a stream without a socket.
    pub fn memory(receiver: impl MemoryReceiver + 'static) -> Self {
        Self(ReceiverKind::Memory(Box::new(receiver)))
    }

    /// The next frame, `None` after the last one.
    ///
    /// # Errors
    /// If the stream is broken, or a frame is too large.
    pub async fn receive(&mut self) -> Result<Option<Bytes>, LinkError> {
        match &mut self.0 {
            ReceiverKind::Quic(stream) => receive(stream).await,
            ReceiverKind::Memory(receiver) => receiver.receive().await,
        }
    }
}

async fn receive(stream: &mut quinn::RecvStream) -> Result<Option<Bytes>, LinkError> {
    let mut length = [0; 4];
    match stream.read(&mut length).await.map_err(LinkError::lost)? {
        None => return Ok(None),
        Some(read) => stream.read_exact(&mut length[read..]).await.map_err(LinkError::lost)?,
    }
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(LinkError::Frame(format!(
            "the announced length of {length} bytes exceeds the limit"
        )));
    }
    let mut frame = BytesMut::new();
    while frame.len() < length {
        let left = length - frame.len();
        frame.reserve(left.min(GROWTH_STEP_BYTES));
        // One call copies all packets that have arrived.
        if stream.read_buf(&mut (&mut frame).limit(left)).await.map_err(LinkError::lost)? == 0 {
            return Err(LinkError::Frame("it is truncated".to_owned()));
        }
    }
    Ok(Some(frame.freeze()))
}

/// Begins a stream to a service.
pub(crate) async fn begin(
    connection: &quinn::Connection,
    service: Service,
) -> Result<Stream, LinkError> {
    let (mut sender, receiver) = connection.open_bi().await.map_err(LinkError::lost)?;
    sender.write_all(&(service as u16).to_be_bytes()).await.map_err(LinkError::lost)?;
    Ok(Stream { sender: Sender::quic(sender), receiver: Receiver::quic(receiver) })
}

/// The service number of a stream that a peer has begun, which this version may not know.
pub(crate) async fn service(receiver: &mut quinn::RecvStream) -> Result<u16, LinkError> {
    let mut number = [0; 2];
    receiver.read_exact(&mut number).await.map_err(LinkError::lost)?;
    Ok(u16::from_be_bytes(number))
}
