//! Reads the groups of a user from the claims of its token.
//!
//! An ACL may deny something to any group, so a list that cannot be read whole refuses the token.

use serde_json::Value;

/// Every access is checked for each group.
const GROUPS_MAX: usize = 256;

/// Marks an entry in a list of groups as a part of a string that may join several groups. Only
/// denials apply to it. With a prefix, it reaches every place that the list is sent to or stored in.
pub const GROUP_PART_PREFIX: char = '\0';

/// What providers join groups with, besides spaces.
const SEPARATORS: [char; 3] = [',', ';', '|'];

/// The sorted groups in the claim `name`, or `None` if the token lacks it. Providers omit it for a
/// user without groups.
pub(crate) fn read(
    claims: &Value,
    name: &str,
    delimiter: Option<&str>,
) -> Result<Option<Vec<String>>, String> {
    // Auth0's claims are URLs, which have dots. Keycloak's roles are in nested objects.
    let path = json_path(name).unwrap_or_else(|| name.split('.').collect());
    let plain = path.join(".");
    // OpenID Connect Core, section 5.6.2. Entra ID does this for a user with many groups.
    let is_elsewhere = !claims["_claim_names"][&plain].is_null()
        || (plain == "groups" && claims["hasgroups"] == true);
    if is_elsewhere {
        return Err(format!("the provider has left `{name}` out; let it send fewer groups"));
    }
    let nested = || path.iter().fold(claims, |object, field| &object[field]);
    let malformed = || format!("`{name}` is not a list of strings");
    let mut groups: Vec<String> = match (claims.get(name).unwrap_or_else(nested), delimiter) {
        (Value::Null, _) => return Ok(None),
        (Value::Array(items), _) => {
            let groups = items.iter().map(|item| item.as_str().map(str::to_owned));
            groups.collect::<Option<_>>().ok_or_else(malformed)?
        }
        (Value::String(text), Some(delimiter)) => {
            unbracketed(text).split(delimiter).filter_map(item).map(str::to_owned).collect()
        }
        (Value::String(text), None) => {
            let parts = parts(text).map(|part| format!("{GROUP_PART_PREFIX}{part}"));
            parts.chain([text.clone()]).collect()
        }
        _ => return Err(malformed()),
    };
    if groups.len() > GROUPS_MAX {
        return Err(format!("`{name}` has more than {GROUPS_MAX} items"));
    }
    groups.sort_unstable();
    groups.dedup();
    Ok(Some(groups))
}

/// The fields of a path as Strimzi takes it, such as `$.groups` or `$['a.b'].roles[*]`.
fn json_path(name: &str) -> Option<Vec<&str>> {
    let mut rest = name.strip_prefix('$')?.trim_end_matches("[*]");
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let undotted = rest.strip_prefix('.');
        let start = undotted.unwrap_or(rest);
        let (field, after) = if let Some(quoted) = start.strip_prefix("['") {
            quoted.split_once("']")?
        } else if let Some(quoted) = start.strip_prefix("[\"") {
            quoted.split_once("\"]")?
        } else {
            undotted?.split_at(start.find(['.', '[']).unwrap_or(start.len()))
        };
        fields.push(field);
        rest = after;
    }
    (!fields.is_empty()).then_some(fields)
}

/// The groups that a string may join. Each separator is tried alone, because names may contain
/// the others.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    let list = unbracketed(text);
    let separators: &[char] = if list.contains(SEPARATORS) { &SEPARATORS } else { &[' '] };
    let parts = separators.iter().flat_map(move |separator| list.split(*separator));
    // Brackets may also enclose one name with spaces.
    let mut parts: Vec<_> = parts.chain([list]).filter_map(item).collect();
    parts.retain(|part| *part != text);
    parts.sort_unstable();
    parts.dedup();
    parts.into_iter()
}

/// Cognito writes a list as `[a, b]`.
fn unbracketed(text: &str) -> &str {
    let inner = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    inner.filter(|inner| !inner.contains(['[', ']'])).unwrap_or(text)
}

fn item(text: &str) -> Option<&str> {
    let text = text.trim();
    let unquoted = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    Some(unquoted.unwrap_or(text)).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn of_string(text: &str, delimiter: Option<&str>) -> Vec<String> {
        read(&json!({ "groups": text }), "groups", delimiter).unwrap().unwrap()
    }

    #[test]
    fn groups_are_read_in_the_forms_of_common_providers() {
        let claims = json!({
            "groups": ["b,c", "a", "b,c"],
            "role": "staff",
            "none": [],
            "https://example.com/groups": ["c"],
            "realm_access": { "roles": ["d"] },
        });
        let cases: [(&[&str], &[&str]); 5] = [
            (&["groups", "$.groups", "$.groups[*]", "$['groups']"], &["a", "b,c"]),
            (&["role"], &["staff"]),
            (&["none"], &[]),
            (&["https://example.com/groups", "$.['https://example.com/groups']"], &["c"]),
            (&["realm_access.roles", "$.realm_access.roles", "$[\"realm_access\"].roles"], &["d"]),
        ];
        for (names, expected) in cases {
            for (name, delimiter) in names.iter().flat_map(|it| [(it, None), (it, Some(","))]) {
                assert_eq!(read(&claims, name, delimiter).unwrap().unwrap(), expected, "{name}");
            }
        }
        for name in ["missing", "$", "$.", "$groups", "$..groups", "$['groups", "$.groups[0]"] {
            assert_eq!(read(&claims, name, None), Ok(None), "{name}");
        }
    }

    #[test]
    fn a_delimiter_splits_a_string() {
        for (text, delimiter) in
            [("b,a", ","), ("[a, b]", ","), (r#"["a","b"]"#, ","), ("a  b", " "), ("a::b::", "::")]
        {
            assert_eq!(of_string(text, Some(delimiter)), ["a", "b"], "{text}");
        }
        assert_eq!(of_string("[x] a,b;c [y]", Some(";")), ["[x] a,b", "c [y]"]);
        assert!(of_string("", Some(",")).is_empty());
    }

    #[test]
    fn without_a_delimiter_a_string_is_one_group_with_parts() {
        for (text, part) in [
            ("a,b", "b"),
            ("[a, b c]", "b c"),
            ("[b c]", "b c"),
            (r#"["a","b"]"#, "a"),
            ("a b", "b"),
            ("a;b", "a"),
            ("CN=a,O=x|CN=b,O=x", "CN=b,O=x"),
        ] {
            let mut groups = of_string(text, None);
            assert!(groups.contains(&format!("{GROUP_PART_PREFIX}{part}")), "{groups:?}");
            groups.retain(|group| !group.starts_with(GROUP_PART_PREFIX));
            assert_eq!(groups, [text]);
        }
        assert_eq!(of_string("a b,c", None), ["\0a b", "\0c", "a b,c"]);
    }

    #[test]
    fn an_incomplete_list_is_refused() {
        let joined =
            (0..=GROUPS_MAX).map(|number| number.to_string()).collect::<Vec<_>>().join(",");
        for claims in [
            json!({ "groups": joined }),
            json!({ "groups": ["a", 7] }),
            json!({ "groups": { "a": true } }),
            json!({ "groups": vec!["a"; GROUPS_MAX + 1] }),
            json!({ "_claim_names": { "groups": "src1" } }),
            json!({ "hasgroups": true }),
        ] {
            assert!(read(&claims, "groups", None).is_err(), "{claims}");
            assert!(read(&claims, "$.groups", Some(",")).is_err(), "{claims}");
        }
    }
}
