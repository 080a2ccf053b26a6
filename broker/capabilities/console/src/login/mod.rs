//! Authentication of console users. The console never bypasses the login that clients need.
//!
//! | the admin port has | listeners for clients have | the user |
//! |---|---|---|
//! | SASL | anything | logs in |
//! | a client's certificate | anything | is that of the certificate |
//! | neither | SASL | logs in as on the first such listener |
//! | neither | required certificates | is refused |
//! | neither | neither | is `User:ANONYMOUS` |
//!
//! Without a login, or with a password but no TLS, the browser must run on this machine and use a
//! loopback name, or use a name in `console.hosts`. Otherwise any website could point its own name
//! at this machine (DNS rebinding).

mod admission;
mod form;
mod oidc;
mod provider;
mod proxies;
mod renewal;

pub(crate) use self::admission::{Admission, CSRF, PATH, admit};
pub(crate) use self::form::respond;
pub(crate) use self::renewal::Renewal;
