//! The admin port that serves the console, and the peers that connect to it.

use std::net::IpAddr;

use strandline_security::Principal;

use crate::admin_api::AdminApi;
use crate::console::Login;

/// The port that the console is on.
#[derive(Debug)]
pub struct AdminPort {
    pub api: Box<dyn AdminApi>,
    pub has_tls: bool,
    /// `None` without SASL.
    pub login: Option<Login>,
}

/// The other end of a connection. Every request must have it as an extension.
#[derive(Debug, Clone)]
pub struct Peer {
    pub host: IpAddr,
    /// From its certificate.
    pub principal: Principal,
    pub has_tls: bool,
}
