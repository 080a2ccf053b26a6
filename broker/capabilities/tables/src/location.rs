//! Where the tables are, as engines name it.

use std::collections::BTreeMap;

use strandline_admin_api::types::TableCatalog;
use strandline_admin_api::{Code, Result};
use strandline_metadata::{Topic, Topology};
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
    pub(crate) properties: BTreeMap<String, String>,
}

impl Location {
    /// `None` for a store that another process cannot reach.
    fn new(store: String, keys: Keys) -> Option<Self> {
        let (mut properties, parsed) = (BTreeMap::new(), store.parse().ok()?);
        let mut set =
            |name: &str, value: &str| properties.insert(name.to_owned(), value.to_owned());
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
                        format!("abfss://{name}@{account}.dfs.core.windows.net")
                    }
                };
                format!("{root}/{}", bucket.stored_prefix())
            }
        };
        Some(Self { store, keys, root: root.trim_end_matches('/').to_owned(), properties })
    }

    /// The key of the directory of a topic's tables.
    pub(crate) fn prefix(&self, topic: &Topic) -> String {
        self.keys.table(topic.id).into()
    }

    pub(crate) fn url(&self, topic: &Topic) -> String {
        format!("{}/{}", self.root, self.prefix(topic))
    }

    /// Whether the stored state of a topic's table is of this life of the cluster and this store.
    pub(crate) fn has(&self, topology: &Topology, topic: &Topic) -> bool {
        topic.table.as_ref().is_some_and(|table| {
            table.progress.store_id == topology.tier_store_id
                && *table.progress.location == *self.url(topic)
        })
    }
}

impl Tables {
    pub(crate) fn keys(&self) -> Keys {
        Keys::new(self.parts.tier.options().cluster_id)
    }

    pub(crate) fn location(&self) -> Result<Location> {
        Location::new(self.parts.locator.locations().current, self.keys())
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
