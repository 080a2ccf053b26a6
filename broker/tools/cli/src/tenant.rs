//! `strandline tenant`: the customers of a shared cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin::answer::assignments;
use strandline_admin::plans::limit_text;
use strandline_admin_api::types::{
    AlterTenant, CreateTenant, DeleteTenant, GetTenant, GetTenantPins, ListTenants, ListUsers,
    ResumeTenant, SuspendTenant, TenantLimit, TenantUsage,
};
use strandline_client::ClientProperties;
use strandline_registry::copy::URL_PROPERTY;
use strandline_settings::translate::parse_properties;

use super::admin::AdminPort;
use super::arguments::{DataFormat, Tenant, TenantCommand};
use super::output::{self, confirm, line, note, report, table, would};

pub(super) async fn run(arguments: Tenant) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    match arguments.command {
        TenantCommand::Create { name, ca, plan, limit, administrator, accept_pinned, output } => {
            let accept_pinned = accept_pinned.then_some(true);
            let limits = assignments(&limit)?;
            let request =
                CreateTenant { name, plan, limits, administrator, password: None, accept_pinned };
            create(&admin, request, ca.as_deref(), output.output).await
        }
        TenantCommand::List { output } => list(&admin, output.output).await,
        TenantCommand::Describe { name, output } => describe(&admin, name, output.output).await,
        TenantCommand::Alter { name, plan, limit, administrators, output, dry_run } => {
            let (tenant, limits) = (name.clone(), assignments(&limit)?);
            let mut changes = limit;
            changes.extend(plan.iter().map(|plan| format!("plan={plan}")));
            changes
                .extend(administrators.iter().map(|it| format!("administrators={}", it.join(","))));
            let administrators: Option<BTreeSet<String>> = administrators
                .map(|users| users.into_iter().filter(|user| !user.is_empty()).collect());
            let named = administrators.clone().unwrap_or_default();
            let dry_run = dry_run.then_some(true);
            admin.call(AlterTenant { tenant, plan, limits, administrators, dry_run }).await?;
            if dry_run.is_some() {
                let action = format!("change the tenant {name} with [{}]", changes.join(", "));
                return would(output.output, action);
            }
            note_unknown_users(&admin, &name, named).await;
            Ok(report(output.output, &json!({ "tenant": name }), format!("changed {name}"))?)
        }
        TenantCommand::Suspend { name, output } => {
            admin.call(SuspendTenant { tenant: name.clone() }).await?;
            let text = format!("suspended {name}; the brokers close its connections");
            Ok(report(output.output, &json!({ "tenant": name, "state": "suspended" }), text)?)
        }
        TenantCommand::Resume { name, output } => {
            admin.call(ResumeTenant { tenant: name.clone() }).await?;
            let result = json!({ "tenant": name, "state": "active" });
            Ok(report(output.output, &result, format!("{name} can log in"))?)
        }
        TenantCommand::Usage(usage) => super::tenant_usage::run(&admin, usage).await,
        TenantCommand::Restore(restore) => super::tenant_restore::run(&admin, restore).await,
        TenantCommand::Delete { name, yes, erase_protected, wait, output, dry_run } => {
            let erase_protected = erase_protected.then_some(true);
            let request = DeleteTenant { tenant: name.clone(), erase_protected, dry_run: None };
            if dry_run {
                admin.call(DeleteTenant { dry_run: Some(true), ..request }).await?;
                let loss = describe_loss(&admin, &name, erase_protected.is_some()).await?;
                return would(output.output, format!("delete {loss}"));
            }
            if !yes {
                let loss = describe_loss(&admin, &name, erase_protected.is_some()).await?;
                ensure!(
                    confirm(&format!("Delete {loss}? This cannot be undone.")),
                    "nothing was deleted; confirm at a terminal, or pass --yes"
                );
            }
            let erasure = admin.call(request).await?;
            erasure.pins.iter().flat_map(|pins| pins.warnings()).for_each(note);
            super::erasure::report(&admin, erasure, wait, output.output).await
        }
    }
}

async fn create(
    admin: &AdminPort,
    request: CreateTenant,
    ca: Option<&Path>,
    format: DataFormat,
) -> Result<()> {
    let trust = ca.map(trust_properties).transpose()?.unwrap_or_default();
    let mut created = admin.call(request).await?;
    created.client_properties.iter_mut().for_each(|properties| properties.0 += &trust);
    let (tenant, user) = (&created.tenant, &created.user);
    note(format!(
        "Created {tenant} and its administrator {user}. The password is shown only once."
    ));
    let pins = admin.call(GetTenantPins { tenant: tenant.clone(), broker: None }).await;
    pins.iter().flat_map(|pins| pins.warnings()).for_each(note);
    if admin.call(GetTenant { tenant: tenant.clone() }).await.is_ok_and(|of| of.plan.is_none()) {
        note(format!(
            "It has no plan; give it one with `strandline tenant alter {tenant} --plan small`."
        ));
    }
    match (format, &created.client_properties) {
        (DataFormat::Json, _) => output::json(&json!(created))?,
        (DataFormat::Text, Some(properties)) => {
            output::text(&properties.0)?;
            if parse_properties(&properties.0).iter().all(|(_, name, _)| name != URL_PROPERTY) {
                note(
                    "The file has no address for the admin port, the schema registry and the catalog. \
                     To offer them to tenants, set advertised.admin on the brokers.",
                );
            }
        }
        (DataFormat::Text, None) => {
            note("No listener accepts passwords, so there is no client.properties to print.");
        }
    }
    Ok(())
}

/// The properties with which clients of Kafka and of the registry trust the certificates in `ca`.
fn trust_properties(ca: &Path) -> Result<String> {
    let location = ("ssl.truststore.location".to_owned(), ca.display().to_string());
    let inlined = ClientProperties::from_iter([location]).with_trusted_certificates();
    let pem = inlined.get("ssl.truststore.certificates");
    let pem = pem.with_context(|| format!("cannot read a certificate from {}", ca.display()))?;
    let pem = pem.lines().collect::<Vec<_>>().join(r"\n");
    let lines = |prefix| format!("{prefix}.type=PEM\n{prefix}.certificates={pem}\n");
    Ok(["ssl.truststore", "schema.registry.ssl.truststore"].map(lines).concat())
}

/// Only a warning, because users with a token or a certificate are not stored.
async fn note_unknown_users(admin: &AdminPort, tenant: &str, users: BTreeSet<String>) {
    if users.is_empty() {
        return;
    }
    let Ok(known) = admin.all(ListUsers::default()).await else { return };
    for user in users.iter().map(|user| format!("{tenant}/{user}")) {
        if known.iter().all(|of| of.name != user) {
            note(format!(
                "warning: {user} has no password; set one with `strandline user create {user}`"
            ));
        }
    }
}

async fn list(admin: &AdminPort, format: DataFormat) -> Result<()> {
    let row = |of: TenantUsage| {
        let bytes = [of.in_bytes, of.out_bytes, of.local_bytes, of.tiered_bytes];
        let names = [json!(of.tenant), json!(of.plan), json!(of.state)];
        names.into_iter().chain(bytes.map(|bytes| json!(bytes))).collect()
    };
    let rows: Vec<_> = admin.all(ListTenants::default()).await?.into_iter().map(row).collect();
    let columns =
        ["TENANT", "PLAN", "STATE", "IN BYTES", "OUT BYTES", "LOCAL BYTES", "TIERED BYTES"];
    Ok(table(format, &columns, &rows)?)
}

async fn describe(admin: &AdminPort, tenant: String, format: DataFormat) -> Result<()> {
    let tenant = admin.call(GetTenant { tenant }).await?;
    if format == DataFormat::Json {
        return Ok(output::json(&json!(tenant))?);
    }
    let administrators = Vec::from_iter(tenant.administrators).join(", ");
    line(format!("tenant          {}", tenant.name))?;
    line(format!("state           {}", tenant.state.word()))?;
    if let Some((at, undo)) = tenant.restore_at_ms.zip(tenant.restore_undo_at_ms) {
        line(format!(
            "restore         unfinished; repeat it with --at {at}, or undo it with --at {undo}"
        ))?;
    }
    for finding in &tenant.findings {
        line(format!("{:<16}{finding}", if finding.is_notice { "notice" } else { "problem" }))?;
    }
    line(format!("plan            {}", tenant.plan.as_deref().unwrap_or("-")))?;
    line(format!("administrators  {administrators}\n"))?;
    let row = |of: &TenantLimit| {
        let text = |value: Option<u64>| json!(value.map(|value| limit_text(&of.name, value)));
        let source = if of.is_own { "tenant" } else { "plan" };
        let source = (of.is_own || of.limit.is_some()).then_some(source);
        vec![json!(of.name), text(of.limit), text(of.used), json!(source)]
    };
    let rows: Vec<_> = tenant.limits.iter().map(row).collect();
    table(format, &["LIMIT", "VALUE", "USED", "SET BY"], &rows)?;
    show_policy(&tenant.policy)
}

pub(super) fn show_policy(policy: &BTreeMap<String, String>) -> Result<()> {
    if policy.is_empty() {
        return Ok(());
    }
    line("")?;
    let rows: Vec<_> = policy.iter().map(|(rule, value)| vec![json!(rule), json!(value)]).collect();
    Ok(table(DataFormat::Text, &["TOPIC POLICY", "VALUE"], &rows)?)
}

/// What the deletion of a tenant removes. Its protected topics are named in a note.
async fn describe_loss(admin: &AdminPort, name: &str, erase_protected: bool) -> Result<String> {
    let tenant = admin.call(GetTenant { tenant: name.to_owned() }).await?;
    let topics = tenant.limits.iter().find(|of| of.name == "topics").and_then(|of| of.used);
    if !tenant.protected_topics.is_empty() {
        note(format!("These topics are protected: {}.", tenant.protected_topics.join(", ")));
        if !erase_protected {
            note("The deletion is refused without --erase-protected.");
        }
    }
    Ok(format!(
        "{name} with its users, groups and topics ({}), and erase its records from all \
         disks, clones and backups",
        topics.unwrap_or_default()
    ))
}
