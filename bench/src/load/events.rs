//! Records that compress as real ones do.

use std::ops::Range;

use anyhow::Result;
use bytes::Bytes;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

/// A batch of events like those of a web shop, about 140 bytes each, spread over `times_ms`.
pub(crate) fn json_events(
    random: &mut SmallRng,
    times_ms: Range<i64>,
    count: i64,
    codec: Codec,
) -> Result<Bytes> {
    let (mut builder, span) = (RecordBatchBuilder::new(codec), times_ms.end - times_ms.start);
    for time in (0..count).map(|number| times_ms.start + number * span / count) {
        let event = serde_json::json!({
            "time": time,
            "type": (["view", "search", "add_to_cart", "purchase"][random.random_range(0..4)]),
            "user": random.random_range(0..100_000),
            "session": format!("{:016x}", random.random::<u64>()),
            "path": format!("/products/{}", random.random_range(0..5_000)),
            "cents": random.random_range(100..20_000),
        });
        builder.append(time, None, Some(event.to_string().as_bytes()), &[])?;
    }
    Ok(builder.build()?)
}
