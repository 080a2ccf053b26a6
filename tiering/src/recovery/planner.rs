//! Decides which version of each key a recovery brings back.

use std::collections::HashSet;
use std::ops::Range;

use bytes::Bytes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use strandline_bucket::Version;
use strandline_protocol::Uuid;

use super::history::{Histories, History};
use super::{CONCURRENT_REQUESTS, Phase, Recovery, RecoveryPlan, Step};
use crate::backup::{
    BackupKind, BackupObject, BackupStore, Catalog, ENTRY_BYTES_MAX, OWNER_BYTES_MAX,
    decode_erasure,
};
use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::format;
use crate::object::Keys;
use crate::transfer::MOVED;

/// How much of two versions is compared at once.
const COMPARED_BYTES: u64 = 4 << 20;

struct Planner {
    backup: BackupStore,
    at_ms: i64,
    plan: RecoveryPlan,
    /// The newest restore point, deleted or not.
    newest: Option<BackupObject>,
    /// The tails that exist after the recovery.
    tails: HashSet<Path>,
}

/// What happens to a key.
enum Verdict {
    Leave,
    Take(Phase, Step),
    Erased,
    IncompletePoint,
    /// It was damaged at this time, which is before that of the recovery.
    TooEarly(i64),
}

pub(super) async fn plan(recovery: &Recovery) -> Result<RecoveryPlan, TierError> {
    let list = |prefix| Histories::new(&recovery.bucket, prefix);
    // S3 keeps whole seconds, so a change within the same second counts as later.
    let at_ms = recovery.at_ms - recovery.at_ms.rem_euclid(1_000);
    let (plan, newest, tails) = Default::default();
    let mut planner = Planner { backup: recovery.backup(Uuid::ZERO), at_ms, plan, newest, tails };
    let owner = list(Keys::owner().into()).exact().await?.ok_or_else(no_owner)?;
    planner.add_owner(&owner).await?;
    if let Some(moved) = list(MOVED.to_owned()).exact().await? {
        planner.add_moved(&moved, &owner);
    }
    planner.backup = recovery.backup(planner.plan.cluster_id);

    // What happens to the other keys depends on these.
    let folder = format!("{}/", planner.backup.prefix());
    let mut backup = list(folder.clone()).all().await?;
    for entry in backup.extract_if(.., |history| history.original().key.ends_with(".erasure")) {
        planner.add_erasure(&entry).await?;
    }
    planner.survey(&backup);
    planner.add_all(&backup).await?;

    let mut others = list(format!("{}/", planner.plan.cluster_id));
    while let Some(mut page) = others.next_page().await? {
        page.retain(|history| !history.original().key.starts_with(&folder));
        planner.add_all(&page).await?;
    }
    Ok(planner.plan)
}

fn no_owner() -> TierError {
    TierError::Invalid(
        "the bucket has no intact version of the object `owner` below this prefix: check the \
         prefix, which must be that of tier.url"
            .to_owned(),
    )
}

impl Planner {
    /// The owner changes every minute and with each restore, so it does not go back in time: that
    /// would lock out a cluster that was restored since. It gets its newest intact version.
    async fn add_owner(&mut self, history: &History) -> Result<(), TierError> {
        let later = history.objects.partition_point(|version| version.written_ms >= self.at_ms);
        let (later, earlier) = history.objects.split_at(later);
        let nearest = earlier.iter().chain(later.iter().rev());
        let (_, cluster_id) = self.find_owner(nearest, |_| true).await?.ok_or_else(no_owner)?;
        let other = self.find_owner(history.current(), |id| id != cluster_id).await?;
        (self.plan.cluster_id, self.plan.displaced) = (cluster_id, other.map(|(_, id)| id));
        let newest = self.find_owner(&history.objects, |id| id == cluster_id).await?;
        let verdict = match history.deleted_ms().filter(|time| *time < self.at_ms) {
            Some(time) => Verdict::TooEarly(time),
            None => self.bring_back(history, newest.ok_or_else(no_owner)?.0, Phase::Owner).await?,
        };
        self.add(history, verdict);
        Ok(())
    }

    async fn find_owner<'a>(
        &self,
        versions: impl IntoIterator<Item = &'a Version>,
        is_wanted: impl Fn(Uuid) -> bool,
    ) -> Result<Option<(&'a Version, Uuid)>, TierError> {
        for version in versions {
            let stored = self.read_suspect(version, 0..version.bytes.min(OWNER_BYTES_MAX)).await?;
            let owner = unless_corrupt(format::decode_owner(&Keys::owner(), stored))?;
            if let Some(owner) = owner.filter(|owner| is_wanted(owner.cluster_id)) {
                return Ok(Some((version, owner.cluster_id)));
            }
        }
        Ok(None)
    }

    /// Without its note, a store that the cluster has left would pass for the newest state. The note
    /// stays deleted if the prefix has been used again since.
    fn add_moved(&mut self, history: &History, owner: &History) {
        if history.deleted_ms() >= Some(self.at_ms.max(owner.objects[0].written_ms)) {
            self.add(
                history,
                Verdict::Take(Phase::Erasures, Step::Undelete(history.markers.clone())),
            );
        }
    }

    /// An entry of the list of erasures comes back whenever it was deleted.
    async fn add_erasure(&mut self, history: &History) -> Result<(), TierError> {
        for version in history.objects.iter().rev() {
            let stored = self.read(version, 0..version.bytes.min(ENTRY_BYTES_MAX as u64)).await?;
            if let Some(entry) =
                unless_corrupt(decode_erasure(&Path::from(&*version.key), &stored))?
            {
                self.plan.erased_topics.extend(entry.topic_ids);
                let verdict = self.bring_back(history, version, Phase::Erasures).await?;
                self.add(history, verdict);
                break;
            }
        }
        Ok(())
    }

    fn survey(&mut self, backup: &[History]) {
        let mut others = Vec::new();
        for history in backup {
            match self.backup.version_of(history.original()) {
                Some(tail) if tail.kind == BackupKind::Tail => {
                    let exists = history.deleted_ms().is_none_or(|time| time >= self.at_ms);
                    self.tails.extend(exists.then_some(tail.key));
                }
                other => others.extend(other),
            }
        }
        self.newest = Catalog::new(Vec::new(), others).points().last().cloned();
    }

    async fn add_all(&mut self, histories: &[History]) -> Result<(), TierError> {
        let verdicts = stream::iter(histories).map(|history| self.judge(history));
        let verdicts: Vec<_> = verdicts.buffered(CONCURRENT_REQUESTS).try_collect().await?;
        histories.iter().zip(verdicts).for_each(|(history, verdict)| self.add(history, verdict));
        Ok(())
    }

    fn add(&mut self, history: &History, verdict: Verdict) {
        let (plan, original) = (&mut self.plan, history.original());
        match verdict {
            Verdict::Leave => {}
            Verdict::Erased => plan.erased += 1,
            Verdict::IncompletePoint => plan.incomplete_points += 1,
            Verdict::TooEarly(time) => {
                let known = plan.earlier_damage.take();
                plan.earlier_damage = known.into_iter().chain([(time, original.key.clone())]).min();
            }
            Verdict::Take(phase, step) => {
                match history.current() {
                    Some(_) => plan.overwritten += 1,
                    None => plan.deleted += 1,
                }
                plan.bytes += original.bytes;
                plan.steps.entry(phase).or_default().push(step);
            }
        }
    }

    async fn judge(&self, history: &History) -> Result<Verdict, TierError> {
        let (wanted, original) = (history.at(self.at_ms), history.original());
        let phase = match wanted.key.rsplit_once('.') {
            _ if original.is_latest => return Ok(Verdict::Leave),
            Some((_, "segment" | "page" | "tail" | "life" | "usage")) => Phase::Records,
            Some((_, "point" | "trash")) => Phase::References,
            _ => return Ok(Verdict::Leave),
        };
        let topic_id = wanted.key.split('/').nth(1).and_then(|folder| folder.parse().ok());
        if topic_id.is_some_and(|id| self.plan.erased_topics.contains(&id)) {
            return Ok(Verdict::Erased);
        }
        let object = self.backup.version_of(wanted);
        let is_newest = object.as_ref().is_some_and(|object| self.is_newest_state(object));
        if let Some(time) = history.deleted_ms().filter(|time| *time < self.at_ms) {
            return Ok(if is_newest { Verdict::TooEarly(time) } else { Verdict::Leave });
        }
        match object {
            Some(tail) if tail.kind == BackupKind::Tail => {
                return self.judge_tail(history, tail).await;
            }
            // Brokers overwrite nothing but tails.
            _ if !self.is_same(original, wanted).await? => {
                return Ok(Verdict::TooEarly(wanted.written_ms));
            }
            Some(point)
                if point.kind == BackupKind::RestorePoint
                    && !is_newest
                    && history.current().is_none()
                    && !self.is_complete(&point).await? =>
            {
                return Ok(Verdict::IncompletePoint);
            }
            _ => {}
        }
        self.bring_back(history, wanted, phase).await
    }

    /// Whether it is the newest point, or a later tail. The collector deletes neither.
    fn is_newest_state(&self, object: &BackupObject) -> bool {
        self.newest.as_ref().is_some_and(|newest| {
            let is_later = object.store_id == newest.store_id
                && object.metadata_index >= newest.metadata_index;
            object.key == newest.key || object.kind == BackupKind::Tail && is_later
        })
    }

    /// The tails of a point that has expired in the usual way leave no old versions.
    async fn is_complete(&self, object: &BackupObject) -> Result<bool, TierError> {
        let exists = |name: &str| {
            self.backup
                .object(object.store_id, name)
                .is_some_and(|tail| self.tails.contains(&tail.key))
        };
        let point = unless_corrupt(self.backup.read_point(object).await)?;
        Ok(point.is_some_and(|point| point.tails.iter().all(|name| exists(name))))
    }

    /// An erasure overwrites tails, and may not have removed their old versions yet.
    async fn judge_tail(
        &self,
        history: &History,
        tail: BackupObject,
    ) -> Result<Verdict, TierError> {
        let (erased, wanted) = (&self.plan.erased_topics, history.at(self.at_ms));
        let cleaned = match self.backup.tail_without(&tail, erased).await {
            Err(error) if error.kind() != ErrorKind::Corrupt => return Err(error),
            Err(_) if wanted != history.original() => {
                return Ok(Verdict::TooEarly(wanted.written_ms));
            }
            // The collector has just removed it, or no restore could use it.
            Err(_) => return Ok(Verdict::Leave),
            Ok(None) => return self.bring_back(history, wanted, Phase::Records).await,
            Ok(Some(cleaned)) => cleaned,
        };
        if let Some(current) = history.current().filter(|of| of.bytes == cleaned.len() as u64)
            && self.read_suspect(current, 0..current.bytes).await? == cleaned
        {
            return Ok(Verdict::Leave);
        }
        Ok(Verdict::Take(Phase::Records, Step::Clean(tail)))
    }

    async fn bring_back(
        &self,
        history: &History,
        wanted: &Version,
        phase: Phase,
    ) -> Result<Verdict, TierError> {
        Ok(match (self.is_same(wanted, &history.objects[0]).await?, history.current()) {
            (true, Some(_)) => Verdict::Leave,
            (true, None) => Verdict::Take(phase, Step::Undelete(history.markers.clone())),
            (false, _) => Verdict::Take(phase, Step::Copy(wanted.clone())),
        })
    }

    /// Compares the bytes, because equal objects have different ETags with SSE-KMS, and if they
    /// were uploaded in different parts.
    async fn is_same(&self, one: &Version, other: &Version) -> Result<bool, TierError> {
        if one.id == other.id || one.bytes != other.bytes {
            return Ok(one.id == other.id);
        }
        for start in (0..one.bytes).step_by(COMPARED_BYTES as usize) {
            let range = start..one.bytes.min(start + COMPARED_BYTES);
            if self.read(one, range.clone()).await? != self.read_suspect(other, range).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn read(&self, of: &Version, range: Range<u64>) -> Result<Bytes, TierError> {
        let (key, version) = (Path::from(&*of.key), Some(of.id.clone()));
        self.backup.read(&BackupObject { key, version, ..Default::default() }, range).await
    }

    /// Reads a version that may have replaced ours. Ransomware writes copies that only its own key
    /// decrypts, and these read as empty.
    async fn read_suspect(&self, of: &Version, range: Range<u64>) -> Result<Bytes, TierError> {
        match self.read(of, range).await {
            Err(error) if needs_other_key(&error) => Ok(Bytes::new()),
            read => read,
        }
    }
}

/// Whether a version needs a key that we do not have. S3 answers 400 for a customer's key.
fn needs_other_key(error: &TierError) -> bool {
    matches!(error.store_class(), Some(StoreFaultClass::EncryptionKey | StoreFaultClass::Other))
}

fn unless_corrupt<T>(read: Result<T, TierError>) -> Result<Option<T>, TierError> {
    match read {
        Err(TierError::Corrupt { .. }) => Ok(None),
        read => read.map(Some),
    }
}
