//! Frees the clients of a frozen broker.
//!
//! Such a broker closes no connection, so its clients wait for their own timeouts, although others
//! have taken over within seconds. But a client asks for the leaders whenever any of its connections
//! ends. So the other brokers end each connection once, at a moment when that loses nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_metadata::Metadata;
use strandline_protocol::situation;
use strandline_settings::Settings;
use strandline_settings::own_settings::CONNECTIONS_FAILOVER_RESET_ENABLE;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// The time between two connections that are closed, which paces the logins that follow.
const TURN: Duration = Duration::from_millis(2);

/// When a broker begins, by its place among the live ones. The others know of the silence by the first
/// time. A client may ask the frozen broker, and gets another try at the second, when it has reconnected.
const DELAYS: [Duration; 2] = [Duration::from_millis(250), Duration::from_millis(1_500)];

/// The shortest time between two rounds, for a broker that is fenced again and again.
const ROUND_INTERVAL: Duration = Duration::from_secs(10);

/// How long a client gets to read its last responses.
const LINGER: Duration = Duration::from_secs(2);

/// The connections that were opened since the last round began.
#[derive(Debug, Default)]
struct Round {
    begun: CancellationToken,
    turns: AtomicU32,
}

#[derive(Debug, Default)]
pub(crate) struct Reconnects(Mutex<Arc<Round>>);

impl Reconnects {
    /// Begins a round whenever a silent broker is fenced.
    pub(crate) async fn run(&self, metadata: &Metadata, settings: &Settings) {
        let (mut changes, mut known) = (metadata.watch(), metadata.topology());
        while changes.changed().await.is_ok() {
            let before = std::mem::replace(&mut known, metadata.topology());
            let silent = metadata.fenced_in_silence(&before, &known).await;
            if !silent.is_empty() && settings.get(&CONNECTIONS_FAILOVER_RESET_ENABLE) {
                let earlier = known.live_brokers().filter(|it| it.broker_id < metadata.broker_id());
                sleep(DELAYS[earlier.count() % DELAYS.len()]).await;
                tracing::info!(
                    ?silent,
                    "closing idle connections, so that clients look for the new leaders"
                );
                situation::reached("the clients of a frozen broker are freed");
                self.begin_round();
                sleep(ROUND_INTERVAL).await;
            }
        }
    }

    pub(crate) fn begin_round(&self) {
        std::mem::take(&mut *self.0.lock()).begun.cancel();
    }

    pub(crate) fn join(&self) -> Reconnect {
        let round = Arc::clone(&self.0.lock());
        Reconnect { begun: round.begun.child_token(), round, turn: None, is_exempt: false }
    }
}

/// The place of one connection in the next round.
#[derive(Debug)]
pub(crate) struct Reconnect {
    round: Arc<Round>,
    /// Each poll of a token takes its lock. With children, connections share no lock.
    begun: CancellationToken,
    turn: Option<Instant>,
    /// It has a share session, whose records would be released, or writes with `acks=0`, which
    /// nobody would repeat.
    pub(crate) is_exempt: bool,
}

impl Reconnect {
    /// Waits until the connection is to end. Cancel safe.
    pub(crate) async fn due(&mut self) {
        if self.is_exempt {
            return std::future::pending().await;
        }
        self.begun.cancelled().await;
        let next = || Instant::now() + TURN * self.round.turns.fetch_add(1, Ordering::Relaxed);
        sleep_until(*self.turn.get_or_insert_with(next)).await;
    }
}

/// Ends a connection without starting another request.
///
/// Closing a socket with unread requests would reset it. The client could then lose the response to
/// a write that has succeeded, and repeat that write.
pub(crate) async fn close_gently(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) {
    let closed = async {
        stream.shutdown().await?;
        tokio::io::copy(stream, &mut tokio::io::sink()).await
    };
    drop(timeout(LINGER, closed).await);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_round_ends_the_earlier_connections_in_turn_unless_they_are_exempt() {
        let reconnects = Reconnects::default();
        let [mut first, mut second, mut exempt] = [(); 3].map(|()| reconnects.join());
        exempt.is_exempt = true;
        assert!(timeout(ROUND_INTERVAL, first.due()).await.is_err());

        reconnects.begin_round();
        let (mut later, begun) = (reconnects.join(), Instant::now());
        tokio::join!(first.due(), second.due());
        assert_eq!(begun.elapsed(), TURN);
        for connection in [&mut exempt, &mut later] {
            assert!(timeout(ROUND_INTERVAL, connection.due()).await.is_err());
        }
    }
}
