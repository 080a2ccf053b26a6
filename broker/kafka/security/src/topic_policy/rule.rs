//! One rule of a topic policy.

use strandline_metadata::TopicRule;
use strandline_settings::registry::topic_setting;
use strandline_settings::topic_settings::{CLEANUP_POLICY, RETENTION_MS};
use strandline_settings::{Kind, Value};

use super::PolicyViolation;

/// The rule for a config, with its values in Kafka's canonical spelling.
#[derive(Debug)]
pub(super) struct Rule {
    pub(super) name: String,
    pub(super) plan: String,
    default: Option<String>,
    /// The value of a new topic without a policy.
    usual: String,
    min: Option<String>,
    max: Option<String>,
    allowed: Vec<String>,
    pub(super) is_forbidden: bool,
    /// The tenant's limit on retention in milliseconds, with its description.
    pub(super) retention: Option<(u64, String)>,
}

impl Rule {
    pub(super) fn new(name: String, plan: &str, rule: &TopicRule, usual: String) -> Self {
        let spelled = |text: String| canonical(&name, &text).unwrap_or(text);
        Self {
            default: rule.default.as_ref().map(ToString::to_string).map(spelled),
            min: rule.min.as_ref().map(ToString::to_string).map(spelled),
            max: rule.max.as_ref().map(ToString::to_string).map(spelled),
            allowed: rule.allowed.iter().map(ToString::to_string).map(spelled).collect(),
            is_forbidden: rule.is_forbidden,
            retention: None,
            plan: plan.to_owned(),
            usual,
            name,
        }
    }

    /// Lowers what the rule demands to `most`: a plan does not know how many brokers there are.
    pub(super) fn require_at_most(&mut self, most: usize) {
        let demanded = self.default.iter_mut().chain(&mut self.min).chain(&mut self.allowed);
        for value in demanded.filter(|value| value.parse().is_ok_and(|value: usize| value > most)) {
            *value = most.to_string();
        }
    }

    pub(super) fn has_default(&self) -> bool {
        self.default.is_some()
    }

    /// The value of a topic that does not set the config.
    pub(super) fn default_value(&self) -> String {
        self.clamped(self.default.as_ref().unwrap_or(&self.usual))
    }

    /// The allowed value that is nearest to `value`.
    pub(super) fn nearest(&self, value: &str) -> String {
        match canonical(&self.name, value) {
            Some(value) if !self.is_forbidden && self.is_listed(&value) => self.clamped(&value),
            _ => self.default_value(),
        }
    }

    /// Checks a value that a client has chosen.
    pub(super) fn check(&self, value: &str) -> Result<(), PolicyViolation> {
        let Some(value) = canonical(&self.name, value) else {
            return Ok(());
        };
        let (name, default) = (&self.name, self.default_value());
        let of_plan = |rule: String| format!("the rule {name}.{rule} of plan `{}`", self.plan);
        // Tools send back the configs that they were told.
        let (violated, advice) = if value == default {
            return Ok(());
        } else if self.is_forbidden && default.is_empty() {
            (of_plan("forbidden".to_owned()), "do not set it".to_owned())
        } else if self.is_forbidden {
            (of_plan("forbidden".to_owned()), format!("leave it at {default}"))
        } else if let Some((ms, limit)) = self.exceeded_retention(&value) {
            (limit.clone(), format!("use a cleanup.policy, and a retention.ms from 0 to {ms}"))
        } else if let Some(min) = self.min.as_ref().filter(|min| self.is_less(&value, min)) {
            (of_plan(format!("min={min}")), format!("use at least {min}"))
        } else if let Some(max) = self.max.as_ref().filter(|max| self.is_less(max, &value)) {
            (of_plan(format!("max={max}")), format!("use at most {max}"))
        } else if !self.is_listed(&value) {
            (of_plan(format!("allowed={}", self.allowed.join("|"))), "use one of these".to_owned())
        } else {
            return Ok(());
        };
        Err(PolicyViolation(format!("{name}={value} violates {violated}; {advice}")))
    }

    fn clamped(&self, value: &str) -> String {
        let listed = self.allowed.first().filter(|_| !self.is_listed(value));
        let value = listed.map_or(value, String::as_str);
        let value = self.min.as_deref().filter(|min| self.is_less(value, min)).unwrap_or(value);
        let value = self.max.as_deref().filter(|max| self.is_less(max, value)).unwrap_or(value);
        match self.exceeded_retention(value) {
            Some(_) if self.name == CLEANUP_POLICY.name => "delete".to_owned(),
            Some((ms, _)) => ms.to_string(),
            None => value.to_owned(),
        }
    }

    /// The limit on retention, if `value` exceeds it. Without a cleanup policy nothing is deleted.
    fn exceeded_retention(&self, value: &str) -> Option<&(u64, String)> {
        self.retention.as_ref().filter(|(ms, _)| match self.name == RETENTION_MS.name {
            true => self.is_less(&ms.to_string(), value),
            false => value.is_empty(),
        })
    }

    /// A list is allowed as a whole, or if each of its items is.
    fn is_listed(&self, value: &str) -> bool {
        let is_allowed = |value: &str| self.allowed.iter().any(|allowed| allowed == value);
        self.allowed.is_empty() || is_allowed(value) || value.split(',').all(is_allowed)
    }

    /// Compares numbers. A retention of -1 is infinite.
    fn is_less(&self, a: &str, b: &str) -> bool {
        let number = |text: &str| match text {
            "-1" if self.name.contains("retention.") => Some(f64::INFINITY),
            _ => text.parse::<f64>().ok(),
        };
        number(a).zip(number(b)).is_some_and(|(a, b)| a < b)
    }
}

/// `None` for an invalid value. The rules that are about no config are about numbers.
fn canonical(name: &str, text: &str) -> Option<String> {
    let value = match topic_setting(name) {
        Some(setting) => setting.parse_humane(text).ok(),
        None => Value::parse_kafka(Kind::Long, text).ok(),
    };
    value.map(|value| value.to_string())
}
