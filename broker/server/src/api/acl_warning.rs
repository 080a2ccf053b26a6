//! ACLs that are valid, but probably do not match what their author means.

use strandline_metadata::records::AclRecord;
use strandline_security::{ResourceType, SUBJECT_PREFIX};

/// `AclPermissionType.DENY` of Kafka.
const DENY: i8 = 2;

/// `tenant` is that of the author: empty for the operator, and `None` in a cluster without tenants.
pub(super) fn find(acl: &AclRecord, tenant: Option<&str>) -> Option<String> {
    let (kind, name) = acl.principal.split_once(':')?;
    let known = ["User", "Group"].into_iter().find(|known| known.eq_ignore_ascii_case(kind))?;
    if kind != known {
        return Some(format!("`{kind}:{name}` matches nobody; write `{known}:{name}`"));
    }
    if kind == "Group" && name == "*" {
        return Some("`Group:*` is not a wildcard; `User:*` matches everybody".to_owned());
    }
    let tenant = tenant?;
    let (owner, short) = name.split_once('/')?;
    if !tenant.is_empty() {
        return (owner == tenant).then(|| {
            format!("this ACL matches only tokens that list `{name}`; for the group `{short}`, write `Group:{short}`")
        });
    }
    let subject = acl.resource_name.strip_prefix(SUBJECT_PREFIX);
    let is_topic = acl.resource_type == ResourceType::Topic as i8 && subject.is_none();
    let (first, _) = subject.unwrap_or(&acl.resource_name).split_once('/')?;
    (first == owner && !(is_topic && acl.permission == DENY)).then(|| {
        format!("in an ACL for `{name}`, name the resource as its tenant does, without `{owner}/`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_likely_mistakes_get_a_warning() {
        const ALLOW: i8 = 3;
        for (tenant, permission, principal, topic, warns) in [
            (None, DENY, "group:low", "t", true),
            (None, DENY, "Group:*", "t", true),
            (None, ALLOW, "User:acme/u", "acme/t", false),
            (Some("acme"), DENY, "Group:acme/full", "t", true),
            (Some("acme"), DENY, "Group:sales/east", "t", false),
            (Some(""), DENY, "Group:acme/ban", "acme/t", false),
            (Some(""), ALLOW, "Group:acme/press", "acme/t", true),
            (Some(""), ALLOW, "Group:staff", "acme/t", false),
        ] {
            let acl = AclRecord {
                resource_type: ResourceType::Topic as i8,
                resource_name: topic.into(),
                principal: principal.into(),
                permission,
                ..AclRecord::default()
            };
            assert_eq!(find(&acl, tenant).is_some(), warns, "{principal} {topic}");
        }
    }
}
