//! An input that can pause, such as a pipe or a terminal. The records so far are then sent.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use super::batcher::Batcher;

/// The most that is read at once, and the reads that may wait for the batcher.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 16;

/// How long, in total, records wait for the rest of a sample.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(1);

type Chunk = io::Result<VecDeque<u8>>;

pub(super) struct Pipe<'a> {
    chunks: Receiver<Chunk>,
    /// What has arrived and was not read yet. An empty chunk is the end of the input.
    arrived: RefCell<Option<Chunk>>,
    sample_timeout: Cell<Duration>,
    batcher: &'a RefCell<Batcher>,
}

impl<'a> Pipe<'a> {
    pub(super) fn new(mut file: File, batcher: &'a RefCell<Batcher>) -> Self {
        let (sender, chunks) = sync_channel(CHUNKS_MAX);
        std::thread::spawn(move || {
            let mut buffer = vec![0; CHUNK_BYTES];
            loop {
                let read = match file.read(&mut buffer) {
                    Ok(0) => return,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    read => read.map(|len| buffer[..len].to_vec().into()),
                };
                if sender.send(read).is_err() {
                    return;
                }
            }
        });
        Self { chunks, arrived: RefCell::default(), sample_timeout: SAMPLE_TIMEOUT.into(), batcher }
    }

    /// Whether nothing arrives in the time that a sample has left.
    pub(super) fn is_slow(&self) -> bool {
        let began = Instant::now();
        let has_arrived = self.wait(self.sample_timeout.get());
        self.sample_timeout.set(self.sample_timeout.get().saturating_sub(began.elapsed()));
        !has_arrived
    }

    /// Returns whether a read would return at once.
    fn wait(&self, timeout: Duration) -> bool {
        let mut arrived = self.arrived.borrow_mut();
        if arrived.is_none() {
            *arrived = match self.chunks.recv_timeout(timeout) {
                Ok(chunk) => Some(chunk),
                Err(RecvTimeoutError::Disconnected) => Some(Ok(VecDeque::new())),
                Err(RecvTimeoutError::Timeout) => None,
            };
        }
        arrived.is_some()
    }
}

impl Read for &Pipe<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let linger = self.batcher.borrow().linger();
        if !self.wait(linger) {
            self.batcher.borrow_mut().flush().map_err(io::Error::other)?;
        }
        let next = self.arrived.take().or_else(|| self.chunks.recv().ok());
        let mut chunk = next.transpose()?.unwrap_or_default();
        let read = chunk.read(out);
        self.arrived.replace((!chunk.is_empty()).then_some(Ok(chunk)));
        read
    }
}
