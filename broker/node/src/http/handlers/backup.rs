//! Restore points, and the checks that a restore would work.

use std::sync::Arc;

use strandline_admin_api::types::{
    CreateRestorePoint, CreatedRestorePoint, Damage, ListRestorePoints, Operation, OperationKind,
    Progress, RestorePoint, StartDrill, Verification, VerifyTier,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_backup::{DrillWatch, Effort, Taken, point_date};
use strandline_metadata::Topic;
use strandline_replica::tier::selects_topic;
use strandline_supervisor::spawn_owned;

use super::key;
use super::tier::unavailable;
use crate::http::session::Session;
use strandline_operations::{Entry, Start, Work};

/// The number of damaged places that a verification lists.
const DAMAGE_MAX: usize = 10_000;

const HIDDEN: &str = "the details are shown only to users who may describe the topic";

pub(super) async fn restore_points(
    cx: &Session,
    request: ListRestorePoints,
) -> Result<Page<RestorePoint>> {
    let objects = cx.store()?.restore_points.list().await.map_err(unavailable)?;
    let points = objects.into_iter().map(|object| RestorePoint {
        time: point_date(object.created_ms).to_string(),
        time_ms: object.created_ms,
        metadata_index: object.metadata_index,
        bytes: object.bytes,
    });
    Ok(request.page(points, |point| key(&key("", point.time_ms), point.metadata_index)))
}

pub(super) async fn create_restore_point(
    cx: &Session,
    _: CreateRestorePoint,
) -> Result<CreatedRestorePoint> {
    let taken = Box::pin(cx.store()?.restore_points.take(Effort::Verified)).await;
    let Taken { created_ms, mut not_tiered, mut paused, mut outcome, incomplete } =
        taken.map_err(|error| Code::Unavailable.because(error))?;
    if let Some((_, first)) = incomplete.first() {
        let example =
            if cx.sees_all_topics() { format!(", such as {first}") } else { String::new() };
        return Err(Code::Unavailable.because(format!(
            "a restore point was created, but it is incomplete for {} partitions{example}",
            incomplete.len()
        )));
    }
    not_tiered.retain(|topic| cx.visitor.sees(topic));
    paused.retain(|topic| cx.visitor.sees(topic));
    outcome.gaps.retain(|gap| gap.topic.as_ref().is_none_or(|topic| cx.visitor.sees(topic)));
    Ok(CreatedRestorePoint {
        time: point_date(created_ms).to_string(),
        time_ms: created_ms,
        not_tiered,
        paused,
        outcome,
    })
}

pub(super) async fn verify(cx: &Session, request: VerifyTier) -> Result<Operation> {
    let points = Arc::clone(&cx.store()?.restore_points);
    if let Some(name) = &request.topic {
        let is_meant =
            |topic: &Arc<Topic>| selects_topic(name, topic) && cx.visitor.sees_topic(topic);
        if !cx.metadata()?.topology().topics().any(is_meant) {
            return Err(Code::NotFound.because(format!("there is no topic {name}")));
        }
    }
    let subject = request.topic.clone().unwrap_or_else(|| "all topics".to_owned());
    let (visitor, sees_all) = (cx.visitor.clone(), cx.sees_all_topics());
    let shown =
        move |damage: Damage| match sees_all || damage.partition < 0 || visitor.sees(&damage.topic)
        {
            true => damage,
            false => Damage::nowhere(HIDDEN.to_owned()),
        };
    let start = Start::new(&request, OperationKind::Verify, subject);
    let work = |entry: &Entry| {
        let reporter = entry.reporter.clone();
        reporter.update(|operation| operation.verification = Some(Verification::default()));
        let observe = move |progress: Progress, damage: Vec<Damage>| {
            reporter.update(|operation| {
                operation.progress = Some(progress);
                let found = operation.verification.get_or_insert_default();
                found.damaged += u64::from(!damage.is_empty());
                let room = DAMAGE_MAX - found.damage.len();
                found.damage.extend(damage.into_iter().take(room).map(&shown));
            });
        };
        let reporter = entry.reporter.clone();
        Work::new(async move {
            let verified = strandline_backup::verify(points, request.topic, Box::new(observe));
            verified.await.map_err(unavailable)?.into_iter().for_each(|note| reporter.note(note));
            Ok(())
        })
    };
    cx.operate(start, work).await
}

pub(super) async fn drill(cx: &Session, request: StartDrill) -> Result<Operation> {
    let drills = Arc::clone(&cx.store()?.drills);
    let at = |at_ms: i64| format!("the state at {at_ms} ms since 1970");
    let subject = request.at_ms.map_or_else(|| "the newest state".to_owned(), at);
    let work = |entry: &Entry| {
        let watch = DrillWatch { reporter: entry.reporter.clone(), cancel: entry.cancel.clone() };
        let StartDrill { at_ms, light } = request;
        let drilling = async move {
            let report = Box::pin(drills.drill(at_ms, light, Some(&watch))).await;
            if !watch.cancel.is_cancelled() {
                watch.reporter.update(|operation| {
                    operation
                        .progress
                        .iter_mut()
                        .for_each(|it| it.done = it.total.unwrap_or(it.done));
                    operation.drill = Some(report);
                });
            }
        };
        // In a task of its own, a cancelled drill still cleans up.
        Work::new(async {
            spawn_owned(drilling).await.map_err(|error| Code::Unavailable.because(error))
        })
    };
    cx.operate(Start::new(&request, OperationKind::Drill, subject), work).await
}
