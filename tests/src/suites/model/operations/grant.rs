//! Creates a user, and adds or removes ACLs of a topic: for that user, and for the groups in its token.

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_protocol::messages::create_acls_request::AclCreation;
use strandline_protocol::messages::delete_acls_request::DeleteAclsFilter;
use strandline_protocol::messages::{CreateAclsRequest, DeleteAclsRequest};

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{ALLOWED_GROUP, DENIED_GROUP, qualified, split};
use crate::suites::model::world::{Address, PASSWORD, TOPIC, World, check, persist, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "grant", role: Role::Optional, needs: Needs::Nothing, after: None, run };

/// Codes of the protocol.
const LITERAL: i8 = 3;
const READ: i8 = 3;
const ALL: i8 = 2;
const ALLOW: i8 = 3;
const DENY: i8 = 2;

struct Rule {
    principal: String,
    operation: i8,
    permission: i8,
}

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some(topic) = pick(random, world.reference().topics.keys().cloned()) else {
        return Ok(Done::NotApplicable);
    };
    let user = qualified(split(&topic).0, "alice");
    create_user(world, &user)?;
    let rules = [
        Rule { principal: "User:alice".to_owned(), operation: READ, permission: ALLOW },
        Rule { principal: format!("Group:{ALLOWED_GROUP}"), operation: READ, permission: ALLOW },
        Rule { principal: format!("Group:{DENIED_GROUP}"), operation: ALL, permission: DENY },
    ];
    let certain = random.random_range(0..rules.len());
    for (index, rule) in rules.iter().enumerate() {
        if index == certain || random.random_bool(0.4) {
            toggle(world, &topic, rule)?;
        }
    }
    Ok(Done::Yes)
}

fn toggle(world: &mut World, topic: &str, rule: &Rule) -> Result<()> {
    let acl =
        (qualified(split(topic).0, rule.principal.trim_start_matches("User:")), topic.to_owned());
    let is_revoked = world.reference().acls.contains(&acl);
    world.note(format_args!("ACL {acl:?}, revoked: {is_revoked}"));
    persist(|| change_acl(&world.cluster.address(), topic, rule, is_revoked))?;
    let acls = &mut world.timeline.change().acls;
    if !acls.remove(&acl) {
        acls.insert(acl);
    }
    Ok(())
}

/// Creates a user, unless it exists.
pub(super) fn create_user(world: &mut World, user: &str) -> Result<()> {
    if world.reference().users.contains(user) {
        return Ok(());
    }
    let (words, password) = (format!("user create {user}"), format!("{PASSWORD}\n"));
    persist(|| world.cluster.client(&words)?.input(password.as_str()).output())?;
    world.timeline.change().users.insert(user.to_owned());
    world
        .cluster
        .live()
        .try_for_each(|node| persist(|| node.ports.address().open(Some(user)).map(drop)))
}

fn change_acl(address: &Address, topic: &str, rule: &Rule, is_revoked: bool) -> Result<()> {
    let (session, name) = address.owner_of(topic)?;
    let code = if is_revoked {
        let filters = vec![DeleteAclsFilter {
            resource_type_filter: TOPIC,
            resource_name_filter: Some(name.into()),
            pattern_type_filter: LITERAL,
            principal_filter: Some(rule.principal.as_str().into()),
            host_filter: None,
            operation: rule.operation,
            permission_type: rule.permission,
        }];
        session.ask(&DeleteAclsRequest { filters })?.filter_results.pop().map(|it| it.error_code)
    } else {
        let creations = vec![AclCreation {
            resource_type: TOPIC,
            resource_name: name.into(),
            resource_pattern_type: LITERAL,
            principal: rule.principal.as_str().into(),
            host: "*".into(),
            operation: rule.operation,
            permission_type: rule.permission,
        }];
        session.ask(&CreateAclsRequest { creations })?.results.pop().map(|it| it.error_code)
    };
    check(code.context("no answer")?, &[])
}
