//! Admits the configs of protected topics.

use std::collections::BTreeMap;

use strandline_metadata::protection::{self, PINNED, PROTECTION};
use strandline_settings::topic_settings::REMOTE_STORAGE_ENABLE;
use strandline_settings::{Settings, describe};

use crate::PolicyViolation;

type Configs = BTreeMap<String, String>;

/// Sets on a protected topic what it would inherit about retention, so that no default shortens it.
pub fn pin_retention(settings: &Settings, configs: &mut Configs) {
    if !protection::is_protected(configs) {
        return;
    }
    let is_tiered = settings.topic(configs).tiered;
    for config in describe::topic(settings, configs) {
        let is_pinned = PINNED.contains(&config.name)
            && (is_tiered || config.name != REMOTE_STORAGE_ENABLE.name);
        if let Some(value) = config.value.filter(|_| is_pinned) {
            configs.entry(config.name.to_owned()).or_insert(value);
        }
    }
}

/// Checks the change of a topic's configs against its protection, and pins its retention.
///
/// # Errors
/// If the change would delete more, or removes the protection in passing.
pub fn admit_protected(
    settings: &Settings,
    topic: &str,
    before: &Configs,
    after: &mut Configs,
) -> Result<(), PolicyViolation> {
    // A request that lifts the protection is still subject to it.
    let mut checked = after.clone();
    if protection::is_protected(before) && after.contains_key(PROTECTION) {
        checked.insert(PROTECTION.to_owned(), "true".to_owned());
    }
    pin_retention(settings, &mut checked);
    checked
        .extend(after.get_key_value(PROTECTION).map(|(name, value)| (name.clone(), value.clone())));
    *after = checked;
    match protection::violation(before, after) {
        None => Ok(()),
        Some(PROTECTION) => {
            Err(refusal_of_protected(topic, &format!("{PROTECTION} cannot be reset")))
        }
        Some(name) => {
            let [old, new] = [before, after]
                .map(|configs| configs.get(name).map_or("its default", String::as_str));
            Err(refusal_of_protected(topic, &format!("{name} cannot change from {old} to {new}")))
        }
    }
}

/// The message for a request that a protected topic refuses.
pub fn refusal_of_protected(topic: &str, consequence: &str) -> PolicyViolation {
    PolicyViolation(format!(
        "{topic} is protected, so {consequence}. To lift the protection, first set \
         {PROTECTION}=false, in a change of its own"
    ))
}
