//! Packs the batches of producers and links before they are appended (ADR 0032).

use std::sync::Arc;

use bytes::Bytes;
use strandline_log::LocalRead;
use strandline_metadata::Metadata;
use strandline_protocol::codec::Records;
use strandline_resources::Blocking;
use strandline_tiering::BLOCK_BYTES;

use super::Partition;
use crate::packer::{self, Packer, Verdict};

impl Partition {
    /// Whether [`Self::pack`] may pack this batch.
    pub fn may_pack(&self, batch: &[u8], metadata: &Metadata) -> bool {
        Packer::accepts(batch)
            && packer::is_enabled(&self.topic.config(), &self.topic.tenant, &metadata.topology())
    }

    /// The packed form of the next batch that [`Self::may_pack`], unless packing it does not pay.
    /// `threads` is the share of the topic's tenant.
    pub async fn pack(self: &Arc<Self>, batch: &Bytes, threads: &Blocking) -> Option<Bytes> {
        if !self.packer.tries() || !self.suits_objects(batch, threads).await {
            return None;
        }
        let (partition, original) = (Arc::clone(self), batch.clone());
        threads.compute(batch.len(), move || partition.packer.pack(&original)).await.flatten()
    }

    async fn suits_objects(self: &Arc<Self>, batch: &Bytes, threads: &Blocking) -> bool {
        let config = self.topic.config();
        // Under a limit on size, unpacked batches would displace several times as many records.
        // A tenant's limits and bill count them in full too, however small its objects are.
        let counts_size = config.retention_bytes.is_some() || !self.topic.tenant.is_empty();
        if !config.has_compressed_objects || counts_size {
            return true;
        }
        let (log_end, durable_end) = (self.log.log_end_offset(), self.log.durable_end_offset());
        let offsets = match self.packer.verdict(batch.len(), log_end, durable_end) {
            Verdict::Known(suits) => return suits,
            Verdict::Sample(offsets) => offsets,
        };
        let (partition, batch) = (Arc::clone(self), batch.clone());
        let judged = threads.run(move || {
            let log = partition.log.view();
            let earlier =
                match log.read_for_consumer(offsets.start, BLOCK_BYTES, offsets.end, false) {
                    Ok(LocalRead::Ready(records)) => records,
                    Ok(LocalRead::Disk(plan)) => plan.run().unwrap_or_default(),
                    // They have left the disk, so the next object begins with this batch.
                    Err(_) => Records::default(),
                };
            partition.packer.judge(&earlier, &batch)
        });
        judged.await.unwrap_or(true)
    }
}
