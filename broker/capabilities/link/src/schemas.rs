//! Copies the schema registry of the source, if the link names one.
//!
//! Records have the ids of their schemas, so ids are kept. Any record can have any id, so all subjects
//! are copied, except those of the topics that are written to here.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use strandline_metadata::{split_subject, topic_of_subject};
use strandline_registry::Caller;
use strandline_registry::client::Client;
use strandline_registry::copy::{
    self, Action, CONTEXT_PROPERTY, Dump, Finding, Source, Throttled, URL_PROPERTY,
};
use strandline_settings::SchemaValidation;
use strandline_settings::topic_settings::CONFLUENT_SCHEMA_CONTEXT;
use tokio::time::Instant;

use crate::configs::SourceConfigs;
use crate::definition::Definition;
use crate::links::Inner;
use crate::opening::OpenError;
use crate::session::Session;
use crate::verify::{Difference, DifferenceKind, Report};

/// The shortest pause between two reads of the source.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// The pause is this many times as long as the last read, to limit the load on a large registry.
const PAUSE_FACTOR: u32 = 5;

/// How long a verification waits for the schemas that the source had when it began.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The subject under which problems are reported.
const ABOUT: &str = "schemas";

impl Inner {
    /// Copies schemas while this broker is the controller. Runs until it is dropped.
    pub(crate) async fn follow_schemas(&self, link: &Definition) {
        let mut known = Dump::default();
        while link.has_registry() {
            let started = Instant::now();
            let mut pause = PAUSE_MIN;
            if self.options.metadata.is_controller() && !self.is_cut_over(link) {
                let copied = self.send_schemas(link, &mut known, Action::Import).await;
                if let Some(limit) =
                    copied.as_ref().err().and_then(|it| it.downcast_ref::<Throttled>())
                {
                    pause = pause.max(limit.pause);
                }
                self.problems.note(
                    &link.name,
                    ABOUT,
                    copied.and_then(|report| without_conflicts(&report)),
                );
            } else {
                known = Dump::default();
                self.problems.clear(&link.name, ABOUT);
            }
            tokio::time::sleep(pause.max(PAUSE_FACTOR * started.elapsed())).await;
        }
    }

    /// Checks that the source's schemas can be copied with their ids. Returns warnings.
    pub(crate) async fn check_schemas(&self, link: &Definition) -> Result<Vec<String>, OpenError> {
        if !link.has_registry() {
            return Ok(Vec::new());
        }
        let comparing = async {
            let all = self.read_all_schemas(link, &mut Dump::default()).await?;
            anyhow::Ok(all.send(&self.registry(), Action::Compare).await?)
        };
        let mut compared =
            comparing.await.map_err(|error| OpenError::Source(format!("{error:#}")))?;
        // A linked record with an id that is in use here would decode wrongly, whatever its subject.
        compared.conflicts.retain(|of| of.is_id_in_use || !self.is_local(link, &of.subject));
        without_conflicts(&compared).map_err(|error| {
            OpenError::Unknown(format!(
                "{error}. To copy the source's schemas into a context of their own, add \
                 --schema-context NAME"
            ))
        })?;
        Ok(compared.warnings.into_iter().map(|warning| warning.detail).collect())
    }

    fn is_cut_over(&self, link: &Definition) -> bool {
        self.states.written_by(&link.name).is_empty()
            && !self
                .states
                .find(|linked| linked.is_open() && link.selects_local(linked.name()))
                .is_empty()
    }

    async fn send_schemas(
        &self,
        link: &Definition,
        known: &mut Dump,
        action: Action,
    ) -> Result<copy::Report> {
        let dump = self.read_schemas(link, known).await?;
        Ok(dump.send(&self.registry(), action).await?)
    }

    /// Whether a subject is that of a topic which no link writes, so that it changes only here.
    fn is_local(&self, link: &Definition, subject: &str) -> bool {
        let Some((name, _)) = topic_of_subject(subject) else { return false };
        let topology = self.options.metadata.topology();
        let Some(topic) = topology.topic_by_name(self.tenant.name(), name) else { return false };
        let prefix = SchemaValidation::prefix_of_topic(&topic.configs);
        let is_in_its_context = subject.strip_suffix(split_subject(subject).1) == Some(&prefix);
        match self.states.of(topic) {
            Some(linked) => linked.is_open() && (is_in_its_context || link.selects_local(name)),
            None => is_in_its_context,
        }
    }

    /// The schemas to copy. `known` has what was read before.
    async fn read_schemas(&self, link: &Definition, known: &mut Dump) -> Result<Dump> {
        let mut dump = self.read_all_schemas(link, known).await?;
        dump.retain(|subject| !self.is_local(link, subject));
        Ok(dump)
    }

    /// The source's schemas under their names here.
    async fn read_all_schemas(&self, link: &Definition, known: &mut Dump) -> Result<Dump> {
        if let Some(reason) = self.suspension() {
            anyhow::bail!(reason);
        }
        let source = Source::open(&link.client, self.confinement.as_ref()).await?;
        *known = Box::pin(source.read(known)).await?;
        let context = link.client.get(CONTEXT_PROPERTY).unwrap_or_default();
        // The link's patterns can also match the beginning of a subject that belongs to no topic.
        let dump = known.renamed(context, |topic, part| {
            let is_topic = |name: &String| {
                matches!(part, "key" | "value") || self.states.named(name).is_some()
            };
            link.local_name(topic).filter(is_topic)
        });
        let encrypted = dump.encrypted_subjects().into_iter().collect();
        self.encrypted_subjects.lock().insert(link.name.clone(), encrypted);
        Ok(dump)
    }

    /// The subjects whose encryption keys stay in the source. Reading it again would lengthen a
    /// cutover, so this uses the last read, and the schemas that the controller has copied since.
    pub(crate) async fn encrypted_subjects(&self, link: &Definition) -> Result<BTreeSet<String>> {
        let last_read = || self.encrypted_subjects.lock().get(&link.name).cloned();
        if last_read().is_none() && self.states.written_by(&link.name).is_empty() {
            self.read_all_schemas(link, &mut Dump::default()).await?;
        }
        let mut subjects = self.registry().encrypted_subjects().await?;
        subjects.extend(last_read().unwrap_or_default());
        Ok(subjects)
    }

    pub(crate) fn registry(&self) -> Client {
        Client::within(self.options.registry.clone(), Caller::broker(self.tenant.clone()))
    }
}

impl Session {
    /// The last copy before a cutover. Reports what it could not copy.
    pub(crate) async fn finish_schemas(&self, report: &mut Report) {
        if self.definition.has_registry() {
            let known = &mut Dump::default();
            let copied = self.inner.send_schemas(&self.definition, known, Action::Import).await;
            report.differences.extend(differences(copied.map(|report| report.conflicts)));
        }
    }

    /// Reports the schemas of the source that are missing or different here.
    pub(crate) async fn verify_schemas(&self, report: &mut Report) {
        let (inner, link) = (&self.inner, &self.definition);
        if !link.has_registry() {
            let validates = |name: &str| {
                let topic = inner.states.named(name);
                topic.is_some_and(|linked| {
                    inner.options.settings.topic(&linked.topic.configs).schemas.is_on()
                })
            };
            let topics = inner.states.written_by(&link.name);
            report
                .warnings
                .extend(topics.iter().find(|linked| validates(linked.name())).map(|linked| {
                format!(
                    "{} validates schemas, but the link {} copies none; give it --schema-registry",
                    linked.name(),
                    link.name
                )
            }));
            return;
        }
        if inner.is_cut_over(link) {
            report.warnings.push(format!(
                "the link {} has no topic left to copy, so it neither copies nor compares schemas",
                link.name
            ));
            return;
        }
        let comparing = async {
            let dump = inner.read_schemas(link, &mut Dump::default()).await?;
            let deadline = Instant::now() + CATCH_UP_TIMEOUT;
            loop {
                let found = dump.send(&inner.registry(), Action::Compare).await?;
                if found.changes.is_empty() || Instant::now() >= deadline {
                    report
                        .warnings
                        .extend(found.warnings.into_iter().map(|warning| warning.detail));
                    let missing = found.changes.into_iter().map(|change| Finding {
                        detail: format!("{} is missing or different here", change.detail),
                        ..change
                    });
                    return Ok(found.conflicts.into_iter().chain(missing).collect());
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let findings = comparing.await;
        report.differences.extend(differences(findings));
    }
}

impl Definition {
    /// Makes a copy look for its schemas in the context that they are copied into.
    pub(crate) fn name_context(&self, configs: &mut SourceConfigs) {
        let name = CONFLUENT_SCHEMA_CONTEXT.name;
        let is_default = configs
            .followed
            .get(name)
            .is_none_or(|own| SchemaValidation::subject_prefix(own).is_empty());
        if let Some(context) = self.client.get(CONTEXT_PROPERTY).filter(|_| is_default) {
            configs.overrides.remove(name);
            configs.followed.insert(name.to_owned(), context.to_owned());
        }
    }

    pub(crate) fn has_registry(&self) -> bool {
        self.client.get(URL_PROPERTY).is_some_and(|url| !url.is_empty())
    }
}

fn without_conflicts(report: &copy::Report) -> Result<()> {
    match &report.conflicts[..] {
        [] => Ok(()),
        [only] => anyhow::bail!("cannot copy {}", only.detail),
        [first, more @ ..] => {
            anyhow::bail!("cannot copy {} (and {} more)", first.detail, more.len())
        }
    }
}

/// A registry that cannot be read is a difference too, so that a cutover can accept it.
fn differences(findings: Result<Vec<Finding>>) -> Vec<Difference> {
    let difference = |name, detail| Difference {
        kind: DifferenceKind::Schemas,
        topic: None,
        partition: None,
        name,
        detail,
    };
    match findings {
        Ok(findings) => findings
            .into_iter()
            .map(|found| difference(Some(found.subject), found.detail))
            .collect(),
        Err(error) => vec![difference(None, format!("{error:#}"))],
    }
}
