//! The restore of one tenant.

use crate::shape::{choices, objects};

choices! {
    /// What the restore of a tenant does to a topic.
    enum TopicAction {
        /// It was deleted since, and comes back.
        Create = "create",
        /// The present topic is deleted, and the former one takes its name.
        Replace = "replace",
        /// It was created since, and is deleted.
        Delete = "delete",
        /// It stays as it is now, because the request says so.
        Keep = "keep",
    }
}

objects! {
    /// Returns a suspended tenant to a restore point: its topics with their records and configs, its
    /// committed offsets and quotas. Its users and ACLs stay, but a topic that returns gets back its
    /// denials. The tenant stays suspended. If its broker stops, another one continues it. If it
    /// fails, repeat the request.
    struct RestoreTenant {
        /// The tenant.
        tenant: String,
        /// Use the newest restore point at or before this time, in milliseconds since 1970.
        at_ms: i64,
        /// Topics that stay as they are now, with their offsets, by their names within the tenant.
        keep: Vec<String> = default,
        /// Also return the users and ACLs to the restore point, if an intruder has changed them.
        old_access: Option<bool>,
        /// Only report what would be done. The tenant need not be suspended.
        dry_run: bool = default,
    }

    /// The plan of a tenant's restore. It was carried out if the operation has succeeded and is no
    /// dry run.
    struct TenantRestore {
        /// The time of the restore point, in RFC 3339 format.
        time: String,
        /// Whether nothing was to be changed.
        dry_run: bool,
        /// A restore to this time undoes this one, in milliseconds since 1970. Null until the
        /// present state is in a restore point.
        undo_at_ms: Option<i64>,
        /// The topics of the restore point and the present ones.
        topics: Vec<TopicRestore>,
        /// The number of groups whose offsets are restored.
        groups: usize,
        /// How the present users and ACLs differ from those of the restore point.
        access: AccessSince = default,
        /// The users that come back, are deleted, or get their former password. Empty without
        /// `old_access`.
        users: Vec<String>,
        /// The number of ACLs that come back or are deleted.
        acls: usize,
        /// The number of quotas that change.
        quotas: usize,
        /// Why the restore is refused. Nothing is changed if there is any.
        obstacles: Vec<String>,
    }

    /// What has happened to a tenant's users and ACLs since a restore point. ACLs are only counted,
    /// because the operator cannot see those of a tenant.
    struct AccessSince {
        /// The users that were created.
        users_added: Vec<String>,
        /// The users that were deleted.
        users_deleted: Vec<String>,
        /// The users whose passwords were set.
        users_changed: Vec<String>,
        /// The number of ACLs that were created.
        acls_added: usize,
        /// The number of ACLs that were deleted.
        acls_deleted: usize,
        /// Whether the restore undoes these changes.
        is_undone: bool,
    }

    /// A topic in the restore of a tenant.
    struct TopicRestore {
        /// Its name within the tenant.
        name: String,
        /// What happens to it.
        action: TopicAction,
        /// The number of offsets that were restored; null until they are.
        offsets: Option<i64>,
    }
}
