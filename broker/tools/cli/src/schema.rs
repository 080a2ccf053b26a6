//! `strandline schema`: the subjects of the built-in registry.

mod cells;
mod import;
mod records;

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use strandline_registry::Document;
use strandline_registry::client::Client;
use strandline_schema::{Format, readable};

pub(super) use self::records::{Encoders, check_same_context, open_decoder};
use super::admin::AdminPort;
use super::arguments::{DataFormat, Schema, SchemaCommand, SchemaFile};
use super::output::{self, line, note, table, would};
use super::text_file;

pub(super) async fn run(mut arguments: Schema) -> Result<()> {
    // The registry has its own way into a tenant, which also allows changes.
    let tenant = arguments.target.bootstrap.config.tenant.take();
    if matches!(&arguments.command, SchemaCommand::Import(import) if import.from_topic.is_some()) {
        // There, -b names the source.
        arguments.target.bootstrap.bootstrap = None;
    }
    let admin = AdminPort::of(&arguments.target).await?;
    let (client, format) = (&Client::new(&admin, tenant.as_deref()), arguments.output.output);
    match arguments.command {
        SchemaCommand::List { subject, deleted } => {
            list(client, subject.as_deref(), deleted, format).await
        }
        SchemaCommand::Get { subject, number, id } => {
            let subject = subject.unwrap_or_default();
            let document = match id {
                Some(id) => client.schema(&id, &subject).await?,
                None => client.version(&subject, &number, number != "latest").await?,
            };
            show(
                format,
                &json!(document),
                readable(document.format()?, &document.schema).trim_end(),
            )
        }
        SchemaCommand::Register { schema, normalize } => {
            register(client, &schema, normalize, format).await
        }
        SchemaCommand::Check(schema) => check(client, &schema, format).await,
        SchemaCommand::Diff { subject, old, new, file } => {
            diff(client, &subject, (old, new), file.as_deref(), format).await
        }
        SchemaCommand::Compatibility { subject, set, dry_run } => {
            let subject = subject.unwrap_or_default();
            if let Some(level) = set {
                if dry_run {
                    client.dry_run().set_level(&subject, level).await?;
                    let former = client.level(&subject).await?.name();
                    return would(format, format!("replace {former} with {}", level.name()));
                }
                client.set_level(&subject, level).await?;
            }
            let level = client.level(&subject).await?.name();
            show(format, &json!({ "compatibility": level }), level)
        }
        SchemaCommand::Delete { subject, number, permanent, dry_run: true } => {
            let numbers = client.dry_run().delete(&subject, number, permanent).await?;
            let how = if permanent { "permanently " } else { "" };
            would(format, format!("{how}delete the versions {numbers:?} of {subject}"))
        }
        SchemaCommand::Delete { subject, number, permanent, .. } => {
            let deleted = client.delete(&subject, number, permanent).await?;
            let numbers: Vec<_> = deleted.iter().map(i32::to_string).collect();
            let (how, noun) = (
                if permanent { "permanently " } else { "" },
                if numbers.len() == 1 { "version" } else { "versions" },
            );
            let text = format!("{how}deleted {noun} {} of {subject}", numbers.join(", "));
            show(format, &json!({ "subject": subject, "versions": deleted }), &text)
        }
        SchemaCommand::Import(import) => {
            import::run(client, import, &arguments.target.bootstrap.config, format).await
        }
    }
}

fn show(format: DataFormat, json: &Value, text: &str) -> Result<()> {
    Ok(if format == DataFormat::Json { output::json(json) } else { line(text) }?)
}

async fn list(
    client: &Client,
    subject: Option<&str>,
    with_deleted: bool,
    format: DataFormat,
) -> Result<()> {
    let mut found = match subject {
        Some(subject) => client.versions(subject).await?,
        None => client.subjects(with_deleted).await?,
    };
    found.retain(|of| with_deleted || !of.deleted);
    let columns = &["SUBJECT", "VERSION", "ID", "TYPE", "DELETED"][..4 + usize::from(with_deleted)];
    let row = |of: &Document| {
        let kind = of.format().map(Format::name).ok();
        [json!(of.subject), json!(of.version), json!(of.id), json!(kind), json!(of.deleted)]
            [..columns.len()]
            .to_vec()
    };
    Ok(table(format, columns, &found.iter().map(row).collect::<Vec<_>>())?)
}

async fn register(
    client: &Client,
    file: &SchemaFile,
    normalizes: bool,
    format: DataFormat,
) -> Result<()> {
    let subject = &file.subject;
    let registered = client.register(subject, &read(file)?, normalizes).await;
    let Document { id, version, guid, .. } =
        registered.with_context(|| format!("cannot register {}", file.file.display()))?;
    let text = format!(
        "version {} of {subject} has the id {}",
        version.unwrap_or_default(),
        id.unwrap_or_default()
    );
    show(format, &json!({ "subject": subject, "version": version, "id": id, "guid": guid }), &text)
}

async fn check(client: &Client, file: &SchemaFile, format: DataFormat) -> Result<()> {
    let (subject, path) = (&file.subject, file.file.display());
    let reasons = client
        .check(subject, &read(file)?)
        .await
        .with_context(|| format!("cannot check {path}"))?;
    let level = client.level(subject).await?.name();
    let text = match reasons.is_empty() {
        true => format!("{path} is compatible with {subject} ({level})"),
        false => reasons.join("\n"),
    };
    show(
        format,
        &json!({ "compatible": reasons.is_empty(), "compatibility": level, "reasons": reasons }),
        &text,
    )?;
    ensure!(reasons.is_empty(), "{path} is not compatible with {subject} ({level})");
    if client.versions(subject).await.is_err_and(|error| error.status() == 404) {
        note(format!("there is no subject {subject} yet, so any valid schema is compatible"));
    }
    Ok(())
}

async fn diff(
    client: &Client,
    subject: &str,
    (old, new): (Option<i32>, Option<i32>),
    file: Option<&Path>,
    format: DataFormat,
) -> Result<()> {
    let get = async |number: Option<i32>| {
        client
            .version(
                subject,
                &number.map_or_else(|| "latest".to_owned(), |of| of.to_string()),
                number.is_some(),
            )
            .await
    };
    let name = |of: &Document| format!("version {}", of.version.unwrap_or_default());
    let (old, new_name, new_text) = if let Some(path) = file {
        let old = get(old).await?;
        let parsed =
            client.parse(subject, &Document { schema: read_text(path)?, ..old.clone() }).await;
        let parsed = parsed.with_context(|| format!("cannot compare {}", path.display()))?;
        (old, path.display().to_string(), readable(parsed.format(), parsed.canonical()))
    } else {
        let (new, versions) = (get(new).await?, client.versions(subject).await?);
        let earlier = versions.iter().filter(|of| !of.deleted && of.version < new.version);
        let Some(old) = old.or_else(|| earlier.filter_map(|of| of.version).max()) else {
            bail!("{subject} has only one version; to compare it with a file, use --file");
        };
        (get(Some(old)).await?, name(&new), readable(new.format()?, &new.schema))
    };
    // An imported text is not in the form in which a file would be stored.
    let canonical = client.parse(subject, &old).await.ok().filter(|_| file.is_some());
    let old_text =
        readable(old.format()?, canonical.as_ref().map_or(&old.schema, |of| of.canonical()));
    let lines: Vec<String> =
        strandline_schema::diff(&old_text, &new_text).iter().map(ToString::to_string).collect();
    let text = match lines.is_empty() {
        true => format!("{} and {new_name} have the same text", name(&old)),
        false => format!("--- {}\n+++ {new_name}\n{}", name(&old), lines.join("\n")),
    };
    show(format, &json!({ "old": name(&old), "new": new_name, "lines": lines }), &text)
}

fn read(file: &SchemaFile) -> Result<Document> {
    let by_name = || Format::of_extension(file.file.extension()?.to_str()?);
    let format = file.format.or_else(by_name).with_context(|| {
        format!(
            "cannot tell the type of {} by its name; add --type avro, protobuf or json",
            file.file.display()
        )
    })?;
    let (schema_type, references) = (Some(format.name().to_owned()), file.references.clone());
    Ok(Document { schema: read_text(&file.file)?, schema_type, references, ..Document::default() })
}

fn read_text(path: &Path) -> Result<String> {
    text_file::read(if path == "-" { Path::new("/dev/stdin") } else { path })
}
