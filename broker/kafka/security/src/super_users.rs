//! Checks `super.users` at a start.

use strandline_settings::Settings;
use strandline_settings::broker_settings::SUPER_USERS;

use super::acl_authorizer::super_users;

/// Refuses super users who can never log in, and warns of those that are probably meant in another way.
///
/// # Errors
/// One line with setting and reason.
pub fn check_super_users(settings: &Settings) -> Result<(), String> {
    let super_users =
        super_users(settings).map_err(|error| format!("{}: {error}", SUPER_USERS.name))?;
    for (_, principal) in
        super_users.iter().filter(|(_, principal)| looks_like_several(principal.name()))
    {
        tracing::warn!(
            "{}: `{principal}` is read as one principal. Separate multiple principals with \
             semicolons",
            SUPER_USERS.name
        );
    }
    Ok(())
}

/// Whether a name looks like a list of several principals. Names in certificates contain commas,
/// too.
fn looks_like_several(name: &str) -> bool {
    name.split(',').skip(1).any(|part| part.trim_start().starts_with("User:"))
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[test]
    fn super_users_have_to_belong_somewhere() {
        let reviewed = |users: &str| {
            let mut loader = Loader::new(Profile::Server, Machine::default());
            loader.set(&format!("super.users={users}")).unwrap();
            loader.set("tenant.users=true").unwrap();
            check_super_users(&loader.finish().unwrap())
        };
        reviewed("User:admin;User:acme.com/admin;").unwrap();
        let error = reviewed("User:admin;User:a b/admin").unwrap_err();
        assert!(error.starts_with("super.users: the user `a b/admin`"), "{error}");
    }

    #[test]
    fn commas_are_suspicious_before_another_user() {
        assert!(looks_like_several("a,User:b") && looks_like_several("a, User:b"));
        assert!(!looks_like_several("CN=a,O=b") && !looks_like_several("a"));
    }
}
