//! Ownership of the store's prefix: by one cluster, and within it by one data directory that
//! writes.
//!
//! The object `owner` at the root of the location names three things:
//!
//! | field | meaning |
//! |---|---|
//! | cluster | only this cluster writes and deletes below the prefix (I20) |
//! | store | a random id, made when the prefix is claimed and remembered in the metadata: an empty, foreign or replaced store is recognised before anything is committed to it, or dropped because of it (I18, I21) |
//! | writer | the broker that writes here. It writes the object again once a minute, so that a copy of its data directory finds out that the original is alive |
//!
//! The brokers of one cluster share the prefix: the record of any of them stands for all, even
//! after that broker has died. One broker refreshes the record, and another takes over when it has
//! not changed for a minute.
//!
//! A broker on a copied data directory registers itself as challenger, and takes over when the
//! writer has not removed the challenge for [`DEAD_AFTER`]. Only time in which the store accepted
//! writes counts.
//!
//! After a reboot, the clone of a whole disk is indistinguishable from its original (see
//! [`super::owner_challenge`]). A broker that finds its own former record therefore challenges it.
//! It continues to upload, because new objects are harmless, but deletes objects only after the
//! challenge has gone unanswered.
//!
//! A claim decides from what it reads ([`decide`]), writes by compare-and-set, and then reads
//! again: the outcomes of a conditional write are hard to distinguish (the object exists, a
//! conflict, a lost response), and a directory has no compare-and-set at all. The loser of a race
//! finds out at that read, or at the next [`Ownership::confirm`], which precedes every commit.
//!
//! A missing owner object is never replaced while manifests refer to objects, because the original
//! store may come back. An operator overrides this with [`Ownership::adopt`].

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use object_store::{
    GetOptions, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload, UpdateVersion,
};
use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;

use super::bucket::Bucket;
use super::classify::classify;
use super::owner_challenge::{
    Challenger, DEAD_AFTER, OwnerChallenge, Step, Writer, WriterIdentity, is_unchanged,
};
use crate::error::{StoreFaultClass, TierError};
use crate::format::{self, OwnerRecord};
use crate::manifest_log::{ManifestLog, Member};
use crate::object::Keys;
use crate::options::TierOptions;

/// Upper bound of the owner object.
const OWNER_BYTES_MAX: u64 = 64 * 1024;
/// Attempts to write the object before giving up with a retriable error.
const CLAIM_ATTEMPTS_MAX: usize = 4;
/// How often a live writer refreshes its record.
pub(crate) const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// How often a broker that may be a clone checks whether its challenge was answered.
const CHALLENGE_INTERVAL: Duration = Duration::from_secs(30);

/// Claims a store for a cluster and a data directory, and confirms that it is still theirs.
pub(crate) struct Ownership {
    store: Arc<dyn ObjectStore>,
    log: Arc<dyn ManifestLog>,
    clock: Arc<dyn Clock>,
    cluster_id: Uuid,
    own: WriterIdentity,
    bucket: Option<Bucket>,
    is_read_only: bool,
    state: Mutex<State>,
    /// One claim at a time.
    claiming: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    /// `None` while the prefix is not ours.
    held: Option<Held>,
    /// A claim has succeeded or failed.
    has_tried: bool,
    /// Our challenge to another writer.
    challenge: OwnerChallenge,
    /// Another process may have written here, and deleted what only our metadata refer to.
    doubted: bool,
    /// How often such a doubt ended with the prefix being ours.
    doubts_ended: u64,
    /// The last record that was found to be ours. It stays so when its writer dies or leaves the
    /// cluster.
    known: Option<OwnerRecord>,
    /// Start ids of the members that were not alive at this process's first check.
    absent: Option<Vec<Uuid>>,
    /// Start ids of other brokers that have been alive, or have registered, since then.
    siblings: HashSet<Uuid>,
    /// The store can do what the tier needs.
    bucket_checked: bool,
    /// The last record that was ours, to restore the object if a write damaged it.
    ours: Option<OwnerRecord>,
    /// The refresh counter of the record at our last refresh.
    refreshes: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
struct Held {
    /// When the record was written or confirmed last.
    since: Duration,
    /// The original of this disk may be alive, and need what would be deleted.
    may_be_clone: bool,
}

/// An owner record with the version that a compare-and-set names.
#[derive(Debug, Clone)]
struct Stored {
    record: OwnerRecord,
    version: UpdateVersion,
}

/// The owner object as it was read, and who has written and challenged it.
struct Observed {
    found: Option<Stored>,
    writer: Writer,
    challenger: Challenger,
}

impl Observed {
    fn owner(&self) -> Option<&OwnerRecord> {
        self.found.as_ref().map(|stored| &stored.record)
    }

    /// Whether a challenger is waiting for this cluster to answer.
    fn is_challenged(&self) -> bool {
        matches!(self.challenger, Challenger::Own | Challenger::DeadSibling | Challenger::Stranger)
    }
}

/// What is known about the store, and about the writer of its record.
#[derive(Debug, Clone, Copy)]
struct Known {
    cluster_id: Uuid,
    writer: Writer,
    /// [`Uuid::ZERO`] if no store was claimed yet.
    store_id: Uuid,
    /// Some manifest refers to an object.
    refers_to_objects: bool,
    /// The operator has asked for this store, whichever it is.
    is_adopting: bool,
}

/// What to do about the owner object, as [`decide`] says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Decision {
    /// It is ours.
    Hold,
    /// It is ours, unless our disk is a clone: then the original wrote it.
    MaybeClone,
    /// The prefix is free.
    Create,
    /// It is our cluster's, written by another data directory, or by a release that knew no store
    /// id.
    TakeOver,
    /// The metadata refers to objects that were in another store.
    Missing,
    /// It is another cluster's.
    Foreign,
}

fn decide(owner: Option<&OwnerRecord>, known: Known) -> Decision {
    let Some(owner) = owner else {
        // Manifests of a release that knew no store id refer to objects, too.
        return if known.refers_to_objects { Decision::Missing } else { Decision::Create };
    };
    if owner.cluster_id != known.cluster_id {
        return Decision::Foreign;
    }
    let unnamed = owner.store_id == Uuid::ZERO;
    // A restore has begun a new life, which this cluster must not join even if it has no segments.
    let is_restored = !unnamed && !known.is_adopting && known.writer != Writer::Ours;
    let is_other_store = owner.store_id != known.store_id && known.store_id != Uuid::ZERO;
    if is_other_store && (known.refers_to_objects || is_restored) {
        return Decision::Missing;
    }
    match known.writer {
        _ if unnamed => Decision::TakeOver,
        Writer::Ours => Decision::Hold,
        // A broker that has never claimed a store cannot have written the record. The original of
        // this disk, or its clone, must have claimed it first.
        Writer::Former if known.store_id == Uuid::ZERO => Decision::TakeOver,
        Writer::Former => Decision::MaybeClone,
        Writer::Another => Decision::TakeOver,
    }
}

impl Ownership {
    /// For one store, and the cluster and data directory that `options` name.
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        log: Arc<dyn ManifestLog>,
        clock: Arc<dyn Clock>,
        options: &TierOptions,
    ) -> Self {
        Self {
            store,
            log,
            clock,
            cluster_id: options.cluster_id,
            own: WriterIdentity {
                directory: options.writer,
                start: options.start,
                machine: options.machine,
                has_private_store: options.is_private,
            },
            bucket: options.bucket.clone(),
            is_read_only: options.is_read_only,
            state: Mutex::default(),
            claiming: tokio::sync::Mutex::default(),
        }
    }

    /// True from a successful claim until the store says otherwise.
    pub(crate) fn is_held(&self) -> bool {
        self.state.lock().held.is_some()
    }

    /// Whether `error` is about a missing bucket that the first claim may still create.
    pub(crate) fn precedes_creation(&self, error: &TierError) -> bool {
        error.store_class() == Some(StoreFaultClass::BucketMissing)
            && self.bucket.as_ref().is_some_and(Bucket::may_be_created)
            && !self.is_read_only
            && !self.state.lock().has_tried
    }

    /// Whether objects may be deleted. [`Self::confirm`] comes first.
    pub(crate) fn may_delete(&self) -> bool {
        self.state.lock().held.is_some_and(|held| !held.may_be_clone)
    }

    /// How often the prefix was regained after another process may have deleted objects.
    pub(crate) fn doubts_ended(&self) -> u64 {
        self.state.lock().doubts_ended
    }

    /// When the record has to be refreshed or checked next.
    pub(crate) fn refresh_at(&self) -> Option<Duration> {
        let held = self.state.lock().held?;
        Some(held.since + if held.may_be_clone { CHALLENGE_INTERVAL } else { REFRESH_INTERVAL })
    }

    /// Takes the prefix if it is free or its writer is dead; confirms it if it is ours.
    ///
    /// # Errors
    /// `PrefixOwned` if another cluster has it, `PrefixInUse` while another writer of this cluster
    /// is alive or may be, `StoreReplaced` if the metadata refers to objects that were in another
    /// store, `Store` if the store does not answer.
    pub(crate) async fn claim(&self) -> Result<(), TierError> {
        if self.is_held() {
            return Ok(());
        }
        let _one = self.claiming.lock().await;
        if self.is_held() {
            return Ok(());
        }
        let claimed = self.acquire(false).await;
        self.state.lock().has_tried = true;
        claimed
    }

    /// Takes a prefix although the metadata refers to objects that were in another store.
    ///
    /// # Errors
    /// As [`Self::claim`], `StoreReplaced` excepted.
    pub(crate) async fn adopt(&self) -> Result<(), TierError> {
        let _one = self.claiming.lock().await;
        self.acquire(true).await
    }

    async fn acquire(&self, adopt: bool) -> Result<(), TierError> {
        if self.is_read_only {
            return Err(TierError::Invalid(
                "a read-only replica does not write to the store".into(),
            ));
        }
        let mut last = None;
        for _ in 0..CLAIM_ATTEMPTS_MAX {
            let observed = match self.observe().await {
                Err(error) if error.store_class() == Some(StoreFaultClass::BucketMissing) => {
                    let missing = self.log.refers_to_objects() && !adopt;
                    match &self.bucket {
                        Some(bucket) if bucket.may_be_created() && !missing => {
                            // Boxed: the future is large and runs once per bucket.
                            Box::pin(bucket.create()).await?;
                            last = Some(error);
                            continue;
                        }
                        _ => return Err(error),
                    }
                }
                observed => observed?,
            };
            // The operator has seen the list of missing objects.
            let refers_to_objects = !adopt && self.log.refers_to_objects();
            let known = Known { is_adopting: adopt, ..self.known(&observed, refers_to_objects) };
            let decision = decide(observed.owner(), known);
            if !matches!(decision, Decision::Foreign | Decision::Missing) {
                self.check_bucket().await?;
            }
            let taken = match (decision, observed.owner()) {
                (Decision::Foreign, owner) => return Err(self.lost(self.owned_by(owner))),
                (Decision::Missing, owner) => return Err(self.lost(self.replaced(owner))),
                // After a restart the challenge has to be answered at once, because it may be old,
                // and the others do not know this start yet.
                (Decision::Hold, Some(owner))
                    if !observed.is_challenged() && !self.is_former(owner) =>
                {
                    return self.hold(owner.store_id, false).await;
                }
                (Decision::MaybeClone | Decision::TakeOver, Some(owner))
                    if owner.writer != Uuid::ZERO =>
                {
                    self.challenge_writer(observed, decision == Decision::MaybeClone).await
                }
                _ => self.replace(observed.found).await.map(|()| false),
            };
            match taken {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) if is_undecided(&error) => last = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(last.unwrap_or(TierError::Closed))
    }

    /// Challenges the writer of a record that may not be ours. Returns true if the prefix is held
    /// while the challenge is pending, and false if our record has replaced the other one.
    async fn challenge_writer(
        &self,
        observed: Observed,
        may_be_ours: bool,
    ) -> Result<bool, TierError> {
        let Some(other) = observed.found else {
            return Ok(false);
        };
        let now = self.clock.monotonic();
        let step = {
            let mut state = self.state.lock();
            state.doubted = true;
            state.challenge.next_step(now, &other.record, observed.challenger, self.own.start)
        };
        let store_id = other.record.store_id;
        let left = step.time_left();
        // A conflict does not restart the wait, or brokers that check at the same moment would
        // never take over.
        let failed = |error: &TierError| {
            if error.store_class() != Some(StoreFaultClass::Exists) {
                self.state.lock().challenge.forget_wait();
            }
        };
        match step {
            Step::Write(record, waited) | Step::Yield(record, waited) => {
                self.write(Some(other), record.clone()).await.inspect_err(failed)?;
                self.state.lock().challenge.wrote(now, record, waited);
            }
            Step::Replace(record) => {
                let challenge = self.write(Some(other), record).await.inspect_err(failed)?;
                self.replace(Some(challenge)).await.inspect_err(failed)?;
                self.state.lock().challenge.forget_wait();
                return Ok(false);
            }
        }
        if may_be_ours && !self.state.lock().challenge.has_other_process() {
            return self.hold(store_id, true).await.map(|()| true);
        }
        Err(self.lost(self.in_use(left)))
    }

    /// Replaces `found` with our record.
    async fn replace(&self, found: Option<Stored>) -> Result<(), TierError> {
        let record = self.next_record(found.as_ref().map(|stored| &stored.record));
        self.write(found, record).await.map(drop)
    }

    /// Checks the bucket once per process.
    async fn check_bucket(&self) -> Result<(), TierError> {
        let checked = self.state.lock().bucket_checked;
        if let Some(bucket) = self.bucket.as_ref().filter(|_| !checked) {
            // Boxed: large, and needed once.
            Box::pin(bucket.check()).await?;
            self.state.lock().bucket_checked = true;
        }
        Ok(())
    }

    /// Refreshes the record, or checks for an answer to our challenge. Call it at
    /// [`Self::refresh_at`].
    ///
    /// # Errors
    /// As [`Self::confirm`].
    pub(crate) async fn refresh(&self) -> Result<(), TierError> {
        let observed = match self.may_delete() {
            true => Some(self.checked().await?),
            false => None,
        };
        let Some(observed) = observed.filter(|observed| observed.writer == Writer::Ours) else {
            let _one = self.claiming.lock().await;
            return self.acquire(false).await;
        };
        if !self.is_refreshed_by_another(&observed) {
            match self.replace(observed.found).await {
                // Another broker of the cluster was faster.
                Err(error) if is_undecided(&error) => self.confirm().await?,
                written => written?,
            }
        }
        if let Some(held) = &mut self.state.lock().held {
            held.since = self.clock.monotonic();
        }
        Ok(())
    }

    /// Whether another broker of the cluster takes care of the record.
    fn is_refreshed_by_another(&self, observed: &Observed) -> bool {
        let Some(owner) = observed.owner() else {
            return false;
        };
        let refreshes = self.state.lock().refreshes.replace(owner.refreshes);
        match observed.challenger {
            // The sibling knows better which brokers are alive, or will see that its challenge was
            // unnecessary.
            Challenger::Sibling => true,
            Challenger::Nobody => {
                owner.writer != self.own.directory && refreshes != Some(owner.refreshes)
            }
            Challenger::Own | Challenger::DeadSibling | Challenger::Stranger => false,
        }
    }

    /// Reads the owner object again. Everything that commits, drops or deletes does this first.
    ///
    /// # Errors
    /// `StoreReplaced`, `PrefixOwned` or `PrefixInUse` if the prefix is not ours any more: it has
    /// to be claimed again. `Store` if the store does not answer.
    pub(crate) async fn confirm(&self) -> Result<(), TierError> {
        if self.is_read_only {
            // The prefix is never ours. The only caller here is a reader that did not find an
            // object.
            return Ok(());
        }
        let observed = self.checked().await?;
        let held = self.state.lock().held;
        let is_waiting = matches!(observed.challenger, Challenger::Own | Challenger::Sibling);
        match (observed.writer, held) {
            (Writer::Ours, _) => Ok(()),
            (_, None) => Err(self.in_use(DEAD_AFTER)),
            (_, Some(held)) if held.may_be_clone && is_waiting => Ok(()),
            _ => {
                let _one = self.claiming.lock().await;
                self.acquire(false).await
            }
        }
    }

    async fn checked(&self) -> Result<Observed, TierError> {
        let observed = self.observe().await?;
        // Once a store is claimed, no other store is accepted until the next claim.
        let known = self.known(&observed, true);
        let error = match (decide(observed.owner(), known), observed.owner()) {
            (Decision::Hold | Decision::MaybeClone, Some(owner))
                if owner.store_id == known.store_id =>
            {
                return Ok(observed);
            }
            (Decision::Foreign, owner) => self.owned_by(owner),
            (Decision::TakeOver, _) => self.in_use(DEAD_AFTER),
            (_, owner) => self.replaced(owner),
        };
        Err(self.lost(error))
    }

    /// Reads the object, and finds out who wrote it.
    async fn observe(&self) -> Result<Observed, TierError> {
        let found = self.read().await?;
        let Some(owner) = found.as_ref().map(|stored| &stored.record) else {
            return Ok(Observed { found, writer: Writer::Another, challenger: Challenger::Nobody });
        };
        let is_settled = |(writer, challenger): (Writer, Challenger)| {
            writer == Writer::Ours && challenger != Challenger::Stranger
        };
        let mut judged = self.judge(owner, &[]);
        if !is_settled(judged) {
            judged = self.judge(owner, &self.members().await);
        }
        if !is_settled(judged) {
            self.log.catch_up().await;
            judged = self.judge(owner, &self.members().await);
        }
        let (writer, challenger) = judged;
        if writer == Writer::Ours {
            self.state.lock().known = Some(owner.clone());
        }
        Ok(Observed { found, writer, challenger })
    }

    async fn members(&self) -> Vec<Member> {
        let members = self.log.members().await;
        let starts = |is_live| {
            let found = members.iter().filter(move |member| member.is_live == is_live);
            found.map(|member| member.start)
        };
        let mut state = self.state.lock();
        // The original of a cloned cluster knows these start ids too, but none that registered
        // later.
        let absent = state.absent.get_or_insert_with(|| starts(false).collect()).clone();
        let registered = starts(false).filter(|start| !absent.contains(start));
        state.siblings.extend(starts(true).chain(registered));
        drop(state);
        members
    }

    fn judge(&self, owner: &OwnerRecord, members: &[Member]) -> (Writer, Challenger) {
        let state = self.state.lock();
        let writer = match state.known.as_ref().is_some_and(|known| is_unchanged(known, owner)) {
            true => Writer::Ours,
            false => self.own.writer(owner, members, &state.siblings),
        };
        (writer, self.own.challenger(owner, members, &state.siblings))
    }

    fn known(&self, observed: &Observed, refers_to_objects: bool) -> Known {
        Known {
            cluster_id: self.cluster_id,
            writer: observed.writer,
            store_id: self.log.store_id(),
            refers_to_objects,
            is_adopting: false,
        }
    }

    /// Whether this broker wrote the record before it was started again.
    fn is_former(&self, owner: &OwnerRecord) -> bool {
        owner.writer == self.own.directory && owner.start != self.own.start
    }

    /// Holds the prefix. The metadata has to know the store before anything is committed to it.
    async fn hold(&self, store_id: Uuid, may_be_clone: bool) -> Result<(), TierError> {
        let known = self.log.store_id();
        if known != store_id {
            self.log.set_store_id(known, store_id).await?;
        }
        let mut state = self.state.lock();
        state.held = Some(Held { since: self.clock.monotonic(), may_be_clone });
        if !may_be_clone {
            state.challenge = OwnerChallenge::default();
            state.doubts_ended += u64::from(std::mem::take(&mut state.doubted));
        }
        Ok(())
    }

    /// The prefix is not ours any more, because of `error`.
    fn lost(&self, error: TierError) -> TierError {
        self.state.lock().held = None;
        error
    }

    /// Our record after `former`.
    fn next_record(&self, former: Option<&OwnerRecord>) -> OwnerRecord {
        let store_id = former.map(|former| former.store_id);
        let store_id = store_id.filter(|id| *id != Uuid::ZERO);
        let new_id = || Uuid::from_random(|| rand::make_rng::<SmallRng>().random());
        let now = self.clock.unix_millis();
        let record = OwnerRecord {
            cluster_id: self.cluster_id,
            claimed_at_ms: former.map_or(now, |former| former.claimed_at_ms),
            store_id: store_id.unwrap_or_else(new_id),
            writer: self.own.directory,
            refreshes: former.map_or(0, |former| former.refreshes.wrapping_add(1)),
            challenger: Uuid::ZERO,
            start: self.own.start,
            machine: self.own.machine,
        };
        self.state.lock().ours = Some(record.clone());
        record
    }

    /// Replaces `found` with a record, if `found` is still current.
    async fn write(&self, found: Option<Stored>, record: OwnerRecord) -> Result<Stored, TierError> {
        let body: PutPayload = format::encode_owner(&record)?.into();
        let mode = found.map_or(PutMode::Create, |stored| PutMode::Update(stored.version));
        let conditional = PutOptions { mode, ..PutOptions::default() };
        let key = Keys::owner();
        let written = match self.store.put_opts(&key, body.clone(), conditional).await {
            Err(error) if has_no_compare_and_set(&error) => self.store.put(&key, body).await,
            written => written,
        };
        let written = written.map_err(|error| classify("put", key, error))?;
        let version = UpdateVersion { e_tag: written.e_tag, version: written.version };
        Ok(Stored { record, version })
    }

    async fn read(&self) -> Result<Option<Stored>, TierError> {
        let key = Keys::owner();
        let read = async || {
            let result = self
                .store
                .get_opts(&key, GetOptions::new())
                .await
                .map_err(|error| classify("get", &key, error))?;
            if result.meta.size > OWNER_BYTES_MAX {
                return Err(TierError::corrupt("owner", &key, "it is too large"));
            }
            let version = UpdateVersion {
                e_tag: result.meta.e_tag.clone(),
                version: result.meta.version.clone(),
            };
            let body = result.bytes().await.map_err(|error| classify("get", &key, error))?;
            let record = format::decode_owner(&key, body)?;
            Ok(Stored { record, version })
        };
        // The bytes may have been damaged in transit, so read once more before reporting
        // corruption.
        let mut found = read().await;
        if matches!(found, Err(TierError::Corrupt { .. })) {
            found = read().await;
        }
        let ours = self.state.lock().ours.clone();
        if let (Err(TierError::Corrupt { .. }), Some(ours)) = (&found, ours) {
            let body = format::encode_owner(&ours)?;
            let repaired = self.store.put(&key, body.into()).await;
            repaired.map_err(|error| classify("put", &key, error))?;
            found = read().await;
        }
        match found {
            Ok(stored) => Ok(Some(stored)),
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn owned_by(&self, owner: Option<&OwnerRecord>) -> TierError {
        TierError::PrefixOwned {
            location: self.store.to_string(),
            owner: owner.map_or_else(String::new, |owner| owner.cluster_id.to_string()),
            cluster: self.cluster_id.to_string(),
        }
    }

    fn in_use(&self, left: Duration) -> TierError {
        TierError::PrefixInUse { location: self.store.to_string(), left }
    }

    fn replaced(&self, owner: Option<&OwnerRecord>) -> TierError {
        TierError::StoreReplaced { location: self.store.to_string(), empty: owner.is_none() }
    }
}

/// Whether the outcome of a write is unknown or another writer came first, so that the object must
/// be read again.
fn is_undecided(error: &TierError) -> bool {
    matches!(
        error.store_class(),
        Some(
            StoreFaultClass::Exists
                | StoreFaultClass::Timeout
                | StoreFaultClass::ServerError
                | StoreFaultClass::Truncated
        )
    )
}

/// Directories, and some S3-compatible stores.
fn has_no_compare_and_set(error: &object_store::Error) -> bool {
    match error {
        object_store::Error::NotImplemented { .. } | object_store::Error::NotSupported { .. } => {
            true
        }
        object_store::Error::Generic { source, .. } => {
            source.to_string().contains("NotImplemented")
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: Uuid = Uuid([1; 16]);
    const OTHER: Uuid = Uuid([2; 16]);

    fn known(store_id: Uuid, refers_to_objects: bool) -> Known {
        Known {
            cluster_id: OURS,
            writer: Writer::Ours,
            store_id,
            refers_to_objects,
            is_adopting: false,
        }
    }

    #[test]
    fn a_claim_depends_on_owner_and_metadata() {
        let owner =
            |cluster_id, store_id| OwnerRecord { cluster_id, store_id, ..OwnerRecord::default() };
        let (ours, none) = (owner(OURS, OURS), Uuid::ZERO);
        let by = |writer| Known { writer, ..known(OURS, true) };
        for (found, known, expected) in [
            (None, known(none, false), Decision::Create),
            (None, known(OURS, false), Decision::Create),
            (None, known(OURS, true), Decision::Missing),
            (None, known(none, true), Decision::Missing),
            (Some(&ours), known(OURS, true), Decision::Hold),
            // The metadata was not told, or it is older than the claim.
            (Some(&ours), known(none, false), Decision::Hold),
            (Some(&ours), known(OTHER, false), Decision::Hold),
            (Some(&ours), known(OTHER, true), Decision::Missing),
            // To a broker with peers, every unknown writer may be a former one.
            (
                Some(&ours),
                Known { writer: Writer::Former, ..known(OTHER, false) },
                Decision::Missing,
            ),
            (Some(&owner(OTHER, OURS)), known(OURS, true), Decision::Foreign),
            (Some(&ours), by(Writer::Former), Decision::MaybeClone),
            (Some(&ours), by(Writer::Another), Decision::TakeOver),
            // Written by a release that knew neither store nor writer.
            (Some(&owner(OURS, none)), known(none, true), Decision::TakeOver),
        ] {
            assert_eq!(decide(found, known), expected, "{found:?} {known:?}");
        }
    }
}
