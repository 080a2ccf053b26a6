//! Keeps the schemas that the records of protected topics need.

use strandline_metadata::{Schemas, Topic, split_subject};
use strandline_schema::Part;
use strandline_security::{Operation, Resource, refusal_of_protected};
use strandline_settings::SchemaValidation;
use strandline_settings::topic_settings::{
    CONFLUENT_KEY_SUBJECT_NAME_STRATEGY, CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY, TABLE_SUBJECT,
};

use super::context::Cx;
use crate::associations::subject_of_topic;
use crate::subject::{context_name, qualify};
use crate::{Code, Result};

/// Refuses the permanent deletion of versions of a subject that a protected topic uses.
pub(super) fn check_unprotected(cx: &Cx<'_>, subject: &str) -> Result<()> {
    let tenant = cx.catalog.tenant.as_str();
    let mut protected =
        cx.topology.topics().filter(|topic| *topic.tenant == *tenant && topic.is_protected());
    let found = protected.find(|topic| {
        // The records of a clone have the schemas of its source.
        let sources = topic.origins.iter().filter_map(|id| cx.topology.topic(id));
        sources.chain([*topic]).any(|topic| uses(cx.schemas(), topic, subject))
    });
    let Some(topic) = found else { return Ok(()) };
    let access = cx.caller.access(tenant, Operation::Describe, Resource::topic(&topic.name));
    let name = if cx.caller.has(&access) { access.resource().name } else { "a topic" };
    let consequence = format!("its schemas in '{subject}' cannot be deleted permanently");
    Err(Code::NotPermitted.because(refusal_of_protected(name, &consequence).0))
}

/// Judges by names and configs, because only a read of the whole topic would find its schema ids.
fn uses(schemas: &Schemas, topic: &Topic, subject: &str) -> bool {
    let context = context_name(&SchemaValidation::prefix_of_topic(&topic.configs));
    let has_record_names =
        [CONFLUENT_KEY_SUBJECT_NAME_STRATEGY.name, CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY.name]
            .into_iter()
            .filter_map(|name| topic.configs.get(name))
            .any(|class| class.rsplit('.').next() == Some("RecordNameStrategy"));
    let (its_context, name) = split_subject(subject);
    // Serializers use TOPIC-key, TOPIC-value, TOPIC-RECORD or RECORD. A record's name has no hyphen.
    let is_named =
        name.rsplit_once('-').map_or(has_record_names, |(start, _)| *start == *topic.name);
    (is_named && its_context == context)
        || Part::BOTH
            .into_iter()
            .any(|part| subject_of_topic(schemas, &context, &topic.name, part) == subject)
        || topic
            .configs
            .get(TABLE_SUBJECT.name)
            .is_some_and(|name| qualify(&context, name) == subject)
}
