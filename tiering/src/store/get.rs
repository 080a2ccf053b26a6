//! Reads exactly the requested bytes.
//!
//! A request that stalls is dropped and resumed from where it stopped, so that one hanging
//! connection delays a reader by seconds, and not until the store counts as unavailable.

use std::collections::VecDeque;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use object_store::path::Path;
use object_store::{GetOptions, GetResult, GetResultPayload, ObjectStore};
use strandline_supervisor::host::spawn_blocking;

use super::classify::classify;
use crate::error::{StoreFault, StoreFaultClass, TierError};
use crate::options::CHUNK_BYTES;

/// How long each attempt waits for the next piece of the response. Later attempts give a slow store
/// more time.
const STALL_TIMEOUTS: [Duration; 4] = [
    Duration::from_secs(3),
    Duration::from_secs(6),
    Duration::from_secs(12),
    Duration::from_secs(24),
];

/// Reads a range into buffers of `buffer_bytes` each (the last one shorter), so that each can be
/// kept on its own without pinning the others.
///
/// A response with fewer, more or other bytes than requested is an error, never data.
///
/// # Errors
/// `Store` with the class of the failure; `Truncated` when the body was shorter or longer than the
/// range.
pub async fn get_exact(
    store: &dyn ObjectStore,
    key: &Path,
    range: Range<u64>,
    buffer_bytes: usize,
) -> Result<Vec<Bytes>, TierError> {
    let wanted = usize::try_from(range.end - range.start)
        .map_err(|_| TierError::Invalid("range too long".into()))?;
    let mut buffers = Vec::new();
    let lengths = split(wanted, buffer_bytes).collect();
    get_parts(store, key, range.start, lengths, |buffer| buffers.push(buffer)).await?;
    Ok(buffers)
}

/// Reads consecutive parts with these `lengths` from the position `start` on, with one request.
/// `deliver` gets each part as soon as it is whole.
///
/// # Errors
/// As [`get_exact`]. Some parts may have been delivered before.
pub(crate) async fn get_parts(
    store: &dyn ObjectStore,
    key: &Path,
    start: u64,
    lengths: VecDeque<usize>,
    mut deliver: impl FnMut(Bytes) + Send,
) -> Result<(), TierError> {
    let wanted = lengths.iter().sum();
    let mut buffers = Buffers { wanted, received: 0, missing: lengths, current: BytesMut::new() };
    for timeout in STALL_TIMEOUTS {
        let rest = start + buffers.received as u64..start + wanted as u64;
        if rest.is_empty() {
            break;
        }
        let options = GetOptions::new().with_range(Some(rest.clone()));
        let Some(result) = begin(store, key, options, timeout).await? else {
            continue;
        };
        if result.range != rest {
            return Err(wrong_length(key, &format!("asked for {rest:?}, got {:?}", result.range)));
        }
        let is_file = matches!(result.payload, GetResultPayload::File(..));
        let mut stream = body(result, buffers.missing.iter().copied());
        while let Ok(piece) = tokio::time::timeout(timeout, stream.next()).await {
            let Some(piece) = piece else {
                return buffers.finish(key);
            };
            let piece = piece.map_err(|error| classify("get", key, error))?;
            buffers.push(key, piece, is_file, &mut deliver)?;
        }
    }
    if buffers.received == wanted {
        return buffers.finish(key);
    }
    Err(stalled(key))
}

/// Reads a whole small object, at most `bytes_max`.
///
/// # Errors
/// As [`get_exact`]; `Corrupt` when the object is larger than allowed.
pub async fn get_all(
    store: &dyn ObjectStore,
    key: &Path,
    bytes_max: u64,
) -> Result<Bytes, TierError> {
    for timeout in STALL_TIMEOUTS {
        let Some(result) = begin(store, key, GetOptions::new(), timeout).await? else {
            continue;
        };
        let size = result.meta.size;
        if size > bytes_max {
            return Err(TierError::corrupt(
                "size",
                key,
                format!("{size} bytes, at most {bytes_max} expected"),
            ));
        }
        let Ok(body) = tokio::time::timeout(timeout, result.bytes()).await else {
            continue;
        };
        let body = body.map_err(|error| classify("get", key, error))?;
        if body.len() as u64 != size {
            return Err(wrong_length(key, &format!("{size} bytes announced, got {}", body.len())));
        }
        return Ok(body);
    }
    Err(stalled(key))
}

/// Sends a request and waits for the response headers; `None` on timeout.
async fn begin(
    store: &dyn ObjectStore,
    key: &Path,
    options: GetOptions,
    timeout: Duration,
) -> Result<Option<GetResult>, TierError> {
    match tokio::time::timeout(timeout, store.get_opts(key, options)).await {
        Ok(Ok(result)) => Ok(Some(result)),
        Ok(Err(error)) => Err(classify("get", key, error)),
        Err(_) => Ok(None),
    }
}

/// Lengths of at most `most` that add up to `total`.
fn split(total: usize, most: usize) -> impl Iterator<Item = usize> {
    (0..total).step_by(most).map(move |start| most.min(total - start))
}

/// The body of a response. A directory store's file is read in parts of these `lengths`, because
/// `object_store` would change threads for every 8 KiB.
pub(crate) fn body(
    result: GetResult,
    lengths: impl Iterator<Item = usize>,
) -> BoxStream<'static, object_store::Result<Bytes>> {
    let start = result.range.start;
    let file = match result.payload {
        GetResultPayload::File(file, _) => file,
        GetResultPayload::Stream(stream) => return stream,
    };
    let lengths: Vec<_> = lengths.flat_map(|length| split(length, CHUNK_BYTES)).collect();
    let pieces = stream::try_unfold((file, start, lengths.into_iter()), |state| async move {
        let (mut file, position, mut lengths) = state;
        let Some(length) = lengths.next() else { return Ok(None) };
        let read = spawn_blocking(move || {
            let mut piece = Vec::with_capacity(length);
            file.seek(SeekFrom::Start(position))?;
            let end = position + (&file).take(length as u64).read_to_end(&mut piece)? as u64;
            std::io::Result::Ok(Some((Bytes::from(piece), (file, end, lengths))))
        });
        read.await.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
            object_store::Error::Generic { store: "LocalFileSystem", source: error.into() }
        })
    });
    pieces.boxed()
}

/// Collects the pieces of a body in one buffer for each part.
struct Buffers {
    wanted: usize,
    received: usize,
    /// What each part still lacks, from the current one on.
    missing: VecDeque<usize>,
    current: BytesMut,
}

impl Buffers {
    /// A piece that `has_own_buffer` pins no other bytes, so it can be a part without a copy.
    fn push(
        &mut self,
        key: &Path,
        mut piece: Bytes,
        has_own_buffer: bool,
        deliver: &mut impl FnMut(Bytes),
    ) -> Result<(), TierError> {
        if piece.len() > self.wanted - self.received {
            let detail = format!("asked for {} bytes, got more", self.wanted);
            return Err(wrong_length(key, &detail));
        }
        self.received += piece.len();
        while !piece.is_empty()
            && let Some(missing) = self.missing.pop_front()
        {
            if has_own_buffer && self.current.is_empty() && piece.len() == missing {
                deliver(piece);
                break;
            }
            let taken = piece.split_to(piece.len().min(missing));
            self.current.reserve(missing);
            self.current.extend_from_slice(&taken);
            match missing - taken.len() {
                0 => deliver(std::mem::take(&mut self.current).freeze()),
                missing => self.missing.push_front(missing),
            }
        }
        Ok(())
    }

    fn finish(&self, key: &Path) -> Result<(), TierError> {
        if self.received != self.wanted {
            let detail = format!("asked for {} bytes, got {}", self.wanted, self.received);
            return Err(wrong_length(key, &detail));
        }
        Ok(())
    }
}

fn stalled(key: &Path) -> TierError {
    let source = std::io::Error::new(std::io::ErrorKind::TimedOut, "every request stalled");
    fault(StoreFaultClass::Timeout, key, source)
}

fn wrong_length(key: &Path, detail: &str) -> TierError {
    let source = std::io::Error::new(std::io::ErrorKind::UnexpectedEof, detail.to_owned());
    fault(StoreFaultClass::Truncated, key, source)
}

fn fault(class: StoreFaultClass, key: &Path, source: std::io::Error) -> TierError {
    TierError::Store(StoreFault {
        class,
        operation: "get",
        key: key.to_string(),
        source: std::sync::Arc::new(source),
    })
}
