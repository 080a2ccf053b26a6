//! Replication through a bucket: the product's outboxes, inboxes and encryption, over a bucket that delays, reorders,
//! damages and loses objects.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_carrier::{
    Carrier, Inbox, Outbox, OutboxOptions, Outgoing, SectionPointer, StreamId, open, seal,
};
use strandline_protocol::Uuid;
use strandline_resources::{MemoryBudget, Pool, PoolName};

use crate::log::offset;
use crate::wire::Message;

/// The two ends of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ends {
    pub(crate) leader: i32,
    pub(crate) follower: i32,
}

#[derive(Debug)]
struct Stream {
    id: StreamId,
    inbox: Inbox,
    fetches: Vec<SectionPointer>,
    /// By session.
    is_carried: BTreeMap<i32, bool>,
    /// By session: the offset after the last record that has arrived.
    arrived: BTreeMap<i32, i64>,
}

#[derive(Debug)]
pub(crate) struct Bucket {
    random: SmallRng,
    now: Duration,
    /// The share of requests that go wrong.
    fault_rate: f64,
    /// The topic's `replication.path`.
    is_preferred: bool,
    /// A sabotage clears this.
    pub(crate) flushes: bool,
    memory: Arc<Pool>,
    outboxes: BTreeMap<i32, Outbox>,
    streams: BTreeMap<Ends, Stream>,
    uploads: Vec<(i32, Carrier)>,
    objects: HashMap<Uuid, Vec<u8>>,
    /// A frame is an index into these.
    pushes: Vec<Message>,
}

impl Bucket {
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let budget = MemoryBudget::new(if random.random_bool(0.2) { 20_000 } else { 1 << 30 });
        let memory = Arc::clone(budget.pool(PoolName::Replication));
        let options = OutboxOptions {
            linger: Duration::from_millis(200),
            carrier_bytes_min: random.random_range(0..20),
        };
        Self {
            fault_rate: [0.05, 0.2, 0.6][random.random_range(0..3)],
            random,
            now: Duration::ZERO,
            is_preferred: true,
            flushes: true,
            outboxes: (1..=3).map(|id| (id, Outbox::new(options, Arc::clone(&memory)))).collect(),
            memory,
            streams: BTreeMap::new(),
            uploads: Vec::new(),
            objects: HashMap::new(),
            pushes: Vec::new(),
        }
    }

    pub(crate) fn routed_bytes(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.outboxes.values().flat_map(Outbox::routed_bytes)
    }

    pub(crate) fn streams(&self) -> Vec<Ends> {
        self.streams.keys().copied().collect()
    }

    pub(crate) fn end_stream(&mut self, ends: Ends) {
        let (outbox, stream) = self.stream(ends);
        outbox.close(stream.id);
        self.streams.remove(&ends);
    }

    /// Takes a message of a leader, and returns what it sends now.
    pub(crate) fn route(
        &mut self,
        ends: Ends,
        mut message: Message,
        is_urgent: bool,
    ) -> Vec<Message> {
        let Self { now, is_preferred, flushes, .. } = *self;
        let frame = Bytes::copy_from_slice(&(self.pushes.len() as u64).to_be_bytes());
        self.pushes.push(message.clone());
        if let Message::Push { session, records, .. } = &mut message {
            let (outbox, stream) = self.stream(ends);
            let is_carried = is_preferred && !is_urgent;
            if stream.is_carried.insert(*session, is_carried) == Some(true)
                && !is_carried
                && flushes
            {
                outbox.flush(stream.id);
            }
            if is_carried && !records.is_empty() {
                outbox.push(stream.id, &frame.into(), now);
                // The high watermark overtakes them.
                records.clear();
            }
        }
        let mut messages = self.outgoing(ends);
        messages.push(message);
        messages
    }

    pub(crate) fn outgoing(&mut self, ends: Ends) -> Vec<Message> {
        let now = self.now;
        let (outbox, stream) = self.stream(ends);
        std::iter::from_fn(|| outbox.next_outgoing(stream.id, now)).map(Message::Section).collect()
    }

    pub(crate) fn receipts(&mut self, ends: Ends) -> Vec<Message> {
        self.stream(ends).1.inbox.take_receipts().into_iter().map(Message::Receipt).collect()
    }

    /// Takes a message from the network, and returns those for the receiver's replica.
    pub(crate) fn receive(&mut self, ends: Ends, message: Message) -> Result<Vec<Message>, String> {
        let now = self.now;
        let (outbox, stream) = self.stream(ends);
        match message {
            Message::Receipt(receipt) => outbox.receive(stream.id, &receipt, now),
            Message::Section(Outgoing::Pointer(pointer)) => stream.fetches.push(pointer),
            Message::Section(Outgoing::Inline(section)) => {
                stream.inbox.receive(&section).map_err(|error| error.to_string())?;
                return self.delivered(ends);
            }
            other => return Ok(vec![stream.check_order(other)?]),
        }
        Ok(Vec::new())
    }

    /// The pushes that the follower's inbox releases.
    pub(crate) fn delivered(&mut self, ends: Ends) -> Result<Vec<Message>, String> {
        let stream = self.streams.get_mut(&ends).ok_or("the stream has ended")?;
        let mut pushes = Vec::new();
        while let Some(mut frame) = stream.inbox.next_frame().map_err(|error| error.to_string())? {
            let push = self.pushes.get(frame.get_u64() as usize).ok_or("a frame was altered")?;
            pushes.push(stream.check_order(push.clone())?);
        }
        Ok(pushes)
    }

    /// Lets time pass, in which some requests end, in any order, and the path may be switched.
    pub(crate) fn step(&mut self, time: Duration) {
        self.now += time;
        self.is_preferred ^= self.random.random_bool(if self.is_preferred { 0.001 } else { 0.01 });
        for (leader, outbox) in &mut self.outboxes {
            self.uploads.extend(outbox.tick(self.now).into_iter().map(|it| (*leader, seal(it))));
        }
        if let Some((leader, carrier)) = take_any(&mut self.uploads, &mut self.random) {
            self.end_upload(leader, carrier);
        }
        self.streams().into_iter().for_each(|ends| self.end_fetch(ends));
    }

    fn end_upload(&mut self, leader: i32, carrier: Carrier) {
        let fault = self.fault();
        let mut object = carrier.parts.concat();
        if fault == Some(Fault::Damaged) {
            let at = self.random.random_range(0..object.len());
            object[at] ^= 1;
        }
        if fault != Some(Fault::Lost) {
            self.objects.insert(carrier.id, object);
        }
        let outbox = self.outboxes.get_mut(&leader).expect("every broker has one");
        for (stream, pointer) in carrier.pointers {
            match fault {
                Some(Fault::Silent) => {}
                Some(Fault::Refused) => outbox.failed(stream, pointer.number, "refused", self.now),
                _ => outbox.uploaded(stream, pointer),
            }
        }
    }

    fn end_fetch(&mut self, ends: Ends) {
        let fault = self.fault();
        let stream = self.streams.get_mut(&ends).expect("it was listed");
        let Some(pointer) = take_any(&mut stream.fetches, &mut self.random) else { return };
        let start = match fault {
            Some(Fault::Silent) => return,
            Some(Fault::Refused | Fault::Lost) => {
                return stream.inbox.failed(pointer.number, "refused");
            }
            // The range is ignored, so this may be the section of another follower.
            Some(Fault::Damaged) => 0,
            None => pointer.position as usize,
        };
        let Some(object) = self.objects.get(&pointer.carrier) else {
            return stream.inbox.failed(pointer.number, "not found");
        };
        match open(&pointer, Bytes::copy_from_slice(&object[start..][..pointer.length as usize])) {
            Ok(frames) => stream.inbox.fetched(pointer.number, frames, self.memory.reservation()),
            Err(error) => stream.inbox.failed(pointer.number, &error.to_string()),
        }
    }

    fn fault(&mut self) -> Option<Fault> {
        let all = [Fault::Refused, Fault::Silent, Fault::Damaged, Fault::Lost];
        let fault = all[self.random.random_range(0..all.len())];
        self.random.random_bool(self.fault_rate).then_some(fault)
    }

    fn stream(&mut self, ends: Ends) -> (&mut Outbox, &mut Stream) {
        let outbox = self.outboxes.get_mut(&ends.leader).expect("every broker has one");
        let stream = self.streams.entry(ends).or_insert_with(|| Stream {
            id: outbox.open(ends.follower),
            inbox: Inbox::default(),
            fetches: Vec::new(),
            is_carried: BTreeMap::new(),
            arrived: BTreeMap::new(),
        });
        (outbox, stream)
    }
}

impl Stream {
    fn check_order(&mut self, message: Message) -> Result<Message, String> {
        if let Message::Push { session, base, records, .. } = &message
            && !records.is_empty()
            && let Some(expected) = self.arrived.insert(*session, base + offset(records.len()))
            && expected != *base
        {
            return Err(format!("offset {base} arrives instead of {expected}"));
        }
        Ok(message)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Refused,
    Silent,
    Damaged,
    Lost,
}

/// Sometimes removes one of the requests in flight.
fn take_any<T>(requests: &mut Vec<T>, random: &mut SmallRng) -> Option<T> {
    let at = random.random_range(0..requests.len() + 30);
    (at < requests.len()).then(|| requests.swap_remove(at))
}
