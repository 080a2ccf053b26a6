//! Gives a user a new password while the former one stays valid for some time.

use super::Image;
use super::limits::LIMITS;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{RotatePassword, RotatedKeys, ScramCredentialRecord};

impl Image {
    /// Refused if the password has changed since the proposer read it: a rotation must not revive a
    /// password that was replaced, or a user that was deleted.
    pub(super) fn rotate_password(&mut self, command: &RotatePassword) -> Outcome {
        let (limits, credentials) = (&LIMITS, &mut self.topology.credentials);
        let of_user = credentials.of_user(&command.user).cloned().ok_or(Refusal::Malformed)?;
        let fits = |keys: &RotatedKeys| {
            let sizes = [keys.stored_key.len(), keys.server_key.len()];
            sizes.iter().all(|size| (1..=limits.credential_bytes).contains(size))
        };
        let seen = command.keys.iter().map(|keys| (&keys.mechanism, &keys.replaced_key));
        let current = of_user.iter().map(|(mechanism, of)| (mechanism, &of.stored_key));
        if !seen.eq(current) || !command.keys.iter().all(fits) {
            return Err(Refusal::Malformed);
        }
        for (keys, current) in command.keys.iter().zip(of_user.values()) {
            let mut record: ScramCredentialRecord = current.record(&command.user, keys.mechanism);
            // All of them have one password from now on.
            record.is_independent = false;
            if keys.stored_key == current.stored_key {
                // The same password again can only shorten the overlap.
                record.former_until_ms = record.former_until_ms.min(command.until_ms);
            } else {
                record.former_stored_key = current.stored_key.clone();
                record.former_server_key = current.server_key.clone();
                record.former_until_ms = command.until_ms;
                record.stored_key = keys.stored_key.clone();
                record.server_key = keys.server_key.clone();
            }
            credentials.set(&record);
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn set(image: &mut Image, key: &'static str) {
        let key = Bytes::from(key);
        image.topology.credentials.set(&ScramCredentialRecord {
            user: "a".into(),
            mechanism: 1,
            iterations: 4096,
            salt: Bytes::from("salt"),
            stored_key: key.clone(),
            server_key: key,
            ..ScramCredentialRecord::default()
        });
    }

    fn rotate(image: &mut Image, from: &'static str, to: &'static str, until_ms: i64) -> Outcome {
        let (replaced_key, key) = (Bytes::from(from), Bytes::from(to));
        let keys =
            RotatedKeys { mechanism: 1, replaced_key, stored_key: key.clone(), server_key: key };
        image.rotate_password(&RotatePassword { user: "a".into(), until_ms, keys: vec![keys] })
    }

    fn former(image: &Image) -> (Bytes, i64) {
        let record = image.topology.credentials.records().next().unwrap();
        (record.former_stored_key, record.former_until_ms)
    }

    #[test]
    fn an_overlap_only_gets_shorter_and_revives_nothing() {
        let mut image = Image::default();
        assert_eq!(rotate(&mut image, "old", "new", 100), Err(Refusal::Malformed));
        set(&mut image, "old");
        rotate(&mut image, "old", "new", 100).unwrap();
        rotate(&mut image, "new", "new", 200).unwrap();
        assert_eq!(former(&image), (Bytes::from("old"), 100));
        rotate(&mut image, "new", "new", 50).unwrap();
        assert_eq!(former(&image), (Bytes::from("old"), 50));
        set(&mut image, "other");
        assert_eq!(rotate(&mut image, "new", "newer", 300), Err(Refusal::Malformed));
        assert_eq!(former(&image), (Bytes::new(), 0));
    }
}
