//! The counters of this broker, in a file that outlives the process.
//!
//! 1. A bank starts from the figures that the metadata has for its hour, so a file that is lost or
//!    outdated loses only what was not reported.
//! 2. A bank is cleared only after it was reported, and used again only after that is durable.
//!    Until then the current hour continues.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_metadata::records::UsageRow;
use strandline_metadata::{Metadata, MeteredUsage, TenantState, UsageFigures, UsageKey};
use strandline_metrics::{Measure, Meter, Meters};

use crate::chunk::{CHUNK_BYTES, Chunk};
use crate::current_hour;
use crate::slot::{Header, Name, SLOTS_PER_CHUNK, Slot, TOTALS};

/// Maximum number of tenants and topics that a broker meters separately.
const SLOTS_MAX: usize = 65_536;

/// Slots that are left for tenants. Further topics count as their tenant.
const TENANT_SLOTS: usize = 10_000;

/// The figures below this one count events. The others grow with time alone.
const EVENTS: usize = Measure::LocalByteSeconds as usize;

#[derive(Debug)]
pub struct Counters {
    path: PathBuf,
    metadata: Metadata,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// `None` before the first tenant, and after an error.
    file: Option<Arc<File>>,
    chunks: Vec<Arc<Chunk>>,
    slots: BTreeMap<Name, Arc<Slot>>,
    free: Vec<usize>,
    has_warned: bool,
}

impl State {
    fn header(&self) -> Option<Header> {
        self.chunks.first().cloned().map(Header)
    }

    fn slot(&self, number: usize, tenant: Option<Arc<Slot>>) -> Slot {
        let chunk = Arc::clone(&self.chunks[number / SLOTS_PER_CHUNK]);
        Slot { header: Header(Arc::clone(&self.chunks[0])), chunk, number, tenant }
    }
}

impl Counters {
    /// Continues with the file at `path`, if there is one. The broker must be registered, so that
    /// the metadata has every report of its former incarnations.
    pub fn open(path: PathBuf, metadata: Metadata) -> Arc<Self> {
        let counters = Self { path, metadata, state: Mutex::default() };
        match counters.load() {
            Ok(state) => *counters.state.lock() = state,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(
                path = %counters.path.display(),
                %error,
                "cannot read the usage file: usage that was not reported before the last stop is lost"
            ),
        }
        counters.advance();
        Arc::new(counters)
    }

    fn load(&self) -> io::Result<State> {
        let file = File::options().read(true).write(true).open(&self.path)?;
        let count = usize::try_from(file.metadata()?.len()).unwrap_or(0) / CHUNK_BYTES;
        let chunks = (0..count.min(SLOTS_MAX / SLOTS_PER_CHUNK)).map(|at| Chunk::map(&file, at));
        let chunks = chunks.map(|chunk| chunk.map(Arc::new)).collect::<io::Result<Vec<_>>>()?;
        let numbers = 1..chunks.len() * SLOTS_PER_CHUNK;
        let mut state = State { file: Some(Arc::new(file)), chunks, ..State::default() };
        let (cluster_id, broker_id) =
            (self.metadata.topology().cluster_id, self.metadata.broker_id());
        if !state.header().is_some_and(|header| header.belongs_to(cluster_id, broker_id)) {
            return Err(io::Error::other("it is damaged, or belongs to another broker"));
        }
        let mut named: Vec<_> = numbers.map(|at| (state.slot(at, None).name(), at)).collect();
        // A tenant comes before its topics.
        named.sort_unstable();
        let usage = self.metadata.tables().metered();
        for (name, number) in named {
            let Some(name) = name.filter(|name| !state.slots.contains_key(name)) else {
                state.free.push(number);
                continue;
            };
            let tenant = state.slots.get(&(name.0.clone(), "".into())).cloned();
            let slot = state.slot(number, tenant);
            self.catch_up(&usage, &name, &slot);
            state.slots.insert(name, Arc::new(slot));
        }
        Ok(state)
    }

    fn key(&self, (tenant, topic): &Name) -> UsageKey {
        (tenant.clone(), topic.clone(), self.metadata.broker_id())
    }

    /// Raises a slot to what the metadata has.
    fn catch_up(&self, usage: &MeteredUsage, name: &Name, slot: &Slot) {
        let (key, bank) = (self.key(name), slot.header.current_bank());
        if let Some(hour) = slot.header.hour(bank) {
            slot.raise(bank, usage.figures(hour, &key));
        }
        slot.raise(TOTALS, usage.figures(MeteredUsage::TOTALS, &key));
    }

    fn slot(&self, state: &mut State, name: Name) -> Option<Arc<Slot>> {
        if let Some(slot) = state.slots.get(&name) {
            return Some(Arc::clone(slot));
        }
        let (tenant, slots_max) = match name.1.is_empty() {
            true => (None, SLOTS_MAX - 1),
            false => {
                (Some(self.slot(state, (name.0.clone(), "".into()))?), SLOTS_MAX - TENANT_SLOTS)
            }
        };
        if state.slots.len() >= slots_max {
            if !std::mem::replace(&mut state.has_warned, true) {
                tracing::warn!(
                    "this broker meters {slots_max} tenants and topics, which is the limit: further \
                     topics are metered without their names, and tenants beyond {SLOTS_MAX} not at \
                     all. Add brokers"
                );
            }
            return tenant;
        }
        if state.free.is_empty() {
            self.grow(state);
        }
        let number = state.free.pop()?;
        let slot = Arc::new(state.slot(number, tenant));
        slot.take(&name);
        self.catch_up(&self.metadata.tables().metered(), &name, &slot);
        state.slots.insert(name, Arc::clone(&slot));
        Some(slot)
    }

    fn grow(&self, state: &mut State) {
        let number = state.chunks.len();
        let chunk = self.extend_file(state).unwrap_or_else(|error| {
            tracing::warn!(
                path = %self.path.display(),
                %error,
                "cannot extend the usage file: a crash would lose usage that is not reported yet"
            );
            Chunk::in_memory()
        });
        let chunk = Arc::new(chunk);
        if number == 0 {
            let (metadata, header) = (&self.metadata, Header(Arc::clone(&chunk)));
            let cluster_id = metadata.topology().cluster_id;
            header.initialize(cluster_id, metadata.broker_id(), current_hour(metadata));
        }
        state.chunks.push(chunk);
        let numbers = (number * SLOTS_PER_CHUNK).max(1)..(number + 1) * SLOTS_PER_CHUNK;
        state.free.extend(numbers.rev());
    }

    fn extend_file(&self, state: &mut State) -> io::Result<Chunk> {
        let number = state.chunks.len();
        if number == 0 {
            let mut options = File::options();
            options.read(true).write(true).create(true).truncate(true);
            state.file = Some(Arc::new(options.open(&self.path)?));
        }
        let file = state.file.as_ref().ok_or_else(|| io::Error::other("it is not open"))?;
        // Zeros and not a hole, so that a full disk is noticed here and not by a page fault.
        file.write_all_at(&vec![0; CHUNK_BYTES], (number * CHUNK_BYTES) as u64)?;
        Chunk::map(file, number)
    }

    /// Whether this broker has never had a tenant.
    pub(crate) fn is_unused(&self) -> bool {
        self.state.lock().chunks.is_empty()
    }

    /// Whether the previous hour waits to be reported.
    pub(crate) fn has_closed_hour(&self) -> bool {
        let header = self.state.lock().header();
        header.is_some_and(|header| header.hour(1 - header.current_bank()).is_some())
    }

    /// Begins the next hour if it has come and a bank is free.
    pub(crate) fn advance(&self) {
        let state = self.state.lock();
        let Some(header) = state.header() else { return };
        let (next, now) = (1 - header.current_bank(), current_hour(&self.metadata));
        // The cluster's clock may step back a little, but further only if it is reset.
        let is_current = |hour: i64| (hour - 1..=hour).contains(&now);
        if header.hour(next).is_some() || header.hour(1 - next).is_some_and(is_current) {
            return;
        }
        let usage = self.metadata.tables().metered();
        for (name, slot) in &state.slots {
            slot.clear(next);
            slot.raise(next, usage.figures(now, &self.key(name)));
        }
        header.set_hour(next, Some(now));
        header.set_current_bank(next);
    }

    /// The rows that are ahead of the metadata. Unless `is_last`, what grows with time alone waits
    /// for the end of the hour or of the topic, so that idle tenants cause no proposals.
    pub(crate) fn unreported(&self, is_last: bool) -> Vec<UsageRow> {
        let (usage, topology) = (self.metadata.tables().metered(), self.metadata.topology());
        let state = self.state.lock();
        let Some(header) = state.header() else { return Vec::new() };
        let current = header.current_bank();
        let banks =
            [(0, header.hour(0)), (1, header.hour(1)), (TOTALS, Some(MeteredUsage::TOTALS))];
        let mut rows = Vec::new();
        for (name, slot) in &state.slots {
            if name.1.is_empty() && topology.tenant_state(&name.0) == TenantState::Deleted {
                slot.clear(TOTALS);
            }
            let (key, has_ended) = (self.key(name), is_last || Arc::strong_count(slot) == 1);
            for (bank, hour) in banks {
                let Some(hour) = hour else { continue };
                let (figures, known) = (slot.figures(bank), usage.figures(hour, &key));
                let due = if has_ended || bank != current { figures.len() } else { EVENTS };
                if figures.iter().zip(known).take(due).any(|(figure, known)| *figure > known) {
                    rows.push(UsageRow::of(hour, key.clone(), &figures));
                }
            }
        }
        rows
    }

    /// Frees the bank of the previous hour, and the slots that nothing uses any more. Blocks.
    pub(crate) fn retire_closed_hour(&self) {
        let file = {
            let mut state = self.state.lock();
            let Some(header) = state.header() else { return };
            let current = header.current_bank();
            let State { slots, free, file, .. } = &mut *state;
            slots.retain(|_, slot| {
                slot.clear(1 - current);
                let is_empty = |bank| slot.figures(bank) == UsageFigures::default();
                let is_free = Arc::strong_count(slot) == 1 && is_empty(current) && is_empty(TOTALS);
                if is_free {
                    slot.free();
                    free.push(slot.number);
                }
                !is_free
            });
            header.set_hour(1 - current, None);
            file.clone()
        };
        // After a power failure, old figures must not appear under a later hour.
        if let Some(Err(error)) = file.map(|file| file.sync_data()) {
            tracing::warn!(path = %self.path.display(), %error, "cannot flush the usage file");
        }
    }

    /// The bytes in, bytes out and requests of each tenant on this broker, since the tenant exists.
    pub fn totals(&self) -> BTreeMap<String, [u64; 3]> {
        let (usage, topology) = (self.metadata.tables().metered(), self.metadata.topology());
        let reported =
            usage.hour(MeteredUsage::TOTALS).into_iter().flat_map(|totals| totals.rows());
        let reported = reported.filter(|(key, _)| key.2 == self.metadata.broker_id());
        let reported = reported.map(|(key, figures)| (&key.0, *figures));
        let state = self.state.lock();
        let tenants = state.slots.iter().filter(|(name, _)| name.1.is_empty());
        let counted = tenants.map(|(name, slot)| (&name.0, slot.figures(TOTALS)));
        // A slot is never behind the metadata, and so replaces its row.
        reported
            .chain(counted)
            .filter(|(tenant, _)| topology.tenant_state(tenant) != TenantState::Deleted)
            .map(|(tenant, [bytes_in, bytes_out, requests, ..])| {
                (tenant.to_string(), [bytes_in, bytes_out, requests])
            })
            .collect()
    }
}

impl Meters for Counters {
    fn meter(&self, tenant: &str, topic: &str) -> Option<Arc<dyn Meter>> {
        Some(self.slot(&mut self.state.lock(), (tenant.into(), topic.into()))?)
    }
}
