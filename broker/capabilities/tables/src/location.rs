//! Where the tables are, as engines name it.

use std::collections::BTreeMap;

use strandline_admin_api::types::TableCatalog;
use strandline_admin_api::{Code, Result};
use strandline_metadata::{Topic, Topology, level};
use strandline_settings::own_settings::TABLE_CATALOG_WAREHOUSE;
use strandline_tiering::store::Cloud;
use strandline_tiering::{Keys, StoreLocation};

use crate::Tables;

#[derive(Debug)]
pub(crate) struct Location {
    /// As in `tier.url`.
    pub(crate) store: String,
    keys: Keys,
    /// The URL that keys are appended to.
    root: String,
    /// The same for tables that were created before level 5.
    former_root: String,
    pub(crate) properties: BTreeMap<String, String>,
}

impl Location {
    /// `None` for a store that another process cannot reach.
    fn new(store: String, keys: Keys, level: i32) -> Option<Self> {
        let (mut properties, parsed) = (BTreeMap::new(), store.parse().ok()?);
        let mut set =
            |name: &str, value: &str| properties.insert(name.to_owned(), value.to_owned());
        let mut azure_hosts = None;
        let root = match parsed {
            StoreLocation::Memory => return None,
            StoreLocation::Directory(dir) => {
                format!("file://{}", std::path::absolute(dir).ok()?.display())
            }
            StoreLocation::Bucket(bucket) => {
                let (name, endpoint) = (&bucket.bucket, bucket.endpoint.as_deref());
                let root = match &bucket.cloud {
                    Cloud::S3 { region } => {
                        if let Some(endpoint) = endpoint {
                            set("s3.endpoint", endpoint);
                            set("s3.path-style-access", "true");
                        }
                        if let Some(region) =
                            region.as_deref().or_else(|| endpoint.map(|_| "us-east-1"))
                        {
                            set("s3.region", region);
                            set("client.region", region);
                        }
                        format!("s3://{name}")
                    }
                    Cloud::Google => {
                        endpoint.map(|endpoint| set("gcs.service.host", endpoint));
                        format!("gs://{name}")
                    }
                    Cloud::Azure { account } => {
                        endpoint.map(|url| set(&format!("adls.connection-string.{account}"), url));
                        let former = format!("{account}.dfs.core.windows.net");
                        azure_hosts = Some((former.clone(), blob_host(account, endpoint)));
                        format!("abfss://{name}@{former}")
                    }
                };
                format!("{root}/{}", bucket.stored_prefix())
            }
        };
        let former_root = root.trim_end_matches('/').to_owned();
        // The endpoint `dfs` refuses requests for a flat account that has soft delete.
        let root = match azure_hosts.filter(|_| level >= level::FIFTH) {
            Some((former, blob)) => former_root.replacen(&former, &blob, 1),
            None => former_root.clone(),
        };
        Some(Self { store, keys, root, former_root, properties })
    }

    /// The key of the directory of a topic's tables.
    pub(crate) fn prefix(&self, topic: &Topic) -> String {
        self.keys.table(topic.id).into()
    }

    pub(crate) fn url(&self, topic: &Topic) -> String {
        // A table's files name each other, so another URL would mean a rebuild.
        let former = format!("{}/{}", self.former_root, self.prefix(topic));
        match topic.table.as_ref().is_some_and(|table| *table.progress.location == *former) {
            true => former,
            false => format!("{}/{}", self.root, self.prefix(topic)),
        }
    }

    /// Whether the stored state of a topic's table is of this life of the cluster and this store.
    pub(crate) fn has(&self, topology: &Topology, topic: &Topic) -> bool {
        topic.table.as_ref().is_some_and(|table| {
            table.progress.store_id == topology.tier_store_id
                && *table.progress.location == *self.url(topic)
        })
    }
}

/// Engines take the account from the host, so an emulator's address cannot stand there.
fn blob_host(account: &str, endpoint: Option<&str>) -> String {
    let host = endpoint.and_then(|url| url.trim_end_matches('/').strip_prefix("https://"));
    let host = host.filter(|host| host.starts_with(&format!("{account}.")) && !host.contains('/'));
    host.map_or_else(|| format!("{account}.blob.core.windows.net"), str::to_owned)
}

impl Tables {
    pub(crate) fn keys(&self) -> Keys {
        Keys::new(self.parts.tier.options().cluster_id)
    }

    pub(crate) fn location(&self) -> Result<Location> {
        Location::new(
            self.parts.locator.locations().current,
            self.keys(),
            self.parts.metadata.topology().level,
        )
        .ok_or_else(|| Code::NoStore.because("tables need a directory or a bucket in tier.url"))
    }

    /// # Errors
    /// If the store cannot have tables.
    pub fn catalog_info(&self) -> Result<TableCatalog> {
        let Location { root, keys, properties, .. } = self.location()?;
        Ok(TableCatalog {
            external_url: self.external_catalog(),
            warehouse: self.parts.settings.get(&TABLE_CATALOG_WAREHOUSE),
            location: format!("{root}/{}", keys.tables()),
            properties,
        })
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    #[test]
    fn new_tables_at_azure_name_the_blob_endpoint() {
        for (query, level, expected) in [
            ("", level::FOURTH, "acme.dfs.core.windows.net"),
            ("", level::FIFTH, "acme.blob.core.windows.net"),
            ("&endpoint=https://acme.blob.example.cn", level::FIFTH, "acme.blob.example.cn"),
            ("&endpoint=http://127.0.0.1:1/a", level::FIFTH, "acme.blob.core.windows.net"),
        ] {
            let store = format!("az://history/tier?account=acme{query}");
            let found = Location::new(store, Keys::new(Uuid::ZERO), level).expect("it is valid");
            assert_eq!(found.root, format!("abfss://history@{expected}/tier"));
            assert_eq!(found.former_root, "abfss://history@acme.dfs.core.windows.net/tier");
        }
    }
}
