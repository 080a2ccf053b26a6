//! `strandline tier move`: moves the cluster to another object store without interrupting clients.
//!
//! ```text
//! set the target ──> brokers write to both stores ──> copy ──> switch
//!   ──> copy what is still missing ──> record the new location in the old store
//! ```
//!
//! The current step is in the metadata, and the copied objects are in the new store, so any broker
//! can resume a move. The old store is the backup until the switch, and the new one afterwards. A
//! restore point serves as a barrier: it completes only when every live broker has applied the
//! preceding step.

use std::sync::Arc;

use futures::FutureExt as _;
use strandline_metadata::records::SetTierLocation;
use strandline_metadata::{Metadata, ProposeError, StaleMetadata};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_replica::tier::StoreLocator;
use strandline_settings::Settings;
use strandline_settings::own_settings::{REPLICATION_STORE_URL, TIER_CREATE_BUCKET, TIER_URL};
use strandline_tiering::store::Locator as _;
use strandline_tiering::transfer::{Copied, Transfer, open_existing, open_new};
use strandline_tiering::{StoreLocation, Tier, TierError};
use thiserror::Error;

use crate::error::RestorePointError;
use crate::points::restore_points::{Effort, RestorePoints};

/// Maximum length of a URL, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// Number of former locations that are remembered.
const FORMER_LOCATIONS_MAX: usize = 16;

/// Why a move cannot continue.
#[derive(Debug, Error)]
pub enum TierMoveError {
    /// The requested move is not possible.
    #[error("{0}")]
    Invalid(String),
    /// One of the stores fails.
    #[error("{}", .0.explain())]
    Store(#[from] TierError),
    /// A broker did not complete its part of a restore point.
    #[error(transparent)]
    Point(#[from] RestorePointError),
    /// The metadata rejected a step.
    #[error(
        "the next step of the move was rejected, possibly because another command has continued \
         or cancelled the move: {0}"
    )]
    Refused(#[from] ProposeError),
    /// The current step of the move is not known.
    #[error(transparent)]
    Stale(#[from] StaleMetadata),
}

/// Moves the objects of the cluster to another store.
#[derive(Debug, Clone)]
pub struct TierMove {
    metadata: Metadata,
    tier: Arc<Tier>,
    points: Arc<RestorePoints>,
    locator: StoreLocator,
    create_bucket: bool,
    replication_store: Option<StoreLocation>,
    clock: Arc<dyn Clock>,
    /// Allows one move at a time.
    working: Arc<tokio::sync::Mutex<()>>,
}

impl TierMove {
    /// Moves the store of `tier`.
    #[must_use]
    pub fn new(
        settings: &Settings,
        metadata: Metadata,
        tier: Arc<Tier>,
        points: Arc<RestorePoints>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let locator =
            StoreLocator::new(metadata.clone(), settings.get(&TIER_URL).unwrap_or_default());
        let create_bucket = settings.get(&TIER_CREATE_BUCKET);
        let replication_store = settings.get(&REPLICATION_STORE_URL).and_then(|it| it.parse().ok());
        let working = Arc::default();
        Self { metadata, tier, points, locator, create_bucket, replication_store, clock, working }
    }

    /// The same with another handle for its steps, such as the fenced one of an operation.
    #[must_use]
    pub fn through(&self, metadata: Metadata) -> Self {
        Self { metadata, ..self.clone() }
    }

    /// Whether a move to `url` has begun or is complete. It has not after a cancellation.
    ///
    /// # Errors
    /// If the metadata may be outdated.
    pub async fn has_begun(&self, url: &str) -> Result<bool, StaleMetadata> {
        let state = self.state().await?;
        Ok(parse(url)
            .is_ok_and(|to| [state.target, state.url].iter().any(|it| **it == *to.to_string())))
    }

    /// Whether a move to `url` has begun and is not complete.
    ///
    /// # Errors
    /// If the metadata may be outdated.
    pub async fn is_moving_to(&self, url: &str) -> Result<bool, StaleMetadata> {
        let state = self.state().await?;
        Ok(parse(url).is_ok_and(|location| *in_progress(&state) == location.to_string()))
    }

    /// Cancels a move that has not switched yet, or the remaining steps of one that has. Returns a
    /// description of the outcome.
    ///
    /// # Errors
    /// If the metadata may be outdated, or rejects the change.
    pub async fn cancel(&self) -> Result<String, TierMoveError> {
        let state = self.state().await?;
        let (target, leaving) = (state.target.clone(), state.leaving.clone());
        if target.is_empty() && leaving.is_empty() {
            return Ok("no move is in progress".to_owned());
        }
        let url = self.locator.locations().current;
        let none = StrBytes::default;
        self.metadata.propose(SetTierLocation { target: none(), leaving: none(), ..state }).await?;
        if target.is_empty() {
            return Ok(format!(
                "the cluster has already switched to {url}; {leaving} is left unchanged"
            ));
        }
        // The new store is already marked incomplete unless the move was about to switch. Errors
        // are ignored: an unavailable store is a reason to cancel.
        if let Ok(transfer) = self.transfer(&url, &target).await {
            let _ = transfer.mark_incomplete().await;
        }
        Ok(format!("the cluster stays at {url}; delete what was copied to {target}"))
    }

    /// Starts or resumes a move, and counts what it has `copied`.
    ///
    /// # Errors
    /// See [`TierMoveError`]. The move stays in progress.
    pub async fn run(&self, url: &str, copied: &Copied) -> Result<(), TierMoveError> {
        let _one = self.working.lock().await;
        let (location, state) = (parse(url)?, self.state().await?);
        let url = location.to_string();
        if self.replication_store.as_ref().is_some_and(|it| it.shares_store_with(&location)) {
            return Err(TierMoveError::Invalid(format!(
                "{url} is in the store of replication.store.url: the tier needs another bucket"
            )));
        }
        let in_progress = in_progress(&state);
        if !in_progress.is_empty() && in_progress != url {
            return Err(TierMoveError::Invalid(format!(
                "a move to {in_progress} is in progress: complete it, or abandon it with --cancel"
            )));
        }
        if *state.url != *url {
            self.copy_and_switch(state, &location, copied).await?;
        }
        self.leave(copied).await
    }

    async fn copy_and_switch(
        &self,
        mut state: SetTierLocation,
        location: &StoreLocation,
        copied: &Copied,
    ) -> Result<(), TierMoveError> {
        self.tier.claim().await?;
        let (old, new) = (self.locator.locations().current, location.to_string());
        if is_within(&new, &old) || is_within(&old, &new) {
            // Deleting the old prefix would also delete the new one.
            return Err(TierMoveError::Invalid(format!(
                "cannot move from {old} to {new}: one location is inside the other; choose a \
                 separate prefix"
            )));
        }
        open_new(location, self.create_bucket, Arc::clone(&self.clock)).await?;
        let (transfer, store_id) =
            (self.transfer(&old, &new).await?, self.tier.backup().store_id());
        let was_about_to_switch = !state.target.is_empty() && transfer.has_owner(store_id).await?;
        if !was_about_to_switch {
            transfer.reserve(self.clock.unix_millis()).await?;
        }
        if state.target.is_empty() {
            // An erasure may have ended since a cancelled move has left its copies there.
            let has_erasures = !self.tier.backup().catalog().await?.erasures().is_empty();
            if has_erasures && transfer.has_copies().await? {
                return Err(TierMoveError::Invalid(format!(
                    "{new} has objects of an earlier move, which may have erased records: delete \
                     them, or choose an empty prefix"
                )));
            }
            state.target = new.as_str().into();
            self.metadata.propose(state.clone()).await?;
            state.version += 1;
        }
        self.points.take(Effort::Routine).boxed().await?;
        transfer.copy(|_| true, copied).await?;
        // A broker that cannot use the new store may have rejoined in the meantime.
        self.points.take(Effort::Routine).boxed().await?;
        if self.state().await?.version != state.version {
            return Err(TierMoveError::Invalid(
                "another command has completed or cancelled the move".to_owned(),
            ));
        }
        transfer.copy_owner(store_id).await?;
        transfer.complete().await?;
        let left = [old.as_str(), self.locator.configured()].map(StrBytes::from);
        let mut former: Vec<StrBytes> = left.into_iter().chain(state.former).collect();
        former.dedup();
        former.truncate(FORMER_LOCATIONS_MAX);
        let (url, leaving) = (new.as_str().into(), old.as_str().into());
        let (version, target) = (state.version, StrBytes::default());
        self.metadata.propose(SetTierLocation { version, url, target, leaving, former }).await?;
        tracing::info!("the object store has moved to {new}");
        Ok(())
    }

    /// The steps after the switch, if there are any left.
    async fn leave(&self, copied: &Copied) -> Result<(), TierMoveError> {
        let state = self.state().await?;
        if state.leaving.is_empty() {
            return Ok(());
        }
        self.points.take(Effort::Routine).boxed().await?;
        let (transfer, backup) =
            (self.transfer(&state.leaving, &state.url).await?, self.tier.backup());
        // A write that started before the move and got no response may have arrived after the
        // listing.
        transfer.copy(|key| !backup.has(key), copied).await?;
        transfer.leave(backup.store_id(), &state.url, self.clock.unix_millis()).await?;
        self.metadata.propose(SetTierLocation { leaving: StrBytes::default(), ..state }).await?;
        Ok(())
    }

    async fn state(&self) -> Result<SetTierLocation, StaleMetadata> {
        self.metadata.catch_up().await?;
        Ok(self.metadata.topology().tier_location())
    }

    async fn transfer(&self, from: &str, to: &str) -> Result<Transfer, TierError> {
        let (cluster_id, store_id) =
            (self.tier.options().cluster_id, self.tier.backup().store_id());
        let (from, to): (StoreLocation, StoreLocation) = (from.parse()?, to.parse()?);
        if from == StoreLocation::Memory {
            return Err(TierError::Invalid("an in-memory store cannot be moved".to_owned()));
        }
        Ok(Transfer {
            from: open_existing(&from, Arc::clone(&self.clock)).await?,
            to: open_existing(&to, Arc::clone(&self.clock)).await?,
            cluster_id,
            purpose: format!("the move of cluster {cluster_id} (store {store_id})"),
        })
    }
}

/// The destination of the move that is in progress; empty without one.
fn in_progress(state: &SetTierLocation) -> &str {
    if state.leaving.is_empty() { &state.target } else { &state.url }
}

fn parse(url: &str) -> Result<StoreLocation, TierMoveError> {
    let invalid = |text: String| Err(TierMoveError::Invalid(text));
    if url.len() > URL_BYTES_MAX || url.contains(char::is_control) {
        return invalid(format!(
            "invalid location: it must be one line of at most {URL_BYTES_MAX} bytes"
        ));
    }
    match url.parse()? {
        StoreLocation::Directory(dir) if dir.is_relative() => invalid(format!(
            "`{url}` is neither the URL of a bucket nor an absolute path that all brokers can \
             access"
        )),
        location => Ok(location),
    }
}

/// Whether one location is below another one in the same store.
fn is_within(inner: &str, outer: &str) -> bool {
    let [(inner, inner_query), (outer, outer_query)] =
        [inner, outer].map(|url| url.split_once('?').unwrap_or((url, "")));
    let rest = inner.strip_prefix(outer.trim_end_matches('/'));
    inner_query == outer_query && rest.is_some_and(|rest| rest.starts_with('/'))
}
