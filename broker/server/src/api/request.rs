//! From a frame to a request: its header, and whether API and version are served.

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::ApiKey;
use strandline_protocol::codec::{CodecError, Message, Reader, StrBytes};
use strandline_protocol::messages::RequestHeader;
use strandline_protocol::panics::contain;
use strandline_resources::{MEMORY_TIMEOUT, MemoryError, Pool, Reservation};

use super::{accepts, is_served};

/// Memory of a decoded request that is not reserved: enough for ordinary requests.
const DECODED_BYTES_FREE: usize = 4 << 10;

/// A decoded request takes at most the pool of requests divided by this. It is reserved after decoding, so
/// that each thread can exceed the pool by this much for a moment.
const DECODED_SHARE: u64 = 8;

/// Why a frame is not a valid request. The connection is closed: an unknown API or version has no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// An API that this broker does not advertise.
    #[error("API {key} is not supported")]
    UnknownApi { key: i16 },
    /// A version that this broker does not accept.
    #[error("version {version} of {} is not supported", .api.name())]
    UnsupportedVersion { api: ApiKey, version: i16 },
    /// The bytes do not match the header.
    #[error("malformed request: {0}")]
    Malformed(#[from] CodecError),
    /// Decoding them panicked.
    #[error("the request cannot be decoded")]
    Unreadable,
    /// Its arrays take more memory than is available.
    #[error("no memory for the request: {0}")]
    Memory(#[from] MemoryError),
}

/// A request whose header was read.
#[derive(Debug)]
pub struct Incoming {
    pub api: ApiKey,
    pub version: i16,
    /// Returned in the response.
    pub correlation_id: i32,
    pub client_id: Option<StrBytes>,
    /// Everything after the header.
    pub body: Reader,
    /// Length of the frame.
    pub bytes: usize,
    /// An ApiVersions request of an unknown version: its body is not read.
    pub fallback: bool,
    /// Memory of the frame, and of the decoded request if the same pool has enough.
    frame_memory: Reservation,
    /// Memory of the decoded request beyond it.
    memory: Reservation,
}

impl Incoming {
    /// Whether clients send the request before they are authenticated.
    pub fn is_login(&self) -> bool {
        matches!(self.api, ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)
    }

    /// Whether the client asks whom to turn to.
    pub fn asks_for_brokers(&self) -> bool {
        matches!(
            self.api,
            ApiKey::Metadata
                | ApiKey::DescribeTopicPartitions
                | ApiKey::DescribeCluster
                | ApiKey::FindCoordinator
        )
    }

    /// Whether only one broker may answer the request: the coordinator of a group or a transactional id.
    pub fn is_coordinated(&self) -> bool {
        is_coordinated(self.api)
    }

    /// Reads the header of a frame, which holds `frame_memory`. The decoded request takes its memory from `pool`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn parse(
        bytes: Bytes,
        frame_memory: Reservation,
        pool: &Arc<Pool>,
    ) -> Result<Self, RequestError> {
        let memory = pool.reservation();
        let length = bytes.len();
        let mut peek = Reader::new(bytes.clone());
        let (key, version) = (peek.i16()?, peek.i16()?);
        let correlation_id = peek.i32()?;
        let api = ApiKey::from_code(key)
            .filter(|api| is_served(*api))
            .ok_or(RequestError::UnknownApi { key })?;
        if !accepts(api, version) {
            if api != ApiKey::ApiVersions {
                return Err(RequestError::UnsupportedVersion { api, version });
            }
            return Ok(Self {
                api,
                version,
                correlation_id,
                client_id: None,
                body: Reader::new(Bytes::new()),
                bytes: length,
                fallback: true,
                frame_memory,
                memory,
            });
        }
        let mut body = Reader::new(bytes);
        let share = pool.limit() / DECODED_SHARE;
        body.cap_allocation(usize::try_from(share).unwrap_or(usize::MAX));
        let header = RequestHeader::decode(&mut body, api.request_header_version(version))?;
        Ok(Self {
            api,
            version,
            correlation_id,
            client_id: header.client_id,
            body,
            bytes: length,
            fallback: false,
            frame_memory,
            memory,
        })
    }

    /// Decodes the body, and reserves memory for its arrays beyond the frame: waiting requests keep it.
    ///
    /// # Errors
    /// [`RequestError`] if the body is malformed or there is no memory for it.
    pub async fn decode<M: Message>(&mut self) -> Result<M, RequestError> {
        let allowed = self.body.allocation_left();
        let decoded = contain(|| M::decode(&mut self.body, self.version));
        let request = decoded.ok_or(RequestError::Unreadable)??;
        let taken = allowed - self.body.allocation_left();
        if taken > DECODED_BYTES_FREE {
            // A frame may be as large as the pool: the rest cannot come from there.
            let limit = usize::try_from(self.memory.pool().limit()).unwrap_or(usize::MAX);
            let more = taken.min(limit.saturating_sub(self.frame_memory.bytes()));
            if !self.frame_memory.try_grow(more) {
                Box::pin(self.memory.grow(more, MEMORY_TIMEOUT)).await?;
            }
        }
        Ok(request)
    }

    /// Whether decoding may have to wait for memory.
    pub fn may_wait(&self) -> bool {
        let pools = [self.frame_memory.pool(), self.memory.pool()];
        let is_scarce = |pool: &Pool| (pool.available() as u64) < pool.limit() / DECODED_SHARE;
        pools.into_iter().all(is_scarce)
    }
}

/// Whether a group or transaction coordinator answers the requests of an API.
pub(super) fn is_coordinated(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::AddOffsetsToTxn
            | ApiKey::AddPartitionsToTxn
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::DeleteGroups
            | ApiKey::DeleteShareGroupOffsets
            | ApiKey::DescribeGroups
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeTransactions
            | ApiKey::EndTxn
            | ApiKey::Heartbeat
            | ApiKey::InitProducerId
            | ApiKey::JoinGroup
            | ApiKey::LeaveGroup
            | ApiKey::ListGroups
            | ApiKey::ListTransactions
            | ApiKey::OffsetCommit
            | ApiKey::OffsetDelete
            | ApiKey::OffsetFetch
            | ApiKey::ShareGroupDescribe
            | ApiKey::ShareGroupHeartbeat
            | ApiKey::StreamsGroupDescribe
            | ApiKey::StreamsGroupHeartbeat
            | ApiKey::StreamsGroupTopologyDescriptionUpdate
            | ApiKey::SyncGroup
            | ApiKey::TxnOffsetCommit
    )
}
