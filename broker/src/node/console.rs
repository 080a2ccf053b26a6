//! What the console gets from the node.

use std::sync::Arc;

use futures::future::BoxFuture;
use strandline_client::{Client, ClientError};
use strandline_console::{Console, ConsoleOptions, Login, Usages, User};

use super::Node;
use crate::api::{Forwarding, Identity};
use crate::diagnostics::Warnings;
use crate::server::Acceptor;

#[derive(Debug)]
struct ConsoleNode {
    forwarding: Forwarding,
    warnings: Warnings,
}

impl strandline_console::Node for ConsoleNode {
    fn client(&self, user: User) -> BoxFuture<'_, Result<Client, ClientError>> {
        let User { tenant, principal, host } = user;
        Box::pin(self.forwarding.client(Identity::User { tenant, principal, host }))
    }

    fn warnings(&self) -> Vec<String> {
        self.warnings.lines()
    }
}

impl Node {
    /// Answers the consoles of other brokers, and opens its own if the admin port has one.
    pub(super) fn open_console(&self, acceptors: &[Acceptor], warnings: Warnings) {
        let broker = &self.broker;
        let usages = Usages {
            node: Arc::new(ConsoleNode { forwarding: self.forwarding.clone(), warnings }),
            metadata: broker.metadata.clone(),
            partitions: Arc::clone(&broker.partitions),
            tier: broker.tier.clone(),
            metrics: Arc::clone(&broker.metrics),
            audit: Arc::clone(&broker.audit),
            link: self.link.clone(),
        };
        let serving = usages.clone().serve();
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(serving));
        let listeners = || acceptors.iter().map(Acceptor::listener);
        let client_login = listeners().find_map(|listener| {
            let authenticator = listener.authenticator.clone()?;
            Some(Login { listener: listener.name.clone(), authenticator })
        });
        let mut encrypted = listeners().filter_map(|listener| listener.tls.as_ref());
        let console = Console::new(ConsoleOptions {
            usages,
            registry: broker.registry.clone(),
            settings: Arc::clone(&broker.settings),
            clock: Arc::clone(&broker.clock),
            users: broker.users.clone(),
            authorizer: Arc::clone(&broker.authorizer),
            bootstrap: self.bootstrap(),
            client_login,
            clients_need_certificate: encrypted.any(|tls| tls.needs_certificate()),
        });
        // The node starts once, so the cell is empty.
        let _ = self.services.console.set(console);
    }
}
