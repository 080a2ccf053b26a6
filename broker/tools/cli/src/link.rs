//! `strandline link` and `strandline import`: topics that are copies of those of another cluster.

mod cutover;
mod failback;
mod saved_records;
mod status;

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use serde_json::json;
use strandline_admin_api::types::{
    CancelCutover, CompareLink, CutOver, DeleteLink, GetLinkInventory, ImportTopics, LinkedState,
    ListLinkDefinitions, ListLinkedTopics, ListLinks, OpenTopic, SetLink, VerifyLinks,
};
use strandline_admin_api::{Code, Problem, Secret, counted};
use strandline_client::ClientProperties;

pub(super) use self::cutover::compared;
use strandline_registry::copy::{CONTEXT_PROPERTY, URL_PROPERTY};

use super::admin::AdminPort;
use super::arguments::{
    Bootstrap, CommandConfig, DataFormat, Import, Link, LinkCommand, LinkSource,
};
use super::command_config::read_properties;
use super::output::{note, report, report_each, would};
use super::patterns::{NameKind, select};

/// Name of the link of an import.
const IMPORT: &str = "import";

pub(super) async fn run(arguments: Link) -> Result<()> {
    let config = CommandConfig {
        profile: arguments.profile,
        command_config: arguments.admin_config,
        tenant: None,
    };
    let here = Bootstrap { bootstrap: arguments.bootstrap, config };
    let admin = here.admin(arguments.admin).await?;
    let (format, tenant) = (arguments.output.output, arguments.tenant);
    match arguments.command {
        LinkCommand::Create { name, source, topics, groups, acls, dry_run } => {
            let link = SetLink { acls, tenant, ..definition(&name, source, topics, groups)? };
            if dry_run {
                return would(format, describe_change(&admin, link).await?);
            }
            create(&admin, link, format).await
        }
        LinkCommand::Status { groups } => status::show(&admin, tenant, groups, format).await,
        LinkCommand::Verify { topics, full } => {
            cutover::verify(&admin, VerifyLinks { topics, full, tenant }, format).await
        }
        LinkCommand::Cutover { topics, cancel: true, .. } => {
            cutover::cancel(&admin, CancelCutover { topics, tenant }, format).await
        }
        LinkCommand::Cutover { topics, verification, cancel: false } => {
            let (full, accept) = (verification.full, verification.accept);
            let request = CutOver { topics, full, accept, tenant };
            cutover::run(&admin, request, format).await
        }
        LinkCommand::Promote { topics, dry_run } => {
            promote(&admin, tenant, &topics, dry_run, format).await
        }
        LinkCommand::Failback(_) if tenant.is_some() => {
            bail!("a failback reads the tenant's records: log in as its administrator instead")
        }
        LinkCommand::Failback(arguments) => failback::run(&admin, &here, arguments, format).await,
        LinkCommand::Delete { name, dry_run: true } => {
            admin.call(DeleteLink { name: name.clone(), tenant, dry_run: Some(true) }).await?;
            would(format, format!("delete the link {name}, and leave its topics read-only"))
        }
        LinkCommand::Delete { name, .. } => {
            admin
                .call(DeleteLink { name: name.clone(), tenant: tenant.clone(), dry_run: None })
                .await?;
            // The link is deleted whether or not this is answered.
            if let Err(error) = note_stranded(&admin, tenant).await {
                note(format!("warning: cannot list the topics that stay read-only: {error:#}"));
            }
            Ok(report(format, &json!({ "link": name }), format!("deleted link {name}"))?)
        }
    }
}

/// What the definition of a link would change. The source is not asked.
async fn describe_change(admin: &AdminPort, link: SetLink) -> Result<String> {
    let action = format!("copy {} from {}", link.topics.join(", "), link.bootstrap);
    let name = link.name.clone();
    let compare = |link: SetLink| {
        let SetLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls } = link;
        admin.call(CompareLink {
            name,
            bootstrap,
            topics,
            groups,
            prefix,
            properties,
            tenant,
            acls,
        })
    };
    let settings = define(link, compare).await?.settings.join(", ");
    Ok(format!("{action}, and change [{settings}] in the link {name}"))
}

async fn create(admin: &AdminPort, link: SetLink, format: DataFormat) -> Result<()> {
    let name = link.name.clone();
    let request = GetLinkInventory { name: name.clone(), tenant: link.tenant.clone() };
    let former = ListLinkDefinitions { tenant: link.tenant.clone(), ..Default::default() };
    let drops_acls = !link.acls
        && admin.all(former).await.is_ok_and(|all| all.iter().any(|it| it.name == name && it.acls));
    define(link, |link| admin.call(link)).await?;
    if drops_acls {
        note(format!("warning: link {name} no longer copies ACLs; to keep that, add --acls"));
    }
    // The link exists whether or not this is answered.
    let inventory = admin.call(request).await.map(|inventory| inventory.items);
    match &inventory {
        Ok(items) => items.iter().for_each(|item| note(item.to_string())),
        Err(problem) => {
            note(format!("warning: cannot list what the link leaves behind: {problem}"))
        }
    }
    let text = format!("created link {name}; follow it with: strandline link status");
    Ok(report(format, &json!({ "link": name, "inventory": inventory.ok() }), text)?)
}

/// Warns about the read-only topics whose links are deleted.
async fn note_stranded(admin: &AdminPort, tenant: Option<String>) -> Result<()> {
    let request = ListLinkedTopics { tenant: tenant.clone(), ..Default::default() };
    let mut topics = admin.all(request).await?;
    topics.retain(|it| it.state != LinkedState::Open);
    if topics.is_empty() {
        return Ok(());
    }
    let copied = lags(admin, tenant.as_deref()).await?;
    let names: Vec<_> =
        topics.into_iter().map(|it| it.topic).filter(|it| !copied.contains_key(it)).collect();
    if !names.is_empty() {
        let option = tenant.map(|tenant| format!(" --tenant {tenant}")).unwrap_or_default();
        note(format!(
            "warning: these topics stay read-only, and no link copies them: {}. Create their link \
             again and cut over, or make them writable as they are with `strandline link promote{option}`",
            names.join(", ")
        ));
    }
    Ok(())
}

/// A link that copies no ACLs.
fn definition(
    name: &str,
    source: LinkSource,
    topics: Vec<String>,
    groups: Option<Vec<String>>,
) -> Result<SetLink> {
    let properties = match source.source_config {
        Some(path) => {
            ClientProperties::from_iter(read_properties(&path)?).with_trusted_certificates()
        }
        None => ClientProperties::default(),
    };
    let mut properties = secrets(&properties);
    let registry =
        [(URL_PROPERTY, source.schema_registry), (CONTEXT_PROPERTY, source.schema_context)];
    properties.extend(
        registry.into_iter().filter_map(|(name, value)| Some((name.to_owned(), Secret(value?)))),
    );
    ensure!(
        properties.contains_key(URL_PROPERTY) || !properties.contains_key(CONTEXT_PROPERTY),
        "--schema-context needs --schema-registry"
    );
    Ok(SetLink {
        name: name.to_owned(),
        bootstrap: source.from,
        topics,
        groups,
        prefix: source.prefix,
        properties,
        tenant: None,
        acls: false,
    })
}

/// Sends a request that defines a link. The operator's links keep their key stores in files on the
/// brokers. A tenant's link is refused for that, and is then sent with the key from this machine.
async fn define<T, F: Future<Output = Result<T, Problem>>>(
    link: SetLink,
    send: impl Fn(SetLink) -> F,
) -> Result<T> {
    let refusal = match send(link.clone()).await {
        Err(problem) if problem.code == Code::Invalid => problem,
        other => return Ok(other?),
    };
    let given = link.properties.iter().map(|(key, value)| (key.clone(), value.0.clone()));
    let inlined = given.collect::<ClientProperties>().with_key_store().ok_or(refusal)?;
    Ok(send(SetLink { properties: secrets(&inlined), ..link }).await?)
}

fn secrets(properties: &ClientProperties) -> BTreeMap<String, Secret> {
    properties.iter().map(|(key, value)| (key.to_owned(), Secret(value.to_owned()))).collect()
}

/// Running it again resumes an interrupted import.
pub(super) async fn import(arguments: Import) -> Result<()> {
    let config = CommandConfig {
        profile: arguments.profile,
        command_config: arguments.admin_config,
        tenant: None,
    };
    let here = Bootstrap { bootstrap: arguments.bootstrap, config };
    let admin = here.admin(arguments.admin).await?;
    let link = definition(IMPORT, arguments.source, arguments.topics, Some(arguments.groups))?;
    let link = SetLink { tenant: arguments.tenant, ..link };
    if arguments.dry_run {
        return would(arguments.output.output, describe_change(&admin, link).await?);
    }
    let verification = arguments.verification;
    let start = |link: SetLink| {
        let SetLink { name, bootstrap, topics, groups, prefix, properties, tenant, .. } = link;
        let (full, accept) = (verification.full, verification.accept.clone());
        admin.call(ImportTopics {
            name,
            bootstrap,
            topics,
            groups,
            prefix,
            properties,
            tenant,
            full,
            accept,
        })
    };
    let started = define(link, start).await?;
    cutover::import(&admin, started, arguments.output.output).await
}

/// The lag of each linked topic.
async fn lags(admin: &AdminPort, tenant: Option<&str>) -> Result<BTreeMap<String, Option<i64>>> {
    let request = ListLinks { tenant: tenant.map(str::to_owned), ..Default::default() };
    let mut links = admin.all(request).await?;
    links.retain(|link| tenant.is_some() || link.tenant.is_none());
    Ok(links.into_iter().flat_map(|link| link.topics).map(|it| (it.topic, it.lag)).collect())
}

async fn promote(
    admin: &AdminPort,
    tenant: Option<String>,
    wanted: &[String],
    dry_run: bool,
    format: DataFormat,
) -> Result<()> {
    let lags = lags(admin, tenant.as_deref()).await?;
    let topics = select(NameKind::LinkedTopic, wanted, &lags.keys().cloned().collect::<Vec<_>>())?;
    if dry_run {
        let mut losses = Vec::new();
        for topic in &topics {
            let lag = lags.get(topic).copied().flatten();
            let lag = lag.map_or_else(|| "an unknown number of".to_owned(), |lag| lag.to_string());
            losses.push(format!("make {topic} writable while it lacks {}", counted(lag, "offset")));
        }
        return would(format, losses.join(", "));
    }
    let open = async |topic: String| {
        admin.call(OpenTopic { topic: topic.clone(), force: true, tenant: tenant.clone() }).await?;
        let missing = match lags.get(&topic) {
            Some(Some(lag)) => format!("; {lag} offsets of the source were missing"),
            Some(None) => {
                "; the source does not respond, so any records that were not copied yet are \
                 missing"
                    .to_owned()
            }
            None => String::new(),
        };
        let text = format!("{topic} is now writable, without waiting for the source{missing}");
        Ok((json!({ "topic": topic, "missing": lags.get(&topic) }), text))
    };
    let may_lack = topics.iter().any(|topic| lags.get(topic) != Some(&Some(0)));
    report_each(format, topics, open).await?;
    if may_lack {
        note(
            "partitions are copied independently, so a transaction that was committed in the source \
             may be complete in some of them and missing in others",
        );
    }
    // The topics are writable whether or not this is answered.
    let links = admin.all(ListLinkDefinitions { tenant, ..Default::default() }).await;
    if links.is_ok_and(|links| links.iter().any(|link| link.properties.contains_key(URL_PROPERTY)))
    {
        note(
            "the schemas of the source's last seconds may be missing; check with `strandline consume \
             TOPIC --decode`, and see docs/operations/schemas.md",
        );
    }
    Ok(())
}
