//! Limits and topic rules as people write them.

use std::collections::BTreeMap;

use strandline_metadata::{Limit, TopicRule};
use strandline_settings::registry::{nearest, topic_setting};
use strandline_settings::{
    Kind, Unit, Value, humane_bytes, humane_milliseconds, topic_settings::TOPIC,
};

/// Lifts a limit, or removes a rule.
pub const NONE: &str = "none";

/// Gives a tenant the limit of its plan again.
pub const OF_PLAN: &str = "plan";

/// What a policy can rule besides topic configs.
const COUNTS: [&str; 2] = ["partitions", "replication.factor"];
const ASSIGNMENT: &str = "replica.assignment";

/// The longest value of a rule, in bytes.
const VALUE_BYTES_MAX: usize = 1_000;

fn unit(limit: Limit) -> Unit {
    match limit {
        Limit::BytesIn | Limit::BytesOut | Limit::StoredBytes | Limit::LocalBytes => Unit::Bytes,
        Limit::RetentionMs => Unit::Milliseconds,
        _ => Unit::None,
    }
}

/// The limit with this name.
pub fn limit(name: &str) -> Result<Limit, String> {
    Limit::ALL.into_iter().find(|limit| limit.name() == name).ok_or_else(|| {
        format!(
            "there is no limit `{name}`; the limits are {}",
            Limit::ALL.map(Limit::name).join(", ")
        )
    })
}

/// The value of a limit; `None` for [`NONE`].
pub fn limit_value(limit: Limit, text: &str) -> Result<Option<u64>, String> {
    if text.trim().eq_ignore_ascii_case(NONE) {
        return Ok(None);
    }
    // Nothing could pass a rate of 0, not even a request to read or delete.
    let needs_some = [Limit::BytesIn, Limit::BytesOut, Limit::Requests, Limit::Connections];
    let min = u64::from(needs_some.contains(&limit));
    let number = Value::parse_humane(Kind::Long, unit(limit), text).ok();
    let number = number.and_then(|number| u64::try_from(number.as_int()?).ok());
    number.filter(|number| *number >= min).map(Some).ok_or_else(|| {
        let example = match unit(limit) {
            Unit::Bytes => "a size such as 10MiB",
            Unit::Milliseconds => "a time such as 7d",
            _ => "a whole number",
        };
        format!("invalid limit `{limit}`: expected {example} of at least {min}, or `{NONE}`")
    })
}

/// A value of the limit `name`, with its unit.
#[must_use]
pub fn limit_text(name: &str, value: u64) -> String {
    let signed = i64::try_from(value).unwrap_or(i64::MAX);
    match limit(name).map(unit) {
        Ok(Unit::Bytes) => humane_bytes(signed),
        Ok(Unit::Milliseconds) => humane_milliseconds(signed),
        _ => value.to_string(),
    }
}

/// Applies changes such as `segment.ms.min=10m` to a policy.
pub fn change_policy(
    policy: &mut BTreeMap<String, TopicRule>,
    changes: &BTreeMap<String, String>,
) -> Result<(), String> {
    for (key, text) in changes {
        let (config, part) = key.rsplit_once('.').unwrap_or((key, ""));
        let rule = policy.entry(config.to_owned()).or_default();
        let text = Some(text.trim()).filter(|text| !text.eq_ignore_ascii_case(NONE));
        change_rule(rule, config, part, text)
            .map_err(|why| format!("invalid rule `{key}`: {why}"))?;
    }
    policy.retain(|_, rule| *rule != TopicRule::default());
    policy.iter().try_for_each(|(config, rule)| check_rule(config, rule))
}

fn change_rule(
    rule: &mut TopicRule,
    config: &str,
    part: &str,
    text: Option<&str>,
) -> Result<(), String> {
    if !["default", "min", "max", "allowed", "forbidden"].contains(&part) {
        return Err("it must end with .default, .min, .max, .allowed or .forbidden".to_owned());
    }
    if topic_setting(config).is_none() && !COUNTS.contains(&config) && config != ASSIGNMENT {
        let names = TOPIC.iter().map(|setting| setting.name).chain(COUNTS);
        let hint = nearest(config, names).map(|name| format!("; did you mean `{name}`?"));
        return Err(format!("there is no topic config `{config}`{}", hint.unwrap_or_default()));
    }
    if text.is_some_and(|text| text.len() > VALUE_BYTES_MAX) {
        return Err(format!("the value has more than {VALUE_BYTES_MAX} bytes"));
    }
    let canonical = |text: &str| Ok::<_, String>(value(config, text)?.text().unwrap_or_default());
    let bound = |text: &str| match value(config, text)?.as_int() {
        Some(number) if number >= 0 => Ok(number),
        _ => Err("a bound is a whole number of at least 0".to_owned()),
    };
    match part {
        "default" => rule.default = text.map(canonical).transpose()?,
        "min" => rule.min = text.map(bound).transpose()?,
        "max" => rule.max = text.map(bound).transpose()?,
        "allowed" => {
            let values = text.into_iter().flat_map(|text| text.split('|'));
            rule.allowed = values.map(canonical).collect::<Result<_, _>>()?;
        }
        _ => {
            let value = Value::parse_kafka(Kind::Boolean, text.unwrap_or("false"))?;
            rule.is_forbidden = value == Value::Bool(true);
        }
    }
    Ok(())
}

fn value(config: &str, text: &str) -> Result<Value, String> {
    if let Some(setting) = topic_setting(config) {
        return setting.parse_humane(text).map_err(|error| error.to_string());
    }
    if config == ASSIGNMENT {
        return Err(format!("{ASSIGNMENT} can only be forbidden"));
    }
    let count = Value::parse_kafka(Kind::Int, text).ok().filter(|n| n.as_int() > Some(0));
    count.ok_or_else(|| "expected a whole number of at least 1".to_owned())
}

/// A rule that refuses its own default would refuse every topic.
fn check_rule(config: &str, rule: &TopicRule) -> Result<(), String> {
    let range = rule.min.unwrap_or(i64::MIN)..=rule.max.unwrap_or(i64::MAX);
    if range.is_empty() {
        return Err(format!("the minimum of `{config}` is above its maximum"));
    }
    let Some(default) = &rule.default else { return Ok(()) };
    let is_infinite = |number| number == -1 && config.contains("retention.");
    let number = default.parse().ok().map(|n| if is_infinite(n) { i64::MAX } else { n });
    let is_listed = |item: &str| rule.allowed.iter().any(|allowed| allowed == item);
    let is_allowed =
        rule.allowed.is_empty() || is_listed(default) || default.split(',').all(is_listed);
    if !is_allowed || number.is_some_and(|number| !range.contains(&number)) {
        return Err(format!("the rules for `{config}` do not allow its default, {default}"));
    }
    Ok(())
}

/// The changes that make `policy` out of an empty one.
#[must_use]
pub fn policy_texts(policy: &BTreeMap<String, TopicRule>) -> BTreeMap<String, String> {
    let mut texts = BTreeMap::new();
    for (config, rule) in policy {
        let parts = [
            ("default", rule.default.clone()),
            ("min", rule.min.map(|min| min.to_string())),
            ("max", rule.max.map(|max| max.to_string())),
            ("allowed", (!rule.allowed.is_empty()).then(|| rule.allowed.join("|"))),
            ("forbidden", rule.is_forbidden.then(|| "true".to_owned())),
        ];
        let set = parts.into_iter().filter_map(|(part, text)| Some((part, text?)));
        texts.extend(set.map(|(part, text)| (format!("{config}.{part}"), text)));
    }
    texts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(changes: &[(&str, &str)]) -> Result<BTreeMap<String, TopicRule>, String> {
        let changes = changes.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned()));
        let mut policy = BTreeMap::new();
        change_policy(&mut policy, &changes.collect()).map(|()| policy)
    }

    #[test]
    fn the_built_in_plans_can_be_written_by_hand() {
        for plan in strandline_metadata::Topology::default().plans() {
            let mut policy = BTreeMap::new();
            change_policy(&mut policy, &policy_texts(&plan.policy)).unwrap();
            assert_eq!(policy, plan.policy);
            for (limit, value) in &plan.limits {
                let text = limit_text(limit.name(), *value);
                assert_eq!(limit_value(*limit, &text), Ok(Some(*value)));
            }
        }
    }

    #[test]
    fn rules_that_cannot_be_meant_are_refused() {
        assert_eq!(policy(&[("segment.ms.min", "10m")]).unwrap()["segment.ms"].min, Some(600_000));
        assert!(policy(&[("segment.ms.min", "none")]).unwrap().is_empty());
        for (changes, why) in [
            (&[("segmnet.ms.min", "1")][..], "did you mean `segment.ms`"),
            (&[("segment.ms", "1")], "must end with"),
            (&[("cleanup.policy.min", "delete")], "whole number"),
            (&[("partitions.min", "5"), ("partitions.max", "4")], "above its maximum"),
            (&[("retention.ms.default", "-1"), ("retention.ms.max", "7d")], "its default"),
            (&[("replica.assignment.max", "1")], "only be forbidden"),
        ] {
            let error = policy(changes).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
