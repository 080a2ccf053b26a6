//! Share sessions: the partitions that a consumer reads from this broker.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use strandline_metadata::tenant_of_key;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition};

/// Epoch of a request that opens a session.
const INITIAL_EPOCH: i32 = 0;
/// Epoch of a request that closes one.
const FINAL_EPOCH: i32 = -1;

/// The epoch with which a broker asks for a worker that uses HTTP. Its locks do not end with a connection.
pub const NO_SESSION: i32 = i32::MIN;

/// Partitions of one session.
const PARTITIONS_MAX: usize = 10_000;

/// Key of a session: group and member.
type Consumer = (StrBytes, StrBytes);

/// Sessions by consumer, at most one for each.
#[derive(Debug)]
pub struct ShareSessions {
    sessions: Mutex<HashMap<Consumer, Session>>,
    max: usize,
}

#[derive(Debug)]
struct Session {
    connection_id: u64,
    next_epoch: i32,
    partitions: Vec<TopicPartition>,
}

/// A request within a session.
#[derive(Debug, PartialEq, Eq)]
pub struct Opened {
    pub partitions: Vec<TopicPartition>,
    /// The session is closed: the records that the member still has are to be released.
    pub is_final: bool,
}

impl ShareSessions {
    pub fn new(max: usize) -> Self {
        Self { sessions: Mutex::default(), max }
    }

    /// Checks the epoch of a ShareFetch request and applies its changes.
    ///
    /// # Errors
    /// SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED, or INVALID_REQUEST for too
    /// many partitions.
    pub fn fetch(
        &self,
        connection_id: u64,
        consumer: (&StrBytes, &StrBytes),
        epoch: i32,
        added: Vec<TopicPartition>,
        forgotten: &[TopicPartition],
    ) -> Result<Opened, ErrorCode> {
        let key = (consumer.0.clone(), consumer.1.clone());
        let mut sessions = self.sessions.lock();
        if epoch == INITIAL_EPOCH {
            if !sessions.contains_key(&key) && !self.has_room(&sessions, tenant_of_key(&key.0)) {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            let partitions = Vec::new();
            let key = (key.0.detached(), key.1.detached());
            sessions.insert(key, Session { connection_id, next_epoch: 0, partitions });
        }
        if let Some(closed) = Self::check(&mut sessions, &key, epoch)? {
            return Ok(closed);
        }
        let session = sessions.get_mut(&key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if !added.is_empty() {
            let mut known: HashSet<_> = session.partitions.iter().copied().collect();
            session
                .partitions
                .extend(added.into_iter().filter(|partition| known.insert(*partition)));
        }
        // Partitions whose last acknowledgements arrive are in both lists.
        if !forgotten.is_empty() {
            let forgotten: HashSet<_> = forgotten.iter().collect();
            session.partitions.retain(|partition| !forgotten.contains(partition));
        }
        if session.partitions.len() > PARTITIONS_MAX {
            sessions.remove(&key);
            return Err(ErrorCode::InvalidRequest);
        }
        Ok(Opened { partitions: session.partitions.clone(), is_final: false })
    }

    /// Lets all other partitions go before those from which a consumer has got records.
    pub fn served(
        &self,
        consumer: (&StrBytes, &StrBytes),
        is_served: impl Fn(&TopicPartition) -> bool,
    ) {
        if let Some(session) =
            self.sessions.lock().get_mut(&(consumer.0.clone(), consumer.1.clone()))
        {
            session.partitions.sort_by_cached_key(is_served);
        }
    }

    /// A tenant may have as many sessions as remain free.
    fn has_room(&self, sessions: &HashMap<Consumer, Session>, tenant: &str) -> bool {
        let own = match tenant {
            "" => 0,
            _ => sessions.keys().filter(|(group, _)| tenant_of_key(group) == tenant).count(),
        };
        sessions.len() + own < self.max
    }

    /// Checks the epoch of a ShareAcknowledge request.
    ///
    /// # Errors
    /// SHARE_SESSION_NOT_FOUND or INVALID_SHARE_SESSION_EPOCH.
    pub fn acknowledge(
        &self,
        consumer: (&StrBytes, &StrBytes),
        epoch: i32,
    ) -> Result<Opened, ErrorCode> {
        if epoch == INITIAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let key = (consumer.0.clone(), consumer.1.clone());
        let mut sessions = self.sessions.lock();
        if let Some(closed) = Self::check(&mut sessions, &key, epoch)? {
            return Ok(closed);
        }
        Ok(Opened { partitions: Vec::new(), is_final: false })
    }

    /// Continues a session, or closes it if that is its last request.
    fn check(
        sessions: &mut HashMap<Consumer, Session>,
        key: &Consumer,
        epoch: i32,
    ) -> Result<Option<Opened>, ErrorCode> {
        if epoch == FINAL_EPOCH {
            let session = sessions.remove(key).ok_or(ErrorCode::ShareSessionNotFound)?;
            return Ok(Some(Opened { partitions: session.partitions, is_final: true }));
        }
        let session = sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != session.next_epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(None)
    }

    /// Closes the sessions of a connection that has ended.
    pub fn disconnect(&self, connection_id: u64) -> Vec<(Consumer, Vec<TopicPartition>)> {
        let mut sessions = self.sessions.lock();
        let ended = sessions.extract_if(|_, session| session.connection_id == connection_id);
        ended.map(|(consumer, session)| (consumer, session.partitions)).collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    #[test]
    fn epochs_follow_each_other_and_a_closed_session_is_gone() {
        let sessions = ShareSessions::new(1);
        let (group, member) = (StrBytes::from("g"), StrBytes::from("m"));
        let partition = TopicPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let fetch = |epoch, added| sessions.fetch(1, (&group, &member), epoch, added, &[]);
        assert_eq!(fetch(1, vec![]), Err(ErrorCode::ShareSessionNotFound));
        assert_eq!(fetch(0, vec![partition]).unwrap().partitions, [partition]);
        assert_eq!(fetch(2, vec![]), Err(ErrorCode::InvalidShareSessionEpoch));
        assert_eq!(fetch(1, vec![]).unwrap().partitions, [partition]);
        assert!(!sessions.acknowledge((&group, &member), 2).unwrap().is_final);
        let other = StrBytes::from("other");
        let refused = sessions.fetch(2, (&group, &other), 0, vec![], &[]);
        assert_eq!(refused, Err(ErrorCode::ShareSessionLimitReached));
        assert!(fetch(-1, vec![]).unwrap().is_final);
        assert_eq!(fetch(3, vec![]), Err(ErrorCode::ShareSessionNotFound));
        fetch(0, vec![partition]).unwrap();
        assert_eq!(sessions.disconnect(2).len(), 0);
        assert_eq!(sessions.disconnect(1).len(), 1);
    }
}
