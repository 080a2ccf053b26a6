//! The console's state, and the options that the broker passes to it.

use std::sync::Arc;

use strandline_protocol::clock::Clock;
use strandline_resources::Blocking;
use strandline_security::{Authenticator, Authorizer, TenantPool, Users};
use strandline_settings::Settings;

use crate::attempts::Attempts;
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
    pub(crate) sessions: Sessions,
    pub(crate) attempts: Attempts,
    pub(crate) history: History,
    pub(crate) submissions: Submissions,
    pub(crate) pages: TenantPool,
    pub(crate) searches: TenantPool,
    pub(crate) blocking: Blocking,
}

impl Console {
    pub fn new(options: ConsoleOptions) -> Self {
        Self {
            sessions: Sessions::new(Arc::clone(&options.clock)),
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
