//! How a topic checks records against the schema registry.

use std::collections::BTreeMap;

use super::topic_config::Values;
use super::topic_settings as topic;

/// What a topic requires of keys and values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaValidation {
    /// `None` accepts every key.
    pub key: Option<PartValidation>,
    /// `None` accepts every value.
    pub value: Option<PartValidation>,
    /// The context of the topic's subjects, also for decoding.
    pub context: String,
}

/// What a topic requires of its keys, or of its values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartValidation {
    /// How much is checked.
    pub depth: ValidationDepth,
    /// Which subject must have the schema.
    pub strategy: NameStrategy,
}

/// `schema.validation`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValidationDepth {
    /// The schema id belongs to the subject.
    Id,
    /// The payload also decodes.
    Full,
    /// JSON also has the formats that its schema names.
    Strict,
}

/// How a serializer names a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    Topic,
    /// The full name of the record type.
    Record,
    /// `TOPIC-RECORD`.
    TopicRecord,
}

impl SchemaValidation {
    pub(super) fn new(values: &Values<'_>) -> Self {
        let part = |own, confluent, strategy| {
            let depth = match values.get::<String>(own).as_str() {
                "full" => ValidationDepth::Full,
                "strict" => ValidationDepth::Strict,
                "none" if !values.get::<bool>(confluent) => return None,
                _ => ValidationDepth::Id,
            };
            Some(PartValidation {
                depth,
                strategy: NameStrategy::of_class(&values.get::<String>(strategy))?,
            })
        };
        Self {
            key: part(
                &topic::SCHEMA_KEY_VALIDATION,
                &topic::CONFLUENT_KEY_SCHEMA_VALIDATION,
                &topic::CONFLUENT_KEY_SUBJECT_NAME_STRATEGY,
            ),
            value: part(
                &topic::SCHEMA_VALIDATION,
                &topic::CONFLUENT_VALUE_SCHEMA_VALIDATION,
                &topic::CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY,
            ),
            context: Self::context_named(&values.get(&topic::CONFLUENT_SCHEMA_CONTEXT)).to_owned(),
        }
    }

    /// The context for a value of `confluent.schema.validation.context.name`.
    pub fn context_named(value: &str) -> &str {
        if value == "default" { "." } else { value }
    }

    /// What the names of the subjects of a topic with these configs begin with.
    pub fn prefix_of_topic(configs: &BTreeMap<String, String>) -> String {
        let context = configs.get(topic::CONFLUENT_SCHEMA_CONTEXT.name);
        context.map(|name| Self::subject_prefix(name)).unwrap_or_default()
    }

    /// What the names of subjects begin with in that context.
    pub fn subject_prefix(value: &str) -> String {
        match Self::context_named(value).trim_matches(':').trim_start_matches('.') {
            "" => String::new(),
            context => format!(":.{context}:"),
        }
    }

    /// Whether any record can be refused.
    pub fn is_on(&self) -> bool {
        self.key.is_some() || self.value.is_some()
    }

    /// Whether the check needs no parsed schema, and so takes a few nanoseconds per record.
    pub fn is_cheap(&self) -> bool {
        let cheap = PartValidation { depth: ValidationDepth::Id, strategy: NameStrategy::Topic };
        [self.key, self.value].into_iter().flatten().all(|part| part == cheap)
    }
}

impl NameStrategy {
    /// Of a Java class of Confluent's serializers, with or without its package.
    pub(super) fn of_class(name: &str) -> Option<Self> {
        match name.strip_prefix("io.confluent.kafka.serializers.subject.").unwrap_or(name) {
            "TopicNameStrategy" => Some(Self::Topic),
            "RecordNameStrategy" => Some(Self::Record),
            "TopicRecordNameStrategy" => Some(Self::TopicRecord),
            _ => None,
        }
    }
}
