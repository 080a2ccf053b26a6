//! The keys and values of Kafka's `__consumer_offsets`.
//!
//! All of them start with a 16-bit version. Strings have 16-bit lengths, and arrays and bytes 32-bit
//! ones. Values have version 3, the newest without tagged fields, which every reader understands.
//!
//! | key | value |
//! |---|---|
//! | 1: group, topic, partition | offset, leader epoch, metadata, time of the commit |
//! | 2: group | protocol type, generation, protocol, leader, time of the state, members |

use bytes::{BufMut as _, Bytes};
use strandline_metadata::CommittedOffset;
use strandline_metadata::records::{GroupMember, GroupRecord};
use strandline_protocol::codec::StrBytes;

/// Kafka's default for `offsets.topic.num.partitions`.
pub(crate) const PARTITIONS: u16 = 50;

/// The longest string that the format can hold.
pub(crate) const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// A larger state is written without its members, so that a log never refuses it.
pub(crate) const STATE_BYTES_MAX: usize = 4 << 20;

const OFFSET_KEY: i16 = 1;
const STATE_KEY: i16 = 2;
const VALUE_VERSION: i16 = 3;

/// What a record says about its group. The state is last, so that the tombstone of a deleted group
/// follows those of its offsets, as in Kafka.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Offset { topic: StrBytes, partition: i32 },
    State,
}

/// The partition in which Kafka keeps a group: by Java's `String.hashCode`.
pub(crate) fn partition_of(group: &str) -> i32 {
    let step = |hash: i32, unit: u16| hash.wrapping_mul(31).wrapping_add(unit.into());
    group.encode_utf16().fold(0, step).checked_abs().unwrap_or(0) % i32::from(PARTITIONS)
}

pub(crate) fn key(group: &str, subject: &Subject) -> Vec<u8> {
    let mut key = Vec::new();
    key.put_i16(if *subject == Subject::State { STATE_KEY } else { OFFSET_KEY });
    put_string(&mut key, Some(group));
    if let Subject::Offset { topic, partition } = subject {
        put_string(&mut key, Some(topic));
        key.put_i32(*partition);
    }
    key
}

/// The reverse of [`key`]; `None` for bytes that it never returns.
pub(crate) fn parse_key(key: &[u8]) -> Option<(&str, Subject)> {
    let (version, rest) = key.split_first_chunk()?;
    let (group, rest) = split_string(rest)?;
    match i16::from_be_bytes(*version) {
        STATE_KEY if rest.is_empty() => Some((group, Subject::State)),
        OFFSET_KEY => {
            let (topic, rest) = split_string(rest)?;
            let partition = i32::from_be_bytes(rest.try_into().ok()?);
            Some((group, Subject::Offset { topic: topic.into(), partition }))
        }
        _ => None,
    }
}

pub(crate) fn offset_value(committed: &CommittedOffset) -> Vec<u8> {
    let mut value = Vec::with_capacity(24 + committed.metadata.len());
    value.put_i16(VALUE_VERSION);
    value.put_i64(committed.offset);
    value.put_i32(committed.leader_epoch);
    put_string(&mut value, Some(&committed.metadata));
    value.put_i64(committed.commit_timestamp);
    value
}

pub(crate) fn state_value(group: &GroupRecord) -> Vec<u8> {
    let mut value = Vec::new();
    value.put_i16(VALUE_VERSION);
    put_string(&mut value, Some(&group.protocol_type));
    value.put_i32(group.generation);
    put_string(&mut value, group.protocol_name.as_deref());
    put_string(&mut value, group.leader.as_deref());
    value.put_i64(group.state_timestamp);
    let before_members = value.len();
    put_count(&mut value, group.members.len());
    for member in &group.members {
        put_member(&mut value, member, group.protocol_name.as_ref());
        if value.len() > STATE_BYTES_MAX {
            value.truncate(before_members);
            put_count(&mut value, 0);
            break;
        }
    }
    value
}

/// A subscription of the consumer protocol, in version 0.
pub(crate) fn subscription(topics: &[StrBytes]) -> Bytes {
    consumer_protocol(topics, |bytes, topic| put_string(bytes, Some(topic)))
}

/// An assignment of the consumer protocol, in version 0.
pub(crate) fn assignment(topics: &[(StrBytes, &[i32])]) -> Bytes {
    consumer_protocol(topics, |bytes, (topic, partitions)| {
        put_string(bytes, Some(topic));
        put_count(bytes, partitions.len());
        partitions.iter().for_each(|partition| bytes.put_i32(*partition));
    })
}

/// A version, a list of topics, and null for the user's data.
fn consumer_protocol<T>(topics: &[T], put_topic: impl Fn(&mut Vec<u8>, &T)) -> Bytes {
    let mut bytes = Vec::new();
    bytes.put_i16(0);
    put_count(&mut bytes, topics.len());
    topics.iter().for_each(|topic| put_topic(&mut bytes, topic));
    bytes.put_i32(-1);
    bytes.into()
}

fn put_member(value: &mut Vec<u8>, member: &GroupMember, protocol: Option<&StrBytes>) {
    put_string(value, Some(&member.member_id));
    put_string(value, member.group_instance_id.as_deref());
    put_string(value, Some(&member.client_id));
    put_string(value, Some(&member.client_host));
    value.put_i32(member.rebalance_timeout_ms);
    value.put_i32(member.session_timeout_ms);
    let chosen = member.protocols.iter().find(|offered| Some(&offered.name) == protocol);
    let subscription = chosen.map(|chosen| &chosen.metadata[..]).unwrap_or_default();
    for bytes in [subscription, &member.assignment[..]] {
        put_count(value, bytes.len());
        value.put_slice(bytes);
    }
}

fn put_count(bytes: &mut Vec<u8>, count: usize) {
    bytes.put_i32(i32::try_from(count).unwrap_or(i32::MAX));
}

/// Cuts off what exceeds [`STRING_BYTES_MAX`].
fn put_string(bytes: &mut Vec<u8>, text: Option<&str>) {
    let Some(text) = text else { return bytes.put_i16(-1) };
    let text = &text[..text.floor_char_boundary(STRING_BYTES_MAX)];
    bytes.put_i16(i16::try_from(text.len()).unwrap_or(i16::MAX));
    bytes.put_slice(text.as_bytes());
}

fn split_string(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (text, rest) = rest.split_at_checked(usize::try_from(i16::from_be_bytes(*length)).ok()?)?;
    Some((str::from_utf8(text).ok()?, rest))
}

#[cfg(test)]
mod tests {
    use strandline_metadata::records::GroupMemberProtocol;

    use super::*;

    #[test]
    fn groups_have_the_partitions_that_kafka_gives_them() {
        // The hashes are 99162322, -862545276, the lowest number, and 1772899 for two UTF-16 units.
        let groups = ["", "hello", "Hello World", "polygenelubricants", "\u{1f600}"];
        assert_eq!(groups.map(partition_of), [0, 22, 26, 0, 49]);
    }

    #[test]
    fn only_whole_keys_are_parsed() {
        let offset = Subject::Offset { topic: "t".into(), partition: 7 };
        for (subject, bytes) in
            [(offset, &b"\0\x01\0\x01g\0\x01t\0\0\0\x07"[..]), (Subject::State, b"\0\x02\0\x01g")]
        {
            assert_eq!(key("g", &subject), bytes);
            assert_eq!(parse_key(bytes), Some(("g", subject)));
            assert_eq!(parse_key(&[bytes, b"\0"].concat()), None);
            assert!((0..bytes.len()).all(|end| parse_key(&bytes[..end]).is_none()));
        }
    }

    #[test]
    fn long_metadata_is_cut_between_characters() {
        let metadata = "é".repeat(STRING_BYTES_MAX).into();
        let committed =
            CommittedOffset { offset: 1 << 40, leader_epoch: -1, metadata, commit_timestamp: 9 };
        let value = offset_value(&committed);
        assert_eq!(value[..14], *b"\0\x03\0\0\x01\0\0\0\0\0\xff\xff\xff\xff");
        let (text, rest) = split_string(&value[14..]).unwrap();
        assert_eq!((text.len(), rest), (STRING_BYTES_MAX - 1, &9_i64.to_be_bytes()[..]));
    }

    #[test]
    fn a_state_has_the_subscription_of_the_chosen_protocol_and_a_bounded_size() {
        let offer = |name: &'static str| GroupMemberProtocol {
            name: name.into(),
            metadata: name.to_uppercase().into(),
        };
        let member = GroupMember {
            member_id: "m".into(),
            client_id: "c".into(),
            client_host: "h".into(),
            rebalance_timeout_ms: 4,
            session_timeout_ms: 5,
            protocols: vec![offer("o"), offer("p")],
            assignment: "a".into(),
            ..GroupMember::default()
        };
        let mut group = GroupRecord {
            protocol_type: "t".into(),
            generation: 2,
            protocol_name: Some("p".into()),
            state_timestamp: 6,
            members: vec![member],
            ..GroupRecord::default()
        };
        let head = &b"\0\x03\0\x01t\0\0\0\x02\0\x01p\xff\xff\0\0\0\0\0\0\0\x06"[..];
        let members = b"\0\0\0\x01\0\x01m\xff\xff\0\x01c\0\x01h\0\0\0\x04\0\0\0\x05\
                        \0\0\0\x01P\0\0\0\x01a";
        assert_eq!(state_value(&group), [head, members].concat());
        group.members[0].assignment = vec![0; STATE_BYTES_MAX].into();
        assert_eq!(state_value(&group), [head, &[0; 4]].concat());
    }
}
