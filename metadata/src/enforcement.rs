//! Whether the brokers require logins and apply ACLs. Both are settings in their files, which a
//! read-only replica or a restored broker may lack.

use crate::apply::Image;
use crate::image::Topology;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::SetEnforcement;

/// How much a protection covers. The numbers are stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Coverage {
    /// It is off.
    #[default]
    None = 1,
    /// Only some listeners require a login, or a resource without ACLs is open to everybody.
    Partial = 2,
    /// It has no such exception.
    Full = 3,
}

/// What brokers demand of their clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Enforcement {
    /// A password, a token or a certificate.
    pub logins: Coverage,
    /// An ACL that allows the request.
    pub acls: Coverage,
}

impl Enforcement {
    /// The stricter part of each.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self { logins: self.logins.max(other.logins), acls: self.acls.max(other.acls) }
    }

    /// The command that records it.
    #[must_use]
    pub fn record(self) -> SetEnforcement {
        SetEnforcement { logins: self.logins as i8, acls: self.acls as i8 }
    }

    /// Returns `None` for an empty record, or one with an unknown number.
    #[must_use]
    pub fn of(record: &SetEnforcement) -> Option<Self> {
        let all = [Coverage::None, Coverage::Partial, Coverage::Full];
        let coverage = |number: i8| all.into_iter().find(|it| *it as i8 == number);
        Some(Self { logins: coverage(record.logins)?, acls: coverage(record.acls)? })
    }
}

impl Topology {
    /// What the brokers enforce at least. Without a record, users stand for logins, and ACLs for
    /// an authorizer.
    pub fn known_enforcement(&self) -> Enforcement {
        let implied = |has_any| if has_any { Coverage::Partial } else { Coverage::None };
        self.enforcement.unwrap_or_else(|| Enforcement {
            logins: implied(!self.credentials.is_empty() || self.certificates.has_active()),
            acls: implied(!self.acls.is_empty()),
        })
    }
}

impl Image {
    pub(crate) fn set_enforcement(&mut self, command: &SetEnforcement) -> Outcome {
        self.topology.enforcement = Some(Enforcement::of(command).ok_or(Refusal::Malformed)?);
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::RaftMembership;
    use crate::snapshot::{Capture, encode, read_snapshot};

    fn after_snapshot(image: &Image) -> Enforcement {
        let bytes = encode(&Capture::take(image, None, None, RaftMembership::default()));
        let (_, read) = read_snapshot(std::io::Cursor::new(bytes), "test".as_ref()).unwrap();
        read.topology.known_enforcement()
    }

    #[test]
    fn users_count_as_the_mark_only_without_a_record() {
        let mut image = Image::default();
        assert_eq!(after_snapshot(&image), Enforcement::default());
        image.topology.credentials.offer_decoy_key(&"decoy".into());
        image.topology.credentials.set(&crate::records::ScramCredentialRecord {
            user: "alice".into(),
            iterations: 1,
            ..Default::default()
        });
        let implied = Enforcement { logins: Coverage::Partial, acls: Coverage::None };
        assert_eq!(after_snapshot(&image), implied);
        for recorded in [Enforcement::default(), Enforcement { acls: Coverage::Full, ..implied }] {
            image.set_enforcement(&recorded.record()).unwrap();
            assert_eq!(after_snapshot(&image), recorded);
        }
        assert_eq!(image.set_enforcement(&SetEnforcement::default()), Err(Refusal::Malformed));
    }
}
