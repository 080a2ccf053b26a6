//! The schemas that a table may read.
//!
//! Whoever reads a table sees the fields of its schemas. A table therefore has only the subjects
//! that the ACLs of its topic cover, and those that are allowed to the principal `Table:TOPIC`.

use std::sync::Arc;

use strandline_admin_api::{Code, Result};
use strandline_metadata::{Topic, topic_of_subject};
use strandline_registry::{Caller, Wanted};
use strandline_schema::{Part, SchemaId};
use strandline_security::{Authorizer, Operation, Principal, Resource, Tenant};
use strandline_table_protocol::{FoundSchema, Selector};

use crate::Tables;

type Decision =
    fn(&dyn Authorizer, strandline_security::Caller<'_>, Operation, Resource<'_>) -> bool;

impl Tables {
    fn caller(&self, topic: &Topic, decide: Decision) -> Caller {
        let (authorizer, name) = (Arc::clone(&self.parts.authorizer), topic.name.to_string());
        let (tenant, principal) = (Tenant::new(&topic.tenant), Principal::table(&name));
        Caller::new(tenant.clone(), move |operation, subject| {
            let (principal, tenant, host) = (&principal, &tenant, [127, 0, 0, 1].into());
            let table = strandline_security::Caller { principal, tenant, host };
            matches!(topic_of_subject(subject.name), Some((topic, "key" | "value")) if topic == name)
                || decide(&*authorizer, table, operation, subject)
        })
    }

    pub(crate) async fn schema(&self, topic_id: &str, selector: &Selector) -> Result<FoundSchema> {
        let topology = self.parts.metadata.topology();
        let topic = topic_id.parse().ok().and_then(|id| topology.topic(&id));
        let topic = topic.ok_or_else(|| Code::NotFound.because("the topic was deleted"))?;
        let part = |is_key: &bool| if *is_key { Part::Key } else { Part::Value };
        let wanted = match selector {
            Selector::Id { is_key, id } => Wanted::Id(part(is_key), SchemaId::Number(*id)),
            Selector::Guid { is_key, guid } => Wanted::Id(part(is_key), SchemaId::Guid(*guid)),
            Selector::Latest(subject) => Wanted::Latest(subject.as_deref()),
        };
        // A record is rejected for good, so only the current registry may say that an id is unknown.
        self.catch_up().await?;
        let context = self.parts.settings.topic(&topic.configs).schemas.context;
        let find = |decide| {
            self.parts.registry.sources(
                &self.caller(topic, decide),
                (&context, &topic.name),
                wanted,
            )
        };
        let is_forbidden =
            |error: &strandline_registry::Error| error.is(strandline_registry::Code::Forbidden);
        Ok(match find(|rules, table, operation, subject| rules.check(table, operation, subject)) {
            Ok(found) => {
                if self.config(topic).is_upsert {
                    self.change_state(topic.id, |_, _, state| {
                        state.add_schema(&found.context, found.id);
                        Ok(())
                    })
                    .await?;
                }
                FoundSchema::Found {
                    id: found.id,
                    format: found.format.name().to_owned(),
                    text: found.text,
                    references: found.references.into_iter().map(|of| (of.name, of.text)).collect(),
                }
            }
            // Only a rule that denies makes the table reject records: a missing one may be a mistake.
            Err(error) if is_forbidden(&error) => {
                match find(|rules, table, operation, subject| {
                    !rules.denies(table, operation, subject)
                }) {
                    Ok(found) => FoundSchema::Forbidden(format!(
                        "the table may not read the schema {}, which belongs to no subject of its topic; \
                         run `strandline acl allow Table:{} describe --subject SUBJECT`, or `acl deny` \
                         to reject such records{}",
                        found.id,
                        topic.name,
                        if topic.tenant.is_empty() { "" } else { " (as a user of the tenant)" }
                    )),
                    Err(_) => {
                        FoundSchema::Missing("an ACL denies the table this schema".to_owned())
                    }
                }
            }
            Err(error) if topic.active_link().is_some() => FoundSchema::Awaited(error.to_string()),
            Err(error) => FoundSchema::Missing(error.to_string()),
        })
    }
}
