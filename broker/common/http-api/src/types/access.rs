//! Users, ACLs and quotas.

use crate::page::lists;
use crate::shape::{Secret, choices, objects};

lists! {
    /// Lists the users that have a password.
    struct ListUsers {}

    /// Lists the ACLs.
    struct ListAcls {
        /// Only those for this user.
        user: Option<String>,
    }

    /// Lists the quotas.
    struct ListQuotas {}
}

choices! {
    /// Whether an ACL grants or refuses access. A deny ACL takes precedence.
    enum AclEffect {
        Allow = "allow",
        Deny = "deny",
    }

    /// An operation in an ACL.
    enum AclOperation {
        All = "all",
        Read = "read",
        Write = "write",
        Create = "create",
        Delete = "delete",
        Alter = "alter",
        Describe = "describe",
        ClusterAction = "cluster-action",
        DescribeConfigs = "describe-configs",
        AlterConfigs = "alter-configs",
        IdempotentWrite = "idempotent-write",
        CreateTokens = "create-tokens",
        DescribeTokens = "describe-tokens",
        TwoPhaseCommit = "two-phase-commit",
    }

    /// The type of the resource in an ACL.
    enum AclResourceType {
        Topic = "topic",
        Group = "group",
        Cluster = "cluster",
        TransactionalId = "transactional-id",
        DelegationToken = "delegation-token",
        User = "user",
        Subject = "subject",
    }

    /// What a quota limits.
    enum QuotaKind {
        ProducerByteRate = "producer_byte_rate",
        ConsumerByteRate = "consumer_byte_rate",
        RequestPercentage = "request_percentage",
        ControllerMutationRate = "controller_mutation_rate",
        ConnectionCreationRate = "connection_creation_rate",
    }
}

/// An ACL is the same in a list, and in the requests that create and delete it.
macro_rules! acls {
    ($($(#[doc = $doc:literal])* struct $name:ident;)*) => {$(
        objects! {
            $(#[doc = $doc])*
            struct $name {
                /// A user name, `*` for all users, or a principal such as `User:alice`.
                user: String,
                /// Whether the access is allowed or denied.
                effect: AclEffect,
                /// The operation.
                operation: AclOperation,
                /// The type of the resource.
                resource_type: AclResourceType,
                /// The name of the resource, or `*` for all. The cluster is `kafka-cluster`.
                name: String,
                /// Whether the ACL applies to all names that begin with `name`.
                is_prefix: bool = default,
                /// An IP address or a range such as `10.0.0.0/8`. By default, all hosts.
                host: Option<String>,
            }
        }
    )*};
}

acls! {
    /// An ACL.
    struct Acl;
    /// Creates an ACL, unless it exists.
    struct CreateAcl;
    /// Deletes the ACL that has exactly these values.
    struct DeleteAcl;
}

objects! {
    /// Creates a user, or changes its password.
    struct SetUser {
        /// The user. The operator calls the user of a tenant `TENANT/NAME`.
        name: String,
        /// Its password.
        password: Secret,
    }

    /// Gives a user a new password, while the former one stays valid for some time. Repeating the
    /// request with the same password can only shorten the overlap.
    struct RotatePassword {
        /// The user.
        name: String,
        /// Its new password.
        password: Secret,
        /// How long the former password stays valid, in milliseconds. At most 30 days.
        overlap_ms: u64,
        /// Only make the checks that need no password, and change nothing.
        dry_run: Option<bool>,
    }

    /// The result of a rotation.
    struct RotatedPassword {
        /// When the former password and its connections end, in RFC 3339 format.
        overlap_end: String,
        /// The same time in milliseconds since 1970.
        overlap_end_ms: i64,
    }

    /// Checks whether a user has a password. Setting it again would close the user's connections.
    struct CheckPassword {
        /// The user.
        name: String,
        /// The password.
        password: Secret,
    }

    /// The result of a password check.
    struct PasswordCheck {
        /// Whether the user exists, and this is its current password.
        is_current: bool,
    }

    /// Deletes a user. Its ACLs stay unless `acls` is set, and apply to a new user of that name.
    struct DeleteUser {
        /// The user.
        name: String,
        /// Also delete the ACLs that name the user.
        acls: bool = default,
    }

    /// Tells who sends the request.
    struct GetIdentity {}

    /// A user, and the names that the broker's settings rely on.
    struct Identity {
        /// Its name within its tenant.
        user: String,
        /// Its tenant, if it has one.
        tenant: Option<String>,
        /// The groups that its token lists.
        groups: Vec<String> = default,
        /// The names in `super.users`, for an operator who may describe the cluster.
        super_users: Vec<String>,
        /// The administrators of its tenant, for a user who may describe the cluster.
        administrators: Vec<String> = default,
        /// The value of `audit.topic`, for an operator who may describe that topic.
        audit_topic: Option<String>,
    }

    /// A user that has a password.
    struct User {
        /// Its name.
        name: String,
        /// The SCRAM mechanisms that it can log in with.
        mechanisms: Vec<String>,
    }

    /// Sets or deletes a quota. In `user`, `client_id` and `ip`, `*` is the default for all that
    /// have no quota of their own.
    struct AlterQuota {
        /// The user that it applies to.
        user: Option<String>,
        /// The client id that it applies to.
        client_id: Option<String>,
        /// The IP address that it applies to.
        ip: Option<String>,
        /// What it limits.
        quota: QuotaKind,
        /// The limit. Without one, the quota is deleted.
        value: Option<f64>,
    }

    /// Fails as setting this quota would, but changes nothing.
    struct CheckQuota {
        /// The user that it applies to.
        user: Option<String>,
        /// The client id that it applies to.
        client_id: Option<String>,
        /// The IP address that it applies to.
        ip: Option<String>,
        /// What it limits.
        quota: QuotaKind,
        /// The limit.
        value: f64,
    }

    /// A quota.
    struct Quota {
        /// The user that it applies to; `*` is the default.
        user: Option<String>,
        /// The client id that it applies to; `*` is the default.
        client_id: Option<String>,
        /// The IP address that it applies to; `*` is the default.
        ip: Option<String>,
        /// What it limits.
        quota: QuotaKind,
        /// The limit.
        value: f64,
    }
}

impl AclOperation {
    /// Kafka's number. The operations are declared in its order, from 2 on.
    #[must_use]
    pub const fn code(self) -> i8 {
        self as i8 + 2
    }

    #[must_use]
    pub fn from_code(code: i8) -> Option<Self> {
        Self::VALUES.iter().copied().find(|operation| operation.code() == code)
    }
}
