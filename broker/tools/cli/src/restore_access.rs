//! Tells which logins, ACLs and suspensions the restore of a cluster ends with.

use std::collections::BTreeSet;

use strandline_admin::acls::{Resource, Rule};
use strandline_backup::{AccessChanges, CopyGuard, point_date};
use strandline_metadata::controller::{AccessDifferences, OwnedAcl};
use strandline_settings::Settings;

use super::output::note;

/// The same text serves as the preview and as the report.
pub(super) fn report(access: &AccessChanges, settings: &Settings) {
    let differences = differences(&access.since);
    if let Some(time) = access.newest_ms.filter(|_| !differences.is_empty()).map(point_date) {
        note(match access.is_old {
            true => format!(
                "Logins, ACLs and suspensions go back to the restore point, which undoes these \
                 changes up to {time}:"
            ),
            false => format!(
                "Logins, ACLs and suspensions stay as they were at {time}, with the changes below. \
                 If an intruder has made them, restore with --old-access."
            ),
        });
        differences.iter().for_each(|line| note(format!("  {line}")));
    }
    for tenant in access.since.suspended.iter().filter(|_| access.is_old) {
        note(format!(
            "warning: tenant {tenant} is no longer suspended. Before clients can connect, run: \
             strandline tenant suspend {tenant}"
        ));
    }
    for denial in &access.exceptions.denials {
        note(format!("A topic that returns gets the ACL: {}", describe(denial)));
    }
    for tenant in &access.exceptions.returning_tenants {
        note(format!(
            "Tenant {tenant} returns with its former logins, and is suspended. Check its users, \
             and then run: strandline tenant resume {tenant}"
        ));
    }
    for tenant in &access.exceptions.left_out_tenants {
        note(format!(
            "Left out: the logins and ACLs of tenant {tenant}. Create it again with `strandline \
             tenant create`."
        ));
    }
    for (user, id) in &access.ended_certificates {
        note(format!(
            "The registration of certificate {id} for {user} has ended. To keep it, apply it with \
             `reinstate: true`."
        ));
    }
    if let Some(refusal) = CopyGuard::new(settings).refusal(access.enforcement) {
        note(format!("With the present settings, the start will be refused, because {refusal}."));
    }
}

fn differences(since: &AccessDifferences) -> Vec<String> {
    let named = |(what, names): (&str, &BTreeSet<String>)| -> Vec<String> {
        names.iter().map(|name| format!("{what}: {name}")).collect()
    };
    let lists = [
        ("user created", &since.users_added),
        ("user deleted", &since.users_deleted),
        ("password changed", &since.users_changed),
        ("tenant suspended", &since.suspended),
        ("tenant resumed", &since.resumed),
        ("administrators changed", &since.administered),
    ];
    let mut lines: Vec<String> = lists.into_iter().flat_map(named).collect();
    for (what, acls) in [("ACL created", &since.acls_added), ("ACL deleted", &since.acls_deleted)] {
        lines.extend(acls.iter().map(|acl| format!("{what}: {}", describe(acl))));
    }
    lines
}

fn describe(OwnedAcl { tenant, acl }: &OwnedAcl) -> String {
    let name = acl.resource_name.to_string();
    let rule = Rule {
        permission: acl.permission,
        principal: acl.principal.to_string(),
        operation: acl.operation,
        resource: Resource { kind: acl.resource_type, pattern: acl.pattern_type, name },
        host: acl.host.to_string(),
    };
    let [effect, user, operation, kind, name, host] = rule.texts();
    let owner = if tenant.is_empty() { String::new() } else { format!(" in tenant {tenant}") };
    // Tenants choose these names, which must not be able to forge a line of the report.
    let text = format!("{effect} {user} {operation} on {kind} {name} from {host}{owner}");
    text.replace(char::is_control, "?")
}
