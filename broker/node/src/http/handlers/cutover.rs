//! Verifications, cutovers and imports of linked topics. The cluster does a cutover by itself: its
//! operation starts it, and watches the states of its topics.

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_admin_api::types::{
    CancelCutover, CancelledCutover, CutOver, Cutover, ImportTopics, LinkedState, Operation,
    OperationKind, Progress, SetLink, TopicState, Unit, VerifyLinks,
};
use strandline_admin_api::{Code, Reporter, Result};
use strandline_link::{ImportRequest, Links, Selection, Started, StatusOptions};
use tokio::time::Instant;

use super::links::{accepting, failed, links};
use crate::http::session::Session;
use strandline_operations::{Entry, Start, Work};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Time between two notes of how much an import has left.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

const ACCEPT: &str = "fix the differences, or accept their kinds with --accept";

pub(super) async fn verify(cx: &Session, request: VerifyLinks) -> Result<Operation> {
    let start = Start::new(&request, OperationKind::VerifyLinks, request.topics.join(","));
    let links = links(cx, request.tenant.as_deref())?;
    let selection = Selection { topics: request.topics, full: request.full, accept: Vec::new() };
    let work = |entry: &Entry| {
        let reporter = entry.reporter.clone();
        Work::new(async move {
            let comparison = Box::pin(links.verify(&selection)).await.map_err(failed)?;
            reporter.update(|operation| operation.comparison = Some(comparison));
            Ok(())
        })
    };
    cx.operate(start, work).await
}

pub(super) async fn cut_over(cx: &Session, request: CutOver) -> Result<Operation> {
    let start = Start::new(&request, OperationKind::Cutover, request.topics.join(","));
    let CutOver { topics, full, accept, tenant } = request;
    let (links, selection) = (links(cx, tenant.as_deref())?, Selection { topics, full, accept });
    cx.operate(start, |entry| cutting_over(links, selection, entry.reporter.clone())).await
}

fn cutting_over(links: Links, selection: Selection, reporter: Reporter) -> Work {
    let parts = (links, reporter, selection);
    let (links, reporter, selection) = parts.clone();
    let work = async move {
        let started = Box::pin(links.cut_over(&selection)).await.map_err(failed)?;
        let mut watch = Watch::new(started, reporter)?;
        while watch.update(&links.progress().topics) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        watch.finish()
    };
    let (links, reporter, selection) = parts;
    let undo = async move {
        let cancelled = links.cancel(&selection).await.map_err(failed)?;
        reporter.update(|operation| {
            let cutover = operation.cutover.get_or_insert_default();
            cutover.waiting.retain(|topic| !cancelled.contains(topic));
            cutover.failed.extend(cancelled);
        });
        Ok(())
    };
    Work::new(work).undone_by(undo)
}

pub(super) async fn cancel(cx: &Session, request: CancelCutover) -> Result<CancelledCutover> {
    let selection = Selection { topics: request.topics, ..Selection::default() };
    let links = links(cx, request.tenant.as_deref())?;
    Ok(CancelledCutover { topics: links.cancel(&selection).await.map_err(failed)? })
}

pub(super) async fn import(cx: &Session, request: ImportTopics) -> Result<Operation> {
    let start = Start::new(&request, OperationKind::Import, request.bootstrap.clone());
    let ImportTopics { name, bootstrap, topics, groups, prefix, properties, tenant, full, accept } =
        request;
    let mut link =
        SetLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls: false };
    let (links, definition) = accepting(cx, &link)?;
    link.groups = Some(definition.without_secrets().groups);
    let request = ImportRequest { settings: link.settings(), full, accept };
    cx.operate(start, |entry| importing(links, link.name, request, entry.reporter.clone())).await
}

fn importing(links: Links, name: String, request: ImportRequest, reporter: Reporter) -> Work {
    let parts = (links, name);
    let (links, name) = parts.clone();
    let work = async move {
        let started = Box::pin(links.import(&name, &request)).await.map_err(failed)?;
        let (mut watch, mut reported) = (Watch::new(started, reporter)?, Instant::now());
        loop {
            let progress = links.progress();
            if !watch.update(&progress.topics) && !progress.links.contains(&name) {
                return watch.finish();
            }
            if reported.elapsed() >= REPORT_INTERVAL {
                let (topics, left) = (watch.cutover.waiting.len(), lag(&links, &name).await);
                watch.reporter.note(format!("{topics} topics and {left} offsets are left"));
                reported = Instant::now();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let (links, name) = parts;
    let undo = async move {
        let exists = links.progress().links.contains(&name);
        if exists { links.delete(&name).await.map_err(failed) } else { Ok(()) }
    };
    Work::new(work).undone_by(undo)
}

async fn lag(links: &Links, name: &str) -> i64 {
    let all = links.status(StatusOptions::default()).await;
    let topics = all.iter().filter(|link| link.name == name).flat_map(|link| &link.topics);
    topics.filter_map(|topic| topic.lag).sum()
}

/// The topics that an operation waits for.
#[derive(Debug)]
struct Watch {
    cutover: Cutover,
    reporter: Reporter,
    /// Reasons that were reported.
    said: BTreeSet<String>,
}

impl Watch {
    fn new(Started { topics, refused, warnings }: Started, reporter: Reporter) -> Result<Self> {
        warnings.iter().for_each(|warning| reporter.note(warning));
        refused.iter().for_each(|difference| reporter.note(difference.to_string()));
        let cutover = Cutover { waiting: topics, refused, ..Cutover::default() };
        reporter.update(|operation| operation.cutover = Some(cutover.clone()));
        if !cutover.refused.is_empty() {
            return Err(Code::Conflict.because(format!("no topic was made writable: {ACCEPT}")));
        }
        Ok(Self { cutover, reporter, said: BTreeSet::new() })
    }

    /// Reports new reasons and states, and returns whether a topic is still waiting.
    fn update(&mut self, topics: &[TopicState]) -> bool {
        let cutover = &mut self.cutover;
        let mut gone: BTreeSet<String> = cutover.waiting.drain(..).collect();
        for topic in topics {
            let Some(name) = gone.take(&topic.topic) else { continue };
            let new = topic.reasons.iter().filter(|reason| self.said.insert((*reason).clone()));
            new.for_each(|reason| self.reporter.note(reason));
            match topic.state {
                LinkedState::Open => cutover.writable.push(name),
                LinkedState::CuttingOver => cutover.waiting.push(name),
                LinkedState::Copying | LinkedState::Blocked => cutover.failed.push(name),
            }
        }
        cutover.failed.extend(gone);
        let done = cutover.writable.len() as u64;
        let total = Some(done + (cutover.waiting.len() + cutover.failed.len()) as u64);
        self.reporter.update(|operation| {
            operation.progress = Some(Progress { unit: Unit::Topics, done, total, bytes: None });
            operation.cutover = Some(cutover.clone());
        });
        !cutover.waiting.is_empty()
    }

    fn finish(&self) -> Result<()> {
        if self.cutover.failed.is_empty() {
            return Ok(());
        }
        Err(Code::Conflict.because(format!(
            "{} did not become writable; unless it was cancelled or is blocked, {ACCEPT}",
            self.cutover.failed.join(", ")
        )))
    }
}
