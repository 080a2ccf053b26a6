//! Topics that are created from the object store: clones and undeleted topics.

use std::time::Duration;

use strandline_admin_api::types::{CloneTopic, StoredTopic, UndeleteTopic};
use strandline_admin_api::{Code, Problem, Result};
use strandline_backup::{RestoreError, StoredTopicError, TopicName};
use strandline_supervisor::spawn_owned;

use super::erasures::split;
use super::not_committed;
use super::plan_admission::PlanAdmission;
use crate::http::session::Session;

/// The shortest time between two clones or undeletes of a tenant on one broker. Each of them reads
/// a restore point of the whole cluster, and most clones write one.
const TENANT_PAUSE: Duration = Duration::from_secs(5);

type Made = Result<strandline_backup::StoredTopic, StoredTopicError>;

pub(super) async fn clone(cx: &Session, request: CloneTopic) -> Result<StoredTopic> {
    let topics = &cx.store()?.topics;
    let (source, copy) = (topic_name(cx, &request.source)?, topic_name(cx, &request.name)?);
    if source.tenant != copy.tenant {
        return Err(Code::Invalid.because("a clone must belong to the tenant of its source"));
    }
    check_free(cx, copy, "choose another name")?;
    let cloning = async {
        let admission = PlanAdmission::of(cx).await?;
        let cloned = topics.clone_topic(source, copy.name, request.at_ms, &admission).await;
        made(cx, &request.name, cloned).map_err(|problem| admission.explain(problem))
    };
    in_turn(cx, Box::pin(cloning)).await
}

pub(super) async fn undelete(cx: &Session, request: UndeleteTopic) -> Result<StoredTopic> {
    let (topics, topic) = (&cx.store()?.topics, topic_name(cx, &request.name)?);
    let undeleting = async {
        let admission = PlanAdmission::of(cx).await?;
        let undeleted = topics.undelete(topic, request.at_ms, &admission).await;
        made(cx, &request.name, undeleted).map_err(|problem| match check_free(cx, topic, "") {
            Ok(()) => admission.explain(problem),
            Err(taken) => taken.code.because(problem),
        })
    };
    in_turn(cx, Box::pin(undeleting)).await
}

/// After its work a tenant pauses for at least as long, so that it never keeps the broker busy.
/// `work` measures the tenant's usage itself, because the turn before may have added to it.
async fn in_turn(
    cx: &Session,
    work: impl Future<Output = Result<StoredTopic>>,
) -> Result<StoredTopic> {
    let turn = cx.store()?.topic_turns.take(cx.visitor.tenant()).await;
    let turn = turn.map_err(|error| Code::Unavailable.because(error))?;
    let began = cx.process.clock.monotonic();
    let made = work.await;
    if let Some(turn) = turn {
        let pause = cx.process.clock.monotonic().saturating_sub(began).max(TENANT_PAUSE);
        spawn_owned(async move {
            tokio::time::sleep(pause).await;
            drop(turn);
        });
    }
    made
}

/// `NAME`, or for the operator `TENANT/NAME`. A topic has no other spelling, which its ACLs would
/// not match.
fn topic_name<'a>(cx: &'a Session, text: &'a str) -> Result<TopicName<'a>> {
    let (tenant, name) = split(cx, text)?;
    Ok(TopicName { tenant, name, label: text })
}

fn check_free(cx: &Session, topic: TopicName<'_>, hint: &str) -> Result<()> {
    match cx.metadata()?.topology().topic_by_name(topic.tenant, topic.name) {
        Some(_) => Err(Code::Conflict.because(format!("the topic already exists; {hint}"))),
        None => Ok(()),
    }
}

pub(super) fn problem(error: &StoredTopicError) -> Problem {
    match error {
        StoredTopicError::Unknown(_) => Code::NotFound.because(error),
        StoredTopicError::Refused(error) => not_committed(error),
        StoredTopicError::Restore(RestoreError::Store(_) | RestoreError::List(_))
        | StoredTopicError::Incomplete(_)
        | StoredTopicError::Point(_) => Code::Unavailable.because(error),
        StoredTopicError::Restore(_) | StoredTopicError::NotAdmitted(_) => {
            Code::Conflict.because(error)
        }
    }
}

fn made(cx: &Session, name: &str, made: Made) -> Result<StoredTopic> {
    let tenant = cx.visitor.tenant();
    let made = made.map_err(|error| match &error {
        StoredTopicError::Restore(RestoreError::NoPoint(_)) => problem(&error),
        // These can name the operator's bucket and files, and the topics of others.
        StoredTopicError::Restore(_) | StoredTopicError::Point(_) if !tenant.is_none() => {
            tracing::warn!(
                "cannot create the topic {tenant}/{name} from the object store: {error}"
            );
            let text = "the topic cannot be created from the object store now; try again later, or \
                        ask the operator";
            problem(&error).code.because(text)
        }
        _ => problem(&error),
    })?;
    Ok(StoredTopic {
        name: name.to_owned(),
        partitions: made.partitions,
        offsets: made.offsets,
        missing: made.missing,
        as_of: strandline_backup::point_date(made.as_of_ms).to_string(),
        outcome: made.outcome,
    })
}
