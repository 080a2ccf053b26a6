//! Registered certificates. They are outside the timeline, because no restore brings one back.

use anyhow::{Context as _, Result};

use super::{Ports, World, persist};
use crate::suites::model::reference::{Mismatch, is_tenants, split};
use crate::suites::security::authority::Holder;

/// A certificate of the tenant's administrator.
#[derive(Debug)]
pub(crate) struct Certificate {
    pub(crate) id: String,
    pub(crate) holder: Holder,
    /// A time just before its registration.
    pub(crate) since: i64,
    /// Whether its registration has ended, or its authority has revoked it.
    pub(crate) has_ended: bool,
}

impl World {
    /// Records the end of all registrations that were made from `time` on.
    pub(crate) fn end_certificates_since(&mut self, time: i64) {
        self.certificates.iter_mut().for_each(|it| it.has_ended |= it.since >= time);
    }

    /// A broker refuses the certificates that have ended, and shows the others the tenant's topics.
    pub(crate) fn compare_certificates(&self, ports: Ports) -> Result<()> {
        self.certificates.iter().try_for_each(|Certificate { id, holder, has_ended, .. }| {
            persist(|| {
                let mut wire = holder.connect(&ports.tls())?;
                let is_refused = wire.brokers().is_err();
                Mismatch::unless_equal("a certificate is refused", id, has_ended, &is_refused)?;
                for name in
                    self.reference().topics.keys().filter(|name| !has_ended && is_tenants(name))
                {
                    wire.placements(split(name).1)
                        .with_context(|| format!("with the certificate {id}"))?;
                }
                Ok(())
            })
        })
    }
}
