//! Users and their passwords.

use anyhow::{Context as _, Result};
use strandline_admin_api::Code;
use strandline_auth::{Mechanism, SaltedPassword, ScramHash};
use strandline_client::Client;
use strandline_protocol::messages::DescribeUserScramCredentialsRequest;
use strandline_protocol::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};

use crate::acls;
use crate::answer::check;

/// A user who has a password.
#[derive(Debug)]
pub struct User {
    pub name: String,
    hashes: Vec<ScramHash>,
}

impl User {
    /// The mechanisms that it can log in with.
    pub fn mechanisms(&self) -> String {
        self.mechanism_names().join(", ")
    }

    pub fn mechanism_names(&self) -> Vec<String> {
        self.hashes.iter().map(|hash| Mechanism::Scram(*hash).name().to_owned()).collect()
    }
}

/// All users, by name.
pub async fn list(client: &Client) -> Result<Vec<User>> {
    let answer = client.request(&DescribeUserScramCredentialsRequest::default()).await?;
    check(answer.error_code, answer.error_message.as_deref(), "list users")?;
    let users = answer.results.iter().map(|user| {
        let codes = user.credential_infos.iter().map(|info| info.mechanism);
        User {
            name: user.user.to_string(),
            hashes: codes.filter_map(ScramHash::from_code).collect(),
        }
    });
    let mut users: Vec<User> = users.collect();
    users.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(users)
}

/// What proves a password, for every mechanism. It takes milliseconds of computing.
pub fn credentials(name: &str, password: &str) -> Vec<ScramCredentialUpsertion> {
    let upsertion = |hash: ScramHash| {
        let salted = SaltedPassword::generate(hash, password);
        ScramCredentialUpsertion {
            name: name.into(),
            mechanism: hash.code(),
            iterations: i32::try_from(salted.iterations).unwrap_or(i32::MAX),
            salt: salted.salt.into(),
            salted_password: salted.bytes.into(),
        }
    };
    ScramHash::ALL.map(upsertion).into()
}

/// Creates a user with its [`credentials`], or changes its password.
pub async fn create(
    client: &Client,
    name: &str,
    upsertions: Vec<ScramCredentialUpsertion>,
) -> Result<()> {
    alter(client, name, AlterUserScramCredentialsRequest { upsertions, deletions: Vec::new() })
        .await
}

pub async fn delete(client: &Client, name: &str) -> Result<()> {
    let user = list(client).await?.into_iter().find(|user| user.name == name);
    let user = user.ok_or_else(|| Code::NotFound.because(format!("there is no user `{name}`")))?;
    let deletion =
        |hash: ScramHash| ScramCredentialDeletion { name: name.into(), mechanism: hash.code() };
    let deletions = user.hashes.into_iter().map(deletion).collect();
    alter(client, name, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() })
        .await
}

/// Deletes a user and the ACLs that name it, and returns their number. The user goes first, so that
/// it never has more rights than before.
pub async fn delete_with_acls(client: &Client, name: &str) -> Result<usize> {
    let rules = acls::list(client, Some(&principal(name))).await?;
    delete(client, name).await?;
    if !rules.is_empty() {
        let left = || format!("`{name}` was deleted, but its ACLs were not");
        acls::delete(client, &rules).await.with_context(left)?;
    }
    Ok(rules.len())
}

/// A sentence about the ACLs that the next user of this name gets. `None` if a user has the name,
/// if no ACL names it, or if the client cannot list them.
pub async fn orphaned_acls(client: &Client, name: &str) -> Option<String> {
    let count = acls::list(client, Some(&principal(name))).await.ok()?.len();
    if count == 0 || list(client).await.ok()?.iter().any(|user| user.name == name) {
        return None;
    }
    let acls = if count == 1 { "1 ACL names".to_owned() } else { format!("{count} ACLs name") };
    Some(format!("{acls} {name}; any user with this name has these rights."))
}

fn principal(name: &str) -> String {
    format!("User:{name}")
}

async fn alter(
    client: &Client,
    name: &str,
    request: AlterUserScramCredentialsRequest,
) -> Result<()> {
    let answer = client.request(&request).await?;
    let result =
        answer.results.first().context("the broker's response has no result for the user")?;
    check(result.error_code, result.error_message.as_deref(), &format!("user `{name}`"))
}
