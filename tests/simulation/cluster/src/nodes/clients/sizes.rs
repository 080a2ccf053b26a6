//! A reader that checks that retention by size keeps at least its limit.

use std::time::Duration;

use anyhow::Result;
use strandline_client::Isolation::ReadUncommitted;
use strandline_protocol::situation;
use tokio::time::sleep;

use super::{Clients, Session, To};
use crate::cluster::node_id;
use crate::nodes::plan::{Place, RETENTION_BYTES};
use crate::simulator::trace::fail;

pub(super) const PLACE: Place = ("sized", 0);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn watch_retention(clients: Clients) {
    let (session, mut former) = (clients.connect().await, None);
    loop {
        sleep(POLL_INTERVAL).await;
        let Some(leader) = clients.insight.registration(PLACE).filter(|it| it.leader >= 0) else {
            continue;
        };
        let (node, epoch) = (node_id(leader.leader), leader.leader_epoch);
        let Some(replica) = clients.insight.replica(node, PLACE) else { continue };
        let Some(start) = clients.insight.log_start(node, PLACE) else { continue };
        let end = replica.log().log_end_offset();
        // A former leader may have counted records that were never committed.
        if former.replace((epoch, start)).is_some_and(|it| it.0 == epoch && it.1 < start)
            && let Ok(bytes) = measure(&session, To::Broker(node), start, end).await
            && replica.leader_epoch() == Some(epoch)
        {
            situation::reached("retention by size deletes records");
            // The bytes of a segment that is partly uploaded are estimated from its offsets.
            if bytes < RETENTION_BYTES * 3 / 4 {
                fail(format_args!(
                    "retention has left {bytes} bytes in {start}..{end} of {PLACE:?}"
                ));
            }
        }
    }
}

/// The bytes from `start` to `end`, or to the limit.
async fn measure(session: &Session, leader: To<'_>, start: i64, end: i64) -> Result<usize> {
    let (mut next, mut bytes) = (start, 0);
    while next < end && bytes < RETENTION_BYTES {
        let fetched = session.fetch(leader, PLACE, next, ReadUncommitted).await?;
        for batch in fetched.records.batches().map(Result::unwrap) {
            if batch.header().base_offset < end {
                (next, bytes) = (batch.header().end_offset(), bytes + batch.bytes().len());
            }
        }
    }
    Ok(bytes)
}
