//! The threads of a journal. In a journal without threads, the callers do this work.

use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::Mutex;

use super::housekeeping::Housekeeper;
use super::logs::Logs;
use super::tail_growth;
use super::writer::{Progress, Writer};
use crate::error::{LogError, io};
use crate::partition::journal_core::{JournalCore, Worker};

/// The writer and the housekeeping of a journal.
#[derive(Debug)]
pub(crate) enum Workers {
    /// Each has its thread.
    Threads(Mutex<Option<Threads>>),
    /// Callers step them: one seed then gives one history.
    Manual(Arc<ManualWorkers>),
}

/// All threads. That of the writer gives it back, with its last file open.
#[derive(Debug)]
pub(crate) struct Threads {
    writer: JoinHandle<Writer>,
    housekeeper: JoinHandle<()>,
    tail_growth: JoinHandle<()>,
}

/// The writer and the housekeeping without threads.
#[derive(Debug)]
pub(crate) struct ManualWorkers {
    core: Arc<JournalCore>,
    pub(super) writer: Mutex<Writer>,
    pub(super) housekeeper: Mutex<Housekeeper>,
}

impl Workers {
    /// Takes the first file into use and starts both.
    #[expect(clippy::disallowed_methods, reason = "a simulation turns the threads off")]
    pub(super) fn start(core: &Arc<JournalCore>, logs: &Arc<Logs>) -> Result<Self, LogError> {
        let mut writer = Writer::new(core)?;
        let mut ready = writer.roll(core)?;
        if !ready && core.store.shorten_files()? {
            ready = writer.roll(core)?;
        }
        if !ready {
            tracing::warn!("no space for a journal file: nothing can be written");
        }
        let housekeeper = Housekeeper::new(Arc::clone(core), Arc::clone(logs));
        if !core.store.options.threads {
            let manual = Arc::new(ManualWorkers {
                core: Arc::clone(core),
                writer: Mutex::new(writer),
                housekeeper: Mutex::new(housekeeper),
            });
            let worker: Arc<dyn Worker> = Arc::clone(&manual) as _;
            let _ = core.worker.set(Arc::downgrade(&worker));
            return Ok(Self::Manual(manual));
        }
        let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
        let failed = || io("start a thread for", &core.store.options.dir);
        let shared = Arc::clone(core);
        let writer =
            thread("journal-writer").spawn(move || writer.run(&shared)).map_err(failed())?;
        let housekeeper =
            thread("journal-keeper").spawn(move || housekeeper.run()).map_err(failed())?;
        let shared = Arc::clone(core);
        let tail_growth =
            thread("journal-tail").spawn(move || tail_growth::run(&shared)).map_err(failed())?;
        Ok(Self::Threads(Mutex::new(Some(Threads { writer, housekeeper, tail_growth }))))
    }

    /// Writes one group; false with threads.
    pub(super) fn step(&self) -> bool {
        match self {
            Self::Manual(manual) => manual.step(),
            Self::Threads(_) => false,
        }
    }

    /// Encodes one group; false with threads.
    pub(super) fn begin_step(&self) -> bool {
        match self {
            Self::Manual(manual) => manual.writer.lock().begin_step(&manual.core) == Progress::Made,
            Self::Threads(_) => false,
        }
    }

    /// Does one piece of housekeeping; false with threads.
    pub(super) fn maintain(&self) -> bool {
        match self {
            Self::Manual(manual) => manual.maintain(),
            Self::Threads(_) => false,
        }
    }

    /// Ends both, writes what is queued and seals the last file.
    pub(super) fn end(&self, core: &JournalCore) -> Result<(), LogError> {
        core.store.close();
        core.durable.notify();
        match self {
            Self::Manual(manual) => manual.writer.lock().finish(core),
            Self::Threads(threads) => {
                let Some(Threads { writer, housekeeper, tail_growth }) = threads.lock().take()
                else {
                    return Ok(());
                };
                // The housekeeper first: what it has begun may wait for the writer.
                let _ = housekeeper.join();
                let _ = tail_growth.join();
                core.queue.close();
                let writer = writer.join();
                writer.map_err(|_| LogError::Stopped)?.finish(core)
            }
        }
    }
}

impl ManualWorkers {
    fn step(&self) -> bool {
        self.writer.lock().step(&self.core) == Progress::Made
    }

    /// False also for a call out of the housekeeping itself.
    fn maintain(&self) -> bool {
        let housekeeper = self.housekeeper.try_lock();
        housekeeper.is_some_and(|mut housekeeper| housekeeper.maintain())
    }
}

impl Worker for ManualWorkers {
    fn work(&self) -> bool {
        self.step() || self.maintain()
    }
}
