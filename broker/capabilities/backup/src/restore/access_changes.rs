//! Decides which logins, ACLs and suspensions a restored cluster has: the newest ones in the store,
//! unless the operator asks for those of the point.

use std::collections::BTreeSet;

use strandline_metadata::controller::AccessDifferences;
use strandline_metadata::{AccessExceptions, Enforcement};

use crate::points::point_reader::Point;

/// How the access to a restored cluster differs from its point, and from the newest one.
#[derive(Debug, Default)]
pub struct AccessChanges {
    /// The time of the newest readable point, if that is not the restored one.
    pub newest_ms: Option<i64>,
    /// Whether the restored cluster has the logins, ACLs and suspensions of its own point.
    pub is_old: bool,
    /// What has changed between the two points.
    pub since: AccessDifferences,
    /// Empty if the old ones are taken.
    pub exceptions: AccessExceptions,
    /// The user and the id of each certificate that was registered, and is refused now.
    pub ended_certificates: BTreeSet<(String, String)>,
    /// What the restored broker has to enforce.
    pub enforcement: Enforcement,
}

impl AccessChanges {
    /// Changes the metadata of `point`. Both points must be without what is erased.
    pub(crate) fn settle(point: &mut Point, newest: Option<&Point>, takes_old: bool) -> Self {
        let restored = &mut point.metadata;
        let enforcement = restored.topology().known_enforcement();
        let Some(Point { metadata: newest, object, .. }) = newest else {
            return Self { enforcement, ..Self::default() };
        };
        let since = AccessDifferences::between(restored.topology(), newest.topology());
        let exceptions = if takes_old {
            restored.end_changed_certificates(newest);
            AccessExceptions::default()
        } else {
            restored.keep_access(newest)
        };
        let (active, own) = (&newest.topology().certificates, &restored.topology().certificates);
        let ended = active.ids().filter_map(|id| {
            let user = &active.get(id)?.user;
            own.has_ended(id).then(|| (user.to_string(), id.to_string()))
        });
        Self {
            newest_ms: Some(object.created_ms),
            is_old: takes_old,
            since,
            exceptions,
            ended_certificates: ended.collect(),
            enforcement: enforcement.max(newest.topology().known_enforcement()),
        }
    }
}
