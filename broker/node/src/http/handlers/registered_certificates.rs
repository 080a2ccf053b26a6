//! Certificates that are registered for users of tenants.

use strandline_admin_api::types::{
    Certificate, DeleteCertificate, ListCertificates, RegisterCertificate,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_auth::ClientCertificate;
use strandline_metadata::records::PutCertificate;
use strandline_metadata::{CERTIFICATE_BYTES_MAX, Certificates};
use strandline_security::Principal;
use strandline_settings::own_settings::TENANT_USERS;

use super::not_committed;
use super::tenants::current;
use crate::http::session::Session;

pub(super) async fn list(cx: &Session, request: ListCertificates) -> Result<Page<Certificate>> {
    let all = &current(cx).await?.certificates;
    let Page { items, next } = request.page(all.ids(), ToString::to_string);
    Ok(Page { items: items.into_iter().map(|id| describe(all, id)).collect(), next })
}

pub(super) async fn register(cx: &Session, request: RegisterCertificate) -> Result<Certificate> {
    let RegisterCertificate { user, pem, reinstate } = request;
    // Like a password, a registration needs a login despite `admin.anonymous`.
    cx.visitor.identity()?;
    let resolved = Principal::user(&user).resolve_tenant(cx.process.settings.get(&TENANT_USERS));
    if resolved.map_err(|error| Code::Invalid.because(error))?.0.is_none() {
        let text =
            "the user must belong to a tenant: name it TENANT/NAME, with tenant.users = true";
        return Err(Code::Invalid.because(text));
    }
    let certificate = read(&pem, cx.metadata()?.cluster_now_ms());
    let ClientCertificate { id, der, .. } =
        certificate.map_err(|text| Code::Invalid.because(text))?;
    let topology = current(cx).await?;
    if topology.credentials.of_user(&user).is_none() {
        let text = format!("there is no user `{user}`; create it with `strandline user create`");
        return Err(Code::NotFound.because(text));
    }
    if let Some(other) = topology.certificates.get(&id).filter(|it| *it.user != *user) {
        let text = format!("the certificate {id} is registered for `{}`", other.user);
        return Err(Code::Conflict.because(text));
    }
    if topology.certificates.has_ended(&id) && !reinstate {
        return Err(Code::Conflict.because(format!(
            "the registration of the certificate {id} has ended, so it may belong to a former \
             user; to register it anyway, set `reinstate`"
        )));
    }
    let command = PutCertificate {
        id: id.as_str().into(),
        user: user.as_str().into(),
        certificate: der.into(),
        reinstates: reinstate,
    };
    cx.metadata()?.propose(command).await.map_err(|error| not_committed(&error))?;
    tracing::info!(id, user, "registered a certificate");
    Ok(describe(&cx.metadata()?.topology().certificates, &id))
}

pub(super) async fn delete(
    cx: &Session,
    DeleteCertificate { id }: DeleteCertificate,
) -> Result<()> {
    cx.visitor.identity()?;
    let all = &current(cx).await?.certificates;
    if all.get(&id).is_none() && !all.has_ended(&id) {
        return Err(Code::NotFound.because("no registered certificate has this id"));
    }
    let command = PutCertificate { id: id.into(), ..PutCertificate::default() };
    cx.metadata()?.propose(command).await.map(drop).map_err(|error| not_committed(&error))
}

fn read(pem: &str, now_ms: i64) -> Result<ClientCertificate, String> {
    let certificate = ClientCertificate::from_pem(pem)?;
    if certificate.der.len() > CERTIFICATE_BYTES_MAX {
        return Err(format!("the certificate has more than {CERTIFICATE_BYTES_MAX} bytes"));
    }
    if certificate.validity.not_after < now_ms / 1_000 {
        return Err(format!("the certificate expired on {}", certificate.validity.not_after_text));
    }
    Ok(certificate)
}

fn describe(all: &Certificates, id: &str) -> Certificate {
    let registered = all.get(id);
    let parsed = registered.and_then(|it| ClientCertificate::from_der(&it.der));
    Certificate {
        id: id.to_owned(),
        user: registered.map(|it| it.user.to_string()),
        expires_ms: parsed.as_ref().map(|it| it.validity.not_after * 1_000),
        pem: parsed.as_ref().map(ClientCertificate::pem),
        subject: parsed.map(|it| it.subject),
    }
}
