//! How many restore points for undos a tenant may have. No I/O.
//!
//! Such a point stays for the whole time that was promised, so the limit applies when it is made.

use strandline_tiering::UndoOwner;

const OPERATOR_POINTS_MAX: usize = 100;
const TENANT_POINTS_MAX: usize = 20;

/// While all tenants together have this many points, each has the smaller share. The controller
/// keeps the manifests of every point in memory.
const CROWDED_POINTS: usize = 500;
const CROWDED_TENANT_POINTS_MAX: usize = 2;

/// A restore point for an undo that has not expired.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeptPoint {
    pub(crate) owner: UndoOwner,
    pub(crate) expires_ms: i64,
}

/// If `tenant` may have no further point, the time from which it may again. A point that the undo
/// can do without gets only the first half of the share.
pub(crate) fn exhausted_until(kept: &[KeptPoint], tenant: &str, is_needed: bool) -> Option<i64> {
    let (owner, operator) = (UndoOwner::of(tenant), UndoOwner::of(""));
    let share = match kept.iter().filter(|point| point.owner != operator).count() {
        _ if tenant.is_empty() => OPERATOR_POINTS_MAX,
        CROWDED_POINTS.. => CROWDED_TENANT_POINTS_MAX,
        _ => TENANT_POINTS_MAX,
    };
    let share = if is_needed { share } else { share / 2 };
    let own = kept.iter().filter(|point| point.owner == owner);
    let mut expiries: Vec<i64> = own.map(|point| point.expires_ms).collect();
    expiries.sort_unstable();
    expiries.len().checked_sub(share).map(|excess| expiries[excess])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// They expire at the times 0, 1, 2 and so on.
    fn points(tenant: &str, count: i64) -> Vec<KeptPoint> {
        let owner = UndoOwner::of(tenant);
        (0..count).map(|expires_ms| KeptPoint { owner, expires_ms }).collect()
    }

    #[test]
    fn a_tenant_uses_up_only_its_own_share() {
        let kept = [points("acme", 19), points("beta", 22), points("", 99)].concat();
        let until = |tenant| exhausted_until(&kept, tenant, true);
        assert_eq!(["acme", "beta", "new", ""].map(until), [None, Some(2), None, None]);
        assert_eq!(exhausted_until(&points("", 100), "", true), Some(0));
    }

    #[test]
    fn points_that_are_not_needed_leave_room_for_those_that_are() {
        let kept = points("acme", 10);
        assert_eq!([false, true].map(|is| exhausted_until(&kept, "acme", is)), [Some(0), None]);
    }

    #[test]
    fn many_tenants_cannot_take_the_first_points_of_another() {
        let mut kept: Vec<_> = (0..25).flat_map(|at| points(&format!("t{at}"), 20)).collect();
        kept.extend(points("acme", 1));
        assert_eq!(exhausted_until(&kept, "acme", true), None);
        kept.extend(points("acme", 1));
        assert_eq!(exhausted_until(&kept, "acme", true), Some(0));
        assert_eq!(exhausted_until(&kept, "", true), None);
    }
}
