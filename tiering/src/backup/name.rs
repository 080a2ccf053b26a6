//! Names of backup objects within the folder of their life.

use object_store::path::Path;
use strandline_protocol::Uuid;

/// The folder of the tail objects. It keeps them out of the listing of the restore points.
pub(super) const TAILS: &str = "tails";

/// A backup object as a listing shows it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackupObject {
    /// Its key.
    pub key: Path,
    /// The life of the cluster that wrote it.
    pub store_id: Uuid,
    /// What it is.
    pub kind: BackupKind,
    /// The last entry of the metadata that is in a point, that the writer of a tail had applied, or
    /// that a life shares with its parent. -1 for a tail from before level 4.
    pub metadata_index: i64,
    /// When it was made, in milliseconds since 1970, by the clock of its writer.
    pub created_ms: i64,
    /// When it was stored, by the clock of the store.
    pub modified_ms: i64,
    /// Its length.
    pub bytes: u64,
    /// The id of an old version in a bucket; `None` for the object itself.
    pub version: Option<String>,
}

/// What an object is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum BackupKind {
    /// The newest records of many partitions.
    #[default]
    Tail,
    /// A consistent cut through the whole cluster.
    RestorePoint,
    /// The beginning of a life.
    Life {
        /// Higher than those of all earlier lives.
        number: i32,
    },
    /// The clean stop of a broker, which deletes the object at its next start.
    Stop {
        /// The broker.
        broker_id: i32,
    },
}

/// Whose share a restore point for the undo of a deletion counts against: a tenant, or the operator.
///
/// The id in the name of such a point begins with a mark and the checksum of the tenant's name, so
/// that a listing is enough to count the points. To older versions it is an id like any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UndoOwner([u8; 4]);

impl UndoOwner {
    const MARK: [u8; 4] = *b"undo";

    /// `tenant` is empty for the operator.
    #[must_use]
    pub fn of(tenant: &str) -> Self {
        Self(strandline_checksum::crc32c(tenant.as_bytes()).to_be_bytes())
    }

    /// Replaces the first half of a random id.
    pub(super) fn mark(self, Uuid(mut id): Uuid) -> Uuid {
        id[..4].copy_from_slice(&Self::MARK);
        id[4..8].copy_from_slice(&self.0);
        Uuid(id)
    }
}

impl BackupObject {
    /// `None` unless it is a restore point for the undo of a deletion.
    #[must_use]
    pub fn undo_owner(&self) -> Option<UndoOwner> {
        let id = self.key.filename()?.strip_suffix(".point")?.splitn(3, '-').nth(2)?;
        let Uuid(id) = id.parse().ok()?;
        id.strip_prefix(&UndoOwner::MARK)?.first_chunk().copied().map(UndoOwner)
    }

    /// The key below the folder of its life.
    #[must_use]
    pub fn name(&self) -> &str {
        self.key.as_ref().splitn(4, '/').last().unwrap_or_default()
    }
}

pub(super) fn tail(metadata_index: i64, created_ms: i64, id: Uuid) -> String {
    format!("{TAILS}/{metadata_index:020}-{created_ms:020}-{id}.tail")
}

pub(super) fn point(created_ms: i64, metadata_index: i64, id: Uuid) -> String {
    format!("{created_ms:020}-{metadata_index:020}-{id}.point")
}

pub(super) fn life(created_ms: i64, number: i32, metadata_index: i64, parent: Uuid) -> String {
    format!("{created_ms:020}-{number:020}-{metadata_index:020}-{parent}.life")
}

pub(super) fn stop(created_ms: i64, broker_id: i32, incarnation: Uuid) -> String {
    format!("{created_ms:020}-{broker_id:020}-{incarnation}.stop")
}

/// Whether the record of a stop names `incarnation`.
pub(super) fn ends(stop: &BackupObject, incarnation: Uuid) -> bool {
    stop.key.as_ref().ends_with(&format!("-{incarnation}.stop"))
}

/// Whether the record of a life names `parent`.
pub(super) fn continues(life: &BackupObject, parent: Uuid) -> bool {
    life.key.as_ref().ends_with(&format!("-{parent}.life"))
}

/// The kind, time and metadata index in a name; `None` for anything that we did not name.
pub(super) fn parse(name: &str) -> Option<(BackupKind, i64, i64)> {
    let (stem, extension) = name.rsplit_once('.')?;
    match (extension, stem.strip_prefix(TAILS).and_then(|rest| rest.strip_prefix('/'))) {
        ("tail", Some(stem)) => numbers(stem).map(|[index, time]| (BackupKind::Tail, time, index)),
        ("tail", None) => numbers(stem).map(|[time]| (BackupKind::Tail, time, -1)),
        ("point", None) => {
            numbers(stem).map(|[time, index]| (BackupKind::RestorePoint, time, index))
        }
        ("life", None) => {
            let [time, number, index] = numbers(stem)?;
            Some((BackupKind::Life { number: number.try_into().ok()? }, time, index))
        }
        ("stop", None) => {
            let [time, broker_id] = numbers(stem)?;
            Some((BackupKind::Stop { broker_id: broker_id.try_into().ok()? }, time, -1))
        }
        _ => None,
    }
}

/// Reads `N` numbers of 20 digits that are followed by a UUID.
fn numbers<const N: usize>(mut stem: &str) -> Option<[i64; N]> {
    let mut numbers = [0; N];
    for number in &mut numbers {
        let (digits, rest) = stem.split_at_checked(20)?;
        (*number, stem) = (digits.parse().ok()?, rest.strip_prefix('-')?);
    }
    stem.parse::<Uuid>().ok().map(|_| numbers)
}
