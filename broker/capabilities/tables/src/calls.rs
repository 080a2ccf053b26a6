//! Answers the calls of the writer.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use serde_json::{Value, json};
use strandline_admin_api::{Code, Result};

use strandline_settings::own_settings::{
    TABLE_CATALOG_CREDENTIAL, TABLE_CATALOG_OAUTH_SCOPE, TABLE_CATALOG_OAUTH_URL,
    TABLE_CATALOG_SIGV4_REGION, TABLE_CATALOG_SIGV4_SERVICE, TABLE_CATALOG_TOKEN,
    TABLE_CATALOG_WAREHOUSE, TABLE_WRITER_RATE, TABLE_WRITER_THREADS, TIER_TRASH_RETENTION,
};
use strandline_table_protocol::{
    Answer, Assignment, Call, ExternalCatalog, Frame, PROTOCOL, Setup, Source, Start, Stored, Time,
};
use tokio::io::BufReader;
use tokio::net::UnixStream;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;

use crate::Tables;

type Assignments = Arc<Mutex<watch::Receiver<Vec<Assignment>>>>;

impl Tables {
    /// Serves a writer until its socket fails.
    pub(crate) async fn serve(
        self,
        socket: UnixStream,
        mut assignments: watch::Receiver<Vec<Assignment>>,
    ) -> io::Result<()> {
        assignments.mark_changed();
        let (incoming, outgoing) = socket.into_split();
        let (mut incoming, outgoing) = (BufReader::new(incoming), Arc::new(Mutex::new(outgoing)));
        let (assignments, mut calls) = (Arc::new(Mutex::new(assignments)), JoinSet::new());
        loop {
            let Frame { id, head, body } = Frame::<Call>::read(&mut incoming).await?;
            while calls.try_join_next().is_some() {}
            let (tables, assignments, outgoing) =
                (self.clone(), Arc::clone(&assignments), Arc::clone(&outgoing));
            calls.spawn(async move {
                let (head, body): (Answer, _) =
                    match tables.answer(head, body, &assignments).boxed().await {
                        Ok((value, body)) => (Ok(value), body),
                        Err(problem) => (Err(problem.detail), Bytes::new()),
                    };
                Frame { id, head, body }.write(&mut *outgoing.lock().await).await
            });
        }
    }

    async fn answer(
        &self,
        call: Call,
        body: Bytes,
        assignments: &Assignments,
    ) -> Result<(Value, Bytes)> {
        let value = match call {
            Call::Setup => json!(self.setup()),
            Call::Assignments => {
                let mut assignments = assignments.lock().await;
                assignments.changed().await.map_err(|error| Code::Unavailable.because(error))?;
                json!(*assignments.borrow_and_update())
            }
            Call::Kafka { tenant, broker } => {
                let response = (self.parts.forwarders)(&tenant).forward(broker, body).await;
                return Ok((
                    Value::Null,
                    response.map_err(|error| Code::Unavailable.because(error))?,
                ));
            }
            Call::Time => json!(Time {
                now_ms: self.parts.metadata.cluster_now_ms(),
                deletion_ms: self
                    .parts
                    .metadata
                    .deletion_time_ms()
                    .filter(|_| self.parts.tier.may_delete()),
            }),
            Call::Schema { topic_id, selector } => json!(self.schema(&topic_id, &selector).await?),

            Call::Load(assignment) => json!(self.load(&assignment).await?),
            Call::NamedCommits(assignment) => {
                let topic_id = self.assigned(&self.parts.metadata.topology(), &assignment)?.id;
                let commits = self.parts.states.commits(topic_id).await;
                json!(
                    commits
                        .inspect_err(|error| tracing::debug!(
                            "no files of a table are deleted now: {error}"
                        ))
                        .ok()
                )
            }
            Call::Report(assignment, report) => json!(self.report(&assignment, &report).await?),
        };
        Ok((value, Bytes::new()))
    }

    fn setup(&self) -> Setup {
        let settings = &self.parts.settings;
        let catalog = self.external_catalog().map(|url| ExternalCatalog {
            url,
            warehouse: settings.get(&TABLE_CATALOG_WAREHOUSE),
            token: settings.get(&TABLE_CATALOG_TOKEN).map(|of| of.reveal().to_owned()),
            credential: settings.get(&TABLE_CATALOG_CREDENTIAL).map(|of| of.reveal().to_owned()),
            oauth_url: settings.get(&TABLE_CATALOG_OAUTH_URL),
            oauth_scope: settings.get(&TABLE_CATALOG_OAUTH_SCOPE),
            sigv4: settings
                .get(&TABLE_CATALOG_SIGV4_REGION)
                .map(|region| (region, settings.get(&TABLE_CATALOG_SIGV4_SERVICE))),
        });
        Setup {
            protocol: PROTOCOL,
            threads: settings.get(&TABLE_WRITER_THREADS),
            bytes_per_second: settings.get(&TABLE_WRITER_RATE),
            catalog,
            trash_retention: settings.get(&TIER_TRASH_RETENTION),
            scratch: settings.data_dir(),
        }
    }

    async fn load(&self, assignment: &Assignment) -> Result<Stored> {
        self.confirm().await?;
        let topology = self.parts.metadata.topology();
        let topic = self.assigned(&topology, assignment)?;
        let tables = self.parts.metadata.tables();
        let table = topic.table.clone().unwrap_or_default();
        let progress = &table.progress;
        let deleted = tables.deleted_topics();
        let last_name = |topic_id: &str| {
            let former = deleted.get(&topic_id.parse().ok()?)?.former.as_ref()?;
            Some(former.table.as_ref()?.progress.catalog_name.to_string())
                .filter(|name| !name.is_empty())
        };
        let source = table.source_topic().map(|topic_id| Source {
            name: last_name(topic_id).unwrap_or_else(|| assignment.name.clone()),
            topic_id: topic_id.to_owned(),
            ends: progress.restored_ends.clone(),
        });
        let is_current = progress.store_id == topology.tier_store_id && source.is_none();
        let start = match (is_current, table.exists()) {
            (true, true) => Start::At(progress.rows.metadata.to_string()),
            (true, false) => Start::Create,
            (false, has_existed) => Start::Search { has_existed },
        };
        let (catalog, catalog_name) =
            (progress.catalog.to_string(), progress.catalog_name.to_string());
        let location = progress.location.to_string();
        Ok(Stored {
            commit: progress.commit,
            ends: progress.ends.clone(),
            metadata: progress.rows.metadata.to_string(),
            start,
            location,
            catalog,
            catalog_name,
            rebuild_may_differ: topic.table_rebuild_risk(tables, true).is_some(),
            has_keys_at_risk: progress.rebuild_may_differ,
            lacks_schemas: topic.table_lacks_schemas(tables),
            source,
        })
    }
}
