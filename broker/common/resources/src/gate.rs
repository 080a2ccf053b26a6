//! Closes client connections: all while other brokers have taken over from this one, or those of a
//! suspended tenant.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Open at first. Each connection holds the token that was valid when it began.
#[derive(Debug, Default)]
pub struct Gate {
    token: Mutex<CancellationToken>,
}

impl Gate {
    /// Cancelled when the connection has to end at once.
    pub fn token(&self) -> CancellationToken {
        self.token.lock().clone()
    }

    /// Sends clients to other brokers while those stand in for this one: its own metadata, by which clients find other
    /// brokers, is out of date.
    pub async fn close_while_relieved(self: Arc<Self>, mut relieved: watch::Receiver<bool>) {
        while relieved.changed().await.is_ok() {
            if *relieved.borrow_and_update() {
                self.close();
            } else {
                self.open();
            }
        }
    }

    /// Ends all connections. New ones are refused.
    pub fn close(&self) {
        self.token.lock().cancel();
    }

    /// Lets clients in again.
    pub fn open(&self) {
        let mut token = self.token.lock();
        if token.is_cancelled() {
            *token = CancellationToken::new();
        }
    }

    pub fn is_closed(&self) -> bool {
        self.token.lock().is_cancelled()
    }
}
