//! The directory of one table in the object store.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use strandline_table_protocol::{Assignment, file_name};

use crate::task::Blocked;

pub(crate) const METADATA_SUFFIX: &str = ".metadata.json";

#[derive(Debug, Clone)]
pub(crate) struct Directory {
    store: Arc<dyn ObjectStore>,
    prefix: String,
    url: String,
    /// The URL that the catalog knows, which can be a folder below `url`.
    location: String,
}

impl Directory {
    /// `name` is the table's folder in the directory of its topic.
    pub(crate) fn new(store: Arc<dyn ObjectStore>, assignment: &Assignment, name: &str) -> Self {
        let (prefix, url) = (&assignment.prefix, &assignment.location);
        let url = format!("{url}/{name}");
        Self { store, prefix: format!("{prefix}/{name}"), location: url.clone(), url }
    }

    /// The same folder of another topic, given any URL in that topic's directory.
    pub(crate) fn of_topic(&self, topic_id: &str, url: &str) -> Option<Self> {
        let key = url.get(url.rfind(self.tables())?..url.rfind(topic_id)? + topic_id.len())?;
        let prefix = format!("{key}/{}", file_name_of(&self.prefix));
        let url = format!("{}{prefix}", self.url.strip_suffix(&self.prefix)?);
        Some(Self { store: Arc::clone(&self.store), prefix, location: url.clone(), url })
    }

    /// The key below which all tables of the cluster are, with its final slash.
    fn tables(&self) -> &str {
        const FOLDER: &str = "/tables/";
        &self.prefix[..self.prefix.find(FOLDER).map_or(0, |at| at + FOLDER.len())]
    }

    /// The part of a table's URL that names its store.
    pub(crate) fn store_of<'u>(&self, url: &'u str) -> Option<&'u str> {
        url.rsplit_once(self.tables()).map(|(store, _)| store)
    }

    /// Makes a table's `location` the place of its new files, unless that is outside.
    pub(crate) fn at(mut self, location: &str) -> Self {
        let own = if location.starts_with(&self.url) { location } else { &self.url };
        self.location = own.to_owned();
        self
    }

    pub(crate) fn location(&self) -> &str {
        &self.location
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// The URL for a new file of a commit in `folder`.
    pub(crate) fn new_file(&self, folder: &str, commit: i64, suffix: &str) -> String {
        let name = file_name(commit, &format!("{:016x}{suffix}", rand::random::<u64>()));
        // Engines may get credentials for only the location.
        let parent = if matches!(folder, "data" | "metadata") { &self.location } else { &self.url };
        format!("{parent}/{folder}/{name}")
    }

    /// The key of a file. Its URL may be from before the store was moved or the tenant restored.
    pub(crate) fn key(&self, url: &str) -> Result<Path> {
        let folder = format!("/{}/", file_name_of(&self.prefix));
        let inside = url.rsplit_once(self.tables()).and_then(|(_, rest)| rest.split_once(&folder));
        let key = inside.and_then(|(_, rest)| Path::parse(format!("{}/{rest}", self.prefix)).ok());
        key.ok_or_else(|| {
            Blocked::until_dropped(format_args!("the table has the foreign file {url}"))
        })
    }

    /// The URL that the file with `key` has now.
    pub(crate) fn url_of(&self, key: &Path) -> String {
        format!("{}{}", self.url, &key.as_ref()[self.prefix.len()..])
    }

    /// `None` if the file does not exist.
    pub(crate) async fn find(&self, url: &str) -> Result<Option<Bytes>> {
        let key = self.key(url)?;
        match async { self.store.get(&key).await?.bytes().await }.await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            read => read.map(Some).context("cannot read from the object store"),
        }
    }

    pub(crate) async fn has(&self, url: &str) -> Result<bool> {
        match self.store.head(&self.key(url)?).await {
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            found => found.map(|_| true).context("cannot read from the object store"),
        }
    }

    pub(crate) async fn get(&self, url: &str) -> Result<Bytes> {
        self.find(url).await?.ok_or_else(|| lost(url))
    }

    /// One request, so that a killed writer leaves no parts of uploads behind.
    pub(crate) async fn put(&self, url: &str, content: Bytes) -> Result<()> {
        let put = self.store.put(&self.key(url)?, content.into()).await;
        put.map(drop).context("cannot write to the object store")
    }

    /// The keys below `folder`, or all for an empty one.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<Path>> {
        let listed = self.store.list(Some(&Path::parse(format!("{}/{folder}", self.prefix))?));
        listed
            .map_ok(|file| file.location)
            .try_collect()
            .await
            .context("cannot list the object store")
    }

    pub(crate) async fn delete(&self, keys: Vec<Path>) -> Result<()> {
        let mut deleted = self.store.delete_stream(futures::stream::iter(keys).map(Ok).boxed());
        while let Some(result) = deleted.next().await {
            if !matches!(result, Err(object_store::Error::NotFound { .. })) {
                result.context("cannot delete from the object store")?;
            }
        }
        Ok(())
    }
}

pub(crate) fn file_name_of(url: &str) -> &str {
    url.rsplit_once('/').map_or(url, |(_, name)| name)
}

pub(crate) fn lost(url: &str) -> anyhow::Error {
    Blocked::until_dropped(format_args!("the store has lost the file {url}"))
}
