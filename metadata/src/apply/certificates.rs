//! Registered certificates. Each belongs to a user that exists, and ends with it.

use std::sync::Arc;

use super::Image;
use crate::image::tenant_counts::tenant_of_user;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::PutCertificate;

/// The size of a registered certificate in DER. These limits belong to level 7 (I12).
pub const CERTIFICATE_BYTES_MAX: usize = 8 << 10;
const ACTIVE_MAX: usize = 20_000;
const ENDED_MAX: usize = 1_000_000;
const ID_BYTES_MAX: usize = 64;

impl Image {
    pub(super) fn put_certificate(&mut self, command: &PutCertificate) -> Outcome {
        if !(1..=ID_BYTES_MAX).contains(&command.id.len()) {
            return Err(Refusal::Malformed);
        }
        if !command.user.is_empty() {
            self.admit_certificate(command)?;
        }
        Arc::make_mut(&mut self.topology.certificates).set(command);
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    fn admit_certificate(&self, command: &PutCertificate) -> Result<(), Refusal> {
        let PutCertificate { id, user, certificate, reinstates } = command;
        let known = &self.topology.certificates;
        let fits = (1..=CERTIFICATE_BYTES_MAX).contains(&certificate.len());
        if !fits || tenant_of_user(user).is_empty() {
            return Err(Refusal::Malformed);
        }
        if self.topology.credentials.of_user(user).is_none()
            || known.get(id).is_some_and(|present| present.user != *user)
            || (known.has_ended(id) && !reinstates)
        {
            return Err(Refusal::TenantConflict);
        }
        let is_full = known.active.len() >= ACTIVE_MAX || known.ended.len() >= ENDED_MAX;
        if is_full && known.get(id).is_none() { Err(Refusal::LimitExceeded) } else { Ok(()) }
    }

    /// Ends the registrations of users that were just deleted.
    pub(super) fn end_certificates(&mut self, is_deleted: impl Fn(&str) -> bool) {
        let certificates = &mut self.topology.certificates;
        let orphans = certificates.active.iter().filter(|(_, it)| is_deleted(&it.user));
        for id in orphans.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            Arc::make_mut(certificates).end(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::controller::follow;
    use crate::records::{AlterScramCredentials, RaftMembership, ScramCredentialRecord};
    use crate::snapshot::{Capture, encode, read_snapshot};

    /// Zero iterations delete the user.
    fn set_user(image: &mut Image, user: &str, iterations: i32) {
        let credentials = vec![ScramCredentialRecord {
            user: user.into(),
            mechanism: 1,
            iterations,
            salt: "salt".into(),
            stored_key: "stored".into(),
            server_key: "server".into(),
            ..ScramCredentialRecord::default()
        }];
        let command = AlterScramCredentials { decoy_key: "decoy".into(), credentials };
        image.alter_scram_credentials(&command).unwrap();
    }

    fn put(id: &str, user: &str) -> PutCertificate {
        PutCertificate {
            id: id.into(),
            user: user.into(),
            certificate: "der".into(),
            reinstates: false,
        }
    }

    /// `text` lists `ID=USER`, without a user for a registration that has ended.
    fn image(text: &str) -> Image {
        let mut image = Image::default();
        for (id, user) in text.split(' ').map(|pair| pair.split_once('=').unwrap()) {
            if !user.is_empty() {
                set_user(&mut image, user, 1);
            }
            image.put_certificate(&put(id, user)).unwrap();
        }
        image
    }

    fn text(image: &Image) -> String {
        let all = &image.topology.certificates;
        let mut pairs: Vec<_> =
            all.ids().map(|id| format!("{id}={}", all.record(id).user)).collect();
        pairs.sort();
        pairs.join(" ")
    }

    #[test]
    fn a_registration_ends_with_its_user_or_tenant_and_not_with_a_password() {
        let mut image = image("1=a/x 2=a/y 3=ab/x");
        set_user(&mut image, "a/y", 2);
        set_user(&mut image, "a/x", 0);
        set_user(&mut image, "a/x", 1);
        assert_eq!(text(&image), "1= 2=a/y 3=ab/x");
        image.delete_tenant("a");
        let bytes = encode(&Capture::take(&image, None, None, RaftMembership::default()));
        let (_, read) = read_snapshot(std::io::Cursor::new(bytes), "test".as_ref()).unwrap();
        assert_eq!(text(&read), "1= 2= 3=ab/x");
    }

    #[test]
    fn a_certificate_gets_one_existing_user_of_a_tenant() {
        let mut image = image("1=a/x 2=a/y 3=");
        set_user(&mut image, "operator", 1);
        assert_eq!(image.put_certificate(&put("4", "operator")), Err(Refusal::Malformed));
        for command in [put("1", "a/y"), put("3", "a/y"), put("4", "a/nobody")] {
            assert_eq!(image.put_certificate(&command), Err(Refusal::TenantConflict));
        }
        image.put_certificate(&PutCertificate { reinstates: true, ..put("3", "a/y") }).unwrap();
        assert_eq!(text(&image), "1=a/x 2=a/y 3=a/y");
    }

    #[test]
    fn a_restore_ends_what_has_changed_since_its_point() {
        let mut restored = image("1=a/x 2=a/x 3=a/x 4=");
        let newest = image("1=a/x 2= 3=b/x 4=a/x 5=a/x 6=").topology.certificates;
        Arc::make_mut(&mut restored.topology.certificates).end_changed(&newest);
        assert_eq!(text(&restored), "1=a/x 2= 3= 4= 5= 6=");
    }

    #[test]
    fn a_read_only_replica_follows_every_change() {
        let mut replica = image("1=a/x 2=a/x 3=a/x 4= 7=a/x");
        let original = image("1=a/x 2= 3=b/x 4=a/x 5=a/x 6=").topology;
        for command in follow(&replica.topology, &original, &[].into(), 1) {
            match command {
                Command::PutCertificate(it) => replica.put_certificate(&it).unwrap(),
                Command::AlterScramCredentials(it) => replica.alter_scram_credentials(&it).unwrap(),
                other => panic!("{other:?}"),
            };
        }
        assert_eq!(text(&replica), "1=a/x 2= 3=b/x 4=a/x 5=a/x 6= 7=");
        assert_eq!(follow(&replica.topology, &original, &[].into(), 1), []);
    }
}
