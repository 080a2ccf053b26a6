//! The requests with which operators verify, cut over, import and promote topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_admin_api::types::TopicState;
use strandline_metadata::{CutoverRequest, LinkNoteKind, LinkPhase, Topic};
use strandline_settings::NamePattern;
use tokio::time::Instant;

use crate::cutover::machine;
use crate::definition::Definition;
use crate::links::{Links, unknown};
use crate::opening::OpenError;
use crate::session::Session;
use crate::states::{Linked, ids};
use crate::topics::Catalog;
use crate::verify::{Difference, DifferenceKind, Report};
use crate::{ends, groups};

/// How long a request waits for the source of a link that writes none of the selected topics.
const UNRELATED_TIMEOUT: Duration = Duration::from_secs(5);

/// How long [`Links::open`] waits for a verdict.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(20);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Differences about groups without offsets that a cutover lists for one link.
const SKIPPING_MAX: usize = 20;

/// Topics, and how they are verified.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// Names here, or patterns.
    pub topics: Vec<String>,
    /// Whether all records are compared, instead of samples.
    pub full: bool,
    /// The kinds of differences that do not stop a cutover.
    pub accept: Vec<DifferenceKind>,
}

/// A one-time copy of topics.
#[derive(Debug, Clone, Default)]
pub struct ImportRequest {
    /// The settings of its link by name.
    pub settings: BTreeMap<String, String>,
    /// As in [`Selection`].
    pub full: bool,
    /// As in [`Selection`].
    pub accept: Vec<DifferenceKind>,
}

/// The answer to a request for a cutover or an import.
#[derive(Debug, Clone, Default)]
pub struct Started {
    /// The selected topics, including those that are open already. Empty if nothing was started.
    pub topics: Vec<String>,
    /// The differences because of which nothing was started.
    pub refused: Vec<Difference>,
    /// Accepted differences, the inventory, and what else an operator should know.
    pub warnings: Vec<String>,
}

/// The links and the states of their topics. Producing it needs no source.
#[derive(Debug, Clone, Default)]
pub struct Progress {
    /// The names of all links.
    pub links: Vec<String>,
    /// All topics that are or were linked.
    pub topics: Vec<TopicState>,
}

struct Patterns(Vec<NamePattern>);

impl Patterns {
    fn new(texts: &[String]) -> Result<Self, OpenError> {
        let patterns: Result<_, _> = texts.iter().map(|text| NamePattern::new(text)).collect();
        patterns.map(Self).map_err(|error| OpenError::Unknown(format!("invalid pattern: {error}")))
    }

    fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| pattern.matches(name))
    }

    /// Fails if a pattern matches neither a topic nor one that is reported as missing.
    fn check(&self, topics: &[Linked], report: &Report) -> Result<(), OpenError> {
        let missing = report.differences.iter().filter_map(|found| found.topic.as_deref());
        let names: Vec<&str> = topics.iter().map(Linked::name).chain(missing).collect();
        match self.0.iter().find(|pattern| !names.iter().any(|name| pattern.matches(name))) {
            None => Ok(()),
            Some(pattern) => Err(OpenError::Unknown(format!(
                "no linked topic matches `{}`; list linked topics with `strandline link status`",
                pattern.as_str()
            ))),
        }
    }
}

fn request(is_import: bool, is_full: bool, accept: &[DifferenceKind]) -> CutoverRequest {
    let accepted = accept.iter().map(|kind| kind.word().to_owned()).collect();
    CutoverRequest { is_import, is_full, accepted }
}

/// Sorts what was found before a cutover by whether the request accepts it.
fn judge(report: Report, request: &CutoverRequest) -> Started {
    let is_accepted = |found: &Difference| found.kind.is_among(&request.accepted);
    let (accepted, refused): (Vec<_>, Vec<_>) =
        report.differences.into_iter().partition(is_accepted);
    let mut warnings = report.warnings;
    warnings.extend(accepted.iter().map(|found| format!("accepted: {found}")));
    warnings.extend(report.inventory.iter().map(ToString::to_string));
    warnings.sort_unstable();
    warnings.dedup();
    Started { topics: Vec::new(), refused, warnings }
}

impl Session {
    /// Reports the topics of the catalog that a cutover would leave out, and verifies those that are
    /// open already, because it will not look at them again.
    async fn check_start(
        &self,
        catalog: &Catalog,
        is_full: bool,
        report: &mut Report,
    ) -> Result<(), OpenError> {
        let mut open = BTreeSet::new();
        for (local, source) in catalog {
            if let Some(reason) = self.obstacle(local, source) {
                report.differences.push(Difference::new(DifferenceKind::Topics, local, reason));
            } else if let Some(linked) = self.inner.states.named(local) {
                report.warnings.extend(linked.notes(|kind| kind == LinkNoteKind::Skipped));
                open.extend(linked.is_open().then_some(local.as_str()));
            }
        }
        if !open.is_empty() {
            Box::pin(self.verify(|name| open.contains(name), is_full, report)).await?;
        }
        Ok(())
    }

    /// Reports what a cutover of topics that the link writes would leave behind.
    async fn check_leaving(&self, topics: &[Linked], report: &mut Report) -> Result<(), OpenError> {
        if topics.is_empty() {
            return Ok(());
        }
        let groups = self.source_groups().await?;
        self.check_rewinds(&groups, topics, report).await?;
        // During an upgrade, the cutover may be driven by a broker that does not copy these.
        self.copy_group_configs(&groups, topics).await?;
        let inventory = self.inventory(&self.source_names(topics)).await;
        inventory.add_to(report);
        report.differences.extend(inventory.without_schemas);
        // An operator who has selected some groups has decided about the others, unless a name
        // is misspelt.
        if self.definition.groups.is_empty() || inventory.has_unmatched_groups {
            report.differences.extend(inventory.skipping.into_iter().take(SKIPPING_MAX));
        }
        Ok(())
    }
}

impl Links {
    /// Compares the selected topics with their sources.
    ///
    /// # Errors
    /// If a source is unavailable, or a pattern matches nothing.
    pub async fn verify(&self, selection: &Selection) -> Result<Report, OpenError> {
        let (patterns, mut report) = (Patterns::new(&selection.topics)?, Report::default());
        let topics = self.inner.states.find(|linked| patterns.matches(linked.name()));
        let sessions = self.sessions(&topics, &mut report).await?;
        for session in &sessions {
            let is_wanted = |name: &str| patterns.matches(name) && self.is_of(name, session);
            let compared = Box::pin(session.verify(is_wanted, selection.full, &mut report)).await?;
            session.inventory(&session.source_names(&compared)).await.add_to(&mut report);
            Box::pin(session.verify_schemas(&mut report)).await;
        }
        patterns.check(&topics, &report)?;
        if report.topics == 0 && report.differences.is_empty() {
            let text = "nothing was compared, because no link selects these topics any more";
            return Err(OpenError::Unknown(text.to_owned()));
        }
        if report.topics < topics.len() {
            let left_out = topics.len() - report.topics;
            report
                .warnings
                .push(format!("{left_out} of the topics have no source to compare with"));
        }
        report.truncate();
        Ok(report)
    }

    /// Starts the cutover of the selected topics, or of none if any of them was never copied, if a
    /// group would skip records, or if schemas would be left behind.
    ///
    /// # Errors
    /// If a source is unavailable, a pattern matches nothing, or the metadata refuses the change.
    pub async fn cut_over(&self, selection: &Selection) -> Result<Started, OpenError> {
        let (patterns, mut report) = (Patterns::new(&selection.topics)?, Report::default());
        let selected = || self.inner.states.find(|linked| patterns.matches(linked.name()));
        let mut written = selected();
        written.retain(|linked| !linked.is_open());
        for session in self.sessions(&written, &mut report).await? {
            // Topics that the link writes are verified later, when their copies are complete.
            let is_written = |name: &str| {
                let linked = self.inner.states.named(name).filter(|linked| !linked.is_open());
                linked.is_some_and(|linked| linked.state.link == session.definition.name)
            };
            let is_wanted = |name: &str| patterns.matches(name) && self.is_of(name, &session);
            let catalog = session.catalog(|name| is_wanted(name) && !is_written(name)).await?;
            Box::pin(session.sync_topics(&catalog)).await?;
            session.check_start(&catalog, selection.full, &mut report).await?;
            let own: Vec<_> = selected().into_iter().filter(|it| is_written(it.name())).collect();
            Box::pin(session.check_leaving(&own, &mut report)).await?;
        }
        let topics = selected();
        patterns.check(&topics, &report)?;
        for linked in &topics {
            report.warnings.extend(linked.notes(|kind| kind == LinkNoteKind::Skipped));
        }
        let request = request(false, selection.full, &selection.accept);
        let started = judge(report, &request);
        self.begin(&topics, &request, started).await
    }

    /// Starts an import through a link that is deleted when it ends. Starting it again resumes it.
    ///
    /// # Errors
    /// If the source is unavailable or has no matching topic, or the metadata refuses the change.
    pub async fn import(&self, name: &str, import: &ImportRequest) -> Result<Started, OpenError> {
        let (definition, mut report) =
            (Definition::read(name, &import.settings), Report::default());
        self.check(&definition)?;
        self.check_free_for_import(&definition)?;
        let session = Session::open(&self.inner, &definition).await?;
        if !import.accept.contains(&DifferenceKind::Schemas) {
            report.warnings = Box::pin(self.inner.check_schemas(&definition)).await?;
        }
        let catalog = session.catalog(|_| true).await?;
        session.check_start(&catalog, import.full, &mut report).await?;
        let linkable = session.linkable(&catalog);
        let inventory = session.inventory(&linkable).await;
        inventory.add_to(&mut report);
        report.differences.extend(inventory.without_schemas);
        if inventory.has_unmatched_groups {
            report.differences.extend(inventory.skipping.into_iter().take(SKIPPING_MAX));
        }
        let request = request(true, import.full, &import.accept);
        let started = judge(report, &request);
        if !started.refused.is_empty() {
            return Ok(started);
        }
        if linkable.is_empty() {
            return Err(OpenError::Unknown("no topic of the source matches".to_owned()));
        }
        self.store(&definition).await?;
        let synced = Box::pin(session.sync_topics(&catalog)).await;
        let topics = self.inner.states.find(|linked| match linked.is_open() {
            true => catalog.contains_key(linked.name()),
            false => linked.state.link == name,
        });
        if synced.is_err() || topics.iter().all(Linked::is_open) {
            self.inner.delete(name).await?;
        }
        synced?;
        self.begin(&topics, &request, started).await
    }

    /// An import makes all topics of its link writable, so it must not take over another link.
    fn check_free_for_import(&self, definition: &Definition) -> Result<(), OpenError> {
        let name = &definition.name;
        let is_imported =
            |linked: &Linked| linked.state.request.as_ref().is_some_and(|it| it.is_import);
        if self.inner.definitions().get(name).is_none_or(|former| former == definition)
            || self.inner.states.written_by(name).iter().all(is_imported)
        {
            return Ok(());
        }
        Err(OpenError::Unknown(format!(
            "the link {name} already copies other topics; choose another name for the import"
        )))
    }

    async fn begin(
        &self,
        topics: &[Linked],
        request: &CutoverRequest,
        started: Started,
    ) -> Result<Started, OpenError> {
        if !started.refused.is_empty() {
            return Ok(started);
        }
        self.inner.states.update(&ids(topics), |_, state| machine::begin(state, request)).await?;
        self.inner.attend_cutovers().await?;
        let topics = topics.iter().map(|linked| linked.name().to_owned()).collect();
        Ok(Started { topics, ..started })
    }

    /// Sessions of all links: any of them may select a topic that it has never copied. Only the
    /// sources of `topics` have to be available.
    async fn sessions(
        &self,
        topics: &[Linked],
        report: &mut Report,
    ) -> Result<Vec<Session>, OpenError> {
        let (definitions, mut sessions) = (self.inner.definitions(), Vec::new());
        let mut written = topics.iter().filter(|linked| !linked.is_open());
        if let Some(orphan) = written.find(|linked| !definitions.contains_key(&linked.state.link)) {
            return Err(OpenError::Unknown(format!(
                "{}: {}; create it again, or use `strandline link promote`",
                orphan.name(),
                unknown(&orphan.state.link)
            )));
        }
        for (name, definition) in &definitions {
            let opening = Session::open(&self.inner, definition);
            if topics.iter().any(|linked| linked.state.link == *name) {
                sessions.push(opening.await?);
            } else if let Ok(Ok(session)) = tokio::time::timeout(UNRELATED_TIMEOUT, opening).await {
                sessions.push(session);
            } else {
                report.warnings.push(format!(
                    "the source of the link {name} was not checked, because it is unavailable"
                ));
            }
        }
        Ok(sessions)
    }

    /// False if the topic belongs to another link, even though this one selects its name too.
    fn is_of(&self, name: &str, session: &Session) -> bool {
        self.inner.states.named(name).is_none_or(|linked| {
            let link = &linked.state.link;
            *link == session.definition.name || (linked.is_open() && !self.inner.has_link(link))
        })
    }

    /// Ends the cutovers of the selected topics, which stay linked. Returns their names.
    ///
    /// # Errors
    /// If the metadata refuses the change.
    pub async fn cancel(&self, selection: &Selection) -> Result<Vec<String>, OpenError> {
        let patterns = Patterns::new(&selection.topics)?;
        let is_cutting = |linked: &Linked| linked.state.phase == LinkPhase::CuttingOver;
        let topics = self.inner.states.find(|it| is_cutting(it) && patterns.matches(it.name()));
        self.inner.states.update(&ids(&topics), |_, state| machine::cancel(state)).await?;
        Ok(topics.iter().map(|linked| linked.name().to_owned()).collect())
    }

    /// The links and the states of their topics.
    #[must_use]
    pub fn progress(&self) -> Progress {
        // The links first: once an import's link is gone, the states of its topics are final.
        let links = self.inner.definitions().into_keys().collect();
        Progress {
            links,
            topics: self.inner.states.find(|_| true).iter().map(Linked::shown).collect(),
        }
    }

    /// Makes one attempt to cut over a topic, or makes it writable immediately if `is_forced`.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn open(&self, name: &str, is_forced: bool) -> Result<(), OpenError> {
        let states = &self.inner.states;
        let current = || {
            let missing = || OpenError::Unknown(format!("no link writes to topic {name}"));
            states.named(name).ok_or_else(missing)
        };
        let before = current()?;
        if before.is_open() {
            return Ok(());
        }
        if is_forced {
            return self.promote(&before.topic).await;
        }
        let selection = Selection { topics: vec![name.to_owned()], ..Selection::default() };
        let is_own = before.state.phase == LinkPhase::Copying;
        if is_own && let Some(found) = Box::pin(self.cut_over(&selection)).await?.refused.first() {
            return Err(OpenError::Behind(found.to_string()));
        }
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        let is_undecided = |linked: &Linked| {
            linked.state.phase == LinkPhase::CuttingOver && !linked.has_note(LinkNoteKind::Waiting)
        };
        while is_undecided(&current()?) && Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let mut reasons = current()?.shown().reasons;
        if is_own {
            self.cancel(&selection).await?;
        }
        if reasons.is_empty() {
            reasons.push(format!("{name} takes long to verify: use `strandline link cutover`"));
        }
        if current()?.is_open() { Ok(()) } else { Err(OpenError::Behind(reasons.join("; "))) }
    }

    async fn promote(&self, topic: &Topic) -> Result<(), OpenError> {
        let inner = &self.inner;
        let ends = ends::of_copies(&inner.options, &[topic]).await.pop().flatten();
        let ends = ends.unwrap_or_default();
        inner.states.update(&[topic.id], |_, state| machine::open(state, &ends)).await?;
        let rewound = groups::rewind(inner, &BTreeMap::from([(topic.id, ends)])).await;
        rewound.map_err(|error| {
            OpenError::Unknown(format!(
                "{} is writable, but offsets of groups may be beyond its end: {error:#}",
                topic.name
            ))
        })
    }
}
