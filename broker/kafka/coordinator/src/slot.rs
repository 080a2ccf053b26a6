//! One group in memory: the state machine, waiting requests, and its record in flight.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use strandline_protocol::ErrorCode;
use tokio::sync::oneshot;

use super::any_group::{AnyGroup, Change, GroupContext, Input};
use super::group::{Answer, Effect, Event, Token};
use super::group_memory::GroupReservation;
use super::history::Ongoing;

/// The receiver of an answer.
pub(super) type AnswerSender = oneshot::Sender<Answer>;

/// A group with its state in the driver. Protected by the shard's lock.
#[derive(Debug)]
pub(super) struct Slot {
    /// Distinguishes it from a former group of the same name.
    pub(super) id: u64,
    pub(super) group: AnyGroup,
    /// Requests that the group has not answered.
    parked: HashMap<Token, AnswerSender>,
    /// Answers that wait for a durable record, oldest first.
    held: VecDeque<HeldResponse>,
    /// The newest change that is not proposed yet.
    change: Option<Unproposed>,
    /// Number of requested records.
    wanted: u64,
    /// Number of the last durable record.
    durable: u64,
    /// Whether a task proposes this group's records.
    pub(super) persisting: bool,
    /// The armed deadline.
    pub(super) armed: Option<Duration>,
    pub(super) memory: GroupReservation,
    pub(super) ongoing: Option<Box<Ongoing>>,
}

/// A change that is not proposed yet.
#[derive(Debug)]
enum Unproposed {
    Made(Box<Change>),
    /// The group collects what changes until the proposal.
    Gathering,
}

#[derive(Debug)]
struct HeldResponse {
    until: u64,
    waiter: Waiter,
}

#[derive(Debug)]
enum Waiter {
    Answer(AnswerSender, Answer),
    /// A caller that waits for a durable record.
    Caller(oneshot::Sender<()>),
}

impl HeldResponse {
    fn release(self) {
        // A closed connection may have dropped the receiver.
        match self.waiter {
            Waiter::Answer(sender, answer) => drop(sender.send(answer)),
            Waiter::Caller(sender) => drop(sender.send(())),
        }
    }
}

impl Slot {
    pub(super) fn new(id: u64, group: AnyGroup, memory: GroupReservation) -> Self {
        Self {
            id,
            group,
            parked: HashMap::new(),
            held: VecDeque::new(),
            change: None,
            wanted: 0,
            durable: 0,
            persisting: false,
            armed: None,
            memory,
            ongoing: None,
        }
    }

    /// Stores the receiver of the answer to `token`.
    pub(super) fn park(&mut self, token: Token, sender: AnswerSender) {
        self.parked.insert(token, sender);
    }

    /// Passes an event to the group and executes the effects. `timestamp` is the wall-clock time in
    /// milliseconds.
    pub(super) fn handle(&mut self, context: GroupContext<'_>, timestamp: i64, input: Input) {
        let mut effects = Vec::new();
        self.group.handle(context, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Persist => {
                    self.wanted += 1;
                    self.change = Some(match &mut self.group {
                        // The state of now: the group does not persist later ones.
                        group @ AnyGroup::Classic(_) => {
                            Unproposed::Made(Box::new(group.take_change(timestamp)))
                        }
                        AnyGroup::Modern(_) | AnyGroup::Streams(_) => Unproposed::Gathering,
                    });
                }
                Effect::Reply(token, answer) => {
                    if let Some(sender) = self.parked.remove(&token) {
                        self.hold(Waiter::Answer(sender, answer));
                    }
                }
            }
        }
    }

    /// Sends an answer when all earlier records are durable.
    fn hold(&mut self, waiter: Waiter) {
        let held = HeldResponse { until: self.wanted, waiter };
        if self.durable >= held.until {
            held.release();
        } else {
            self.held.push_back(held);
        }
    }

    /// Resolves when the current record is durable; `None` if it is already.
    pub(super) fn when_durable(&mut self) -> Option<oneshot::Receiver<()>> {
        if self.durable >= self.wanted {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        self.hold(Waiter::Caller(sender));
        Some(receiver)
    }

    /// Takes the change to propose, with its number. `timestamp` is the wall-clock time in milliseconds.
    pub(super) fn take_change(&mut self, timestamp: i64) -> Option<(Change, u64)> {
        let change = match self.change.take()? {
            Unproposed::Made(change) => *change,
            Unproposed::Gathering => self.group.take_change(timestamp),
        };
        Some((change, self.wanted))
    }

    /// Whether a change has to be proposed.
    pub(super) fn has_change(&self) -> bool {
        self.change.is_some()
    }

    /// Marks record `wish` as durable.
    pub(super) fn persisted(&mut self, wish: u64) {
        self.durable = wish;
        while self.held.front().is_some_and(|held| held.until <= wish) {
            if let Some(held) = self.held.pop_front() {
                held.release();
            }
        }
    }

    /// Whether the metadata holds everything, so that the group can be dropped.
    pub(super) fn is_idle(&self) -> bool {
        self.group.is_idle() && !self.persisting && self.durable >= self.wanted
    }

    /// Closes the group. All waiting requests get `error`, also those whose answer waits for a record.
    pub(super) fn close(mut self, now: Duration, error: ErrorCode) {
        for held in std::mem::take(&mut self.held) {
            match held.waiter {
                Waiter::Answer(sender, answer) => drop(sender.send(with_error(answer, error))),
                Waiter::Caller(sender) => drop(sender.send(())),
            }
        }
        let mut effects = Vec::new();
        if let AnyGroup::Classic(group) = &mut self.group {
            group.handle(now, Event::Close(error), &mut effects);
        }
        for effect in effects {
            if let Effect::Reply(token, answer) = effect
                && let Some(sender) = self.parked.remove(&token)
            {
                drop(sender.send(answer));
            }
        }
    }
}

/// An answer of the same kind with an error.
fn with_error(answer: Answer, error: ErrorCode) -> Answer {
    use super::group::{JoinAnswer, SyncAnswer};
    use super::modern::HeartbeatError;
    match answer {
        Answer::Join(join) if join.error.is_none() => {
            Answer::Join(JoinAnswer::refused(error, join.member_id))
        }
        Answer::Sync(sync) if sync.error.is_none() => Answer::Sync(SyncAnswer::refused(error)),
        Answer::Leave(Ok(_)) => Answer::Leave(Err(error)),
        Answer::Heartbeat(answer) if answer.refused.is_none() => {
            Answer::Heartbeat(HeartbeatError::from(error).into())
        }
        Answer::Streams(answer) if answer.response.error_code == 0 => {
            Answer::Streams(Box::new(HeartbeatError::from(error).into()))
        }
        refused => refused,
    }
}
