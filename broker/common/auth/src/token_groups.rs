//! Reads the groups of a user from the claims of its token.
//!
//! An ACL may deny something to any group, so a list that cannot be read whole refuses the token.

use serde_json::Value;

/// Every access is checked for each group.
const GROUPS_MAX: usize = 256;

/// The sorted groups in the claim `name`. Providers omit it for a user without groups.
pub(crate) fn read(claims: &Value, name: &str) -> Result<Vec<String>, String> {
    // Auth0's claims are URLs, which have dots. Keycloak's roles are in nested objects.
    let nested = || name.split('.').fold(claims, |object, field| &object[field]);
    // OpenID Connect Core, section 5.6.2. Entra ID does this for a user with many groups.
    let is_elsewhere = !claims["_claim_names"][name].is_null()
        || (name == "groups" && claims["hasgroups"] == true);
    if is_elsewhere {
        return Err(format!("the provider has left `{name}` out; let it send fewer groups"));
    }
    let items = match claims.get(name).unwrap_or_else(nested) {
        Value::Null => &[],
        Value::Array(items) => items.as_slice(),
        single => std::slice::from_ref(single),
    };
    if items.len() > GROUPS_MAX {
        return Err(format!("`{name}` has more than {GROUPS_MAX} items"));
    }
    let groups: Option<Vec<_>> =
        items.iter().map(|item| item.as_str().map(str::to_owned)).collect();
    let mut groups = groups.ok_or_else(|| format!("`{name}` is not a list of strings"))?;
    groups.sort_unstable();
    groups.dedup();
    Ok(groups)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_read_in_the_forms_of_common_providers() {
        let claims = json!({
            "groups": ["b", "a", "b"],
            "role": "Domain Users",
            "https://example.com/groups": ["c"],
            "realm_access": { "roles": ["d"] },
        });
        assert_eq!(read(&claims, "groups").unwrap(), ["a", "b"]);
        assert_eq!(read(&claims, "role").unwrap(), ["Domain Users"]);
        assert_eq!(read(&claims, "https://example.com/groups").unwrap(), ["c"]);
        assert_eq!(read(&claims, "realm_access.roles").unwrap(), ["d"]);
        assert!(read(&claims, "missing").unwrap().is_empty());
    }

    #[test]
    fn an_incomplete_list_is_refused() {
        for claims in [
            json!({ "groups": ["a", 7] }),
            json!({ "groups": { "a": true } }),
            json!({ "groups": vec!["a"; GROUPS_MAX + 1] }),
            json!({ "_claim_names": { "groups": "src1" } }),
            json!({ "hasgroups": true }),
        ] {
            assert!(read(&claims, "groups").is_err(), "{claims}");
        }
    }
}
