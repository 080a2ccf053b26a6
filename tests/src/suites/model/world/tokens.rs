//! The tokens with which users log in as members of groups. All histories share them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Result;
use strandline_client::{Login, TokenSource};
use strandline_harness::tools;

use crate::suites::model::reference::{ALLOWED_GROUP, DENIED_GROUP};
use crate::suites::security::identity::{AUDIENCE, ISSUER, IdentityProvider};

/// Empty for mixed clusters, which accept no groups.
static TOKENS: OnceLock<Tokens> = OnceLock::new();

struct Tokens {
    keys: PathBuf,
    operator: String,
    by_user: BTreeMap<&'static str, PathBuf>,
}

pub(crate) fn issue_tokens(dir: &Path) -> Result<()> {
    if tools::mixed_program()?.is_some() {
        return Ok(());
    }
    let provider = IdentityProvider::new(dir)?;
    let mut by_user = BTreeMap::new();
    for user in ["alice", "acme/alice"] {
        by_user.insert(user, provider.member_token(user, &[ALLOWED_GROUP, DENIED_GROUP])?);
    }
    let operator = std::fs::read_to_string(provider.member_token("operator", &[])?)?;
    TOKENS.get_or_init(|| Tokens { keys: provider.keys(), operator, by_user });
    Ok(())
}

/// The lines of a configuration file with which brokers accept them.
pub(super) fn settings() -> String {
    let Some(Tokens { keys, .. }) = TOKENS.get() else { return String::new() };
    format!(
        "sasl.enabled.mechanisms = 'SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER'\n\
         sasl.oauthbearer.jwks.endpoint.url = 'file://{}'\n\
         sasl.oauthbearer.expected.issuer = '{ISSUER}'\n\
         sasl.oauthbearer.expected.audience = '{AUDIENCE}'\n\
         sasl.oauthbearer.groups.claim.name = 'groups'\n",
        keys.display()
    )
}

/// That of a super user, for the port that admits nobody without a login.
pub(super) fn of_operator() -> Option<&'static str> {
    Some(&TOKENS.get()?.operator)
}

/// `None` for a user without a token.
pub(super) fn login(user: &str) -> Option<Login> {
    let file = TOKENS.get()?.by_user.get(user)?.clone();
    Some(Login::Token { source: TokenSource::File(file), extensions: Vec::new() })
}
