//! Certificates in the brokers' files that name users of a tenant. They outlive the tenant, and
//! would log in to the next one of its name.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use strandline_admin_api::types::{GetTenantPins, PinnedCertificate, TenantPins};
use strandline_admin_api::{Code, Result};
use strandline_auth::ClientCertificate;

use crate::http::session::Session;

/// A broker that takes longer is reported as unchecked.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn get(cx: &Session, request: GetTenantPins) -> Result<TenantPins> {
    match request.broker {
        None => find(cx, &request.tenant).await,
        Some(broker) if broker == cx.process.node_id => Ok(local(cx, &request.tenant)),
        Some(broker) => cx.on(broker).call(request).await,
    }
}

/// Fails if a new tenant would inherit pins. For a name that was used before, every broker must
/// confirm that it has none.
pub(super) async fn check_none(cx: &Session, tenant: &str) -> Result<()> {
    let pins = find(cx, tenant).await?;
    let is_reused = cx.metadata()?.topology().tenant(tenant).is_some();
    if pins.certificates.is_empty() && (pins.unchecked_brokers.is_empty() || !is_reused) {
        return Ok(());
    }
    Err(Code::Conflict.because(format!(
        "pinned certificates could log in to `{tenant}`. {} Remove them from \
         ssl.pinned.certificates.location or the truststore. To create the tenant anyway, \
         add --accept-pinned (`accept_pinned` in the API)",
        pins.warnings().join(" ")
    )))
}

/// Asks all brokers, because their files can differ.
pub(super) async fn find(cx: &Session, tenant: &str) -> Result<TenantPins> {
    let topology = cx.metadata()?.topology();
    let brokers = &topology.brokers;
    let ask = |id: i32| async move {
        brokers.get(&id).filter(|it| !it.is_fenced)?;
        let request = GetTenantPins { tenant: tenant.to_owned(), broker: Some(id) };
        tokio::time::timeout(ANSWER_TIMEOUT, cx.on(id).call(request)).await.ok()?.ok()
    };
    let ids: Vec<i32> = brokers.keys().copied().collect();
    let answers = join_all(ids.clone().into_iter().map(ask)).await;
    Ok(merge(ids.into_iter().zip(answers)))
}

fn merge(answers: impl IntoIterator<Item = (i32, Option<TenantPins>)>) -> TenantPins {
    let mut all = TenantPins::default();
    for (broker, answer) in answers {
        let Some(answer) = answer else {
            all.unchecked_brokers.push(broker);
            continue;
        };
        all.has_certificate_logins |= answer.has_certificate_logins;
        for found in answer.certificates {
            match all.certificates.iter_mut().find(|known| known.id == found.id) {
                Some(known) => known.brokers.push(broker),
                None => all.certificates.push(found),
            }
        }
    }
    if !all.has_certificate_logins {
        all.unchecked_brokers.clear();
    }
    all
}

fn local(cx: &Session, tenant: &str) -> TenantPins {
    let listeners = cx.process.tls.all();
    let mut by_id = BTreeMap::new();
    for (ClientCertificate { id, subject, .. }, user) in listeners.iter().flat_map(|it| it.pinned())
    {
        if user.split_once('/').is_some_and(|(named, _)| named == tenant) {
            let brokers = vec![cx.process.node_id];
            by_id.insert(id.clone(), PinnedCertificate { id, subject, user, brokers });
        }
    }
    TenantPins {
        certificates: by_id.into_values().collect(),
        unchecked_brokers: Vec::new(),
        has_certificate_logins: listeners.iter().any(|it| it.identifies_clients()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_names_its_brokers_and_silence_counts_only_with_certificate_logins() {
        let pinning = |brokers: &[i32]| TenantPins {
            certificates: vec![PinnedCertificate { brokers: brokers.into(), ..Default::default() }],
            unchecked_brokers: Vec::new(),
            has_certificate_logins: true,
        };
        let without = TenantPins::default;
        let answers = [Some(without()), Some(pinning(&[2])), None, Some(pinning(&[4]))];
        assert_eq!(
            merge((1..).zip(answers)),
            TenantPins { unchecked_brokers: vec![3], ..pinning(&[2, 4]) }
        );
        assert_eq!(merge([(1, Some(without())), (2, None)]), without());
    }
}
