//! The console's state, and the options that the broker passes to it.

use std::sync::Arc;

use strandline_metadata::Metadata;
use strandline_protocol::clock::Clock;
use strandline_resources::Blocking;
use strandline_security::{Authenticator, Authorizer, TenantPool, Users, refusal_of_tenant};
use strandline_settings::Settings;
use strandline_settings::own_settings::TENANT_USERS;
use strandline_supervisor::{Phase, Supervisor};

use crate::attempts::Attempts;
use crate::forwarding::Forwarding;
use crate::history::History;
use crate::sessions::Sessions;
use crate::submissions::Submissions;
use crate::usage::Usages;

/// Maximum number of pages rendered concurrently; further requests wait.
const PAGES_MAX: usize = 16;

/// Maximum number of concurrent record searches.
const SEARCHES_MAX: usize = 4;

/// Threads that decompress records and hash new passwords.
const THREADS: usize = 2;

/// How users authenticate on a listener.
#[derive(Debug, Clone)]
pub struct Login {
    pub listener: String,
    pub authenticator: Arc<Authenticator>,
}

#[derive(Debug)]
pub struct ConsoleOptions {
    /// Also provides the node, its metadata and its audit log.
    pub usages: Usages,
    pub settings: Arc<Settings>,
    pub clock: Arc<dyn Clock>,
    pub users: Users,
    pub registry: strandline_registry::Registry,
    pub authorizer: Arc<dyn Authorizer>,
    /// An address for clients, for the commands on pages.
    pub bootstrap: String,
    /// The login of the first client listener with SASL.
    pub client_login: Option<Login>,
    /// Whether a listener admits only clients with a certificate.
    pub clients_need_certificate: bool,
}

#[derive(Debug)]
pub struct Console {
    pub(crate) options: ConsoleOptions,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) forwarding: Arc<Forwarding>,
    pub(crate) attempts: Attempts,
    pub(crate) history: History,
    pub(crate) submissions: Submissions,
    pub(crate) pages: TenantPool,
    pub(crate) searches: TenantPool,
    pub(crate) blocking: Blocking,
}

impl Console {
    /// Begins to answer the browsers that reach other brokers, and to end the sessions of suspended
    /// tenants.
    pub fn start(options: ConsoleOptions, supervisor: &Supervisor) -> Self {
        let (metadata, forwarding) = (options.usages.metadata.clone(), Arc::new(Forwarding::new()));
        let sessions = Arc::new(Sessions::new(metadata.broker_id(), Arc::clone(&options.clock)));
        if let Some(link) = options.usages.link.clone() {
            supervisor.spawn(
                "console_pages",
                Phase::Background,
                Arc::clone(&forwarding).serve(link),
            );
        }
        if options.settings.get(&TENANT_USERS) {
            supervisor.spawn(
                "console_sessions",
                Phase::Background,
                end_suspended(metadata, Arc::clone(&sessions)),
            );
        }
        Self {
            sessions,
            forwarding,
            attempts: Attempts::default(),
            history: History::new(Arc::clone(&options.clock)),
            submissions: Submissions::default(),
            pages: TenantPool::new(PAGES_MAX),
            searches: TenantPool::new(SEARCHES_MAX),
            blocking: Blocking::new(THREADS),
            options,
        }
    }
}

/// A session would otherwise go on when its tenant is resumed.
async fn end_suspended(metadata: Metadata, sessions: Arc<Sessions>) {
    let mut changes = metadata.watch();
    while changes.changed().await.is_ok() {
        let topology = metadata.topology();
        sessions.end_all(|user| {
            user.split_once('/')
                .is_some_and(|(tenant, _)| refusal_of_tenant(&topology, tenant).is_some())
        });
    }
}
