//! The common part of IncrementalAlterConfigs and AlterConfigs. All changes of a resource are checked
//! together and stored with one command, or none is.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_coordinator::share::check_dead_letter_topic;
use strandline_metadata::protection::{PROTECTION, is_protected};
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::{Command, Topic, Topology, level};
use strandline_previews::{Consequences, Defaults, Deletion};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_security::{DEFAULT_MIN_ISR, Operation, Tenant, TopicPolicy, admit_protected};
use strandline_settings::broker_settings::MIN_INSYNC_REPLICAS;
use strandline_settings::change::{self, Change, ChangeError};
use strandline_settings::group_settings::{GROUP_DEAD_LETTER_TOPIC, GROUP_SHARE_PAUSED};
use strandline_settings::own_settings::BROKER_HELD;
use strandline_settings::registry::broker_setting;
use strandline_settings::topic_settings::{CLEANUP_POLICY, LINK_NAME, REMOTE_STORAGE_ENABLE};
use strandline_settings::{Settings, reason_without_meaning, rules};

use super::api_error::{ApiError, proposed, wait_until_applied};
use super::describe_configs::{ResourceType, configured_topic};
use super::duplicates::count_occurrences;
use super::{Broker, RequestContext, authorization};

/// The changes of one resource.
pub(super) struct Alteration<'a> {
    pub(super) resource_type: i8,
    pub(super) resource_name: StrBytes,
    pub(super) changes: Result<Vec<Change<'a>>, ApiError>,
    /// Whether configs that are not named go back to their defaults.
    pub(super) replaces: bool,
}

/// The result for one resource.
pub(super) struct Altered {
    pub(super) resource_type: i8,
    pub(super) resource_name: StrBytes,
    pub(super) error_code: i16,
    pub(super) error_message: Option<StrBytes>,
}

/// Alters each resource; one that is named several times is refused each time.
pub(super) async fn alter(
    broker: &Arc<Broker>,
    context: &RequestContext,
    alterations: Vec<Alteration<'_>>,
    validate_only: bool,
) -> Vec<Altered> {
    let key = |asked: &Alteration<'_>| (asked.resource_type, asked.resource_name.clone());
    let times = count_occurrences(alterations.iter().map(key).collect()).await;
    let mut results = Vec::with_capacity(alterations.len());
    for alteration in alterations {
        let outcome = if times[&key(&alteration)] > 1 {
            let text = "Each resource must appear at most once.";
            Err(ApiError::new(ErrorCode::InvalidRequest, text))
        } else {
            alter_one(broker, context, &alteration, validate_only).await
        };
        let refused = outcome.err();
        results.push(Altered {
            resource_type: alteration.resource_type,
            resource_name: alteration.resource_name,
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            error_message: refused.map(|refused| refused.message),
        });
    }
    results
}

async fn alter_one(
    broker: &Arc<Broker>,
    context: &RequestContext,
    alteration: &Alteration<'_>,
    validate_only: bool,
) -> Result<(), ApiError> {
    let name: &str = &alteration.resource_name;
    let (kind, changes) = authorized(broker, context, alteration)?;
    let _one = broker.altering_configs.lock().await;
    let topology = broker.metadata.topology();
    let target =
        Target { settings: &broker.settings, topology: &topology, tenant: &context.tenant };
    let (before, after) = target.changed(kind, name, changes, alteration.replaces)?;
    for change in changes.iter().filter(|_| kind == ResourceType::Broker && !validate_only) {
        if broker_setting(change.name).is_none()
            && let Some(reason) = reason_without_meaning(change.name)
        {
            tracing::warn!(
                "{} was changed, and has no effect: {reason}",
                change.name.escape_debug()
            );
        }
    }
    if validate_only || before == after {
        return Ok(());
    }
    let changes = difference(&before, &after);
    let names = changes.iter().map(audited).collect::<Vec<_>>().join(" ");
    let affected = target.consequences(kind, name, &after).into_iter();
    let deletions = affected.filter_map(|(topic, found)| Some((topic, found.deletion?))).collect();
    let shortenings = Box::pin(broker.previews.before_change(deletions, &names)).await;
    let (tenant, resource_name) = match kind {
        ResourceType::Topic => {
            let topic = configured_topic(&topology, &context.tenant, name)?;
            (topic.tenant.clone(), topic.name.clone())
        }
        _ => (StrBytes::from(context.tenant.name()), alteration.resource_name.clone()),
    };
    let command = SetConfigs { resource_type: kind.code(), tenant, resource_name, changes };
    proposed(broker.metadata.propose(Command::SetConfigs(command)).await)?;
    Box::pin(broker.previews.after_change(shortenings)).await;
    wait_until_applied(broker).await;
    authorization::changed(broker, context, kind.resource(name), &names);
    Ok(())
}

/// What an alteration would mean for topics. It fails if the alteration would.
pub(super) fn consequences(
    broker: &Broker,
    context: &RequestContext,
    alteration: &Alteration<'_>,
) -> Result<Vec<(Arc<Topic>, Consequences)>, ApiError> {
    let (kind, changes) = authorized(broker, context, alteration)?;
    let (name, topology) = (&*alteration.resource_name, broker.metadata.topology());
    let target =
        Target { settings: &broker.settings, topology: &topology, tenant: &context.tenant };
    let (_, after) = target.changed(kind, name, changes, alteration.replaces)?;
    Ok(target.consequences(kind, name, &after))
}

/// What an authorized alteration that lifts a protection would delete, if it were made in two steps.
pub(super) fn deletion_after_lifting(
    broker: &Broker,
    context: &RequestContext,
    alteration: &Alteration<'_>,
) -> Option<(Arc<Topic>, Deletion)> {
    let is_of_topic = alteration.resource_type == ResourceType::Topic.code();
    let changes = alteration.changes.as_ref().ok().filter(|_| is_of_topic)?;
    let topology = broker.metadata.topology();
    let topic = configured_topic(&topology, &context.tenant, &alteration.resource_name).ok()?;
    let after =
        change::apply(&broker.settings, change::Resource::Topic, &topic.configs, changes).ok()?;
    let found = Consequences::of_configs(&Defaults::new(&broker.settings), &topic.configs, &after);
    let lifts = topic.is_protected() && !is_protected(&after);
    Some((Arc::clone(topic), found.deletion.filter(|_| lifts)?))
}

fn authorized<'a, 'b>(
    broker: &Broker,
    context: &RequestContext,
    alteration: &'a Alteration<'b>,
) -> Result<(ResourceType, &'a [Change<'b>]), ApiError> {
    let name: &str = &alteration.resource_name;
    let kind = ResourceType::from_code(alteration.resource_type).ok_or_else(|| {
        let text = format!("Unsupported resource type: {}", alteration.resource_type);
        ApiError::new(ErrorCode::InvalidRequest, text)
    })?;
    authorization::require(broker, context, Operation::AlterConfigs, kind.resource(name))
        .map_err(ApiError::plain)?;
    let changes = alteration.changes.as_ref().map_err(Clone::clone)?;
    Ok((kind, changes))
}

/// The audit log has the names of configs, since values can be secrets, but tells when a protection ends.
fn audited(change: &ConfigChange) -> String {
    match &change.value {
        Some(value) if *change.name == *PROTECTION => format!("{PROTECTION}={value}"),
        _ => change.name.to_string(),
    }
}

/// The state that changes apply to.
struct Target<'a> {
    settings: &'a Settings,
    topology: &'a Topology,
    tenant: &'a Tenant,
}

type Stored = BTreeMap<String, String>;

impl Target<'_> {
    /// The configs of the resource before and after the changes.
    fn changed(
        &self,
        kind: ResourceType,
        name: &str,
        changes: &[Change<'_>],
        replaces: bool,
    ) -> Result<(Stored, Stored), ApiError> {
        let invalid = |text: String| ApiError::new(ErrorCode::InvalidRequest, text);
        let resource = match kind {
            ResourceType::Topic => change::Resource::Topic,
            ResourceType::Broker => change::Resource::Broker,
            ResourceType::Group => change::Resource::Group,
            ResourceType::ClientMetrics => change::Resource::ClientMetrics,
            ResourceType::BrokerLogger => {
                let text = "The log level can only be set at startup, with diagnostics.level.";
                return Err(invalid(text.to_owned()));
            }
        };
        let holds = |change: &Change<'_>| {
            change.name == BROKER_HELD.name && change.operation == change::Operation::Set
        };
        let before = if kind == ResourceType::Broker && changes.iter().any(holds) {
            self.stored_before_hold(name)?
        } else {
            self.stored(kind, name)?
        };
        // A client that replaces all configs does not know those that the broker or an operator has added.
        let added = [LINK_NAME.name, PROTECTION, REMOTE_STORAGE_ENABLE.name];
        let mut kept = before.clone();
        let adds_min_isr = kind == ResourceType::Topic
            && level::allows(self.topology.level, level::DEFAULT_REPLICAS)
            && !self.settings.is_set(&MIN_INSYNC_REPLICAS);
        kept.retain(|name, value| {
            let is_default_min_isr = name == MIN_INSYNC_REPLICAS.name && value == DEFAULT_MIN_ISR;
            !replaces || added.contains(&name.as_str()) || (adds_min_isr && is_default_min_isr)
        });
        let mut after =
            change::apply(self.settings, resource, &kept, changes).map_err(|error| {
                let code = match error {
                    ChangeError::InvalidConfig(_) if kind != ResourceType::Broker => {
                        ErrorCode::InvalidConfig
                    }
                    ChangeError::InvalidConfig(_) | ChangeError::InvalidRequest(_) => {
                        ErrorCode::InvalidRequest
                    }
                };
                ApiError::new(code, error.to_string())
            })?;
        if kind == ResourceType::Topic {
            let topic = configured_topic(self.topology, self.tenant, name)?;
            check_derived(topic, &after)?;
            let owner = &topic.tenant;
            // The operator throttles the reassignments of a tenant's topics, whatever its plan is.
            let is_throttle = |change: &Change<'_>| change.name.ends_with(".throttled.replicas");
            if **owner == *self.tenant.name() || replaces || !changes.iter().all(is_throttle) {
                TopicPolicy::of(self.topology, self.settings, owner)
                    .admit_change(&before, &mut after)?;
            }
            admit_protected(self.settings, name, &before, &mut after)?;
            rules::check_topic(self.settings, Some(&before), &after)
                .map_err(|refused| ApiError::new(ErrorCode::InvalidConfig, refused.0))?;
        }
        super::leader_zones::check(self.topology, &before, &after)?;
        check_dead_letters(self.settings, &before, &after)?;
        if after.contains_key(GROUP_SHARE_PAUSED.name)
            && !level::allows(self.topology.level, level::QUEUES)
        {
            let error = strandline_metadata::ProposeError::Level {
                needed: level::QUEUES,
                level: self.topology.level,
            };
            return Err(ApiError::new(ErrorCode::InvalidConfig, error.to_string()));
        }
        Ok((before, after))
    }

    /// What it means for topics if the resource gets the configs `after`.
    fn consequences(
        &self,
        kind: ResourceType,
        name: &str,
        after: &Stored,
    ) -> Vec<(Arc<Topic>, Consequences)> {
        if kind == ResourceType::Topic {
            let defaults = Defaults::new(self.settings);
            let topic = configured_topic(self.topology, self.tenant, name).into_iter();
            let of_topic = |topic: &Arc<Topic>| {
                let mut found = Consequences::of_configs(&defaults, &topic.configs, after);
                let configs = [&*topic.configs, after].map(|configs| self.settings.topic(configs));
                found.warn_if_packing_ends(&configs, &topic.tenant, self.topology);
                (Arc::clone(topic), found)
            };
            return topic.map(of_topic).collect();
        }
        if kind != ResourceType::Broker {
            return Vec::new();
        }
        let stored = |name| self.stored(kind, name).unwrap_or_default();
        // Any broker can come to lead any of its partitions.
        let settings = [&stored(name), after].map(|configs| match name {
            "" => self.settings.assuming(configs, &Stored::new()),
            _ => self.settings.assuming(&stored(""), configs),
        });
        let [old, new] = settings.each_ref().map(Defaults::new);
        let of_topic = |topic: &Arc<Topic>| {
            let mut found = Consequences::of_defaults(&old, &new, &topic.configs);
            let configs = settings.each_ref().map(|settings| settings.topic(&topic.configs));
            found.warn_if_packing_ends(&configs, &topic.tenant, self.topology);
            (Arc::clone(topic), found)
        };
        self.topology.topics().map(of_topic).collect()
    }

    /// The configs of a broker that is to be held. Holding one that has work would drain it.
    fn stored_before_hold(&self, name: &str) -> Result<Stored, ApiError> {
        let invalid = |text: &str| Err(ApiError::new(ErrorCode::InvalidRequest, text.to_owned()));
        match name.parse() {
            Ok(id) if self.topology.retired(id).is_some() => {
                invalid("This broker was removed, and its id must not be used again.")
            }
            Ok(id) if self.topology.is_held(id) => self.stored(ResourceType::Broker, name),
            Ok(id) if !self.topology.brokers.contains_key(&id) => Ok(Stored::new()),
            _ => invalid("Only a broker that has not joined yet can be held."),
        }
    }

    fn stored(&self, kind: ResourceType, name: &str) -> Result<Stored, ApiError> {
        let invalid = |text: String| ApiError::new(ErrorCode::InvalidRequest, text);
        match kind {
            ResourceType::Topic if name.is_empty() => {
                return Err(invalid("Default topic resources are not allowed.".to_owned()));
            }
            ResourceType::Topic => {
                let topic = configured_topic(self.topology, self.tenant, name)?;
                return Ok((*topic.configs).clone());
            }
            ResourceType::Broker if !name.is_empty() => {
                let id = name.parse::<i32>().map_err(|_| {
                    invalid(format!("Broker id must be an integer, but it is: {name}"))
                })?;
                if !self.topology.brokers.contains_key(&id) && !self.topology.is_held(id) {
                    return Err(invalid(format!("No broker with id {id} is registered.")));
                }
            }
            ResourceType::Group if name.is_empty() => {
                return Err(invalid("Default group resources are not allowed.".to_owned()));
            }
            ResourceType::ClientMetrics if name.is_empty() => {
                return Err(invalid("Subscription name can't be empty".to_owned()));
            }
            _ => {}
        }
        let stored = self.topology.configs(kind.code(), self.tenant.name(), name);
        Ok(stored.map(|map| (**map).clone()).unwrap_or_default())
    }
}

/// Retention would delete the offsets of idle groups from `__consumer_offsets`.
fn check_derived(topic: &Topic, after: &Stored) -> Result<(), ApiError> {
    let policy = after.get(CLEANUP_POLICY.name);
    if topic.is_derived() && policy.is_none_or(|policy| policy != "compact") {
        let text = "Brokers write this topic, and it must keep cleanup.policy=compact.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, text));
    }
    Ok(())
}

fn difference(before: &Stored, after: &Stored) -> Vec<ConfigChange> {
    let removed = before
        .keys()
        .filter(|name| !after.contains_key(*name))
        .map(|name| ConfigChange { name: StrBytes::from(name.as_str()), value: None });
    let set = after.iter().filter(|(name, value)| before.get(*name) != Some(*value)).map(
        |(name, value)| ConfigChange {
            name: StrBytes::from(name.as_str()),
            value: Some(StrBytes::from(value.as_str())),
        },
    );
    removed.chain(set).collect()
}

/// Refuses a new name of a dead-letter topic that can never work.
fn check_dead_letters(
    settings: &Settings,
    before: &Stored,
    after: &Stored,
) -> Result<(), ApiError> {
    let key = GROUP_DEAD_LETTER_TOPIC.name;
    let name = after.get(key).filter(|name| before.get(key) != Some(name)).map(|name| name.trim());
    let checked =
        name.filter(|name| !name.is_empty()).map(|name| check_dead_letter_topic(settings, name));
    checked
        .unwrap_or(Ok(()))
        .map_err(|error| ApiError::new(ErrorCode::InvalidConfig, format!("{key}: {error}")))
}
