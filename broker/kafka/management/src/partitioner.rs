//! Where records with a key go.

/// The partitions of a key with the default partitioners of the Java client, librdkafka (CRC-32) and
/// Sarama (FNV-1a).
pub fn candidates(key: &[u8], partitions: usize) -> [usize; 3] {
    let crc = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32IsoHdlc, key) as usize;
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    let fnv = key.iter().fold(0x811c_9dc5, step).cast_signed().unsigned_abs() as usize;
    [by_key(key, partitions), crc % partitions, fnv % partitions]
}

/// The partition of a key in Kafka's default partitioner (murmur2).
#[inline]
pub fn by_key(key: &[u8], partitions: usize) -> usize {
    const M: u32 = 0x5bd1_e995;
    let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
    let mut hash = 0x9747_b28c ^ length;
    let (chunks, rest) = key.as_chunks::<4>();
    for chunk in chunks {
        let mut k = u32::from_le_bytes(*chunk);
        k = k.wrapping_mul(M);
        k ^= k >> 24;
        k = k.wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ k;
    }
    if !rest.is_empty() {
        for (index, byte) in rest.iter().enumerate() {
            hash ^= u32::from(*byte) << (8 * index);
        }
        hash = hash.wrapping_mul(M);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(M);
    hash ^= hash >> 15;
    (hash & 0x7fff_ffff) as usize % partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_other_hashes_have_their_published_check_values() {
        assert_eq!(candidates(b"123456789", usize::MAX)[1], 0xcbf4_3926);
        // FNV-1a gives 0xbf9cf968, which Sarama takes as a signed number.
        assert_eq!(candidates(b"foobar", usize::MAX)[2], 0x4063_0698);
    }

    #[test]
    fn keys_go_where_kafka_puts_them() {
        // Values from Kafka's unit test of `Utils.murmur2`.
        let expected: [(&[u8], i32); 6] = [
            (b"21", -973_932_308),
            (b"foobar", -790_332_482),
            (b"a-little-bit-long-string", -985_981_536),
            (b"a-little-bit-longer-string", -1_486_304_829),
            (b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            (b"abc", 479_470_107),
        ];
        for (key, hash) in expected {
            let positive = (hash & 0x7fff_ffff).cast_unsigned() as usize;
            assert_eq!(by_key(key, usize::MAX), positive);
        }
    }
}
