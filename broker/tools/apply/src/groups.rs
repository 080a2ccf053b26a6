//! The section `groups`: the configs of groups of all kinds. It creates and deletes no group.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin_api::types::{AlterGroupConfigs, ListGroupConfigs};
use strandline_settings::group_settings::GROUP_SHARE_PAUSED;
use strandline_settings::registry::group_setting;

use crate::yaml::{Entries, Entry};
use crate::{Change, Declaration, Target};

const KIND: &str = "group";

/// A config without a value has its default.
type Configs = BTreeMap<String, Option<String>>;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    configs: Option<Entries<Option<String>>>,
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.groups else { return Ok(Vec::new()) };
    let (mut existing, mut changes) = (list(target).await?, Vec::new());
    let request = |group: &str, configs: &Configs, dry_run| AlterGroupConfigs {
        group: group.to_owned(),
        configs: configs.clone(),
        dry_run,
    };
    for entry in declared.iter() {
        let set = existing.remove(&entry.name).unwrap_or_default();
        let Some(configs) = &entry.value.configs else { continue };
        let mut wanted: Configs =
            set.keys().filter(|_| target.prune).map(|name| (name.clone(), None)).collect();
        wanted
            .extend(configs.iter().map(|config| parse(file, config)).collect::<Result<Configs>>()?);
        wanted.retain(|name, value| set.get(name) != value.as_ref());
        if !wanted.is_empty() {
            let mut change = Change::set(!set.is_empty(), KIND, &entry.name, entry.line);
            for (name, value) in &wanted {
                change.note(name, set.get(name), value.as_deref().unwrap_or("default"));
            }
            change.add_check(request(&entry.name, &wanted, true));
            changes.push(change.with(request(&entry.name, &wanted, false)));
        }
    }
    for (group, set) in existing.into_iter().filter(|_| target.prune) {
        let resets = set.into_keys().map(|name| (name, None)).collect();
        changes.push(Change::delete("configs of group", &group, request(&group, &resets, false)));
    }
    Ok(changes)
}

fn parse(
    file: &Declaration,
    Entry { line, name, value }: &Entry<Option<String>>,
) -> Result<(String, Option<String>)> {
    if name == GROUP_SHARE_PAUSED.name {
        return Err(file.error(*line, "a file cannot pause a queue; use `strandline queue pause`"));
    }
    let setting = group_setting(name)
        .ok_or_else(|| file.error(*line, format!("there is no group config `{name}`")))?;
    let parsed = value.as_ref().map(|text| setting.parse_humane(text)).transpose();
    Ok((
        name.clone(),
        parsed.map_err(|error| file.error(*line, error))?.map(|value| value.to_string()),
    ))
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let groups = list(target).await?.into_iter();
    Ok(Value::Object(
        groups.map(|(group, configs)| (group, json!({ "configs": configs }))).collect(),
    ))
}

/// A pause is a state and not a part of the declaration, so `apply` never ends one.
async fn list(target: Target<'_>) -> Result<BTreeMap<String, BTreeMap<String, String>>> {
    let mut groups = target
        .admin
        .all(ListGroupConfigs::default())
        .await
        .context("cannot list the configs of groups")?;
    groups.retain_mut(|it| {
        it.configs.remove(GROUP_SHARE_PAUSED.name);
        !it.configs.is_empty()
    });
    Ok(groups.into_iter().map(|it| (it.group, it.configs)).collect())
}
