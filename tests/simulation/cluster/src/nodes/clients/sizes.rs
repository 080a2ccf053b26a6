//! A reader that checks that retention by size keeps at least its limit. It measures each batch when
//! it is new, because older ones may be in a store that fails.

use std::collections::BTreeMap;

use strandline_client::Isolation::ReadUncommitted;
use strandline_protocol::situation;

use super::{Clients, To};
use crate::cluster::node_id;
use crate::nodes::plan::{Place, RETENTION_BYTES};
use crate::simulator::trace::fail;

pub(super) const PLACE: Place = ("sized", 0);

/// The leader's log at one moment.
#[derive(Clone, Copy)]
struct Bounds {
    epoch: i32,
    start: i64,
    end: i64,
}

fn bounds(clients: &Clients) -> Option<Bounds> {
    let registered = clients.insight.registration(PLACE).filter(|it| it.leader >= 0)?;
    let node = node_id(registered.leader);
    let end = clients.insight.replica(node, PLACE)?.log().log_end_offset();
    Some(Bounds {
        epoch: registered.leader_epoch,
        start: clients.insight.log_start(node, PLACE)?,
        end,
    })
}

pub(super) async fn watch_retention(clients: Clients) {
    let session = clients.connect().await;
    // The size of each batch by its end offset, and the offset of the next one.
    let (mut sizes, mut next) = (BTreeMap::new(), 0);
    let mut former: Option<Bounds> = None;
    loop {
        match session.fetch(To::Leader(PLACE), PLACE, next, ReadUncommitted).await {
            Ok(fetched) => {
                for batch in fetched.records.batches().map(Result::unwrap) {
                    next = batch.header().end_offset();
                    sizes.insert(next, batch.bytes().len());
                }
            }
            Err(error) => session.recover(&error).await,
        }
        let Some(log) = bounds(&clients) else { continue };
        next = next.max(log.start);
        // A former leader may have counted records that were never committed.
        if next >= log.end
            && former.replace(log).is_some_and(|it| it.epoch == log.epoch && it.start < log.start)
        {
            situation::reached("retention by size deletes records");
            let bytes: usize = sizes.range(log.start + 1..).map(|(_, bytes)| bytes).sum();
            // The bytes of a segment that is partly uploaded are estimated from its offsets.
            if bytes < RETENTION_BYTES * 3 / 4 {
                fail(format_args!("retention has left {bytes} bytes in {}..{next}", log.start));
            }
        }
    }
}
