//! The section `quotas`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin::quotas::canonical_ip;
use strandline_admin::quotas::{self, Entity};
use strandline_admin_api::types::{AlterQuota, CheckQuota, ListQuotas, QuotaKind};

use crate::yaml::Entries;
use crate::{Change, Declaration, Target};

const KIND: &str = "quota";

/// The fields of an [`Entity`].
const FIELDS: [&str; 3] = ["user", "client_id", "ip"];

/// Limits by entity and by the name of the quota.
type Limits<T> = BTreeMap<(Entity, &'static str), T>;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Quotas {
    user: Option<String>,
    client_id: Option<String>,
    ip: Option<String>,
    limits: Entries<String>,
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.quotas else { return Ok(Vec::new()) };
    let mut wanted = Limits::new();
    for item in declared {
        let Quotas { user, client_id, ip, limits } = &item.value;
        if ip.is_some() == (user.is_some() || client_id.is_some()) {
            let text = "a quota needs `user`, `client_id` or both, or else `ip`";
            return Err(file.error(item.line, text));
        }
        for entry in limits.iter() {
            let limit = quotas::limit(&format!("{}={}", entry.name, entry.value));
            let limit = limit.map_err(|error| file.error(entry.line, error))?;
            let kind = QuotaKind::from_word(&limit.key).context("the admin API lacks a quota")?;
            let key = (
                [
                    user.clone(),
                    client_id.clone(),
                    ip.as_deref().map(|ip| canonical_ip(ip).unwrap_or_else(|| ip.to_owned())),
                ],
                kind.word(),
            );
            if let Some((first, _)) = wanted.insert(key, (entry.line, limit.value)) {
                return Err(file.error(entry.line, format!("line {first} sets the same quota")));
            }
        }
    }
    let (mut existing, mut changes) = (list(target).await?, Vec::new());
    for (key, (line, value)) in wanted {
        let old = existing.remove(&key);
        if old != Some(value) {
            let mut change = Change::set(old.is_some(), KIND, &describe(&key), line);
            change.note("limit", old, value);
            let request = request(key, Some(value));
            let AlterQuota { user, client_id, ip, quota, .. } = request.clone();
            change.add_check(CheckQuota { user, client_id, ip, quota, value });
            changes.push(change.with(request));
        }
    }
    let omitted = existing.into_keys().filter(|_| target.prune);
    changes.extend(omitted.map(|key| Change::delete(KIND, &describe(&key), request(key, None))));
    Ok(changes)
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let mut by_entity = BTreeMap::<Entity, BTreeMap<&str, Value>>::new();
    for ((entity, quota), value) in list(target).await? {
        // Whole numbers are written without a fraction.
        let number = value.to_string().parse().unwrap_or_else(|_| json!(value));
        by_entity.entry(entity).or_default().insert(quota, number);
    }
    let item = |([user, client_id, ip], limits): (Entity, _)| json!({ "user": user, "client_id": client_id, "ip": ip, "limits": limits });
    Ok(by_entity.into_iter().map(item).collect())
}

fn describe((entity, quota): &(Entity, &str)) -> String {
    let named = FIELDS
        .iter()
        .zip(entity)
        .filter_map(|(field, name)| Some(format!("{field} {:?}", name.as_ref()?)));
    format!("{quota} of {}", named.collect::<Vec<_>>().join(" and "))
}

fn request(([user, client_id, ip], quota): (Entity, &str), value: Option<f64>) -> AlterQuota {
    AlterQuota {
        user,
        client_id,
        ip,
        quota: QuotaKind::from_word(quota).unwrap_or_default(),
        value,
    }
}

async fn list(target: Target<'_>) -> Result<Limits<f64>> {
    let quotas = target.admin.all(ListQuotas::default()).await.context("cannot list quotas")?;
    Ok(quotas
        .into_iter()
        .map(|it| (([it.user, it.client_id, it.ip], it.quota.word()), it.value))
        .collect())
}
