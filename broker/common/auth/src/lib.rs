//! Authentication and encryption between clients and brokers, for both sides: SASL mechanisms, tokens and their keys,
//! and the key stores of TLS.
//!
//! **Overview.** Each mechanism is a state machine without I/O: [`ScramServer`] and [`ScramClient`] (RFC 5802, RFC 7677),
//! [`PlainMessage`] (RFC 4616) and [`BearerMessage`] (RFC 7628), whose token a [`KeySet`] verifies. [`KeyStore`] and
//! [`TrustStore`] read PEM and PKCS12 files. All other cryptography is aws-lc-rs and rustls.
//!
//! **Invariants.** Secrets are compared in constant time and never printed: types that hold one have a `Debug` that hides
//! it. An error never quotes what the peer has sent.

mod bearer;
mod certificate;
mod error;
mod exact;
mod jaas;
mod key_set;
mod mechanism;
mod pem;
mod pkcs12;
mod plain;
mod registration;
mod revocation;
mod scram;
mod secret;
mod token_groups;

pub use bearer::{BearerMessage, REFUSED_TOKEN};
pub use certificate::{Validity, subject_name, validity};
pub use error::SaslError;
pub use exact::{ClientVerifier, ServerVerifier};
pub use jaas::LoginModule;
pub use key_set::{KeySet, Token, TokenError, TokenRules};
pub use mechanism::{Mechanism, ScramHash};
pub use pem::{KeyStore, PemError, PemSource, TrustStore, pinned_certificates, provider};
pub use pkcs12::Role;
pub use plain::PlainMessage;
pub use registration::{ClientCertificate, Registration, Registrations, certificate_id};
pub use revocation::RevocationLists;
pub use scram::{
    ClientFinal, ClientFirst, ITERATIONS_DEFAULT, SaltedPassword, ScramClient, ScramCredential,
    ScramServer,
};
pub use secret::Secret;
pub use token_groups::GROUP_PART_PREFIX;
