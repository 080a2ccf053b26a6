//! `strandline dev --zones`: what it adds to the settings of a cluster's brokers.

use std::path::Path;

use anyhow::Result;
use strandline_dev::Minio;
use strandline_settings::broker_settings::{
    BROKER_RACK, LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS, REPLICA_SELECTOR_CLASS,
};
use strandline_settings::own_settings::REPLICATION_STORE_URL;

use super::node_files::NodeFile;

const ZONES: [&str; 3] = ["a", "b", "c"];

/// The directory of the second store in a data directory.
const REPLICATION: &str = "replication";

/// Puts the brokers in zones in turn, and gives them the second store. What is saved stays.
pub(super) async fn add(data: &Path, count: u32, minio: Option<&Minio>) -> Result<()> {
    let url = match minio {
        Some(minio) => minio.create_replication_bucket().await?,
        None => data.join(REPLICATION).display().to_string(),
    };
    for (node, zone) in (1..=count).zip(ZONES.into_iter().cycle()) {
        let mut file = NodeFile::read(data, node)?;
        for (setting, value) in [
            (BROKER_RACK.setting(), zone),
            (REPLICATION_STORE_URL.setting(), url.as_str()),
            (
                REPLICA_SELECTOR_CLASS.setting(),
                "org.apache.kafka.common.replica.RackAwareReplicaSelector",
            ),
            // Somebody who has restarted a broker wants to see the leaders return.
            (LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.setting(), "15"),
        ] {
            if !file.has(setting) {
                file.set(setting, value);
            }
        }
        file.save(data, node)?;
    }
    Ok(())
}

/// Updates the saved URLs of MinIO's second bucket, because its port can change between starts.
pub(super) async fn follow_minio(data: &Path, count: u32, minio: &Minio) -> Result<()> {
    for node in 1..=count {
        let mut file = NodeFile::read(data, node)?;
        if file.get(&REPLICATION_STORE_URL).is_some_and(Minio::is_replication_url) {
            file.set(&REPLICATION_STORE_URL, minio.create_replication_bucket().await?);
            file.save(data, node)?;
        }
    }
    Ok(())
}
