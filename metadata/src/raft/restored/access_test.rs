//! Which logins, ACLs and suspensions a restore ends with, for pairs of a point and a newest state.

use std::sync::Arc;

use strandline_protocol::Uuid;

use super::RestoredMetadata;
use crate::controller::AccessDifferences;
use crate::image::{AclRule, PatternType, ResourcePattern, TenantEntry, TenantState};
use crate::records::{
    CreateStoredTopic, CreateTopic, Erase, PutCertificate, ScramCredentialRecord, StoredHistory,
};
use crate::{Coverage, Enforcement};

/// The state that `text` describes, with items that are separated by commas. The numbers after a
/// topic and a tenant tell different ones of one name apart.
fn state(text: &str) -> RestoredMetadata {
    let items: Vec<Vec<&str>> = text.split(',').map(|it| it.split_whitespace().collect()).collect();
    let topics = items.iter().filter(|words| words.first() == Some(&"topic")).map(|words| {
        let (tenant, name) = words[1].split_once('/').unwrap_or(("", words[1]));
        let (tenant, name, topic_id) =
            (tenant.into(), name.into(), Uuid([words[2].parse().unwrap(); 16]));
        let topic = CreateTopic { tenant, name, topic_id, ..CreateTopic::default() };
        CreateStoredTopic { topic, histories: vec![StoredHistory::default()], ..Default::default() }
    });
    let mut state = RestoredMetadata::of_topics(Uuid([9; 16]), topics.collect()).unwrap();
    let image = &mut state.image;
    for words in &items {
        let topology = &mut image.topology;
        match words[..] {
            ["user", user, password] => topology.credentials.set(&ScramCredentialRecord {
                user: user.into(),
                iterations: 1,
                stored_key: password.to_owned().into(),
                ..ScramCredentialRecord::default()
            }),
            [effect @ ("allow" | "deny"), user, resource] => {
                let (tenant, name) = resource.split_once(':').unwrap_or(("", resource));
                let prefix = name.strip_suffix('*').map(|name| (PatternType::Prefixed, name));
                let (pattern_type, name) = prefix.unwrap_or((PatternType::Literal, name));
                let (principal, host) = (format!("User:{user}").into(), "*".into());
                let permission = if effect == "deny" { 2 } else { 3 };
                Arc::make_mut(topology.acls.entry(tenant.into()).or_default()).insert(
                    ResourcePattern { resource_type: 2, pattern_type, name },
                    AclRule { principal, host, operation: 2, permission },
                );
            }
            ["certificate", id, user] => {
                let (id, user) = (id.into(), user.trim_matches('-').into());
                let record = PutCertificate { id, user, ..PutCertificate::default() };
                Arc::make_mut(&mut topology.certificates).set(&record);
            }
            [kind @ ("active" | "suspended"), name, created] => image.set_tenant(TenantEntry {
                name: name.to_owned(),
                state: if kind == "active" { TenantState::Active } else { TenantState::Suspended },
                created_ms: created.parse().unwrap(),
                ..TenantEntry::default()
            }),
            ["erasing", tenant] => {
                let erase = Erase { id: Uuid([8; 16]), tenant: tenant.into(), ..Erase::default() };
                image.erase(1, &erase).unwrap();
            }
            ["open"] => {
                topology.enforcement =
                    Some(Enforcement { logins: Coverage::Full, acls: Coverage::Partial });
            }
            _ => {}
        }
    }
    state
}

fn check(point: &str, newest: &str, expected: &str) {
    let (mut restored, expected) = (state(point), state(expected));
    restored.keep_access(&state(newest));
    let (found, wanted) = (restored.topology(), expected.topology());
    let differences = AccessDifferences::between(wanted, found);
    assert_eq!(differences, AccessDifferences::default(), "`{point}`, then `{newest}`");
    let certificates = |it: &RestoredMetadata| {
        let all = &it.topology().certificates;
        all.ids().map(|id| (id.to_string(), all.record(id).user)).collect::<Vec<_>>()
    };
    assert_eq!(certificates(&restored), certificates(&expected), "`{point}`, then `{newest}`");
    for tenant in wanted.tenants() {
        assert_eq!(found.tenant_state(&tenant.name), tenant.state, "`{point}`, then `{newest}`");
    }
}

#[test]
fn the_newest_logins_acls_and_suspensions_are_kept() {
    let point = "topic t 1, user alice stolen, user svc/leaver old, allow svc/leaver t, deny bob t, \
                 active a 1, suspended b 1, user a/x old, certificate 1 a/x";
    let newest = "topic t 1, user alice new, user bob new, allow bob t, suspended a 1, active b 1, \
                  suspended c 1, user a/x old, certificate 1 -, certificate 2 a/x";
    check(point, newest, newest);
    let since = AccessDifferences::between(state(point).topology(), state(newest).topology());
    let users = [&since.users_added, &since.users_deleted, &since.users_changed];
    assert_eq!(format!("{users:?}"), r#"[{"bob"}, {"svc/leaver"}, {"alice"}]"#);
    assert_eq!((since.acls_added.len(), since.acls_deleted.len()), (1, 2));
    assert_eq!(format!("{:?}", [since.suspended, since.resumed]), r#"[{"a", "c"}, {"b"}]"#);
}

#[test]
fn a_topic_that_returns_gets_back_its_denials_and_no_other_topic_does() {
    let point = "topic pay-old 1, topic pay-new 2, deny bob pay-*, allow alice pay-old";
    check(point, "topic pay-new 2", "deny bob pay-old");
    check(point, "topic pay-new 2, topic pay-old 3", "deny bob pay-old");
    check(point, "deny bob pay*", "deny bob pay*");
    let point = "active a 1, topic a/t 1, topic t 2, deny bob a:t, deny a/eve t, deny a/joe a/*";
    check(point, "active a 1", "deny bob a:t, deny a/eve a/t, deny a/joe a/t");
}

#[test]
fn a_topic_that_had_acls_does_not_return_open_to_everybody() {
    check("open, topic t 1, topic u 2, allow alice t", "open", "deny ANONYMOUS t");
    check("topic t 1, allow alice t", "", "");
}

#[test]
fn a_tenant_that_returns_has_its_former_logins_and_is_suspended() {
    let former = "user a/x old, allow x a:t, deny a/x u";
    let (point, expected) =
        (format!("active a 1, topic a/t 1, {former}"), format!("suspended a 1, {former}"));
    for newest in ["", "erasing a", "active a 2, user a/y next, allow y a:t, allow a/y t"] {
        check(&point, newest, &expected);
    }
}

#[test]
fn a_name_that_is_being_erased_gets_no_logins() {
    check("erasing a", "erasing a, active a 2, user a/y next, allow y a:t", "erasing a");
}
