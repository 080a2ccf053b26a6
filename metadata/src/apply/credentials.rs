//! Credentials of users.

use std::collections::{BTreeMap, BTreeSet};

use super::Image;
use super::limits::Limits;
use crate::Limit;
use crate::image::tenant_counts::tenant_of_user;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{AlterScramCredentials, ScramCredentialRecord};

impl Image {
    pub(super) fn alter_scram_credentials(&mut self, command: &AlterScramCredentials) -> Outcome {
        let (limits, credentials) = (self.limits(), &self.topology.credentials);
        let has_key = (1..=limits.credential_bytes).contains(&command.decoy_key.len());
        if !has_key || !command.credentials.iter().all(|record| is_valid(record, limits)) {
            return Err(Refusal::Malformed);
        }
        let set = command.credentials.iter().filter(|record| record.iterations > 0);
        let new: BTreeSet<&str> = set
            .map(|record| &*record.user)
            .filter(|user| credentials.of_user(user).is_none())
            .collect();
        if !new.is_empty() && credentials.len() + new.len() > limits.users {
            return Err(Refusal::LimitExceeded);
        }
        let mut by_tenant = BTreeMap::new();
        for user in new {
            *by_tenant.entry(tenant_of_user(user)).or_insert(0) += 1;
        }
        for (tenant, added) in by_tenant {
            let topology = &self.topology;
            topology.check_room(tenant, Limit::Users, added)?;
            // Tenants create their own users, so one without a limit must leave room for others.
            let used = topology.count(tenant, Limit::Users).unwrap_or(0) + added as u64;
            if topology.stores_tenants()
                && topology.limit(tenant, Limit::Users).is_none()
                && used > limits.of_tenant(tenant, limits.users) as u64
            {
                return Err(Refusal::LimitExceeded);
            }
        }
        let credentials = &mut self.topology.credentials;
        credentials.offer_decoy_key(&command.decoy_key);
        for record in &command.credentials {
            credentials.set(record);
        }
        let named = command.credentials.iter().map(|record| &*record.user);
        let deleted: BTreeSet<&str> =
            named.filter(|user| credentials.of_user(user).is_none()).collect();
        if !deleted.is_empty() {
            self.end_certificates(|user| deleted.contains(user));
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}

fn is_valid(record: &ScramCredentialRecord, limits: &Limits) -> bool {
    let sizes = [record.salt.len(), record.stored_key.len(), record.server_key.len()];
    let is_set = record.iterations > 0 && sizes.iter().all(|size| *size > 0);
    (1..=limits.credential_bytes).contains(&record.user.len())
        && sizes.iter().all(|size| *size <= limits.credential_bytes)
        && (is_set || record.iterations == 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::RaftMembership;
    use crate::snapshot::{Capture, SnapshotStore, encode};

    fn credential(user: &str, mechanism: i8, iterations: i32) -> ScramCredentialRecord {
        ScramCredentialRecord {
            user: user.into(),
            mechanism,
            iterations,
            salt: b"salt".to_vec().into(),
            stored_key: b"stored".to_vec().into(),
            server_key: b"server".to_vec().into(),
            ..ScramCredentialRecord::default()
        }
    }

    fn alter(image: &mut Image, credentials: Vec<ScramCredentialRecord>) -> Outcome {
        let decoy_key = b"decoy".to_vec().into();
        image.alter_scram_credentials(&AlterScramCredentials { decoy_key, credentials })
    }

    #[test]
    fn credentials_are_set_replaced_and_removed() {
        let mut image = Image::default();
        alter(&mut image, vec![credential("a", 1, 4096), credential("a", 2, 4096)]).unwrap();
        alter(&mut image, vec![credential("a", 1, 8192)]).unwrap();
        let credentials = &image.topology.credentials;
        let iterations: Vec<_> =
            credentials.of_user("a").unwrap().iter().map(|(m, c)| (*m, c.iterations)).collect();
        assert_eq!(iterations, [(1, 8192), (2, 4096)]);
        assert!(!format!("{credentials:?}").contains("stored"));
        alter(&mut image, vec![credential("a", 1, 0), credential("a", 2, 0)]).unwrap();
        alter(&mut image, vec![credential("a", 1, 0)]).unwrap();
        assert!(image.topology.credentials.is_empty());
    }

    #[test]
    fn credentials_are_limited_in_number_and_length() {
        let mut image = Image::default();
        let long = "x".repeat(2_000);
        for bad in [credential("", 1, 1), credential(&long, 1, 1), credential("a", 1, -1)] {
            assert_eq!(
                alter(&mut image, vec![credential("b", 1, 1), bad]),
                Err(Refusal::Malformed)
            );
        }
        let many = (0..=Limits::at(1).users).map(|n| credential(&n.to_string(), 1, 1)).collect();
        assert_eq!(alter(&mut image, many), Err(Refusal::LimitExceeded));
        assert!(image.topology.credentials.is_empty());
    }

    #[test]
    fn a_snapshot_holds_all_credentials() {
        let mut image = Image::default();
        let many = (0..2_500).map(|n| credential(&n.to_string(), 1 + (n % 2) as i8, 4096 + n));
        alter(&mut image, many.collect()).unwrap();
        let bytes = encode(&Capture::take(&image, None, None, RaftMembership::default()));
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("snapshot-00000000000000000000.slms"), bytes).unwrap();
        let (_, read) = SnapshotStore::open(dir.path(), Default::default()).unwrap();
        let read = read.unwrap().topology.credentials;
        assert!(read.records().eq(image.topology.credentials.records()));
        assert_eq!((read.len(), &read.decoy_key()[..]), (2_500, &b"decoy"[..]));
    }

    #[test]
    fn the_first_decoy_key_stays() {
        let mut image = Image::default();
        for key in ["first", "second"] {
            let decoy_key = key.as_bytes().to_vec().into();
            let command = AlterScramCredentials { decoy_key, credentials: Vec::new() };
            image.alter_scram_credentials(&command).unwrap();
        }
        assert_eq!(&image.topology.credentials.decoy_key()[..], b"first");
        let without = image.alter_scram_credentials(&AlterScramCredentials::default());
        assert_eq!(without, Err(Refusal::Malformed));
    }
}
