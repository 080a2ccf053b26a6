//! The section `links`.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin_api::types::{
    CompareLink, DeleteLink, LinkDefinition, ListLinkDefinitions, SetLink,
};
use strandline_settings::NamePattern;

use crate::secret::TextOrSecret;
use crate::yaml::{Entries, Entry};
use crate::{Change, Declaration, Target};

const KIND: &str = "link";

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Link {
    bootstrap: String,
    topics: Vec<String>,
    groups: Vec<String>,
    prefix: String,
    acls: bool,
    properties: Entries<TextOrSecret>,
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.links else { return Ok(Vec::new()) };
    let existing: BTreeSet<String> =
        list(target).await?.into_iter().map(|link| link.name).collect();
    let mut changes = Vec::new();
    for entry in declared.iter() {
        let link = request(file, entry)?;
        let SetLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls } =
            link.clone();
        let compared =
            CompareLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls };
        let compared =
            target.admin.call(compared).await.map_err(|error| file.error(entry.line, error))?;
        if !compared.settings.is_empty() {
            let mut change =
                Change::set(existing.contains(&link.name), KIND, &link.name, entry.line);
            change.details.push(format!("sets {}", compared.settings.join(", ")));
            changes.push(change.with(link));
        }
    }
    let omitted = existing.iter().filter(|name| target.prune && !declared.has(name));
    let deletion = |name: &String| {
        Change::delete(KIND, name, DeleteLink { name: name.clone(), tenant: None, dry_run: None })
    };
    changes.extend(omitted.map(deletion));
    Ok(changes)
}

/// The topic patterns of the links of a file, compiled once.
pub(crate) struct Selections<'a>(Vec<(&'a Entry<Link>, Vec<NamePattern>)>);

impl<'a> Selections<'a> {
    pub(crate) fn new(file: &'a Declaration) -> Self {
        let compiled = |link: &'a Entry<Link>| {
            (
                link,
                link.value.topics.iter().filter_map(|text| NamePattern::new(text).ok()).collect(),
            )
        };
        Self(file.sections.links.iter().flat_map(|links| links.iter()).map(compiled).collect())
    }

    /// The links that select a topic of this name, each with the pattern that does.
    pub(crate) fn of(&self, topic: &str) -> impl Iterator<Item = (&str, &NamePattern)> {
        self.0.iter().filter_map(move |(link, patterns)| {
            let source = topic.strip_prefix(&link.value.prefix)?;
            Some((link.name.as_str(), patterns.iter().find(|pattern| pattern.matches(source))?))
        })
    }
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let exported = |link: LinkDefinition| {
        let LinkDefinition { name, bootstrap, topics, groups, prefix, acls, properties } = link;
        let property = |(property, value): (String, Option<String>)| {
            let variable =
                format!("LINK_{name}_{property}").to_uppercase().replace(['.', '-'], "_");
            (property, value.map_or_else(|| json!({ "env": variable }), Value::String))
        };
        let properties: Value = properties.into_iter().map(property).collect();
        let content = json!({
            "bootstrap": bootstrap,
            "topics": topics,
            "groups": groups,
            "prefix": prefix,
            "acls": acls,
            "properties": properties,
        });
        (name, content)
    };
    Ok(list(target).await?.into_iter().map(exported).collect())
}

pub(crate) async fn list(target: Target<'_>) -> Result<Vec<LinkDefinition>> {
    target.admin.all(ListLinkDefinitions::default()).await.context("cannot list links")
}

fn request(file: &Declaration, Entry { line, name, value: link }: &Entry<Link>) -> Result<SetLink> {
    if link.bootstrap.is_empty() || link.topics.is_empty() {
        return Err(file.error(*line, format!("link {name} needs `bootstrap` and `topics`")));
    }
    let property = |it: &Entry<TextOrSecret>| Ok((it.name.clone(), it.value.read(file, it.line)?));
    Ok(SetLink {
        name: name.clone(),
        bootstrap: link.bootstrap.clone(),
        topics: link.topics.clone(),
        groups: Some(link.groups.clone()),
        prefix: link.prefix.clone(),
        properties: link.properties.iter().map(property).collect::<Result<_>>()?,
        tenant: None,
        acls: link.acls,
    })
}
