//! One Iceberg table, and its commits. The library can only append, so snapshots are made here.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::Hasher as _;
use std::time::Duration;

use anyhow::Result;
use iceberg::spec::{
    DataContentType, DataFile, MAIN_BRANCH, ManifestEntry, ManifestStatus, Operation, Schema,
    Snapshot, Summary, TableMetadata, UnboundPartitionSpec,
};
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;
use strandline_table_protocol::{Contents, Time};

use crate::catalog::Catalog;
use crate::checkpoint::{CHECKPOINT, property};
use crate::directory::{Directory, lost};
use crate::manifests::{Listed, LiveFile, Target, parse_entries, parse_list};
use crate::task::Blocked;

/// The property with a [`Seal`].
pub(crate) const SEAL: &str = "strandline.commit";

const SNAPSHOTS_MAX: usize = 500;

/// So many manifests with fewer than half of the most entries are merged.
const SMALL_MANIFESTS_MAX: usize = 8;
const MANIFEST_ENTRIES_MAX: usize = 500;

#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) directory: Directory,
    pub(crate) name: String,
    pub(crate) metadata: TableMetadata,
    /// `None` for a new table of the built-in catalog.
    pub(crate) url: Option<String>,
    /// The number of its last commit; 0 for none.
    pub(crate) commit: i64,
    pub(crate) manifests: Vec<Listed>,
    /// The rows of its data files that its delete files list.
    dead_rows: u64,
    /// Whether the manifests are those of a former state, which the next commit brings back.
    is_reverted: bool,
}

/// What the writer has left a table as. Others may reorganize its files, but nothing else.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seal {
    pub(crate) number: i64,
    sequence: i64,
    rows: u64,
    #[serde(default)]
    dead_rows: u64,
    /// The entries of its delete files.
    #[serde(default)]
    deletes: u64,
    /// A hash of the ids, names and types of all fields.
    schema: String,
}

/// A commit has either files or a new schema or spec.
#[derive(Debug, Default)]
pub(crate) struct Change {
    pub(crate) added: Vec<DataFile>,
    /// By URL.
    pub(crate) removed: HashSet<String>,
    /// Whether the added files have the same rows as the removed ones.
    pub(crate) is_merge: bool,
    /// The dead rows afterwards, if their number changes.
    pub(crate) dead_rows: Option<u64>,
    pub(crate) schema: Option<Schema>,
    pub(crate) spec: Option<UnboundPartitionSpec>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct CommitOptions<'a> {
    pub(crate) catalog: Catalog<'a>,
    pub(crate) number: i64,
    pub(crate) time: Time,
    pub(crate) snapshot_retention: Duration,
}

impl Change {
    pub(crate) fn is_empty(&self) -> bool {
        self.added.is_empty()
            && self.removed.is_empty()
            && self.schema.is_none()
            && self.spec.is_none()
    }
}

impl Seal {
    pub(crate) fn of(metadata: &TableMetadata) -> Result<Option<Self>> {
        property(metadata, SEAL)
    }
}

impl Table {
    /// Reads the manifests of the current snapshot.
    ///
    /// # Errors
    /// [`Blocked`] if somebody else has changed the rows or the schema.
    pub(crate) async fn load(
        directory: Directory,
        name: &str,
        url: Option<String>,
        metadata: TableMetadata,
    ) -> Result<Self> {
        let (mut manifests, schema) = (Vec::new(), metadata.current_schema());
        if let Some(snapshot) = metadata.current_snapshot() {
            for manifest in parse_list(&directory.get(snapshot.manifest_list()).await?)? {
                let entries =
                    parse_entries(&directory.get(&manifest.manifest_path).await?, &manifest)?;
                manifests.push(Listed::new(manifest, &entries, schema));
            }
        }
        let (seal, name) = (Seal::of(&metadata)?, name.to_owned());
        let table = Self {
            directory: directory.at(metadata.location()),
            name,
            metadata,
            url,
            commit: seal.as_ref().map_or(0, |of| of.number),
            manifests,
            dead_rows: seal.as_ref().map_or(0, |of| of.dead_rows),
            is_reverted: false,
        };
        let sequence =
            table.metadata.current_snapshot().map_or(0, |snapshot| snapshot.sequence_number());
        let altered = match seal {
            Some(seal) if seal.schema != schema_hash(table.metadata.current_schema()) => {
                "changed its columns"
            }
            Some(seal) if sequence < seal.sequence => "rolled it back",
            Some(seal) if (seal.rows, seal.deletes) != (table.contents().rows, table.deletes()) => {
                "changed its rows"
            }
            _ => return table.check_files(&table.directory.list("").await?).map(|()| table),
        };
        Err(Blocked::until_dropped(format_args!(
            "the table {} was altered: somebody has {altered}. Undo that",
            table.name
        )))
    }

    /// Fails if a data file is not among the `stored` ones. Without this check, only queries would
    /// notice.
    pub(crate) fn check_files(&self, stored: &[Path]) -> Result<()> {
        let stored: HashSet<_> = stored.iter().collect();
        for file in self.all_files() {
            if !stored.contains(&self.directory.key(&file.url)?) {
                return Err(lost(&file.url));
            }
        }
        Ok(())
    }

    /// The data files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &LiveFile> {
        self.manifests.iter().filter(|of| !of.has_deletes()).flat_map(|listed| &listed.files)
    }

    pub(crate) fn delete_files(&self) -> impl Iterator<Item = &LiveFile> {
        self.manifests.iter().filter(|of| of.has_deletes()).flat_map(|listed| &listed.files)
    }

    pub(crate) fn all_files(&self) -> impl Iterator<Item = &LiveFile> {
        self.manifests.iter().flat_map(|listed| &listed.files)
    }

    fn deletes(&self) -> u64 {
        self.delete_files().map(|file| file.rows).sum()
    }

    pub(crate) fn contents(&self) -> Contents {
        Contents {
            metadata: self.url.clone().unwrap_or_default(),
            rows: self.files().map(|file| file.rows).sum::<u64>().saturating_sub(self.dead_rows),
            bytes: self.all_files().map(|file| file.bytes).sum(),
            files: self.all_files().count() as u64,
        }
    }

    /// Whether the files of `former` mean the same in this table.
    pub(crate) fn can_revert_to(&self, former: &Self) -> bool {
        let own = &self.metadata;
        let former = &former.metadata;
        own.uuid() == former.uuid()
            && own.last_sequence_number() >= former.last_sequence_number()
            && own.current_schema().as_struct() == former.current_schema().as_struct()
            && former
                .partition_specs_iter()
                .all(|spec| own.partition_spec_by_id(spec.spec_id()) == Some(spec))
    }

    pub(crate) fn revert_to(&mut self, former: Self) {
        self.manifests = former.manifests;
        self.dead_rows = former.dead_rows;
        self.is_reverted = true;
    }

    /// Writes a copy of its metadata file.
    pub(crate) async fn copy_state(&self, url: &str) -> Result<()> {
        self.directory.put(url, serde_json::to_vec(&self.metadata)?.into()).await
    }

    /// Whether its metadata has the URLs of a former place of the store, of another topic, or of
    /// an abandoned history. The next snapshot then replaces all others.
    pub(crate) fn has_moved(&self) -> bool {
        let list = self.metadata.current_snapshot().map(|snapshot| snapshot.manifest_list());
        self.is_reverted
            || list
                .into_iter()
                .chain([self.metadata.location()])
                .any(|url| !url.starts_with(self.directory.url()))
    }

    /// The snapshots that were replaced longer ago than `retention`, or that are too many, and
    /// whether any file is only theirs.
    pub(crate) fn expired(&self, time: Time, retention: Duration) -> (Vec<i64>, bool) {
        let mut snapshots: Vec<_> = self.metadata.snapshots().collect();
        snapshots.sort_by_key(|snapshot| snapshot.sequence_number());
        let excess = (snapshots.len() + 1).saturating_sub(SNAPSHOTS_MAX);
        let is_old = |next: &Snapshot| {
            let age_ms = time
                .deletion_ms
                .and_then(|now_ms| u128::try_from(now_ms - next.timestamp_ms()).ok());
            age_ms.is_some_and(|age_ms| age_ms > retention.as_millis())
        };
        let mut pairs: Vec<_> = snapshots
            .windows(2)
            .enumerate()
            .filter(|(at, pair)| *at < excess || is_old(pair[1]))
            .collect();
        if !pairs.is_empty() {
            // The library does not list the tags and branches that others have made.
            let refs = serde_json::to_value(&self.metadata).unwrap_or_default()["refs"].take();
            let kept: Vec<_> = refs
                .as_object()
                .into_iter()
                .flatten()
                .filter_map(|(_, of)| of["snapshot-id"].as_i64())
                .collect();
            pairs.retain(|(_, pair)| !kept.contains(&pair[0].snapshot_id()));
        }
        let frees_files =
            pairs.iter().any(|(_, pair)| pair[1].summary().operation != Operation::Append);
        (pairs.iter().map(|(_, pair)| pair[0].snapshot_id()).collect(), frees_files)
    }

    /// For the summary of a snapshot.
    fn totals(&self) -> [(String, String); 6] {
        let Contents { rows, bytes, .. } = self.contents();
        let totals = [
            ("records", rows + self.dead_rows),
            ("files-size", bytes),
            ("data-files", self.files().count() as u64),
            ("delete-files", self.delete_files().count() as u64),
            ("position-deletes", self.deletes()),
            ("equality-deletes", 0),
        ];
        totals.map(|(name, total)| (format!("total-{name}"), total.to_string()))
    }

    /// Makes a snapshot with the change and the `checkpoint`. After an error the table is unusable.
    pub(crate) async fn commit(
        &mut self,
        change: Change,
        checkpoint: String,
        options: CommitOptions<'_>,
    ) -> Result<()> {
        let (snapshot_id, has_moved) = (rand::random_range(1..i64::MAX), self.has_moved());
        let target = Target {
            directory: &self.directory,
            metadata: &self.metadata,
            snapshot_id,
            commit: options.number,
        };
        let mut summary = summary(&change, self);
        let manifests = rewrite_manifests(
            target,
            std::mem::take(&mut self.manifests),
            change.added,
            &change.removed,
            has_moved,
        )
        .await?;
        let parent = self.metadata.current_snapshot_id().filter(|_| !has_moved);
        let list = target.write_list(parent, &manifests).await?;
        self.manifests = manifests;
        self.is_reverted = false;
        self.dead_rows = change.dead_rows.unwrap_or(self.dead_rows);
        summary.additional_properties.extend(self.totals());
        let sequence = self.metadata.next_sequence_number();
        let schema =
            schema_hash(change.schema.as_ref().unwrap_or_else(|| self.metadata.current_schema()));
        let seal = serde_json::to_string(&Seal {
            number: options.number,
            sequence,
            rows: self.contents().rows,
            dead_rows: self.dead_rows,
            deletes: self.deletes(),
            schema,
        })?;
        let snapshot = Snapshot::builder()
            .with_snapshot_id(snapshot_id)
            .with_parent_snapshot_id(parent)
            .with_sequence_number(sequence)
            .with_timestamp_ms(options.time.now_ms.max(self.metadata.last_updated_ms() + 1))
            .with_manifest_list(list)
            .with_summary(summary)
            .with_schema_id(self.metadata.current_schema_id());
        let expired = match has_moved {
            true => self.metadata.snapshots().map(|snapshot| snapshot.snapshot_id()).collect(),
            false => self.expired(options.time, options.snapshot_retention).0,
        };
        let mut builder =
            self.metadata.clone().into_builder(self.url.clone().filter(|_| !has_moved));
        if let Some(schema) = change.schema {
            builder = builder.add_current_schema(schema)?;
        }
        if let Some(spec) = change.spec {
            builder = builder.add_default_partition_spec(spec)?;
        }
        let built = builder
            .set_location(self.directory.location().to_owned())
            .set_branch_snapshot(snapshot.build(), MAIN_BRANCH)?
            .remove_snapshots(&expired)
            .set_properties(HashMap::from([
                (SEAL.to_owned(), seal),
                (CHECKPOINT.to_owned(), checkpoint),
            ]))?
            .build()?;
        let (url, metadata) = options.catalog.commit(self, built, options.number).await?;
        (self.url, self.metadata, self.commit) = (Some(url), metadata, options.number);
        Ok(())
    }
}

/// The manifests of the next snapshot. Those with removed files are written again, and so are small
/// ones when there are many.
async fn rewrite_manifests(
    target: Target<'_>,
    mut current: Vec<Listed>,
    added: Vec<DataFile>,
    removed: &HashSet<String>,
    rewrites_all: bool,
) -> Result<Vec<Listed>> {
    current.retain(|listed| !listed.files.is_empty());
    let spec_id = target.metadata.default_partition_spec_id();
    let is_small = |of: &Listed| {
        of.manifest.partition_spec_id == spec_id && of.files.len() < MANIFEST_ENTRIES_MAX / 2
    };
    let merges = [false, true].map(|has_deletes| {
        let small = current.iter().filter(|of| of.has_deletes() == has_deletes && is_small(of));
        small.count() >= SMALL_MANIFESTS_MAX
    });
    let (changed, mut manifests): (Vec<_>, Vec<_>) = current.into_iter().partition(|listed| {
        rewrites_all
            || (merges[usize::from(listed.has_deletes())] && is_small(listed))
            || listed.files.iter().any(|file| removed.contains(&file.url))
    });
    let mut pending = BTreeMap::<_, Vec<_>>::new();
    for file in added {
        let entries = pending.entry((spec_id, !is_data(&file))).or_default();
        entries
            .push(ManifestEntry::builder().status(ManifestStatus::Added).data_file(file).build());
    }
    for listed in changed {
        let (kind, manifest) =
            ((listed.manifest.partition_spec_id, listed.has_deletes()), listed.manifest);
        let entries = pending.entry(kind).or_default();
        for mut entry in
            parse_entries(&target.directory.get(&manifest.manifest_path).await?, &manifest)?
        {
            if removed.contains(entry.file_path()) {
                entry.status = ManifestStatus::Deleted;
            }
            entries.push(entry);
        }
        while entries.len() >= MANIFEST_ENTRIES_MAX {
            let full = entries.drain(..MANIFEST_ENTRIES_MAX).collect();
            manifests.push(target.write_manifest(kind, full).await?);
        }
    }
    for (kind, entries) in pending {
        for entries in entries.chunks(MANIFEST_ENTRIES_MAX) {
            manifests.push(target.write_manifest(kind, entries.to_vec()).await?);
        }
    }
    Ok(manifests)
}

fn is_data(file: &DataFile) -> bool {
    file.content_type() == DataContentType::Data
}

fn summary(change: &Change, table: &Table) -> Summary {
    let count =
        |rows: &mut dyn Iterator<Item = u64>| rows.fold((0, 0), |all, of| (all.0 + 1, all.1 + of));
    let added = |data| {
        count(&mut change.added.iter().filter(|of| is_data(of) == data).map(DataFile::record_count))
    };
    let is_removed = |file: &&LiveFile| change.removed.contains(&file.url);
    let (added, added_deletes) = (added(true), added(false));
    let removed = count(&mut table.files().filter(is_removed).map(|file| file.rows));
    let removed_deletes = count(&mut table.delete_files().filter(is_removed).map(|file| file.rows));
    let operation = match (change.removed.is_empty() && added_deletes.0 == 0, added.0) {
        _ if table.is_reverted => Operation::Overwrite,
        (true, _) => Operation::Append,
        _ if change.is_merge => Operation::Replace,
        (false, 0) => Operation::Delete,
        (false, _) => Operation::Overwrite,
    };
    let counts = [
        ("added-data-files", added.0),
        ("added-records", added.1),
        ("deleted-data-files", removed.0),
        ("deleted-records", removed.1),
        ("added-delete-files", added_deletes.0),
        ("added-position-deletes", added_deletes.1),
        ("removed-delete-files", removed_deletes.0),
        ("removed-position-deletes", removed_deletes.1),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    Summary {
        operation,
        additional_properties: counts
            .map(|(name, count)| (name.to_owned(), count.to_string()))
            .collect(),
    }
}

fn schema_hash(schema: &Schema) -> String {
    let mut hasher = SipHasher13::new();
    for (id, field) in schema.field_id_to_fields().iter().collect::<BTreeMap<_, _>>() {
        let of_type =
            field.field_type.as_primitive_type().map(ToString::to_string).unwrap_or_default();
        hasher.write(format!("{id} {} {of_type}\n", field.name).as_bytes());
    }
    format!("{:016x}", hasher.finish())
}
