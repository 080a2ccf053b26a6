//! The texts of a topic's schemas, for the table writer, which parses them in its own process.

use strandline_metadata::DEFAULT_CONTEXT;
use strandline_metadata::records::SchemaRecord;
use strandline_schema::{Format, Part, SchemaId, Source};

use crate::associations::subject_of_topic;
use crate::catalog::Catalog;
use crate::config::dealiased;
use crate::document::references_of;
use crate::rest::{Caller, Scope, find_readable};
use crate::subject::{context_name, context_of, qualify};
use crate::{Code, Registry, Result};

/// Which schema of a topic is wanted.
#[derive(Debug, Clone, Copy)]
pub enum Wanted<'a> {
    /// The one that a key or a value names.
    Id(Part, SchemaId),
    /// The latest version of a subject, or else of the subject of the topic's values.
    Latest(Option<&'a str>),
}

/// A schema with all that it references.
#[derive(Debug)]
pub struct Sources {
    pub context: String,
    pub id: i32,
    pub format: Format,
    pub text: String,
    pub references: Vec<Source>,
}

impl Registry {
    /// A schema of a topic of the caller's tenant, whose subjects are in `context`, as this broker
    /// knows it.
    ///
    /// # Errors
    /// If the caller may not read it, or it or one of its references does not exist.
    pub fn sources(
        &self,
        caller: &Caller,
        (context, topic): (&str, &str),
        wanted: Wanted<'_>,
    ) -> Result<Sources> {
        let (catalog, context) = (self.catalog(caller.tenant.name()), context_name(context));
        let schemas = catalog.schemas();
        let record = match wanted {
            Wanted::Id(part, id) => catalog.of_record(caller, (&context, topic), part, id)?,
            Wanted::Latest(subject) => {
                let subject = match subject {
                    Some(subject) => dealiased(schemas, qualify(&context, subject)),
                    None => subject_of_topic(schemas, &context, topic, Part::Value),
                };
                if !caller.sees(caller.tenant.name(), &subject) {
                    return Err(Code::Forbidden.because("the caller may not describe the subject"));
                }
                schemas.schema_of(&subject, &catalog.version(&subject, None, false)?.1)
            }
        };
        let needed = catalog.needed(&record.context, &references_of(record))?;
        Ok(Sources {
            context: record.context.to_string(),
            id: record.id,
            format: Format::from_name(&record.format).unwrap_or_default(),
            text: record.text(),
            references: needed
                .into_iter()
                .map(|(name, of)| Source { name, text: of.text() })
                .collect(),
        })
    }
}

impl Catalog {
    /// The schema that a part of a record names, if `caller` may read it.
    pub(crate) fn of_record(
        &self,
        caller: &Caller,
        (context, topic): (&str, &str),
        part: Part,
        id: SchemaId,
    ) -> Result<&SchemaRecord> {
        let subject = subject_of_topic(self.schemas(), context, topic, part);
        let scope = match context_of(&subject) {
            DEFAULT_CONTEXT => Scope::DefaultFirst,
            context => Scope::Context(context),
        };
        find_readable(self, caller, id, (scope, &subject)).map(|record| &**record)
    }
}
