//! Principals and tenants.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use strandline_auth::GROUP_PART_PREFIX;

/// Type and name of a client, printed as in Kafka: `User:alice`.
///
/// It also has the groups that its token lists, which are compared but not printed. Use
/// [`encode`](Self::encode) wherever rights are checked later or on another broker.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Principal {
    kind: Cow<'static, str>,
    name: Arc<str>,
    /// `None` instead of an empty list. It includes the [parts](Self::group_parts).
    groups: Option<Arc<Vec<String>>>,
}

impl Principal {
    /// Kafka's type of principals for clients.
    pub const USER: &'static str = "User";

    /// The type with which ACLs name the members of a group.
    pub(crate) const GROUP: &'static str = "Group";

    const OPERATOR: &'static str = "Operator";

    pub fn user(name: &str) -> Self {
        Self { kind: Cow::Borrowed(Self::USER), name: name.into(), groups: None }
    }

    /// The same user as a member of exactly these groups.
    #[must_use]
    pub fn with_groups(self, groups: Vec<String>) -> Self {
        Self { groups: (!groups.is_empty()).then(|| Arc::new(groups)), ..self }
    }

    /// The principal that prints as `text`: `TYPE:NAME`.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, name) = text.split_once(':')?;
        let kind =
            if kind == Self::USER { Cow::Borrowed(Self::USER) } else { kind.to_owned().into() };
        Some(Self { kind, name: name.into(), groups: None })
    }

    /// `TYPE:NAME`, or a JSON array of that and the groups. The array has no literal colon, so
    /// [`parse`](Self::parse) fails instead of losing the groups.
    pub fn encode(&self) -> String {
        if self.groups.is_none() {
            return self.to_string();
        }
        let names = std::iter::once(self.to_string()).chain(self.entries().iter().cloned());
        names.collect::<serde_json::Value>().to_string().replace(':', r"\u003a")
    }

    /// The inverse of [`encode`](Self::encode).
    pub fn decode(text: &str) -> Option<Self> {
        Self::parse(text).or_else(|| {
            let mut names = serde_json::from_str::<Vec<String>>(text).ok()?.into_iter();
            Some(Self::parse(&names.next()?)?.with_groups(names.collect()))
        })
    }

    /// The principal of unauthenticated clients.
    pub fn anonymous() -> Self {
        Self::user("ANONYMOUS")
    }

    /// Whoever can read the broker's data directory.
    pub fn owner() -> Self {
        Self { kind: Cow::Borrowed("Local"), name: "owner".into(), groups: None }
    }

    /// The writer of a topic's Iceberg table.
    pub fn table(topic: &str) -> Self {
        Self { kind: Cow::Borrowed("Table"), name: topic.into(), groups: None }
    }

    /// This user of the operator while it inspects a tenant. No login gives such a principal.
    pub(crate) fn inspecting(&self) -> Self {
        Self {
            kind: Cow::Borrowed(Self::OPERATOR),
            name: self.to_string().into(),
            groups: self.groups.clone(),
        }
    }

    /// The operator's user, if this is one that inspects a tenant.
    pub fn inspector(&self) -> Option<Self> {
        let user = (self.kind == Self::OPERATOR).then(|| Self::parse(&self.name))??;
        Some(Self { groups: self.groups.clone(), ..user })
    }

    /// The tenant of a client that has logged in as this principal, and its principal there. If `users_have_tenants`, a user
    /// `TENANT/NAME` is `NAME` of that tenant, and only users without a slash belong to none.
    ///
    /// # Errors
    /// If there can be no such tenant or user. Without a tenant the user would be one of the operator's.
    pub fn resolve_tenant(self, users_have_tenants: bool) -> Result<(Tenant, Self), InvalidTenant> {
        if !users_have_tenants {
            return Ok((Tenant::default(), self));
        }
        let Some((tenant, name)) = self.name.split_once('/') else {
            return Ok((Tenant::default(), self.without_groups_of_tenants()));
        };
        if !Tenant::is_valid(tenant) || name.is_empty() {
            return Err(InvalidTenant { user: Arc::clone(&self.name) });
        }
        Ok((Tenant::new(tenant), Self { name: name.into(), ..self.clone() }))
    }

    /// In the operator's ACLs, `Group:TENANT/NAME` means users of that tenant, and never its own.
    fn without_groups_of_tenants(self) -> Self {
        let mut own = self.entries().to_vec();
        own.retain(|entry| {
            let group = entry.trim_start_matches(GROUP_PART_PREFIX);
            !group.split_once('/').is_some_and(|(first, _)| Tenant::is_valid(first))
        });
        self.with_groups(own)
    }

    /// Whether both have the same type and name, whatever their groups.
    pub(crate) fn is_same_user(&self, other: &Self) -> bool {
        self.kind == other.kind && self.name == other.name
    }

    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.entries().iter().map(String::as_str).filter(|it| !it.starts_with(GROUP_PART_PREFIX))
    }

    /// The groups that it may be in, because its token has them in one string and no delimiter is
    /// set. Only denials apply to them.
    pub(crate) fn group_parts(&self) -> impl Iterator<Item = &str> {
        self.entries().iter().filter_map(|entry| entry.strip_prefix(GROUP_PART_PREFIX))
    }

    pub(crate) fn has_groups(&self) -> bool {
        self.groups.is_some()
    }

    fn entries(&self) -> &[String] {
        self.groups.as_deref().map_or(&[], Vec::as_slice)
    }

    pub fn kind(&self) -> &str {
        &self.kind
    }

    pub fn name(&self) -> &str {
        &self.name
    }
}

impl Default for Principal {
    fn default() -> Self {
        Self::anonymous()
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)
    }
}

/// A user whose name has a slash, and names no tenant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the user `{user}` belongs to no tenant: with tenant.users, a slash separates the tenant \
     from the user, and a tenant name consists of ASCII letters, digits, `.`, `-` and `_`, with \
     a maximum length of {}",
    Tenant::NAME_LENGTH_MAX
)]
pub struct InvalidTenant {
    user: Arc<str>,
}

/// The owner of topics, groups, transactional ids, ACLs and quotas, whose names no other tenant
/// sees. Clients that belong to none have the tenant with an empty name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Tenant(Arc<str>);

impl Tenant {
    /// The longest name: that of a domain.
    const NAME_LENGTH_MAX: usize = 253;

    pub fn new(name: &str) -> Self {
        Self(name.into())
    }

    pub fn name(&self) -> &str {
        &self.0
    }

    /// Whether this is the tenant of clients that belong to none.
    pub fn is_none(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a tenant can have this name: that of a host or domain.
    pub fn is_valid(name: &str) -> bool {
        let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        (1..=Self::NAME_LENGTH_MAX).contains(&name.len()) && name.chars().all(is_legal)
    }
}

impl fmt::Display for Tenant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principals_print_as_kafka_does() {
        assert_eq!(Principal::default().to_string(), "User:ANONYMOUS");
        assert_eq!(Principal::user("a").kind(), "User");
        assert_eq!(Tenant::default().name(), "");
    }

    #[test]
    fn users_name_their_tenant() {
        for (user, tenant, name) in [
            ("acme/alice", "acme", "User:alice"),
            ("acme.com/alice", "acme.com", "User:alice"),
            ("acme/a/b", "acme", "User:a/b"),
            ("alice", "", "User:alice"),
            ("CN=a b", "", "User:CN=a b"),
        ] {
            let (placed, principal) = Principal::user(user).resolve_tenant(true).unwrap();
            assert_eq!((placed.name(), principal.to_string().as_str()), (tenant, name));
        }
        let user = Principal::user("acme/alice");
        assert_eq!(user.clone().resolve_tenant(false), Ok((Tenant::default(), user)));
    }

    fn member(user: &str, groups: &[&str]) -> Principal {
        Principal::user(user).with_groups(groups.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn groups_reach_another_broker_or_the_principal_does_not() {
        let alice = member("alice", &["urn:a", "\\:\",", "/b", "\0part"]);
        for principal in [alice.clone(), alice.inspecting()] {
            assert_eq!(Principal::parse(&principal.encode()), None);
            assert_eq!(Principal::decode(&principal.encode()), Some(principal));
        }
        let imitation = Principal::user(&alice.encode());
        assert_eq!(imitation.encode(), imitation.to_string());
        assert_eq!(Principal::decode(&imitation.encode()), Some(imitation));
        assert_eq!(alice.inspecting().inspector(), Some(alice));
    }

    #[test]
    fn users_of_the_operator_are_in_no_group_of_a_tenant() {
        let all = ["/staff/eng", "acme/eng", "eng"];
        let placed =
            |user, with_tenants| member(user, &all).resolve_tenant(with_tenants).unwrap().1;
        assert!(placed("op", true).groups().eq(["/staff/eng", "eng"]));
        assert!(placed("op", false).groups().eq(all));
        assert!(placed("bolt/bob", true).groups().eq(all));
        let joined = member("op", &["\0acme/eng", "\0guests", "acme/eng,guests"]);
        assert!(joined.resolve_tenant(true).unwrap().1.group_parts().eq(["guests"]));
    }

    /// They would have the rights of the operator's users otherwise.
    #[test]
    fn users_of_impossible_tenants_have_no_place() {
        for name in ["/alice", "acme/", "/", "CN=a/b", "a b/c", &format!("{}/a", "x".repeat(254))] {
            let misplaced = Principal::user(name).resolve_tenant(true).unwrap_err();
            assert!(misplaced.to_string().contains(name), "{misplaced}");
        }
    }
}
