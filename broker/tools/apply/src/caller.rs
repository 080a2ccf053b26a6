//! Who applies a file.

use anyhow::{Context as _, Result};
use strandline_admin_api::types::{GetIdentity, Identity};
use strandline_admin_api::{Client, Code};

/// Asks the broker, which also knows the user of a certificate or a token. `login` is the name that
/// was sent with a password.
pub async fn identify(admin: &Client, login: Option<&str>) -> Result<Identity> {
    match admin.call(GetIdentity {}).await {
        // A user without rights on topics may not ask.
        Err(problem) if problem.code == Code::Forbidden => {
            let login = login.unwrap_or_default();
            let (tenant, user) = login.split_once('/').unzip();
            let (tenant, user) = (tenant.map(str::to_owned), user.unwrap_or(login).to_owned());
            Ok(Identity { user, tenant, ..Identity::default() })
        }
        identity => identity.context("cannot ask the broker who you are"),
    }
}
