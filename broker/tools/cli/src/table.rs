//! `strandline table`.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use serde_json::json;
use strandline_admin::units::{duration, size};
use strandline_admin_api::counted;
use strandline_admin_api::types::{
    AcknowledgeTable, DropTable, GetTable, GetTableCatalog, ICEBERG_PATH, ListTables, Table,
    TableDetails, TableState,
};
use strandline_tables::connect::{self, Connection};

use super::admin::AdminPort;
use super::arguments::{self, DataFormat, Engine, TableCommand};
use super::output::{self, confirm, line, note, printable};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long `--wait` keeps asking a broker that does not answer, such as one that restarts.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long `--wait` sees a table blocked before it gives up. The writer checks more often whether
/// the problem is solved.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(20);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(super) async fn run(arguments: arguments::Table) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let format = arguments.output.output;
    match arguments.command {
        TableCommand::List => list(&admin, format).await,
        TableCommand::Describe { topic, wait } => {
            let mut details = admin.call(GetTable { topic }).await?;
            let waited = if wait { caught_up(&admin, &mut details).await } else { Ok(()) };
            describe(&details, format)?;
            waited
        }
        TableCommand::Connect { engine } => match &arguments.target.bootstrap.config.tenant {
            None => connect(&admin, engine, format).await,
            Some(tenant) => bail!(
                "an engine cannot log in with --tenant; connect without it, and use the namespace \
                 tenant_{tenant}"
            ),
        },
        TableCommand::Policy => {
            let catalog = admin.call(GetTableCatalog {}).await?;
            match connect::s3_policy(&catalog) {
                Some(policy) => Ok(output::json(&policy)?),
                None if format == DataFormat::Json => {
                    Ok(output::json(&json!(connect::folders(&catalog)))?)
                }
                None => Ok(connect::folders(&catalog).iter().try_for_each(line)?),
            }
        }
        TableCommand::Acknowledge { topic } => {
            admin.call(AcknowledgeTable { topic: topic.clone() }).await?;
            let text = format!("accepted the present differences of the table of {topic}");
            Ok(output::report(format, &json!({"topic": topic}), text)?)
        }
        TableCommand::Drop { topic, dry_run: true, .. } => {
            admin.call(DropTable { topic: topic.clone(), dry_run: Some(true) }).await?;
            let table = admin.call(GetTable { topic }).await?.table;
            let Table { namespace, name, rows, .. } = table;
            output::would(
                format,
                format!("drop the table {namespace}.{name} with {}", counted(rows, "row")),
            )
        }
        TableCommand::Drop { topic, yes, .. } => drop(&admin, topic, yes, format).await,
    }
}

/// Warns that deleting or replacing `topic` loses the rows that only its table has.
pub(super) async fn warn_of_lost_rows(admin: &AdminPort, topic: &str) {
    match admin.call(GetTable { topic: topic.to_owned() }).await {
        Ok(TableDetails { table: Table { rows: rows @ 1.., .. }, .. }) => note(format!(
            "The table of {topic} (rows: {rows}) is deleted with its topic. A new table gets only \
             the records of the new topic, so first copy older rows with a query engine."
        )),
        Err(problem) if problem.status >= 500 => {
            note(format!("Cannot check whether {topic} has a table that loses rows: {problem}"));
        }
        _ => {}
    }
}

async fn list(admin: &AdminPort, format: DataFormat) -> Result<()> {
    let tables = admin.all(ListTables::default()).await?;
    if format == DataFormat::Json {
        return Ok(output::json(&json!(tables))?);
    }
    let row = |of: &Table| {
        let name = format!("{}.{}", of.namespace, of.name);
        let lag = of.lag_seconds.map(|seconds| duration(seconds as f64));
        let (state, bytes) = (of.state.word(), size(of.bytes as f64));
        vec![
            json!(of.topic),
            json!(name),
            json!(of.mode),
            json!(state),
            json!(lag),
            json!(of.rows),
            json!(bytes),
            json!(of.rejected_rows),
        ]
    };
    let columns = ["TOPIC", "TABLE", "MODE", "STATE", "LAG", "ROWS", "SIZE", "REJECTED"];
    output::table(format, &columns, &tables.iter().map(row).collect::<Vec<_>>())?;
    tables.iter().filter(|of| of.problem.is_some()).for_each(|of| note(printable(&of.to_string())));
    for table in tables.iter().filter(|table| !table.differences.is_empty()) {
        note(format!(
            "the table of {0} may differ from its source; see `strandline table describe {0}`",
            table.topic
        ));
    }
    Ok(())
}

/// Waits until the table has the offsets that the topic has at the beginning.
async fn caught_up(admin: &AdminPort, details: &mut TableDetails) -> Result<()> {
    let mut goals = vec![None; details.partitions.len()];
    let (mut answered, mut unblocked, mut shown) = (Instant::now(), Instant::now(), Instant::now());
    loop {
        let table = &details.table;
        let lacks = goals.iter_mut().zip(&details.partitions).map(|(goal, of)| {
            // A restore can make the topic shorter.
            *goal = [*goal, of.topic_end.map(|end| end + of.unstable)].into_iter().flatten().min();
            goal.map(|goal: i64| (goal - of.table_end).max(0))
        });
        let lacking: Option<i64> = lacks.collect::<Vec<_>>().into_iter().sum();
        // A table that is ahead still has rows that the topic has lost.
        let is_ahead = details.partitions.iter().any(|of| of.topic_end < Some(of.table_end));
        let is_healthy = details.metadata_location.is_some() && table.problem.is_none();
        if lacking == Some(0) && !is_ahead && is_healthy {
            return Ok(());
        }
        match table.state {
            TableState::Off => bail!("the table is off, so it does not catch up; set table.mode"),
            TableState::Blocked => {
                ensure!(unblocked.elapsed() < BLOCKED_TIMEOUT, "{}", printable(&table.to_string()))
            }
            _ => unblocked = Instant::now(),
        }
        if shown.elapsed() >= PROGRESS_INTERVAL {
            note(printable(&format!("{table}; lag: {}", details.freshness(duration))));
            shown = Instant::now();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        match admin.call(GetTable { topic: table.topic.clone() }).await {
            Ok(now) => (*details, answered) = (now, Instant::now()),
            Err(problem) if problem.status >= 500 && answered.elapsed() < OUTAGE_TIMEOUT => {}
            Err(problem) => return Err(problem.into()),
        }
    }
}

fn describe(details: &TableDetails, format: DataFormat) -> Result<()> {
    if format == DataFormat::Json {
        return Ok(output::json(&json!(details))?);
    }
    let table = &details.table;
    let name = format!("{}.{}", table.namespace, table.name);
    let mut lines = vec![
        ("table", name.clone()),
        ("mode", format!("{}{}", table.mode, if table.upsert { ", one row per key" } else { "" })),
        ("state", table.state.word().to_owned()),
    ];
    lines.extend(table.problem.clone().map(|text| ("problem", text)));
    lines.push(("lag", details.freshness(duration)));
    lines.push((
        "rows",
        format!("{} ({}, files: {})", table.rows, size(table.bytes as f64), table.files),
    ));
    if table.rejected_rows > 0 {
        lines.push((
            "rejected",
            format!("{}; the reasons are in {name}_rejected", table.rejected_rows),
        ));
    }
    if table.skipped_offsets > 0 {
        lines.push((
            "gap",
            format!(
                "{} offsets were deleted before the table had read them",
                table.skipped_offsets
            ),
        ));
    }
    lines.extend(
        table
            .differences
            .iter()
            .map(|text| ("warning", format!("it may differ from its source: {text}"))),
    );
    lines.extend(table.notes.iter().map(|text| ("note", text.clone())));
    lines.iter().try_for_each(|(label, text)| line(format!("{label:<9} {}", printable(text))))?;
    if let Some(columns) = &details.columns {
        let rows: Vec<_> =
            columns.iter().map(|of| vec![json!(of.name), json!(of.r#type)]).collect();
        line("")?;
        output::table(format, &["COLUMN", "TYPE"], &rows)?;
    }
    Ok(())
}

async fn connect(admin: &AdminPort, engine: Engine, format: DataFormat) -> Result<()> {
    let catalog = admin.call(GetTableCatalog {}).await?;
    let url =
        catalog.external_url.clone().unwrap_or_else(|| format!("{}{ICEBERG_PATH}", admin.url()));
    let user = admin.login().filter(|_| catalog.external_url.is_none());
    let lines = Connection { url: &url, user, catalog: &catalog }.lines(match engine {
        Engine::Duckdb => connect::Engine::DuckDb,
        Engine::Spark => connect::Engine::Spark,
        Engine::Trino => connect::Engine::Trino,
        Engine::Pyiceberg => connect::Engine::PyIceberg,
    });
    if format == DataFormat::Json {
        return Ok(output::json(
            &json!({"url": url, "location": catalog.location, "other_locations": catalog.other_locations, "lines": lines}),
        )?);
    }
    lines.iter().try_for_each(line)?;
    note(format!(
        "The engine reads {} with its own credentials; see `strandline table policy`.",
        connect::folders(&catalog).join(", ")
    ));
    if catalog.external_url.is_some() {
        note("The tables are in an external catalog: add its login, if it has one.");
    } else if user.is_some() {
        note("Set STRANDLINE_PASSWORD to the user's password.");
    } else {
        note("If the admin port has logins, add --command-config to get lines that log in.");
    }
    Ok(())
}

async fn drop(admin: &AdminPort, topic: String, yes: bool, format: DataFormat) -> Result<()> {
    let table = admin.call(GetTable { topic: topic.clone() }).await?.table;
    let (name, is_off) = (format!("{}.{}", table.namespace, table.name), table.mode == "none");
    let loss =
        if is_off { "" } else { " Only the records that the topic still has will come back." };
    ensure!(
        yes || confirm(&format!(
            "Drop the table {name} with {}?{loss}",
            counted(table.rows, "row")
        )),
        "nothing was changed; add --yes to drop the table {name}"
    );
    admin.call(DropTable { topic: topic.clone(), dry_run: None }).await?;
    let text = format!(
        "dropped the table {name}{}",
        if is_off { "" } else { "; it is being built again" }
    );
    Ok(output::report(
        format,
        &json!({"topic": topic, "table": name, "rebuilding": !is_off}),
        text,
    )?)
}
