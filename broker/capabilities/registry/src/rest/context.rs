//! What every handler works with.

use std::sync::Arc;

use strandline_metadata::controller::SchemaChanges;
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{Schemas, Topology, Version};
use strandline_security::{Operation, Resource};

use super::{Access, Caller, Request, State};
use crate::catalog::Catalog;
use crate::config::{READONLY, READONLY_OVERRIDE, dealiased, effective_mode};
use crate::error::refuse;
use crate::subject::{is_context, qualify};
use crate::{Document, Result};

pub(super) struct Cx<'a> {
    pub(super) catalog: Catalog,
    pub(super) topology: Arc<Topology>,
    pub(super) now_ms: i64,
    pub(super) caller: &'a Caller,
    pub(super) request: &'a Request,
    pub(super) changes: SchemaChanges,
    /// The last right that was required.
    pub(super) access: Option<Access>,
}

impl<'a> Cx<'a> {
    pub(super) fn new(state: State, caller: &'a Caller, request: &'a Request) -> Self {
        let State { catalog, topology, now_ms } = state;
        let changes = SchemaChanges::new(&catalog.tenant, catalog.schemas());
        Self { catalog, topology, now_ms, caller, request, changes, access: None }
    }

    pub(super) fn schemas(&self) -> &Schemas {
        self.catalog.schemas()
    }

    /// The state apart from this context, for a handler that reads it while it makes changes.
    pub(super) fn snapshot(&self) -> Arc<Schemas> {
        Arc::clone(self.catalog.registries.of(&self.catalog.tenant))
    }

    pub(super) fn require(&mut self, operation: Operation, resource: Resource<'_>) -> Result<()> {
        let access =
            self.access.insert(self.caller.access(&self.catalog.tenant, operation, resource));
        if !self.caller.has(access) {
            refuse!(
                Forbidden,
                "the user is not authorized for this operation: it requires {access}"
            );
        }
        Ok(())
    }

    /// Requires a right on a subject, or on the cluster for a whole context.
    pub(super) fn require_on(&mut self, operation: Operation, subject: &str) -> Result<()> {
        self.require(
            operation,
            if is_context(subject) { Resource::CLUSTER } else { Resource::subject(subject) },
        )
    }

    /// The subject that the request means by `name`, if the caller has a right on it.
    pub(super) fn subject(&mut self, operation: Operation, name: &str) -> Result<String> {
        let subject = dealiased(self.schemas(), qualify(&self.request.context, name));
        self.require_on(operation, &subject).map(|()| subject)
    }

    pub(super) fn sees(&self, subject: &str) -> bool {
        self.caller.sees(&self.catalog.tenant, subject)
    }

    pub(super) fn with_deleted(&self) -> bool {
        self.request.flag("deleted") || self.request.flag("deletedOnly")
    }

    pub(super) fn require_writable(&self, subject: &str) -> Result<()> {
        if matches!(&*effective_mode(self.schemas(), subject), READONLY | READONLY_OVERRIDE) {
            refuse!(NotPermitted, "Subject '{subject}' is in read-only mode");
        }
        Ok(())
    }

    /// A schema in the `format` that the request asks for, if its type has that.
    pub(super) fn schema(&self, record: &SchemaRecord) -> Result<Document> {
        let mut document = Document::of_schema(record);
        let formatted = match (self.request.value("format"), &*record.format) {
            (Some("serialized"), "PROTOBUF") => self.catalog.parsed(record)?.serialized(),
            (Some("resolved"), "AVRO") => self.catalog.parsed(record)?.resolved(),
            _ => None,
        };
        document.schema = formatted.unwrap_or(document.schema);
        Ok(document)
    }

    pub(super) fn version(
        &self,
        subject: &str,
        (number, version): (i32, Version),
    ) -> Result<Document> {
        Ok(self.schema(self.schemas().schema_of(subject, &version))?.at(subject, number, version))
    }
}
