//! `strandline acl`: lists, creates and deletes ACLs.

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_admin::acls::{
    self, ALLOW, CLUSTER, DENY, GROUP, Resource, Rule, SUBJECT, TOPIC, TRANSACTIONAL_ID, delete,
    is_host, principal,
};
use strandline_admin_api::counted;
use strandline_admin_api::types::AclOperation;
use strandline_client::Client;

use super::arguments::{Acl, AclCommand, AclResources, AclRule, DataFormat};
use super::output::{changed, note, table};

const COLUMNS: [&str; 6] = ["PERMISSION", "USER", "OPERATION", "RESOURCE", "NAME", "HOST"];

pub(super) async fn run(arguments: Acl) -> Result<()> {
    let client = arguments.target.connect().await?;
    let format = arguments.output.output;
    match arguments.command {
        AclCommand::List { user, resources } => {
            let rules = find(&client, user.as_deref(), &resources).await?;
            show(format, &rules)
        }
        AclCommand::Allow(rule) => create(&client, format, ALLOW, &rule).await,
        AclCommand::Deny(rule) => create(&client, format, DENY, &rule).await,
        AclCommand::Delete { user, operations, resources, host, permission, dry_run } => {
            let mut rules = find(&client, user.as_deref(), &resources).await?;
            let is_selected = |rule: &Rule| {
                (operations.is_empty()
                    || operations.iter().any(|operation| operation.code() == rule.operation))
                    && host.as_ref().is_none_or(|host| *host == rule.host)
                    && permission.is_none_or(|permission| permission as i8 == rule.permission)
            };
            rules.retain(is_selected);
            ensure!(!rules.is_empty(), "no ACL matches; list ACLs with: strandline acl list");
            show(format, &rules)?;
            if dry_run {
                strandline_admin::rights::check_alter_cluster(&client, "cannot delete ACLs")
                    .await?;
                return Ok(changed(format, "nothing was changed, because of --dry-run")?);
            }
            delete(&client, &rules).await?;
            Ok(changed(format, format!("deleted {}", counted(rules.len(), "ACL")))?)
        }
    }
}

async fn create(
    client: &Client,
    format: DataFormat,
    permission: i8,
    arguments: &AclRule,
) -> Result<()> {
    let rules = rules(permission, arguments)?;
    for warning in acls::create(client, &rules).await? {
        note(format!("warning: {warning}"));
    }
    show(format, &rules)
}

/// The ACLs that the arguments describe.
fn rules(permission: i8, arguments: &AclRule) -> Result<Vec<Rule>> {
    use AclOperation as O;
    ensure!(
        is_host(&arguments.host),
        "invalid --host {}: expected an IP address or a range such as 10.0.0.0/8, not a host name",
        arguments.host
    );
    let mut rules = Vec::new();
    for resource in resources(&arguments.resources) {
        let mut operations = arguments.operations.clone();
        if arguments.producer {
            operations.extend(match resource.kind {
                TOPIC => &[O::Write, O::Describe, O::Create][..],
                TRANSACTIONAL_ID | SUBJECT => &[O::Write, O::Describe],
                _ => &[],
            });
        }
        if arguments.consumer {
            operations.extend(match resource.kind {
                TOPIC => &[O::Read, O::Describe][..],
                GROUP => &[O::Read],
                SUBJECT => &[O::Describe],
                _ => &[],
            });
        }
        ensure!(
            !operations.is_empty(),
            "--producer needs --topic or --transactional-id, and --consumer needs --topic or --group"
        );
        for (at, operation) in operations.iter().enumerate() {
            if !operations[..at].contains(operation) {
                rules.push(Rule {
                    permission,
                    principal: principal(&arguments.user),
                    operation: operation.code(),
                    resource: resource.clone(),
                    host: arguments.host.clone(),
                });
            }
        }
    }
    Ok(rules)
}

fn resources(arguments: &AclResources) -> Vec<Resource> {
    let named = |kind, names: &[String]| {
        names.iter().map(|name| Resource::named(kind, name)).collect::<Vec<_>>()
    };
    let mut resources = named(TOPIC, &arguments.topic);
    resources.extend(named(GROUP, &arguments.group));
    resources.extend(named(TRANSACTIONAL_ID, &arguments.transactional_id));
    resources.extend(named(SUBJECT, &arguments.subject));
    if arguments.cluster {
        resources.extend(named(CLUSTER, &[strandline_security::Resource::CLUSTER.name.to_owned()]));
    }
    resources
}

/// The ACLs for a user and resources; all of them if none are given.
async fn find(client: &Client, user: Option<&str>, arguments: &AclResources) -> Result<Vec<Rule>> {
    let wanted = resources(arguments);
    let mut rules = acls::list(client, user).await?;
    rules.retain(|rule| wanted.is_empty() || wanted.contains(&rule.resource));
    Ok(rules)
}

fn show(format: DataFormat, rules: &[Rule]) -> Result<()> {
    let rows: Vec<Vec<Value>> =
        rules.iter().map(|rule| rule.texts().map(Value::from).into()).collect();
    Ok(table(format, &COLUMNS, &rows)?)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::super::arguments::{Arguments, Command};
    use super::*;

    fn lines(words: &str) -> Result<Vec<String>> {
        let words = ["strandline", "acl"].into_iter().chain(words.split(' '));
        let Command::Acl(acl) = Arguments::try_parse_from(words)?.command else { panic!("no acl") };
        let (permission, rule) = match acl.command {
            AclCommand::Allow(rule) => (ALLOW, rule),
            AclCommand::Deny(rule) => (DENY, rule),
            other => panic!("{other:?}"),
        };
        Ok(rules(permission, &rule)?.iter().map(|rule| rule.texts().join(" ")).collect())
    }

    #[test]
    fn roles_become_the_rules_of_kafkas_tools() {
        let both = "allow alice --producer --consumer --topic orders --group shop-*";
        let expected = [
            "allow alice write topic orders *",
            "allow alice describe topic orders *",
            "allow alice create topic orders *",
            "allow alice read topic orders *",
            "allow alice read group shop-* *",
        ];
        assert_eq!(lines(both).unwrap(), expected);
        assert_eq!(
            lines("deny * alter delete --cluster --host 10.0.0.0/8").unwrap(),
            [
                "deny * alter cluster kafka-cluster 10.0.0.0/8",
                "deny * delete cluster kafka-cluster 10.0.0.0/8"
            ]
        );
    }

    #[test]
    fn operations_have_the_numbers_that_the_authorizer_checks() {
        for checked in strandline_security::Operation::ALL {
            assert_eq!(
                format!("{:?}", AclOperation::from_code(checked.code())),
                format!("Some({checked:?})")
            );
        }
    }

    #[test]
    fn rules_without_a_meaning_are_refused() {
        for words in [
            "allow alice read",
            "allow alice --topic t",
            "allow alice --consumer --cluster",
            "allow alice eat --topic t",
        ] {
            assert!(lines(words).is_err(), "{words}");
        }
    }
}
