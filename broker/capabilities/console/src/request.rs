//! An incoming HTTP request: its headers, cookie and parameters.

use std::collections::BTreeMap;

use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;

use crate::console::Console;
use crate::error::{Error, Result};
use crate::port::{AdminPort, Peer};
use crate::sessions::home_of;

/// Parameters of a request, those of its form included.
const PARAMETERS_MAX: usize = 64;

/// The longest name or value in a request, in bytes: that of a string in Kafka's protocol.
const TEXT_MAX: usize = i16::MAX as usize;

/// Parameters that only the limit of the whole request applies to.
const LONG: [&str; 2] = ["value", "offsets"];

#[derive(Debug, Default)]
pub(crate) struct Parameters(pub(crate) BTreeMap<String, String>);

impl Parameters {
    /// Adds those of a query or a form.
    pub(crate) fn read(&mut self, encoded: &[u8]) -> Result<()> {
        for (name, value) in form_urlencoded::parse(encoded) {
            if name.len() > TEXT_MAX || (value.len() > TEXT_MAX && !LONG.contains(&&*name)) {
                return Err(Error::invalid(format!("A field has more than {TEXT_MAX} bytes.")));
            }
            if self.0.len() == PARAMETERS_MAX {
                return Err(Error::invalid(format!(
                    "There are more than {PARAMETERS_MAX} fields."
                )));
            }
            self.0.insert(name.into_owned(), value.into_owned());
        }
        Ok(())
    }

    /// Empty if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }
}

/// A request before its user is known.
#[derive(Debug)]
pub(crate) struct Incoming<'a> {
    pub(crate) console: &'a Console,
    pub(crate) port: &'a AdminPort,
    pub(crate) peer: Peer,
    pub(crate) headers: HeaderMap,
    pub(crate) is_post: bool,
    pub(crate) path: String,
    pub(crate) parameters: Parameters,
    /// The random value of the browser's cookie.
    pub(crate) browser: String,
}

impl Incoming<'_> {
    /// Empty if it is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Whether the browser uses HTTPS, maybe with a proxy.
    pub(crate) fn is_https(&self) -> bool {
        self.peer.has_tls || self.header("x-forwarded-proto") == "https"
    }

    /// Browsers send a cookie to all ports of a host.
    fn cookie_name(&self, suffix: &str) -> String {
        let prefix = if self.is_https() { "__Host-" } else { "" };
        // Behind a load balancer, the port that the browser sees is the same for all brokers.
        let port = self.header("host").rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        format!("{prefix}strandline-{}{suffix}", port.unwrap_or(0_u16))
    }

    pub(crate) fn named_cookie(&self, suffix: &str) -> Option<&str> {
        let name = self.cookie_name(suffix) + "=";
        self.header("cookie").split(';').find_map(|cookie| cookie.trim().strip_prefix(&name))
    }

    /// The browser's id.
    pub(crate) fn cookie(&self) -> Option<String> {
        self.named_cookie("").filter(|value| home_of(value).is_some()).map(str::to_owned)
    }

    /// Gives the browser this id.
    pub(crate) fn set_cookie(&self, id: &str, response: Response) -> Response {
        self.set_named_cookie("", id, response)
    }

    /// The first value that a response gets for a cookie counts.
    pub(crate) fn set_named_cookie(
        &self,
        suffix: &str,
        value: &str,
        mut response: Response,
    ) -> Response {
        let (name, secure) =
            (self.cookie_name(suffix) + "=", if self.is_https() { "; Secure" } else { "" });
        // Not Strict: an identity provider sends the browser back from another site.
        let cookie = format!("{name}{value}; Path=/; HttpOnly; SameSite=Lax{secure}");
        let mut set = response.headers().get_all(header::SET_COOKIE).iter();
        let is_new = !set.any(|other| other.as_bytes().starts_with(name.as_bytes()));
        if let Ok(cookie) = HeaderValue::try_from(cookie)
            && is_new
        {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        response
    }
}
