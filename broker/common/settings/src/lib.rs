//! The registry of settings.
//!
//! **Overview.** Every setting is declared once, in [`broker_settings`], [`security_settings`],
//! [`own_settings`], [`topic_settings`] or [`group_settings`]. Everything else is derived from the
//! declarations: reading `strandline.toml`, the environment and `--set` ([`Loader`]), typed access
//! ([`Settings`], [`TopicConfig`]), the answers of DescribeConfigs ([`describe`]), the checks of
//! CreateTopics and IncrementalAlterConfigs ([`change`], [`rules`]), the translation of a Kafka
//! file ([`translate`]) and `docs/config.md` ([`docs`]).
//!
//! **Precedence**, weakest first: default, default of `strandline dev`, file, environment, `--set`
//! and flags; above them, for settings of scope [`Scope::BrokerDynamic`], the values that
//! IncrementalAlterConfigs stored for all brokers and then for this broker.
//!
//! The entry points are [`Loader`] and [`Settings`].

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

mod address_range;
mod agreement;
pub mod broker_settings;
pub mod change;
mod control_group;
pub mod describe;
mod destinations;
pub mod docs;
mod file;
pub mod group_limits;
pub mod group_settings;
mod java_regex;
mod kafka_listeners;
mod kafka_only;
pub mod kafka_variables;
mod kafka_volume;
mod kafka_zookeeper;
pub mod listeners;
mod loader;
mod machine;
mod machine_defaults;
mod name_pattern;
pub mod own_settings;
pub mod registry;
pub mod rules;
mod schema_validation;
pub mod security_settings;
pub mod setting;
mod settings;
mod storage_classes;
mod table_config;
mod throttled_replicas;
mod topic_config;
pub mod topic_settings;
pub mod translate;
mod validator;
mod value;

pub use address_range::AddressRange;
pub use agreement::{Agreement, Fingerprints};
pub use control_group::ControlGroup;
pub use destinations::allows_destination;
pub use java_regex::whole_match_regex;
pub use kafka_only::reason_without_meaning;
pub use listeners::{ListenerAddress, split_host_port};
pub use loader::{ADMIN_VARIABLE, APPLY_VARIABLE, ConfigError, Loader, Place};
pub use machine::Machine;
pub use name_pattern::NamePattern;
pub use schema_validation::{NameStrategy, PartValidation, SchemaValidation, ValidationDepth};
pub use setting::{Acting, InvalidValue, Key, Kind, Scope, Setting, Unit};
pub use settings::{ConfigSource, ListenerSettings, Profile, Settings};
pub use table_config::{PartitionField, TableConfig, TableMode, TableRebuild};
pub use throttled_replicas::ThrottledReplicas;
pub use topic_config::{CompressionType, TimestampType, TopicConfig};
pub use validator::Validator;
pub use value::{Value, humane_bytes, humane_milliseconds, parse_bytes, parse_milliseconds};
