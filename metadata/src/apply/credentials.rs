//! Credentials of users.

use std::collections::{BTreeMap, BTreeSet};

use super::Image;
use super::limits::{LIMITS, Limits};
use crate::image::tenant_counts::tenant_of_user;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{AlterScramCredentials, ScramCredentialRecord};
use crate::{Limit, level};

impl Image {
    pub(super) fn alter_scram_credentials(&mut self, command: &AlterScramCredentials) -> Outcome {
        let (limits, credentials) = (&LIMITS, &self.topology.credentials);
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
            if level::allows(topology.level, level::TENANTS)
                && topology.limit(tenant, Limit::Users).is_none()
                && used > limits.of_tenant(tenant, limits.users) as u64
            {
                return Err(Refusal::LimitExceeded);
            }
        }
        let changes = self.credential_changes(command);
        let credentials = &mut self.topology.credentials;
        credentials.offer_decoy_key(&command.decoy_key);
        for record in &changes {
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

    /// Credentials that were set together have one password, and end together. Any other credential
    /// survives a change of the user's second one, as in Kafka.
    fn credential_changes(&self, command: &AlterScramCredentials) -> Vec<ScramCredentialRecord> {
        let are_independent = level::allows(self.topology.level, level::INDEPENDENT_CREDENTIALS);
        let set = command.credentials.iter().filter(|record| record.iterations > 0);
        let with_new_password: BTreeSet<&str> = set.map(|record| &*record.user).collect();
        let change = |record: &ScramCredentialRecord| {
            if !record.is_implied || !are_independent {
                return Some(record.clone());
            }
            let of_user = self.topology.credentials.of_user(&record.user)?;
            if of_user.len() > 1 && of_user.values().all(|it| !it.is_independent) {
                return Some(record.clone());
            }
            let kept = of_user.get(&record.mechanism)?.record(&record.user, record.mechanism);
            with_new_password.contains(&*record.user).then_some(ScramCredentialRecord {
                is_independent: true,
                is_superseded: true,
                ..kept
            })
        };
        command.credentials.iter().filter_map(change).collect()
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

    /// Makes `requests`, in which `+N` sets the mechanism N and `-N` deletes it, each at its level.
    /// Returns the mechanisms that are left, with a `'` after one that is superseded.
    fn after(requests: &[(i32, &str)]) -> String {
        let mut image = Image::default();
        for (level, request) in requests {
            image.topology.level = *level;
            let change = |mechanism: i8| {
                let is_set = request.contains(&format!("+{mechanism}"));
                let is_implied = !request.contains(&mechanism.to_string());
                ScramCredentialRecord { is_implied, ..credential("a", mechanism, is_set.into()) }
            };
            alter(&mut image, vec![change(1), change(2)]).unwrap();
        }
        let left = image.topology.credentials.records();
        left.map(|it| format!("{}{}", it.mechanism, if it.is_superseded { "'" } else { "" }))
            .collect()
    }

    #[test]
    fn credentials_are_independent_unless_one_request_set_both() {
        let (old, new) = (level::INDEPENDENT_CREDENTIALS - 1, level::INDEPENDENT_CREDENTIALS);
        assert_eq!(after(&[(old, "+2"), (old, "+1")]), "1");
        assert_eq!(after(&[(old, "+2"), (new, "+1")]), "12'");
        assert_eq!(after(&[(new, "+2"), (new, "+1"), (new, "+2")]), "1'2");
        assert_eq!(after(&[(new, "+2"), (new, "+1"), (new, "-2")]), "1");
        assert_eq!(after(&[(new, "+2"), (new, "+1"), (new, "+1+2"), (new, "+2")]), "2");
        assert_eq!(after(&[(old, "+1+2"), (new, "+1")]), "1");
        assert_eq!(after(&[(old, "+1+2"), (new, "+1"), (new, "+2")]), "1'2");
        assert_eq!(after(&[(new, "+1+2"), (new, "-1")]), "");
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
        let many = (0..=LIMITS.users).map(|n| credential(&n.to_string(), 1, 1)).collect();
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
