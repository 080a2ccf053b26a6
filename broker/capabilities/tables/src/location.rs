//! Where the tables are, as engines name it.

use std::collections::BTreeMap;

use strandline_admin_api::types::TableCatalog;
use strandline_admin_api::{Code, Result};
use strandline_metadata::{Topic, Topology};
use strandline_protocol::Uuid;
use strandline_settings::own_settings::{TABLE_AZURE_LOCATION, TABLE_CATALOG_WAREHOUSE};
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
    /// The other forms of that URL, which existing tables may have.
    other_roots: Vec<String>,
    pub(crate) properties: BTreeMap<String, String>,
}

impl Location {
    /// `None` for a store that another process cannot reach.
    fn new(store: String, keys: Keys, azure_form: &str) -> Option<Self> {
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
        let plain = root.trim_end_matches('/').to_owned();
        let Some((dfs, blob)) = azure_hosts else {
            return Some(Self { store, keys, root: plain, other_roots: Vec::new(), properties });
        };
        let blob = plain.replacen(&dfs, &blob, 1);
        let other_roots = vec![plain, blob.replacen("abfss", "wasbs", 1), blob];
        let chosen = ["dfs", "wasbs"].iter().position(|form| *form == azure_form).unwrap_or(2);
        Some(Self { store, keys, root: other_roots[chosen].clone(), other_roots, properties })
    }

    /// The key of the directory of a topic's tables.
    pub(crate) fn prefix(&self, topology: &Topology, topic: &Topic) -> String {
        let folder =
            topology.table_folders(&topic.tenant).next().filter(|_| !topic.tenant.is_empty());
        self.prefix_of(topic.id, folder.as_deref(), stored_location(topic))
    }

    /// A table that is outside the `folder` of its tenant stays there.
    fn prefix_of(&self, topic_id: Uuid, folder: Option<&str>, stored: &str) -> String {
        let outside = String::from(self.keys.table(None, topic_id));
        if stored.ends_with(&outside) { outside } else { self.keys.table(folder, topic_id).into() }
    }

    pub(crate) fn url(&self, topology: &Topology, topic: &Topic) -> String {
        format!("{}/{}", self.root_of(stored_location(topic)), self.prefix(topology, topic))
    }

    /// A table's files name each other, so it keeps the form of its URL.
    fn root_of(&self, stored: &str) -> &str {
        let has_it =
            |root: &&String| stored.starts_with(&format!("{root}/{}/", self.keys.tables()));
        self.other_roots.iter().find(has_it).unwrap_or(&self.root)
    }

    /// Whether the stored state of a topic's table is of this life of the cluster and this store.
    pub(crate) fn has(&self, topology: &Topology, topic: &Topic) -> bool {
        topic.table.as_ref().is_some_and(|table| {
            table.progress.store_id == topology.tier_store_id
                && *table.progress.location == *self.url(topology, topic)
        })
    }
}

fn stored_location(topic: &Topic) -> &str {
    topic.table.as_ref().map_or("", |table| &table.progress.location)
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
        let form = self.parts.settings.get(&TABLE_AZURE_LOCATION);
        Location::new(self.parts.locator.locations().current, self.keys(), &form)
            .ok_or_else(|| Code::NoStore.because("tables need a directory or a bucket in tier.url"))
    }

    /// Where the tables of a tenant are, or all tables for an empty name.
    ///
    /// # Errors
    /// If the store cannot have tables.
    pub fn catalog_info(&self, tenant: &str) -> Result<TableCatalog> {
        let (location, topology) = (self.location()?, self.parts.metadata.topology());
        let (mut folder, mut other_locations) = (location.keys.tables().to_string(), Vec::new());
        if let Some(own) = topology.table_folders(tenant).next().filter(|_| !tenant.is_empty()) {
            folder = format!("{folder}/{own}");
            let has_table = |topic: &Topic| {
                topic.wants_table() || topic.table.as_ref().is_some_and(|table| table.exists())
            };
            for topic in
                topology.topics().filter(|topic| *topic.tenant == *tenant && has_table(topic))
            {
                if !location.prefix(&topology, topic).starts_with(&folder) {
                    other_locations.push(location.url(&topology, topic));
                }
            }
        }
        Ok(TableCatalog {
            external_url: self.external_catalog(),
            warehouse: self.parts.settings.get(&TABLE_CATALOG_WAREHOUSE),
            location: format!("{}/{folder}", location.root),
            other_locations,
            properties: location.properties,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn location(query: &str, form: &str) -> Location {
        let store = format!("az://history/tier?account=acme{query}");
        Location::new(store, Keys::new(Uuid::ZERO), form).expect("it is valid")
    }

    #[test]
    fn new_tables_at_azure_have_the_chosen_form() {
        for (query, form, scheme, host) in [
            ("", "dfs", "abfss", "acme.dfs.core.windows.net"),
            ("", "blob", "abfss", "acme.blob.core.windows.net"),
            ("", "wasbs", "wasbs", "acme.blob.core.windows.net"),
            ("&endpoint=https://acme.blob.example.cn", "blob", "abfss", "acme.blob.example.cn"),
            ("&endpoint=http://127.0.0.1:1/a", "blob", "abfss", "acme.blob.core.windows.net"),
        ] {
            assert_eq!(location(query, form).root, format!("{scheme}://history@{host}/tier"));
        }
    }

    #[test]
    fn existing_tables_stay_where_they_are() {
        let (before, now, id) = (location("", "dfs"), location("", "wasbs"), Uuid([7; 16]));
        let outside = before.prefix_of(id, None, "");
        let stored = format!("{}/{outside}", before.root);
        assert_eq!((now.root_of(&stored), now.root_of("")), (&*before.root, &*now.root));
        assert_eq!(now.prefix_of(id, Some("acme.0"), &stored), outside);
        // The topic that continues it after a restore gets a copy in the tenant's folder.
        assert!(now.prefix_of(Uuid([8; 16]), Some("acme.0"), &stored).contains("/tables/acme.0/"));
    }
}
