//! `strandline tier ls`, `snapshots` and `verify` with `--from`, for when the cluster is gone.

use std::sync::Arc;

use anyhow::{Result, bail};
use serde_json::{Value, json};
use strandline_admin::pages::RestorePoints;
use strandline_admin_api::types::RestorePoint;
use strandline_backup::{StoredCluster, StoredPartition, StoredState, Verified, point_date};
use strandline_protocol::clock::{Clock, SystemClock};

use super::arguments::DataFormat;
use super::output::{self, note, table};
use super::restore::{self, explained};
use super::tier::{PARTITION_COLUMNS, show_verification};

pub(super) async fn ls(url: &str, topic: Option<String>, format: DataFormat) -> Result<()> {
    let row = |StoredPartition { topic, partition, start, tiered_end, end }| {
        let remote = (end.max(tiered_end).unwrap_or(start) - start).max(0);
        vec![
            json!(topic),
            json!(partition),
            json!(start),
            json!(tiered_end),
            Value::Null,
            json!(end),
            json!(remote),
        ]
    };
    let rows: Vec<_> = newest(url, topic).await?.partitions().into_iter().map(row).collect();
    Ok(table(format, &PARTITION_COLUMNS, &rows)?)
}

pub(super) async fn snapshots(url: &str, format: DataFormat) -> Result<()> {
    let cluster = open(url).await?;
    let points = cluster.points().iter().map(|object| RestorePoint {
        time: point_date(object.created_ms).to_string(),
        time_ms: object.created_ms,
        metadata_index: object.metadata_index,
        bytes: object.bytes,
    });
    let mut page = RestorePoints { restore_points: points.collect() };
    page.restore_points.sort_by_key(|point| (point.time_ms, point.metadata_index));
    match format {
        DataFormat::Json => Ok(output::json(&json!(page))?),
        DataFormat::Text => Ok(output::text(&page.to_string())?),
    }
}

pub(super) async fn verify(url: &str, topic: Option<String>, format: DataFormat) -> Result<()> {
    let state = newest(url, topic).await?;
    let Verified { objects, found } = Box::pin(state.verify()).await.map_err(explained)?;
    show_verification(objects, &found, format)?;
    if found.damaged > 0 {
        bail!(
            "{} of {objects} objects are damaged or missing. Try `strandline tier recover`, or find \
             the newest complete restore point with `strandline tier drill --from`",
            found.damaged
        );
    }
    Ok(())
}

async fn open(url: &str) -> Result<StoredCluster> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let store = Box::pin(restore::open(url, &clock)).await?;
    Ok(Box::pin(StoredCluster::open(store, clock)).await?)
}

async fn newest(url: &str, topic: Option<String>) -> Result<StoredState> {
    let state = Box::pin(open(url).await?.newest(topic)).await?;
    state.skipped.iter().for_each(|reason| note(format!("Left out: {reason}")));
    note(format!(
        "This covers the restore point of {}. The store may also have newer records.",
        point_date(state.created_ms())
    ));
    Ok(state)
}
