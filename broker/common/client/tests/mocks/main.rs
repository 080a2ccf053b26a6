//! Goal: the client reaches old brokers, Amazon MSK and brokers with an identity provider, and
//! replaces connections that do not answer. Method: mocks on loopback, which check what they
//! receive by the specifications and share no code for that with the client.
#![allow(missing_docs, clippy::unwrap_used)]

mod aws_iam;
mod broker;
mod connections;
mod oauth;
