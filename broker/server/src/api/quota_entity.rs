//! Entities of quotas as requests name them: pairs of type and name, where null is the default.

use strandline_metadata::QuotaEntity;
use strandline_protocol::codec::StrBytes;

pub(super) const USER: &str = "user";
pub(super) const CLIENT_ID: &str = "client-id";
pub(super) const IP: &str = "ip";

/// The types of an entity's parts, in the order of [`QuotaEntity::parts`].
pub(super) const TYPES: [&str; 3] = [USER, CLIENT_ID, IP];

/// Types and names of an entity's parts.
pub(super) fn named(entity: QuotaEntity<'_>) -> impl Iterator<Item = (StrBytes, Option<StrBytes>)> {
    let parts = TYPES.into_iter().zip(entity.parts());
    parts.filter_map(|(kind, name)| {
        let name = Some(name?).filter(|name| !name.is_empty());
        Some((StrBytes::from_static(kind), name.map(StrBytes::from)))
    })
}
