//! Tells the `__consumer_offsets` that brokers derive from an ordinary topic of that name.
//!
//! The mark is the first half of the topic's id. No client chooses an id, no broker of any version
//! changes one, a restore keeps it, and a clone or a link gets a random one.

use strandline_protocol::codec::Uuid;

use super::topology::Topic;

/// The name of the topic in which Kafka stores groups and their offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Lasting. Random ids have version 4 in the upper half of byte 6, so none begins like this.
const MARK: [u8; 8] = *b"offsets\0";

/// The id for a new derived topic.
#[must_use]
pub fn offsets_topic_id(mut random: Uuid) -> Uuid {
    random.0[..MARK.len()].copy_from_slice(&MARK);
    random
}

impl Topic {
    /// Whether it is the `__consumer_offsets` that only brokers write.
    pub fn is_derived(&self) -> bool {
        self.id.0.starts_with(&MARK)
    }
}

const _: () = assert!(MARK[6] >> 4 != 4);
