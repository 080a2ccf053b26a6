//! `strandline tier cat`: the records of one object, without a broker.

use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use strandline_protocol::Uuid;
use strandline_protocol::clock::SystemClock;
use strandline_protocol::codec::Records;
use strandline_tiering::{
    BackupObject, BackupStore, Erasures, StoreLocation, StoreOptions, TierError, inspect,
    open_store,
};

use super::arguments::DataFormat;
use super::consume::Printer;
use super::output::note;
use super::restore::explained;

pub(super) async fn run(object: &str, format: DataFormat, verbose: bool) -> Result<()> {
    let (folder, name) = split(object);
    let location: StoreLocation = folder.parse().map_err(explained)?;
    let clock = Arc::new(SystemClock::default());
    let store = open_store(&location, &StoreOptions::default(), clock).await.map_err(explained)?;
    let key = Path::from(name);
    let mut printer = Printer::all(format, verbose);
    let erasures = Box::pin(erasures(&location)).await.unwrap_or_else(|error| {
        note(format!("cannot check whether these records are erased: {}", error.explain()));
        Erasures::default()
    });
    if name.ends_with(".segment") {
        print_segment(store.as_ref(), &key, &erasures, &mut printer).await
    } else if name.ends_with(".tail") {
        print_tail(store, key, &erasures, &mut printer).await
    } else {
        bail!("`{name}` has no records: only .segment and .tail objects contain records")
    }
}

/// The folder or prefix of an object, and its name there.
fn split(object: &str) -> (String, &str) {
    let (place, query) = match object.split_once('?') {
        Some((place, query)) if place.contains("://") => (place, format!("?{query}")),
        _ => (object, String::new()),
    };
    match place.rsplit_once('/') {
        Some((folder, name)) => (format!("{folder}{query}"), name),
        None => (".".to_owned(), place),
    }
}

/// The erasures of the cluster that `folder` belongs to; none for an object outside of a store.
async fn erasures(folder: &StoreLocation) -> Result<Erasures, TierError> {
    let mut root = folder.clone();
    let path = match folder {
        StoreLocation::Directory(dir) => dir.canonicalize().unwrap_or_default(),
        _ => folder.prefix().into(),
    };
    // CLUSTER/TOPIC/PARTITION, CLUSTER/backup/STORE or CLUSTER/backup/STORE/tails
    let cluster = path.ancestors().nth(if path.ends_with("tails") { 3 } else { 2 });
    let cluster_id = cluster.and_then(|folder| folder.file_name()?.to_str()?.parse().ok());
    let Some((cluster_id, parent)) = cluster_id.zip(cluster.and_then(|of| of.parent())) else {
        return Ok(Erasures::default());
    };
    match &mut root {
        StoreLocation::Directory(dir) => parent.clone_into(dir),
        StoreLocation::Bucket(bucket) => bucket.prefix = parent.to_string_lossy().into_owned(),
        StoreLocation::Memory => {}
    }
    let clock = Arc::new(SystemClock::default());
    let store = open_store(&root, &StoreOptions::default(), clock).await?;
    let backup = BackupStore::new(store, cluster_id, Uuid::ZERO);
    Erasures::read(&backup, &backup.catalog().await?).await
}

async fn print_segment(
    store: &dyn ObjectStore,
    key: &Path,
    erasures: &Erasures,
    printer: &mut Printer<std::io::Stdout>,
) -> Result<()> {
    let footer = inspect::read_footer(store, key).await.map_err(explained)?;
    if erasures.has_topic(&footer.topic_id) {
        bail!("the topic of this object was erased");
    }
    let mut next = footer.base_offset;
    while next < footer.end_offset {
        let batches = inspect::read_batches(store, key, &footer, next).await.map_err(explained)?;
        let printed = printer.print(footer.partition, next, &Records::from(batches).into()).await?;
        if printed.next <= next {
            bail!("the object has no batch with offset {next}");
        }
        next = printed.next;
    }
    Ok(())
}

async fn print_tail(
    store: Arc<dyn ObjectStore>,
    key: Path,
    erasures: &Erasures,
    printer: &mut Printer<std::io::Stdout>,
) -> Result<()> {
    let bytes = store.head(&key).await.with_context(|| format!("cannot read {key}"))?.size;
    let tail = BackupObject { key, bytes, ..BackupObject::default() };
    let backup = BackupStore::new(store, Uuid::ZERO, Uuid::ZERO);
    for range in backup.tail_ranges(&tail).await.map_err(explained)? {
        if erasures.has_topic(&range.topic_id) {
            note(format!("Left out: records of the erased topic {}", range.topic_id));
            continue;
        }
        let batches = backup.read_tail(&tail.key, &range).await.map_err(explained)?;
        printer.print(range.partition, range.start_offset, &Records::from(batches).into()).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_a_file_or_a_url() {
        let cases = [
            ("a.segment", (".", "a.segment")),
            ("/tier/x/0/a.segment", ("/tier/x/0", "a.segment")),
            ("s3://b/p/0/a.tail", ("s3://b/p/0", "a.tail")),
            ("s3://b/a.tail?endpoint=http://h:1/x", ("s3://b?endpoint=http://h:1/x", "a.tail")),
        ];
        for (object, (folder, name)) in cases {
            assert_eq!(split(object), (folder.to_owned(), name));
        }
    }
}
