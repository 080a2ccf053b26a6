//! Principals, authorization, names.
//!
//! **Overview.** Every request runs under a [`Principal`] of a [`Tenant`]. Names from clients are resolved
//! through [`Namespace`] only, and every access is checked by the [`Authorizer`]. The operation that each
//! API needs, and the error of a refusal, are data in `api/authorization.rs` of the broker.
//!
//! [`AclAuthorizer`] decides by the rules in the metadata. Refusals, logins and administrative changes go to the
//! [`Audit`] log.
//!
//! A client proves who it is with a certificate ([`ServerTls`]), or by SASL: the [`Authenticator`] of a listener has its
//! mechanisms, and a [`SaslSession`] the state of one connection. Passwords are those of the [`Users`] in the metadata.
//!
//! **Invariants.** A refusal gives Kafka's authorization error, has no effect, and does not reveal whether
//! the resource exists.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

mod acl_authorizer;
mod admission;
mod audit;
mod authenticator;
mod authorizer;
mod inspection;
mod limit_refusal;
mod login_name;
mod namespace;
mod password_checks;
mod password_rotation;
mod password_watch;
mod principal;
mod principal_mapping;
mod protected_topics;
mod proxy_protocol;
pub mod quota;
mod registered_certificates;
mod sasl_session;
mod server_tls;
#[cfg(test)]
mod server_tls_test;
mod super_users;
mod suspension;
mod tenant_pool;
mod tenant_turns;
mod tls_error;
mod tls_files;
mod token_verifier;
mod topic_name;
mod topic_policy;
mod users;

pub use acl_authorizer::{ANY_HOST, AclAuthorizer};
pub use audit::{AdminEvent, Audit, AuditLines};
pub use authenticator::{Authenticator, PasswordError};
pub use authorizer::{
    AllowAll, Authorizer, Caller, DenyAll, Operation, Resource, ResourceType, SUBJECT_PREFIX,
};
pub use inspection::{Inspecting, InspectionError, inspect};
pub use limit_refusal::explain_refusal;
pub use login_name::{InvalidUser, login_name};
pub use namespace::Namespace;
pub use password_checks::Origin;
pub use password_rotation::RotationError;
pub use password_watch::PasswordWatch;
pub use principal::{InvalidTenant, Principal, Tenant};
pub use protected_topics::{admit_protected, pin_retention, refusal_of_protected};
pub use proxy_protocol::Proxies;
pub use sasl_session::{SaslSession, Step};
pub use server_tls::{ServerTls, key_store};
pub use strandline_settings::AddressRange;
pub use super_users::{check_super_users, super_users};
pub use suspension::refusal_of_tenant;
pub use tenant_pool::TenantPool;
pub use tenant_turns::{TenantTurns, TooManyRequests};
pub use tls_error::{REVOKED, tls_refusal};
pub use tls_files::RefusedFile;
pub use token_verifier::{GroupsClaim, TokenVerifier};
pub use topic_name::{TOPIC_NAME_LENGTH_MAX, check_topic_name};
pub use topic_policy::{
    DEFAULT_MIN_ISR, DEFAULT_REPLICAS, PolicyViolation, TopicPolicy, cluster_has_store,
};
pub use users::{HashingError, KnownUsers, Users, alteration, credential_record, removal};
