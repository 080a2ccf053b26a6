//! Where clients reach a broker.

use std::sync::Arc;

use rustls::ClientConfig;

/// `HOST:PORT`, and TLS and a login where the listener wants them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Address<'a> {
    pub(crate) address: &'a str,
    pub(crate) tls: Option<&'a Arc<ClientConfig>>,
    /// A user and its password, for SASL/PLAIN.
    pub(crate) login: Option<(&'a str, &'a str)>,
}

impl<'a> From<&'a str> for Address<'a> {
    fn from(address: &'a str) -> Self {
        Self { address, tls: None, login: None }
    }
}

impl<'a> From<&'a String> for Address<'a> {
    fn from(address: &'a String) -> Self {
        address.as_str().into()
    }
}
