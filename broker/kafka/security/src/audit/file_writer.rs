//! The thread that writes the audit log to its file.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use strandline_settings::Settings;
use strandline_settings::own_settings::{AUDIT_FILE, AUDIT_ROTATE_COUNT, AUDIT_ROTATE_SIZE};
use tokio::sync::oneshot;

use super::QUEUE;
use super::file::AuditFile;
use super::lines::Counts;

enum Entry {
    Line(String),
    /// A line whose sender is told when it is durable.
    Confirmed(String, oneshot::Sender<()>),
    Stop,
}

/// Writes lines on a thread of its own.
#[derive(Debug)]
pub(super) struct FileWriter {
    queue: SyncSender<Entry>,
    thread: Mutex<Option<JoinHandle<()>>>,
    counts: Arc<Counts>,
}

impl FileWriter {
    /// Opens the file; `None` if `audit.file` is not set.
    #[expect(clippy::disallowed_methods, reason = "a simulation writes no audit file")]
    pub(super) fn open(settings: &Settings) -> std::io::Result<Option<Self>> {
        let Some(path) = settings.get(&AUDIT_FILE) else {
            return Ok(None);
        };
        let size = u64::try_from(settings.get(&AUDIT_ROTATE_SIZE)).unwrap_or(0);
        let count = u32::try_from(settings.get(&AUDIT_ROTATE_COUNT)).unwrap_or(0);
        let file = AuditFile::open(path.into(), size, count)?;
        let (queue, entries) = sync_channel(QUEUE);
        let counts = Counts::new("file");
        let counting = Arc::clone(&counts);
        let thread = std::thread::Builder::new().name("audit".to_owned());
        let thread = thread.spawn(move || write(file, &entries, &counting))?;
        Ok(Some(Self { queue, thread: Mutex::new(Some(thread)), counts }))
    }

    pub(super) fn send(&self, line: String) {
        self.counts.sent(self.queue.try_send(Entry::Line(line)).is_ok());
    }

    /// Writes a line durably; false if it could not be written.
    pub(super) async fn send_confirmed(&self, line: String) -> bool {
        let (confirm, confirmed) = oneshot::channel();
        self.counts.sent(self.queue.try_send(Entry::Confirmed(line, confirm)).is_ok());
        confirmed.await.is_ok()
    }

    /// Writes what waits, and ends the thread.
    pub(super) fn close(&self) {
        if let Some(thread) = self.thread.lock().take() {
            let _ = self.queue.send(Entry::Stop);
            let _ = thread.join();
        }
    }

    pub(super) fn counts(&self) -> Arc<Counts> {
        Arc::clone(&self.counts)
    }
}

/// Writes until the end of the log. Lines reach the file when no others wait.
fn write(mut file: AuditFile, entries: &Receiver<Entry>, counts: &Counts) {
    let mut is_failing = false;
    while let Ok(first) = entries.recv() {
        let (mut lines, mut stops, mut written) = (0, false, file.follow());
        for entry in std::iter::once(first).chain(entries.try_iter().take(QUEUE)) {
            match entry {
                Entry::Line(line) => {
                    lines += 1;
                    written = written.and_then(|()| file.write(&line));
                }
                Entry::Confirmed(line, confirm) => {
                    lines += 1;
                    written = written.and_then(|()| file.write(&line)).and_then(|()| file.sync());
                    if written.is_ok() {
                        let _ = confirm.send(());
                    }
                }
                Entry::Stop => stops = true,
            }
        }
        match written.and_then(|()| file.flush()) {
            Ok(()) => {
                counts.taken(lines, true);
                is_failing = false;
            }
            Err(error) => {
                counts.taken(lines, false);
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::error!(%error, "cannot write the audit log");
                }
            }
        }
        if stops {
            return;
        }
    }
}
