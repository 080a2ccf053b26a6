//! Users, ACLs and quotas, through Kafka's requests.

use std::time::Duration;

use strandline_admin::acls::{self, ALLOW, DENY, LITERAL, PREFIXED, RESOURCE_TYPES};
use strandline_admin::{quotas, users};
use strandline_admin_api::types::{
    Acl, AclEffect, AclOperation, AclResourceType, AlterQuota, CheckPassword, CheckQuota,
    CreateAcl, DeleteAcl, DeleteUser, GetIdentity, Identity, ListAcls, ListQuotas, ListUsers,
    PasswordCheck, Quota, QuotaKind, RotatePassword, RotatedPassword, SetUser, User,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_auth::Secret;
use strandline_protocol::messages::alter_client_quotas_request::OpData;
use strandline_security::{ANY_HOST, Operation, Resource, RotationError, login_name, super_users};
use strandline_settings::own_settings::AUDIT_TOPIC;

use super::exceeded_limit::refused;
use super::{failed, not_committed};
use crate::http::session::Session;
use strandline_metadata::Limit;

pub(super) async fn identity(cx: &Session, _: GetIdentity) -> Result<Identity> {
    let (visitor, settings) = (&cx.visitor, &cx.process.settings);
    let is_operator = visitor.tenant().is_none();
    let sees_users = is_operator && visitor.may(Operation::Describe, Resource::CLUSTER);
    let super_users = super_users(settings).unwrap_or_default().into_iter();
    let super_users = super_users.filter(|(tenant, _)| sees_users && tenant.is_none());
    let topology = cx.metadata().ok().map(|metadata| metadata.topology());
    let entry = topology.as_ref().and_then(|topology| topology.tenant(visitor.tenant().name()));
    let entry = entry.filter(|_| visitor.may(Operation::Describe, Resource::CLUSTER));
    Ok(Identity {
        administrators: entry.iter().flat_map(|entry| entry.administrators.clone()).collect(),
        user: visitor.principal().name().to_owned(),
        groups: visitor.principal().groups().map(str::to_owned).collect(),
        tenant: (!is_operator).then(|| visitor.tenant().name().to_owned()),
        super_users: super_users.map(|(_, principal)| principal.name().to_owned()).collect(),
        audit_topic: settings.get(&AUDIT_TOPIC).filter(|topic| is_operator && visitor.sees(topic)),
    })
}

pub(super) async fn users(cx: &Session, request: ListUsers) -> Result<Page<User>> {
    let users = users::list(&cx.kafka().await?).await.map_err(failed)?.into_iter();
    let users = users.map(|user| User { mechanisms: user.mechanism_names(), name: user.name });
    Ok(request.page(users, |user| user.name.clone()))
}

pub(super) async fn set_user(cx: &Session, SetUser { name, password }: SetUser) -> Result<()> {
    if password.0.is_empty() {
        return Err(Code::Invalid.because("the password is empty"));
    }
    let (client, user) = (cx.kafka().await?, name.clone());
    let hash = move || users::credentials(&user, &password.0);
    let hashed = cx.joined()?.access.users.hash_new_password(cx.visitor.tenant(), hash).await;
    let hashed = hashed.map_err(|error| Code::Unavailable.because(error))?;
    users::create(&client, &name, hashed)
        .await
        .map_err(|error| refused(cx, &error, &[(Limit::Users, 1)]))
}

pub(super) async fn rotate_password(
    cx: &Session,
    RotatePassword { name, password, overlap_ms, dry_run }: RotatePassword,
) -> Result<RotatedPassword> {
    // Like Kafka's requests, this one needs a login despite `admin.anonymous`.
    cx.visitor.identity()?;
    let is_dry_run = dry_run == Some(true);
    if password.0.is_empty() && !is_dry_run {
        return Err(Code::Invalid.because("the password is empty"));
    }
    let user = login_name(&cx.process.settings, cx.visitor.caller(), &name);
    let user = user.map_err(|error| Code::Invalid.because(error))?;
    let (users, overlap) = (&cx.joined()?.access.users, Duration::from_millis(overlap_ms));
    let password = (!is_dry_run).then(|| Secret::new(password.0));
    let rotated = users.rotate(cx.visitor.tenant(), &user, password, overlap).await;
    let overlap_end_ms = rotated.map_err(|error| match &error {
        RotationError::TooLong | RotationError::SamePassword => Code::Invalid.because(error),
        RotationError::UnknownUser => Code::NotFound.because(format!("there is no user `{name}`")),
        RotationError::InOverlap | RotationError::Changed => Code::Conflict.because(error),
        RotationError::Hashing(_) | RotationError::Stale(_) => Code::Unavailable.because(error),
        RotationError::Metadata(error) => not_committed(error),
    })?;
    let overlap_end = strandline_backup::date(overlap_end_ms).to_string();
    Ok(RotatedPassword { overlap_end, overlap_end_ms })
}

pub(super) async fn check_password(
    cx: &Session,
    CheckPassword { name, password }: CheckPassword,
) -> Result<PasswordCheck> {
    cx.visitor.identity()?;
    let user = login_name(&cx.process.settings, cx.visitor.caller(), &name);
    let user = user.map_err(|error| Code::Invalid.because(error))?;
    let users = &cx.joined()?.access.users;
    let checked = users.has_password(cx.visitor.tenant(), &user, Secret::new(password.0)).await;
    Ok(PasswordCheck { is_current: checked.map_err(|error| Code::Unavailable.because(error))? })
}

pub(super) async fn delete_user(cx: &Session, DeleteUser { name, acls }: DeleteUser) -> Result<()> {
    let client = cx.kafka().await?;
    match acls {
        true => users::delete_with_acls(&client, &name).await.map(drop).map_err(failed),
        false => users::delete(&client, &name).await.map_err(failed),
    }
}

pub(super) async fn acls(cx: &Session, request: ListAcls) -> Result<Page<Acl>> {
    let rules = acls::list(&cx.kafka().await?, request.user.as_deref()).await.map_err(failed)?;
    let acl = |rule: acls::Rule| {
        let [effect, _, operation, resource_type, ..] = rule.texts();
        Some(Acl {
            user: rule.principal,
            effect: AclEffect::from_word(&effect)?,
            operation: AclOperation::from_word(&operation)?,
            resource_type: AclResourceType::from_word(&resource_type)?,
            name: rule.resource.name,
            is_prefix: rule.resource.pattern == PREFIXED,
            host: Some(rule.host).filter(|host| host != ANY_HOST),
        })
    };
    let key = |of: &Acl| serde_json::to_string(of).unwrap_or_default();
    Ok(request.page(rules.into_iter().filter_map(acl), key))
}

pub(super) fn new_rule(request: CreateAcl) -> Result<acls::Rule> {
    let CreateAcl { user, effect, operation, resource_type, name, is_prefix, host } = request;
    rule(Acl { user, effect, operation, resource_type, name, is_prefix, host })
}

pub(super) async fn create_acl(cx: &Session, request: CreateAcl) -> Result<()> {
    let rule = new_rule(request)?;
    let created = acls::create(&cx.kafka().await?, &[rule]).await;
    created.map(drop).map_err(|error| refused(cx, &error, &[(Limit::Acls, 1)]))
}

pub(super) async fn delete_acl(cx: &Session, request: DeleteAcl) -> Result<()> {
    let DeleteAcl { user, effect, operation, resource_type, name, is_prefix, host } = request;
    let rule = rule(Acl { user, effect, operation, resource_type, name, is_prefix, host })?;
    let client = cx.kafka().await?;
    if !acls::list(&client, Some(&rule.principal)).await.map_err(failed)?.contains(&rule) {
        return Err(Code::NotFound.because("there is no such ACL"));
    }
    acls::delete(&client, &[rule]).await.map_err(failed)
}

fn rule(acl: Acl) -> Result<acls::Rule> {
    let host = acl.host.unwrap_or_else(|| ANY_HOST.to_owned());
    if !acls::is_host(&host) {
        let text = "invalid host: expected an IP address or a range such as 10.0.0.0/8";
        return Err(Code::Invalid.because(text));
    }
    // Kafka's number for an unknown value is 0, which the broker refuses.

    let kind = (0..).zip(RESOURCE_TYPES).find(|(_, word)| *word == acl.resource_type.word());
    Ok(acls::Rule {
        permission: if acl.effect == AclEffect::Allow { ALLOW } else { DENY },
        principal: acls::principal(&acl.user),
        operation: acl.operation.code(),
        resource: acls::Resource {
            kind: kind.map_or(0, |(code, _)| code),
            pattern: if acl.is_prefix { PREFIXED } else { LITERAL },
            name: acl.name,
        },
        host,
    })
}

pub(super) async fn quotas(cx: &Session, request: ListQuotas) -> Result<Page<Quota>> {
    let quotas = quotas::list(&cx.kafka().await?).await.map_err(failed)?.into_iter();
    let quotas = quotas.filter_map(|of| {
        let [user, client_id, ip] = of.entity;
        Some(Quota { user, client_id, ip, quota: QuotaKind::from_word(&of.name)?, value: of.value })
    });
    let key = |of: &Quota| serde_json::json!([of.user, of.client_id, of.ip, of.quota]).to_string();
    Ok(request.page(quotas, key))
}

pub(super) async fn alter_quota(cx: &Session, request: AlterQuota) -> Result<()> {
    let AlterQuota { user, client_id, ip, quota, value } = request;
    let change = match value {
        Some(value) => OpData { key: quota.word().into(), remove: false, value },
        None => quotas::removal(quota.word()),
    };
    quotas::alter(&cx.kafka().await?, &[user, client_id, ip], vec![change]).await.map_err(failed)
}

pub(super) async fn check_quota(cx: &Session, request: CheckQuota) -> Result<()> {
    let CheckQuota { user, client_id, ip, quota, value } = request;
    let change = vec![OpData { key: quota.word().into(), remove: false, value }];
    quotas::alter_or_check(&cx.kafka().await?, &[user, client_id, ip], change, true)
        .await
        .map_err(failed)
}
