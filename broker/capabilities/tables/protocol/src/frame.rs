//! A frame is the id of its call and the lengths of its two parts, as big-endian u32, and then the
//! parts: JSON, and the bytes of a Kafka request or response.

use std::io;

use bytes::{BufMut as _, Bytes, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Twice the largest batch that a broker stores.
const PART_BYTES_MAX: usize = 256 << 20;

#[derive(Debug)]
pub struct Frame<T> {
    pub id: u32,
    pub head: T,
    pub body: Bytes,
}

impl<T: DeserializeOwned> Frame<T> {
    /// Not cancel-safe.
    pub async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let (id, head, body) =
            (from.read_u32().await?, from.read_u32().await?, from.read_u32().await?);
        let head = serde_json::from_slice(&read_part(from, head as usize).await?)?;
        Ok(Self { id, head, body: read_part(from, body as usize).await? })
    }
}

impl<T: Serialize> Frame<T> {
    /// Not cancel-safe.
    pub async fn write(&self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let json = serde_json::to_vec(&self.head)?;
        let mut front = self.id.to_be_bytes().to_vec();
        for length in [json.len(), self.body.len()] {
            front.put_u32(length.try_into().map_err(io::Error::other)?);
        }
        front.extend(json);
        to.write_all(&front).await?;
        to.write_all(&self.body).await
    }
}

async fn read_part(from: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Bytes> {
    if length > PART_BYTES_MAX {
        return Err(io::Error::other(format!("a frame has {length} bytes")));
    }
    let mut part = BytesMut::with_capacity(length).limit(length);
    while part.has_remaining_mut() {
        if from.read_buf(&mut part).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(part.into_inner().freeze())
}
