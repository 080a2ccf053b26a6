//! How long work reports its progress.

use tokio::sync::watch;

use crate::types::{Operation, Progress};

/// The number of notes that an operation keeps.
const NOTES_MAX: usize = 1_000;

/// The state of one [`Operation`]. Clones share it.
#[derive(Debug, Clone)]
pub struct Reporter(watch::Sender<Operation>);

impl Reporter {
    pub fn new(operation: Operation) -> Self {
        Self(watch::Sender::new(operation))
    }

    pub fn update(&self, change: impl FnOnce(&mut Operation)) {
        self.0.send_modify(change);
    }

    pub fn progress(&self, progress: Progress) {
        self.update(|operation| operation.progress = Some(progress));
    }

    /// Adds a line for people.
    pub fn note(&self, text: impl Into<String>) {
        self.update(|operation| {
            if operation.notes.len() == NOTES_MAX {
                operation.notes.remove(0);
                operation.notes_dropped += 1;
            }
            operation.notes.push(text.into());
        });
    }

    pub fn read(&self) -> Operation {
        self.0.borrow().clone()
    }

    pub fn is_running(&self) -> bool {
        self.0.borrow().is_running()
    }

    /// Waits until the operation has ended.
    pub async fn ended(&self) {
        // This is a sender, so the channel stays open.
        let _ = self.0.subscribe().wait_for(|operation| !operation.is_running()).await;
    }
}
