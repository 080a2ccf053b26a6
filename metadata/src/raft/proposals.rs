//! Batches proposals into entries: while one entry is in flight, the next one accumulates.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{ClientWriteError, Fatal, RaftError};
use parking_lot::Mutex;
use strandline_supervisor::Backoff;
use strandline_transport::Link;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::entry_timestamps::EntryTimestamps;
use super::leadership::Leadership;
use super::messages::Request;
use super::network;
use super::pending_proposals::{AnswerSender, PendingProposal, PendingProposals};
use super::types::{EntryBytes, Raft};
use crate::command::batch::{self, COMMANDS_MAX, GATHER_BYTES, NumberedCommand};
use crate::command::{ProposerId, grows};
use crate::error::ProposeError;
use crate::fatal::fatal;
use crate::quorum::Leader;
use crate::records::{ProposeAnswer, ProposeRequest};

/// Proposals that wait for an entry.
pub(crate) const QUEUE_LEN: usize = 4096;

/// Pauses before a batch is sent again: it may be on its way still.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// How long the image may take to show an entry that the leader has committed.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// A command to be proposed, and where its answer goes.
#[derive(Debug)]
pub(crate) struct Proposal {
    pub(crate) proposer: ProposerId,
    pub(crate) kind: u16,
    pub(crate) body: Bytes,
    pub(crate) answer: AnswerSender,
    /// Bytes that the queue may hold; given back with the answer.
    pub(crate) _memory: OwnedSemaphorePermit,
}

/// Writes entries while this node leads.
#[derive(Clone)]
pub(crate) struct EntryWriter {
    pub(crate) raft: Raft,
    timestamps: Arc<Mutex<EntryTimestamps>>,
}

impl std::fmt::Debug for EntryWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EntryWriter")
    }
}

impl EntryWriter {
    pub(crate) fn new(raft: Raft, timestamps: EntryTimestamps) -> Self {
        Self { raft, timestamps: Arc::new(Mutex::new(timestamps)) }
    }

    /// Writes a batch as one entry and returns when it is applied here; false if another node leads.
    pub(crate) async fn write(&self, batch: &[u8]) -> bool {
        let stamp = self.timestamps.lock().next();
        let entry = EntryBytes(batch::with_timestamp(stamp, batch));
        match self.raft.client_write(entry).await {
            Ok(_) => {
                self.timestamps.lock().written(stamp);
                true
            }
            Err(
                RaftError::APIError(ClientWriteError::ForwardToLeader(_))
                | RaftError::Fatal(Fatal::Stopped),
            ) => false,
            // It ends by an error of the log or a broken invariant only: nothing can continue
            // without it, and a start recovers everything.
            Err(error) => fatal("the metadata group stopped", &error),
        }
    }
}

/// The loop that turns proposals into entries.
pub(crate) struct Batcher {
    writer: EntryWriter,
    leadership: Leadership,
    link: Option<Arc<dyn Link>>,
    pending: Arc<PendingProposals>,
    queue: mpsc::Receiver<Proposal>,
    /// A proposal that did not fit the last entry.
    left_over: Option<Proposal>,
    /// Last number given to each proposer of this process.
    numbers: BTreeMap<ProposerId, i64>,
}

impl Batcher {
    pub(crate) fn new(
        writer: EntryWriter,
        leadership: Leadership,
        link: Option<Arc<dyn Link>>,
        pending: Arc<PendingProposals>,
        queue: mpsc::Receiver<Proposal>,
    ) -> Self {
        let numbers = BTreeMap::new();
        Self { writer, leadership, link, pending, queue, left_over: None, numbers }
    }

    /// The next batch, `None` when nobody can propose any more. Proposals whose callers are no
    /// longer waiting are dropped.
    ///
    /// Cancel-safe: a proposal leaves the queue only together with the return.
    pub(crate) async fn gather(&mut self) -> Option<Vec<Proposal>> {
        let first = loop {
            let next = match self.left_over.take() {
                Some(left_over) => left_over,
                None => self.queue.recv().await?,
            };
            if !next.answer.is_closed() {
                break next;
            }
        };
        let mut bytes = first.body.len();
        let mut batch = vec![first];
        while batch.len() < COMMANDS_MAX {
            let Ok(next) = self.queue.try_recv() else {
                break;
            };
            if next.answer.is_closed() {
                continue;
            }
            if bytes + next.body.len() > GATHER_BYTES {
                self.left_over = Some(next);
                break;
            }
            bytes += next.body.len();
            batch.push(next);
        }
        Some(batch)
    }

    /// Proposes one batch and returns when all of it is answered. Without `room`, commands that make the metadata larger
    /// are refused.
    pub(crate) async fn write(&mut self, mut batch: Vec<Proposal>, room: bool) {
        if !room {
            let refused = batch.extract_if(.., |proposal| grows(proposal.kind));
            for proposal in refused {
                drop(proposal.answer.send(Err(ProposeError::NoSpace)));
            }
            if batch.is_empty() {
                return;
            }
        }
        // Commands of one proposer stay in order; together they need their proposer only once.
        batch.sort_by_key(|proposal| proposal.proposer);
        let mut numbers = self.numbers.clone();
        let mut commands = Vec::with_capacity(batch.len());
        for Proposal { proposer, kind, body, .. } in &batch {
            let number = next_number(&mut numbers, *proposer);
            commands.push(NumberedCommand {
                proposer: *proposer,
                number,
                kind: *kind,
                body: body.clone(),
            });
        }
        let given: Vec<i64> = commands.iter().map(|command| command.number).collect();
        let encoded = match batch::encode(commands) {
            Ok(encoded) => encoded,
            Err(bytes) => {
                for proposal in batch {
                    drop(proposal.answer.send(Err(ProposeError::TooLarge { bytes })));
                }
                return;
            }
        };
        self.numbers = numbers;
        let (alive, mut answered) = mpsc::channel(1);
        for (proposal, number) in batch.into_iter().zip(given) {
            let Proposal { proposer, answer, _memory, .. } = proposal;
            let waiting = PendingProposal { answer, _memory, _batch: alive.clone() };
            self.pending.insert(proposer, number, waiting);
        }
        drop(alive);
        self.submit(&encoded, &mut answered).await;
    }

    /// Sends a batch to the leader, and again to the next one, until this node's image has answered it. Its numbers make
    /// repeats harmless.
    async fn submit(&mut self, batch: &Bytes, answered: &mut mpsc::Receiver<()>) {
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        loop {
            let pause = backoff.next_pause();
            let leader = self.leadership.leader();
            let mut leadership = self.leadership.clone();
            let attempt = async {
                let Some(leader) = leader else {
                    // Nothing to do until there is one.
                    return std::future::pending().await;
                };
                let wait = if self.send(leader, batch).await { APPLY_TIMEOUT } else { pause };
                tokio::time::sleep(wait).await;
            };
            tokio::select! {
                biased;
                _ = answered.recv() => return,
                () = leadership.changed(leader) => backoff.reset(),
                () = attempt => {}
            }
        }
    }

    /// True if the leader has committed the batch.
    async fn send(&self, leader: Leader, batch: &Bytes) -> bool {
        if self.leadership.is_own() {
            return self.writer.write(batch).await;
        }
        let Some(link) = &self.link else {
            return false;
        };
        let request = Request::ProposeRequest(ProposeRequest { batch: batch.clone() });
        let answer = network::ask::<ProposeAnswer>(link, leader.node_id, &request).await;
        answer.is_ok_and(|answer| answer.accepted)
    }
}

fn next_number(numbers: &mut BTreeMap<ProposerId, i64>, proposer: ProposerId) -> i64 {
    if !numbers.contains_key(&proposer) {
        // Former epochs and incarnations never propose again.
        numbers.retain(|id, _| !id.is_same_seat(proposer));
    }
    let number = numbers.entry(proposer).or_default();
    *number += 1;
    *number
}
