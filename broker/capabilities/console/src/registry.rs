//! The schema registry, as the user of a page may use it.

use std::sync::Arc;

use axum::http::StatusCode;
use strandline_registry::client::Client;
use strandline_registry::{Caller, Decoder};
use strandline_schema::Part;
use strandline_settings::TableMode;

use crate::command::Command;
use crate::context::{ADMIN, Context};
use crate::error::Error;

impl Context<'_> {
    pub(crate) fn registry(&self) -> Client {
        Client::new(&self.api(), None)
    }

    /// Decodes the records of a topic with the schemas that the user may read.
    pub(crate) fn decoder(&self, topic: &str) -> Decoder {
        let (options, user) = (&self.console.options, self.user.clone());
        let authorizer = Arc::clone(&options.authorizer);
        let caller = Caller::new(user.tenant.clone(), move |operation, resource| {
            let (principal, tenant, host) = (&user.principal, &user.tenant, user.host);
            authorizer.check(
                strandline_security::Caller { principal, tenant, host },
                operation,
                resource,
            )
        });
        options.registry.decoder(
            caller,
            (self.user.tenant.name(), topic),
            &self.schema_context(topic),
        )
    }

    /// The subject with which new keys or values of a topic are encoded.
    pub(crate) fn subject_to_produce(&self, topic: &str, part: Part) -> Option<String> {
        let options = &self.console.options;
        let topology = options.usages.metadata.topology();
        let configs = &topology.topic_by_name(self.user.tenant.name(), topic)?.configs;
        // Such a table expects values without a schema id.
        let is_plain = part == Part::Value
            && options.settings.topic(configs).table.mode == Some(TableMode::Latest);
        self.decoder(topic).subject(part).filter(|_| !is_plain)
    }

    /// The context in which a topic has its schemas.
    pub(crate) fn schema_context(&self, topic: &str) -> String {
        let options = &self.console.options;
        let topology = options.usages.metadata.topology();
        let topic = topology.topic_by_name(self.user.tenant.name(), topic);
        topic.map(|of| options.settings.topic(&of.configs).schemas.context).unwrap_or_default()
    }

    /// Names the admin port in a command for records that also needs schemas.
    pub(crate) fn with_registry(&self, command: Command) -> Command {
        command.optional("--admin", if self.host == ADMIN { "" } else { self.host })
    }
}

impl From<strandline_registry::Error> for Error {
    fn from(error: strandline_registry::Error) -> Self {
        Self::new(
            StatusCode::from_u16(error.status()).unwrap_or(StatusCode::BAD_REQUEST),
            error.message,
        )
    }
}
