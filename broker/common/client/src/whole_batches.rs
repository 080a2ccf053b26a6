//! Removes the partial batch with which Apache Kafka may end a response that reaches its size
//! limit.

use bytes::Bytes;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::batch_headers;

/// Bytes in front of what the length of a batch counts, the length included.
const LENGTH_END: usize = 12;

/// The records without a batch at the end that is not all there.
#[must_use]
pub fn whole_batches(records: &Records) -> Records {
    let whole = records.slices().iter().map(|slice| slice.slice(..end_of_whole(slice)));
    Records::from(whole.filter(|slice| !slice.is_empty()).collect::<Vec<Bytes>>())
}

fn end_of_whole(bytes: &[u8]) -> usize {
    let end = batch_headers(bytes).last().map_or(0, |(at, batch)| at + batch.total_len());
    let rest = &bytes[end..];
    let length = rest.first_chunk::<LENGTH_END>().map(|start| {
        let [.., a, b, c, d] = *start;
        i32::from_be_bytes([a, b, c, d])
    });
    let is_cut = length.is_none_or(|length| {
        usize::try_from(length).is_ok_and(|length| rest.len() < LENGTH_END + length)
    });
    // Anything else is damage, of which the reader has to hear.
    if is_cut { end } else { bytes.len() }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    #[test]
    fn a_batch_is_there_as_a_whole_or_not_at_all() {
        let mut builder = RecordBatchBuilder::new(Codec::None);
        builder.append(0, None, Some(b"value"), &[]).unwrap();
        let batch = builder.build().unwrap();
        let two = [&batch[..], &batch[..]].concat();
        for length in 0..=two.len() {
            let expected = length / batch.len() * batch.len();
            assert_eq!(end_of_whole(&two[..length]), expected, "{length} bytes");
        }
        // Another magic is damage.
        let mut damaged = two;
        damaged[batch.len() + 16] = 9;
        assert_eq!(end_of_whole(&damaged), damaged.len());
    }
}
