//! The tokens with which users log in as members of groups. All histories share them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Result;
use serde_json::json;
use strandline_client::{Login, TokenSource};
use strandline_harness::tools;

use crate::suites::model::reference::{ALLOWED_GROUP, DENIED_GROUP, GroupsForm};
use crate::suites::security::identity::{AUDIENCE, ISSUER, IdentityProvider};

/// Empty for mixed clusters, which accept no groups.
static TOKENS: OnceLock<Tokens> = OnceLock::new();

struct Tokens {
    keys: PathBuf,
    operator: String,
    by_user: BTreeMap<&'static str, Vec<(GroupsForm, PathBuf)>>,
}

pub(crate) fn issue_tokens(dir: &Path) -> Result<()> {
    if tools::mixed_program()?.is_some() {
        return Ok(());
    }
    let provider = IdentityProvider::new(dir)?;
    let mut by_user = BTreeMap::new();
    for user in ["alice", "acme/alice"] {
        let groups = [ALLOWED_GROUP, DENIED_GROUP];
        let listed = provider.member_token(user, &json!(groups))?;
        let joined = provider.member_token(user, &json!(groups.join(",")))?;
        by_user.insert(user, vec![(GroupsForm::Listed, listed), (GroupsForm::Joined, joined)]);
    }
    let operator = std::fs::read_to_string(provider.member_token("operator", &json!([]))?)?;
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
         sasl.oauthbearer.groups.claim.name = '$.groups'\n",
        keys.display()
    )
}

/// That of a super user, for the port that admits nobody without a login.
pub(super) fn of_operator() -> Option<&'static str> {
    Some(&TOKENS.get()?.operator)
}

/// A login for each token of a user.
pub(super) fn logins(user: &str) -> Vec<(GroupsForm, Login)> {
    let files = TOKENS.get().and_then(|tokens| tokens.by_user.get(user)).into_iter().flatten();
    let login = |file| Login::Token { source: TokenSource::File(file), extensions: Vec::new() };
    files.map(|(form, file)| (*form, login(file.clone()))).collect()
}
