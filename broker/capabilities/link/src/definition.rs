//! The definition of a link, as stored in the metadata.

use std::collections::BTreeMap;

use anyhow::Result;
use strandline_admin_api::types::LinkDefinition;
use strandline_client::{Client, ClientOptions, ClientProperties, Confinement};
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::{LINK_DELETED_PREFIX, resource_type};
use strandline_registry::copy::{CONTEXT_PROPERTY, URL_PROPERTY};
use strandline_settings::NamePattern;

pub(crate) const BOOTSTRAP: &str = "bootstrap.servers";
const TOPICS: &str = "link.topics";
const GROUPS: &str = "link.groups";
const PREFIX: &str = "link.prefix";
const ACLS: &str = "link.acls";

/// The time until which a cutover is in progress, in milliseconds since 1970. This is runtime
/// state, not part of the definition.
pub(crate) const CUTOVER_UNTIL: &str = "link.cutover.until";

/// The client properties that are known not to be secret.
const PUBLIC: [&str; 9] = [
    "sasl.mechanism",
    "security.protocol",
    "ssl.endpoint.identification.algorithm",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.location",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.type",
];

/// A link.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Definition {
    /// Its name.
    pub name: String,
    /// Topics that are linked.
    pub topics: Vec<NamePattern>,
    /// Groups whose committed offsets and configs are copied.
    pub groups: Vec<NamePattern>,
    /// Prefix of the topic names in this cluster.
    pub prefix: String,
    /// Whether ACLs are copied.
    pub copies_acls: bool,
    /// How the source is reached, `bootstrap.servers` included.
    pub client: ClientProperties,
}

impl Definition {
    /// Reads a definition from its settings: client properties, `link.topics`, `link.groups`,
    /// `link.prefix` and `link.acls`.
    #[must_use]
    pub fn read(name: &str, configs: &BTreeMap<String, String>) -> Self {
        let get = |key: &str| configs.get(key).cloned().unwrap_or_default();
        let list = |key| {
            let texts = get(key);
            let texts = texts.split(',').filter(|text| !text.is_empty());
            texts.filter_map(|text| NamePattern::new(text).ok()).collect()
        };
        let own = [TOPICS, GROUPS, PREFIX, ACLS, CUTOVER_UNTIL];
        let is_own = |key: &str| own.contains(&key) || key.starts_with(LINK_DELETED_PREFIX);
        let client = configs.iter().filter(|(key, _)| !is_own(key));
        Self {
            name: name.to_owned(),
            topics: list(TOPICS),
            groups: list(GROUPS),
            prefix: get(PREFIX),
            copies_acls: get(ACLS) == "true",
            client: client.map(|(key, value)| (key.clone(), value.clone())).collect(),
        }
    }

    /// The command that stores it.
    pub(crate) fn command(&self, tenant: &str) -> SetConfigs {
        let own = [
            (TOPICS, joined(&self.topics)),
            (GROUPS, joined(&self.groups)),
            (PREFIX, self.prefix.clone()),
            (ACLS, self.copies_acls.to_string()),
        ];
        // A trust store may be on this broker only.
        let client = self.client.clone();
        let client = if tenant.is_empty() { client.with_trusted_certificates() } else { client };
        let client = client.iter().map(|(name, value)| (name, value.to_owned()));
        let change = |(name, value): (&str, String)| ConfigChange {
            name: name.into(),
            value: Some(value.into()),
        };
        SetConfigs {
            resource_type: resource_type::LINK,
            tenant: tenant.into(),
            resource_name: self.name.as_str().into(),
            changes: own.into_iter().chain(client).map(change).collect(),
        }
    }

    /// The definition as the admin API shows it.
    #[must_use]
    pub fn without_secrets(&self) -> LinkDefinition {
        let texts = |all: &[NamePattern]| all.iter().map(|it| it.as_str().to_owned()).collect();
        let properties = self.client.iter().filter(|(name, _)| *name != BOOTSTRAP);
        let shown = |(name, value): (&str, &str)| {
            (name.to_owned(), is_public(name, value).then(|| value.to_owned()))
        };
        LinkDefinition {
            name: self.name.clone(),
            bootstrap: self.bootstrap().to_owned(),
            topics: texts(&self.topics),
            groups: texts(&self.groups),
            prefix: self.prefix.clone(),
            acls: self.copies_acls,
            properties: properties.map(shown).collect(),
        }
    }

    /// The brokers of the source.
    pub fn bootstrap(&self) -> &str {
        self.client.get(BOOTSTRAP).unwrap_or_default()
    }

    /// A client of the source.
    ///
    /// # Errors
    /// If it cannot be reached.
    pub async fn connect(&self) -> Result<Client> {
        self.connect_within(None).await
    }

    pub(crate) async fn connect_within(&self, confinement: Option<Confinement>) -> Result<Client> {
        let security = match &confinement {
            Some(confinement) => self.client.confined_security(confinement)?,
            None => self.client.security()?,
        };
        let options = ClientOptions {
            client_id: format!("strandline-link-{}", self.name),
            security,
            confinement,
            ..ClientOptions::default()
        };
        Ok(Box::pin(Client::connect(self.bootstrap(), options)).await?)
    }

    /// The name that a topic of the source has here; `None` if it is not linked.
    pub(crate) fn local_name(&self, topic: &str) -> Option<String> {
        is_selected(&self.topics, topic).then(|| self.prefixed(topic))
    }

    /// The same for a topic that is known to be linked.
    pub(crate) fn prefixed(&self, topic: &str) -> String {
        format!("{}{topic}", self.prefix)
    }

    /// Whether the link would copy a topic to this name.
    pub(crate) fn selects_local(&self, name: &str) -> bool {
        self.local_name(self.source_name(name)).is_some_and(|local| local == name)
    }

    /// The name that a linked topic has in the source.
    pub(crate) fn source_name<'a>(&self, local: &'a str) -> &'a str {
        local.strip_prefix(&*self.prefix).unwrap_or(local)
    }

    pub(crate) fn has_group(&self, group: &str) -> bool {
        is_selected(&self.groups, group)
    }
}

fn is_public(name: &str, value: &str) -> bool {
    // A URL can have a password.
    PUBLIC.contains(&name)
        || name == CONTEXT_PROPERTY
        || (name == URL_PROPERTY && !value.contains('@'))
}

fn joined(patterns: &[NamePattern]) -> String {
    patterns.iter().map(NamePattern::as_str).collect::<Vec<_>>().join(",")
}

fn is_selected(patterns: &[NamePattern], name: &str) -> bool {
    patterns.iter().any(|pattern| pattern.matches(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_is_read_as_it_was_written() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let definition = Definition {
            name: "old".to_owned(),
            topics: ["*orders.*", "clicks"].map(|text| NamePattern::new(text).unwrap()).into(),
            groups: vec![NamePattern::new("*").unwrap()],
            prefix: "old-".to_owned(),
            copies_acls: true,
            client: [pair("bootstrap.servers", "h:1,h:2"), pair("security.protocol", "SSL")]
                .into_iter()
                .collect(),
        };
        let stored = definition.command("").changes.into_iter();
        let stored =
            stored.map(|change| (change.name.to_string(), change.value.unwrap().to_string()));
        let read = Definition::read("old", &stored.collect());
        assert_eq!(read, definition);
        assert_eq!(read.bootstrap(), "h:1,h:2");
        let names = ["clicks", "old-orders.eu", "clicks2"].map(|name| read.local_name(name));
        assert_eq!(
            names,
            [Some("old-clicks".to_owned()), Some("old-old-orders.eu".to_owned()), None]
        );
        assert!(read.has_group("any"));
    }
}
