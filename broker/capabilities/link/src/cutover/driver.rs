//! Observes both clusters for the cutovers of one link, all topics together.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use strandline_client::Client;
use strandline_metadata::{LinkPhase, LinkState};
use strandline_protocol::Uuid;
use tokio::time::Instant;

use super::machine::{self, Cutover, Observation, Step, Verdict};
use crate::definition::Definition;
use crate::ends::{Bounds, Leaders};
use crate::groups::{self, unmatched};
use crate::inventory::{Inventory, SourceTopics};
use crate::links::Inner;
use crate::session::Session;
use crate::states::{Linked, ids};
use crate::verify::{Difference, Pair, Report, group_differences};

/// Pause between two rounds.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

type Verdicts = BTreeMap<Uuid, Verdict>;

/// Drives the cutovers of a link whenever this broker is their driver. Runs until it is dropped.
pub(crate) async fn run(inner: &Arc<Inner>, definition: &Definition) {
    let mut driver = Driver { inner, definition, session: None, cutovers: BTreeMap::new() };
    let started = Instant::now();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let outcome = Box::pin(driver.round(started)).await;
        inner.problems.note(&definition.name, "cutover", outcome);
    }
}

struct Driver<'a> {
    inner: &'a Arc<Inner>,
    definition: &'a Definition,
    /// Open while there are cutovers.
    session: Option<Session>,
    cutovers: BTreeMap<Uuid, Cutover>,
}

impl Driver<'_> {
    async fn round(&mut self, started: Instant) -> Result<()> {
        let (states, link) = (&self.inner.states, &self.definition.name);
        let mut topics = match states.is_driver() {
            true => {
                states.find(|linked| linked.state.request.is_some() && linked.state.link == *link)
            }
            false => Vec::new(),
        };
        if self.continue_import(&topics).await? {
            return Ok(());
        }
        topics.retain(|linked| linked.state.phase == LinkPhase::CuttingOver);
        let current: BTreeSet<Uuid> = ids(&topics).into_iter().collect();
        self.cutovers.retain(|id, _| current.contains(id));
        if topics.is_empty() {
            self.session = None;
            return Ok(());
        }
        let verdicts = self.attempt(&topics, started).await.unwrap_or_else(|error| {
            let verdict = Verdict::Wait(format!("{error:#}"));
            current.iter().map(|id| (*id, verdict.clone())).collect()
        });
        let decided: Vec<Uuid> = verdicts.keys().copied().collect();
        states.update(&decided, |topic, state| machine::apply(state, &verdicts[&topic.id])).await?;
        for linked in &topics {
            let topic = linked.name();
            match verdicts.get(&linked.topic.id) {
                Some(Verdict::Open(_)) => tracing::info!(link, topic, "cut over a linked topic"),
                Some(Verdict::Refuse(reasons)) => {
                    tracing::warn!(link, topic, ?reasons, "a link has refused a cutover");
                }
                _ => continue,
            }
            self.cutovers.remove(&linked.topic.id);
        }
        Ok(())
    }

    /// Adds new topics to an import, and ends it once each topic is open or refused. Returns whether
    /// it has changed anything.
    async fn continue_import(&self, topics: &[Linked]) -> Result<bool> {
        let mut requests = topics.iter().filter_map(|linked| linked.state.request.clone());
        let Some(request) = requests.find(|request| request.is_import) else {
            return Ok(false);
        };
        let (inner, link) = (self.inner, &self.definition.name);
        let mut new = inner.states.written_by(link);
        new.retain(|linked| linked.state.request.is_none());
        if !new.is_empty() {
            let begin = |_: &_, state: &mut LinkState| machine::begin(state, &request);
            inner.states.update(&ids(&new), begin).await?;
            return Ok(true);
        }
        if topics.iter().any(|linked| linked.state.phase == LinkPhase::CuttingOver) {
            return Ok(false);
        }
        let ends =
            topics.iter().map(|linked| (linked.topic.id, linked.state.ends.clone())).collect();
        groups::rewind(inner, &ends).await?;
        inner.delete(link).await?;
        Ok(true)
    }

    async fn attempt(&mut self, topics: &[Linked], started: Instant) -> Result<Verdicts> {
        // After an error the next attempt connects again.
        let session = match self.session.take() {
            Some(session) => session,
            None => Session::open(self.inner, self.definition).await?,
        };
        let there = session.source_names(topics);
        let here: Vec<_> = topics.iter().map(Linked::name).collect();
        // The copy first, so that it is ahead only of a source that has lost records.
        let copies = Leaders::find(&session.own, &here).await?.bounds().await;
        let sources = Leaders::find(&session.source, &there).await?;
        let (ends, now) = (sources.ends().await, started.elapsed());
        let (mut verdicts, mut complete) = (Verdicts::new(), BTreeMap::new());
        for (at, linked) in topics.iter().enumerate() {
            let seen = Observation {
                is_in_source: sources.has(there[at]),
                source_ends: ends[at].as_deref(),
                copy: copies[at].as_ref(),
            };
            match self.cutovers.entry(linked.topic.id).or_default().step(&linked.state, seen, now) {
                Step::Pause => {}
                Step::Verify => complete.extend(seen.copy.map(|copy| (linked.topic.id, copy))),
                Step::Decided(verdict) => drop(verdicts.insert(linked.topic.id, verdict)),
            }
        }
        if !complete.is_empty() {
            verdicts.extend(Box::pin(session.finish(&complete)).await?);
        }
        self.session = Some(session);
        Ok(verdicts)
    }
}

impl Session {
    /// Makes the final sync of complete copies, which have these offsets, and verifies them.
    async fn finish(&self, complete: &BTreeMap<Uuid, &Bounds>) -> Result<Verdicts> {
        let current = || self.inner.states.find(|linked| complete.contains_key(&linked.topic.id));
        let names: BTreeSet<String> = current().iter().map(|it| it.name().to_owned()).collect();
        let catalog = self.catalog(|name| names.contains(name)).await?;
        // The log starts of the source before the sync, which brings those here at least as far.
        let before = current();
        let sources = self.bounds(&self.source, &self.source_names(&before), &before).await?;
        Box::pin(self.sync_topics(&catalog)).await?;
        let topics = current();
        let here: Vec<_> = topics.iter().map(Linked::name).collect();
        let mut copies = self.bounds(&self.own, &here, &topics).await?;
        let (mut full, mut sampled) = (Vec::new(), Vec::new());
        for linked in &topics {
            let id = &linked.topic.id;
            if let Some((source, copy)) = sources.get(id).cloned().zip(copies.remove(id)) {
                let is_full = linked.state.request.as_ref().is_some_and(|request| request.is_full);
                let pair = Pair { linked: linked.clone(), source, copy };
                if is_full { full.push(pair) } else { sampled.push(pair) }
            }
        }
        let mut report = Report::default();
        Box::pin(self.compare(&sampled, &catalog, false, &mut report)).await;
        Box::pin(self.compare(&full, &catalog, true, &mut report)).await;
        Box::pin(self.finish_schemas(&mut report)).await;
        // The groups last, so that their offsets are as new as can be.
        let groups = self.source_groups().await?;
        self.copy_group_configs(&groups, &topics).await?;
        report.differences.extend(self.group_config_differences(&groups, &topics).await?);
        let refused = self.copy_groups(&groups, &topics).await?;
        report.differences.extend(group_differences(&groups, &refused));
        self.check_rewinds(&groups, &topics, &mut report).await?;
        let pairs: Vec<Pair> = sampled.into_iter().chain(full).collect();
        report.differences.extend(Box::pin(self.unread_differences(&groups, &pairs)).await);
        if self.definition.groups.is_empty()
            || !unmatched(&self.definition.groups, &groups).is_empty()
        {
            report.differences.extend(Box::pin(self.forgotten_groups(&pairs)).await);
        }
        if !self.definition.has_registry() {
            report.differences.extend(Box::pin(self.forgotten_schemas(&pairs)).await);
        }
        self.conclude(&pairs, complete, &report).await
    }

    /// Repeats the check for schema ids, because the records that have them may have arrived while
    /// the cutover waited. The comparison of the records reports those that cannot be read.
    async fn forgotten_schemas(&self, pairs: &[Pair]) -> Vec<Difference> {
        let topics = pairs.iter().map(|Pair { linked, source, .. }| {
            (self.definition.source_name(linked.name()), Some(source.clone()))
        });
        let (topics, mut inventory) = (topics.collect(), Inventory::default());
        self.check_schema_ids(&topics, &mut inventory).await;
        inventory.without_schemas
    }

    /// Repeats the check for unselected groups. A group that had read everything when the cutover
    /// began may have fallen behind while the cutover waited for producers.
    async fn forgotten_groups(&self, pairs: &[Pair]) -> Vec<Difference> {
        let mut topics = SourceTopics::new();
        for Pair { linked, source, .. } in pairs {
            if linked.state.request.as_ref().is_some_and(|request| !request.is_import) {
                topics.insert(self.definition.source_name(linked.name()), Some(source.clone()));
            }
        }
        if topics.is_empty() {
            return Vec::new();
        }
        let groups = self.all_source_groups().await.unwrap_or_else(|error| {
            let link = &self.definition.name;
            tracing::warn!(link, "a cutover cannot check the groups of the source: {error:#}");
            Vec::new()
        });
        self.skipping_groups(&groups, &topics).await
    }

    async fn conclude(
        &self,
        pairs: &[Pair],
        complete: &BTreeMap<Uuid, &Bounds>,
        report: &Report,
    ) -> Result<Verdicts> {
        let names: Vec<_> =
            pairs.iter().map(|pair| self.definition.source_name(pair.linked.name())).collect();
        let latest = Leaders::find(&self.source, &names).await?.ends().await;
        let mut verdicts = Verdicts::new();
        for (Pair { linked, copy, .. }, latest) in pairs.iter().zip(latest) {
            let Some(request) = &linked.state.request else {
                continue;
            };
            let mut own: Vec<_> = report.differences.iter().collect();
            own.retain(|found| found.topic.as_ref().is_none_or(|name| name == linked.name()));
            // Only the offsets of the observation have been through the quiet period.
            let ends = if request.is_import { &copy.end } else { &complete[&linked.topic.id].end };
            let verdict = machine::conclude(request, &own, ends, latest.as_deref());
            if matches!(verdict, Verdict::Open(_)) {
                for accepted in own {
                    tracing::warn!(link = self.definition.name, %accepted, "a link has accepted a difference");
                }
            }
            verdicts.insert(linked.topic.id, verdict);
        }
        Ok(verdicts)
    }

    /// Leaves out the topics that have a partition without a leader.
    async fn bounds(
        &self,
        client: &Client,
        names: &[&str],
        topics: &[Linked],
    ) -> Result<BTreeMap<Uuid, Bounds>> {
        let bounds = Leaders::find(client, names).await?.bounds().await;
        Ok(ids(topics).into_iter().zip(bounds).filter_map(|(id, of)| Some((id, of?))).collect())
    }
}
