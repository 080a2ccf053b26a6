//! Makes the restore point from which a deletion can be undone, or finds out why there is none.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_backup::{Effort, RestorePoints, Taken};
use strandline_tiering::{BackupObject, Tier, UndoOwner};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout};

use crate::share::{KeptPoint, exhausted_until};

/// How long a preview waits for its restore point.
const POINT_TIMEOUT: Duration = Duration::from_secs(5);

/// The shortest time between two restore points for the previews of tenants on one broker.
const TENANT_PAUSE: Duration = Duration::from_secs(1);

/// How long a listing of the points is used, so that dry runs cannot flood the store with requests.
const LISTING_AGE_MAX: Duration = Duration::from_secs(1);

/// What an undo can rely on.
#[derive(Debug)]
pub(crate) enum Undo {
    /// A point that was just made.
    Point(Taken),
    /// No point was made, but nothing is known that would make the undo lack records.
    Expected,
    /// Only the regular points, until the tenant's share has room again at this time.
    BeyondShare { until_ms: i64 },
    /// The store does not answer.
    Unconfirmed,
}

/// Who asks for a point, and what for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wish<'a> {
    /// Empty for the operator.
    pub(crate) tenant: &'a str,
    /// False if whole topics are deleted. Their undelete reads the tails, so a point only confirms
    /// that the store has them.
    pub(crate) is_needed: bool,
    pub(crate) is_dry_run: bool,
}

#[derive(Debug)]
pub(crate) struct UndoPoints {
    points: Arc<RestorePoints>,
    tier: Arc<Tier>,
    /// When the last point was begun, and that point if it was written.
    last: Mutex<Option<(Instant, Option<Taken>)>>,
    /// When the store was last listed, and its points for undos.
    listed: Mutex<Option<(Instant, Vec<KeptPoint>)>>,
}

impl UndoPoints {
    pub(crate) fn new(points: Arc<RestorePoints>, tier: Arc<Tier>) -> Self {
        Self { points, tier, last: Mutex::default(), listed: Mutex::default() }
    }

    /// A dry run only reads the store.
    pub(crate) async fn prepare(&self, wish: Wish<'_>) -> Undo {
        let preparing = match wish.is_dry_run {
            true => async { self.without_point(wish).await.unwrap_or(Undo::Expected) }.boxed(),
            false => self.take(wish).boxed(),
        };
        match timeout(POINT_TIMEOUT, preparing).await.unwrap_or(Undo::Unconfirmed) {
            Undo::Point(taken) => Undo::Point(taken),
            _ if self.tier.problem().is_some() => Undo::Unconfirmed,
            other => other,
        }
    }

    /// Previews that wait for the same point share it.
    async fn take(&self, wish: Wish<'_>) -> Undo {
        let asked = Instant::now();
        let mut last = self.last.lock().await;
        if let Some((began, taken)) = &*last {
            if *began >= asked {
                return taken.clone().map_or(Undo::Unconfirmed, Undo::Point);
            }
            if !wish.tenant.is_empty() {
                sleep_until(*began + TENANT_PAUSE).await;
            }
        }
        if let Some(undo) = self.without_point(wish).await {
            return undo;
        }
        let (_, taken) = last.insert((Instant::now(), None));
        let failed =
            |error: &_| tracing::debug!(%error, "cannot create a restore point for a preview");
        let effort = Effort::Kept(UndoOwner::of(wish.tenant));
        *taken = self.points.take(effort).await.inspect_err(failed).ok();
        *self.listed.lock().await = None;
        taken.clone().map_or(Undo::Unconfirmed, Undo::Point)
    }

    /// What the undo has to do with if no point may be made; `None` if one may.
    async fn without_point(&self, wish: Wish<'_>) -> Option<Undo> {
        let mut listed = self.listed.lock().await;
        listed.take_if(|(at, _)| at.elapsed() > LISTING_AGE_MAX);
        let (_, kept) = match &mut *listed {
            Some(recent) => recent,
            none => match self.points.list().await {
                Ok(points) => none.insert((Instant::now(), self.kept(&points))),
                Err(_) => return Some(Undo::Unconfirmed),
            },
        };
        let until_ms = exhausted_until(kept, wish.tenant, wish.is_needed)?;
        Some(if wish.is_needed { Undo::BeyondShare { until_ms } } else { Undo::Expected })
    }

    fn kept(&self, points: &[BackupObject]) -> Vec<KeptPoint> {
        let retention = self.tier.options().trash_retention;
        let retention_ms = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
        let now_ms = self.points.now_ms();
        let kept = points.iter().filter_map(|point| {
            let expires_ms = point.created_ms.saturating_add(retention_ms);
            Some(KeptPoint { owner: point.undo_owner()?, expires_ms })
        });
        kept.filter(|point| point.expires_ms > now_ms).collect()
    }
}
