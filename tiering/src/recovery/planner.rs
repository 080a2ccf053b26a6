//! Decides which version of each key a recovery brings back.

use std::collections::HashSet;
use std::sync::atomic::AtomicBool;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use strandline_bucket::Version;
use strandline_protocol::Uuid;

use super::contents::{Contents, unless_corrupt};
use super::history::{Histories, History};
use super::{CONCURRENT_REQUESTS, Phase, Recovery, RecoveryPlan, Step};
use crate::backup::{
    BackupKind, BackupObject, BackupStore, Catalog, ENTRY_BYTES_MAX, OWNER_BYTES_MAX,
    decode_erasure,
};
use crate::error::{StoreFaultClass, TierError};
use crate::format;
use crate::object::Keys;
use crate::transfer::MOVED;

struct Planner {
    backup: BackupStore,
    at_ms: i64,
    plan: RecoveryPlan,
    /// The newest restore point, deleted or not.
    newest: Option<BackupObject>,
    /// The tails that exist after the recovery.
    tails: HashSet<Path>,
    lacks_key: AtomicBool,
}

/// What happens to a key.
enum Verdict {
    Leave,
    Take(Phase, Step),
    Erased,
    IncompletePoint,
    /// It has no intact version.
    Lost,
    /// It was deleted at this time, which is before that of the recovery.
    TooEarly(i64),
}

pub(super) async fn plan(recovery: &Recovery) -> Result<RecoveryPlan, TierError> {
    let list = |prefix| Histories::new(&recovery.bucket, prefix);
    // S3 keeps whole seconds, so a change within the same second counts as later.
    let at_ms = recovery.at_ms - recovery.at_ms.rem_euclid(1_000);
    let (plan, newest, tails, lacks_key) = Default::default();
    let mut planner =
        Planner { backup: recovery.backup(Uuid::ZERO), at_ms, plan, newest, tails, lacks_key };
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
    Ok(RecoveryPlan { lacks_key: planner.lacks_key.into_inner(), ..planner.plan })
}

fn no_owner() -> TierError {
    TierError::Invalid(
        "the bucket has no intact version of the object `owner` below this prefix: check the \
         prefix, which must be that of tier.url, and that the bucket's KMS key is enabled"
            .to_owned(),
    )
}

impl Planner {
    fn contents(&self) -> Contents<'_> {
        Contents { backup: &self.backup, lacks_key: &self.lacks_key }
    }

    /// The owner changes every minute and with each restore, so it does not go back in time: that
    /// would lock out a cluster that was restored since. It gets its newest intact version.
    async fn add_owner(&mut self, history: &History) -> Result<(), TierError> {
        let later = history.objects.partition_point(|version| version.written_ms >= self.at_ms);
        let (later, earlier) = history.objects.split_at(later);
        let nearest = earlier.iter().chain(later.iter().rev());
        let (_, cluster_id) = self.find_owner(nearest, |_| true).await?.ok_or_else(no_owner)?;
        let newest = self.find_owner(&history.objects, |id| id == cluster_id).await?;
        let (newest, _) = newest.ok_or_else(no_owner)?;
        let since: Vec<_> =
            history.objects.iter().take_while(|version| *version != newest).collect();
        let other = self.find_owner(since.into_iter().rev(), |_| true).await?;
        self.plan.displaced = other.map(|(version, id)| (id, version.written_ms));
        self.plan.cluster_id = cluster_id;
        let verdict = match history.deleted_ms().filter(|time| *time < self.at_ms) {
            Some(time) => Verdict::TooEarly(time),
            None => self.bring_back(history, newest, Phase::Owner).await?,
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
            let stored = self
                .contents()
                .read_suspect(version, 0..version.bytes.min(OWNER_BYTES_MAX))
                .await?;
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
        self.plan.has_moved = history.deleted_ms().is_none();
        if history.deleted_ms() >= Some(self.at_ms.max(owner.objects[0].written_ms)) {
            self.plan.has_moved = true;
            self.add(
                history,
                Verdict::Take(Phase::Erasures, Step::Undelete(history.markers.clone())),
            );
        }
    }

    /// An entry of the list of erasures comes back whenever it was deleted.
    async fn add_erasure(&mut self, history: &History) -> Result<(), TierError> {
        for version in history.objects.iter().rev() {
            let stored =
                self.contents().read(version, 0..version.bytes.min(ENTRY_BYTES_MAX as u64)).await?;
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
            Verdict::Lost => plan.lost.push(original.key.clone()),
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
        let original = history.original();
        let mut folders = original.key.split('/').skip(1).peekable();
        let is_of_table = folders.next_if_eq(&"tables").is_some();
        // The folder of a tenant.
        folders.next_if(|folder| is_of_table && folder.contains('.'));
        let phase = match original.key.rsplit_once('.') {
            _ if original.is_latest => return Ok(Verdict::Leave),
            Some((_, "segment" | "page" | "tail" | "life" | "usage")) => Phase::Records,
            Some((_, "point" | "trash")) => Phase::References,
            Some((_, "parquet" | "avro" | "keys" | "txt")) if is_of_table => Phase::Records,
            Some((_, "json")) if is_of_table => Phase::References,
            _ => return Ok(Verdict::Leave),
        };
        let topic_id = folders.next().and_then(|folder| folder.parse().ok());
        if topic_id.is_some_and(|id| self.plan.erased_topics.contains(&id)) {
            return Ok(Verdict::Erased);
        }
        let is_newest =
            self.backup.version_of(original).is_some_and(|of| self.is_newest_state(&of));
        if let Some(time) = history.deleted_ms().filter(|time| *time < self.at_ms) {
            return Ok(if is_newest { Verdict::TooEarly(time) } else { Verdict::Leave });
        }
        let Some(wanted) = self.contents().genuine(history).await? else {
            return Ok(Verdict::Lost);
        };
        match self.backup.version_of(wanted) {
            Some(tail) if tail.kind == BackupKind::Tail => {
                return self.judge_tail(history, wanted, tail).await;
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
        wanted: &Version,
        tail: BackupObject,
    ) -> Result<Verdict, TierError> {
        let cleaned = match self.backup.tail_without(&tail, &self.plan.erased_topics).await {
            // The collector has just removed it.
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                return Ok(Verdict::Leave);
            }
            Err(TierError::Corrupt { .. }) => return Ok(Verdict::Lost),
            Err(error) => return Err(error),
            Ok(None) => return self.bring_back(history, wanted, Phase::Records).await,
            Ok(Some(cleaned)) => cleaned,
        };
        if let Some(current) = history.current().filter(|of| of.bytes == cleaned.len() as u64)
            && self.contents().read_suspect(current, 0..current.bytes).await? == cleaned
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
        Ok(match (self.contents().is_same(wanted, &history.objects[0]).await?, history.current()) {
            (true, Some(_)) => Verdict::Leave,
            (true, None) => Verdict::Take(phase, Step::Undelete(history.markers.clone())),
            (false, _) => Verdict::Take(phase, Step::Copy(wanted.clone())),
        })
    }
}
