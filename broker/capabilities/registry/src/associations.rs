//! Associations, which bind the key or the value of a topic to a subject of any name.

use serde::{Deserialize, Serialize};
use strandline_metadata::{Schemas, SettingKind};
use strandline_schema::Part;

use crate::config::dealiased;
use crate::document::null_as_default;
use crate::subject::join;

pub(crate) const TOPIC: &str = "topic";

/// The lifecycle in which the subject belongs to the resource.
pub(crate) const STRONG: &str = "STRONG";

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Association {
    pub(crate) subject: String,
    #[serde(deserialize_with = "null_as_default")]
    pub(crate) guid: String,
    pub(crate) resource_name: String,
    pub(crate) resource_namespace: String,
    pub(crate) resource_id: String,
    pub(crate) resource_type: String,
    /// `key` or `value`.
    pub(crate) association_type: String,
    #[serde(deserialize_with = "null_as_default")]
    pub(crate) lifecycle: String,
    /// Whether the subject takes no more versions.
    #[serde(deserialize_with = "null_as_default")]
    pub(crate) frozen: bool,
}

impl Association {
    /// The name of its setting. It begins with the resource's name, by which serializers ask.
    pub(crate) fn key(&self) -> String {
        let Self { resource_name, resource_type, association_type, resource_namespace, .. } = self;
        format!("{resource_name}\n{resource_type}\n{association_type}\n{resource_namespace}")
    }

    /// Those of the resources with a name, or all.
    pub(crate) fn list(schemas: &Schemas, resource_name: Option<&str>) -> Vec<Self> {
        let prefix = resource_name.map(|name| format!("{name}\n")).unwrap_or_default();
        let stored = schemas.settings(SettingKind::Association, &prefix);
        stored.filter_map(|(_, json)| serde_json::from_slice(json).ok()).collect()
    }
}

/// The subject of a topic's key or value: the associated one, or else `TOPIC-key` or `TOPIC-value`
/// in `context`.
pub(crate) fn subject_of_topic(
    schemas: &Schemas,
    context: &str,
    topic: &str,
    part: Part,
) -> String {
    let mut associations = Association::list(schemas, Some(topic)).into_iter();
    let found =
        associations.find(|of| of.resource_type == TOPIC && of.association_type == part.name());
    dealiased(schemas, found.map_or_else(|| join(context, &part.subject(topic)), |of| of.subject))
}
