//! `strandline schema import`.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use strandline_admin::offsets::range;
use strandline_admin::reading::{BATCH_BYTES_MAX, Reading};
use strandline_client::{ClientProperties, Isolation};
use strandline_registry::client::Client;
use strandline_registry::copy::{
    Action, Dump, KEYS_ADVICE, Report, Source, TopicDump, URL_PROPERTY,
};

use crate::arguments::{Bootstrap, CommandConfig, DataFormat, SchemaImport};
use crate::command_config::read_properties;
use crate::output::note;
use crate::slow_read;

const FETCH_WAIT: Duration = Duration::from_millis(500);
const FETCH_BYTES_MAX: i32 = 4 << 20;

pub(super) async fn run(
    client: &Client,
    import: SchemaImport,
    own: &CommandConfig,
    format: DataFormat,
) -> Result<()> {
    let dump = match &import.from_topic {
        Some(topic) => read_topic(topic, &import, own).await?,
        None => read_registry(&import).await?,
    };
    let dump = dump.renamed(import.context.as_deref().unwrap_or_default(), |_, _| None);
    let (subjects, versions) = dump.size();
    ensure!(versions > 0, "the source has no schemas, or its user may read none");
    let planned = dump.send(client, Action::Compare).await?;
    refuse_conflicts(&planned, "nothing was imported. To keep both, add --context NAME")?;
    let mut report = planned;
    if !import.dry_run {
        let incomplete = "the import is incomplete; run it again";
        report = dump.send(client, Action::Import).await.context(incomplete)?;
        refuse_conflicts(&report, incomplete)?;
        let left = dump.send(client, Action::Compare).await.context(incomplete)?;
        ensure!(left.changes.is_empty() && left.conflicts.is_empty(), incomplete);
        report.warnings.extend(left.warnings);
    }
    let warnings: BTreeSet<_> = report.warnings.iter().map(|warning| &warning.detail).collect();
    warnings.iter().for_each(|warning| note(format!("warning: {warning}")));
    if let Some(context) = &import.context {
        note(format!(
            "Set confluent.schema.validation.context.name={context} on each topic whose records have these schemas."
        ));
    }
    let (verb, changes) = (if import.dry_run { "would copy" } else { "copied" }, &report.changes);
    let mut lines: Vec<String> =
        changes.iter().map(|change| format!("{verb} {}", change.detail)).collect();
    lines.push(match import.dry_run {
        true => "nothing was changed, because of --dry-run".to_owned(),
        false => format!(
            "verified: all {versions} versions of {subjects} subjects are here with their ids"
        ),
    });
    let encrypted = Vec::from_iter(dump.encrypted_subjects());
    if !encrypted.is_empty() {
        let names = encrypted.join(", ");
        note(format!("warning: the keys of encrypted subjects are not copied: {KEYS_ADVICE}"));
        lines.push(format!("left behind: the encryption keys of the subjects {names}"));
    }
    let json = json!({
        "subjects": subjects,
        "versions": versions,
        "changes": changes,
        "keys_left_behind": encrypted,
        "dry_run": import.dry_run,
    });
    super::show(format, &json, &lines.join("\n"))
}

fn refuse_conflicts(report: &Report, advice: &str) -> Result<()> {
    report.conflicts.iter().for_each(|conflict| note(&conflict.detail));
    ensure!(
        report.conflicts.is_empty(),
        "conflicts with the schemas here: {}; {advice}",
        report.conflicts.len()
    );
    Ok(())
}

async fn read_registry(import: &SchemaImport) -> Result<Dump> {
    let mut properties =
        import.source_config.as_deref().map(read_properties).transpose()?.unwrap_or_default();
    properties.extend(import.from.clone().map(|url| (URL_PROPERTY.to_owned(), url)));
    let source = Source::open(&ClientProperties::from_iter(properties), None).await?;
    let explain = || note("the source limits its rate of requests, so the import takes longer");
    source.notifying(explain).read(&Dump::default()).await
}

async fn read_topic(topic: &str, import: &SchemaImport, own: &CommandConfig) -> Result<Dump> {
    // The login for this cluster must not go to another one.
    let config = match (&import.bootstrap, &import.source_config) {
        (None, None) => own.clone(),
        (_, path) => CommandConfig { command_config: path.clone(), ..CommandConfig::default() },
    };
    let client = Bootstrap { bootstrap: import.bootstrap.clone(), config }.connect().await?;
    if client.partitions(topic).await.with_context(|| format!("cannot read `{topic}`"))?.len() != 1
    {
        bail!("`{topic}` is not the topic of a registry, which has one partition");
    }
    let (mut offsets, mut dump) = (range(&client, topic, 0).await?, TopicDump::default());
    let (isolation, bytes_max, wait) = (Isolation::ReadUncommitted, FETCH_BYTES_MAX, FETCH_WAIT);
    let reading = Reading { client: &client, topic, partition: 0, isolation, bytes_max, wait };
    while !offsets.is_empty() {
        let fetched = slow_read::fetch(&reading, offsets.start).await?;
        for batch in fetched.records.batches() {
            let batch = batch?;
            batch.verify_crc()?;
            if !batch.header().attributes.is_control() {
                for record in &batch.records(BATCH_BYTES_MAX)? {
                    let record = record?;
                    let added = offsets.contains(&record.offset).then(|| {
                        dump.add(record.offset, record.key.unwrap_or_default(), record.value)
                    });
                    added.transpose().with_context(|| {
                        format!(
                            "offset {} of `{topic}` is not a record of a registry",
                            record.offset
                        )
                    })?;
                }
            }
            offsets.start = offsets.start.max(batch.header().end_offset());
        }
    }
    let (dump, warnings) = dump.finish();
    warnings.iter().for_each(|warning| note(format!("warning: {warning}")));
    Ok(dump)
}
