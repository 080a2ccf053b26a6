//! Uploads over a simulated link, in paused time: repeats neither fill it nor come too late.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use object_store::ObjectStoreExt as _;
use object_store::memory::InMemory;
use object_store::path::Path;
use rand::RngExt as _;
use strandline_tiering::store::deadline::DeadlineStore;
use tokio::time::{Instant, sleep};

use crate::fault::{Fault, FaultPlan, FaultStore};
use crate::support::{options, rng};

const OBJECT_BYTES: usize = 16 << 20;
const PACKET_BYTES: usize = 256 << 10;
const WIDE: u64 = 100_000_000;

/// A link whose connections take turns to send a packet.
#[derive(Default)]
pub(crate) struct Link {
    /// In bytes per second.
    rate: AtomicU64,
    sent: AtomicU64,
    turn: tokio::sync::Mutex<()>,
}

impl Link {
    pub(crate) async fn carry(&self, bytes: usize) {
        for start in (0..bytes).step_by(PACKET_BYTES) {
            let packet = PACKET_BYTES.min(bytes - start) as u64;
            let _turn = self.turn.lock().await;
            self.sent.fetch_add(packet, Ordering::SeqCst);
            sleep(Duration::from_micros(packet * 1_000_000 / self.rate.load(Ordering::SeqCst)))
                .await;
        }
        sleep(Duration::from_millis(30)).await;
    }
}

struct Site {
    link: Arc<Link>,
    store: DeadlineStore,
    content: Bytes,
}

impl Site {
    fn new(plan: Arc<FaultPlan>) -> Self {
        let link = Arc::new(Link { rate: WIDE.into(), ..Link::default() });
        let store = FaultStore::new(Arc::new(InMemory::new()), plan).with_link(&link);
        let store = DeadlineStore::new(Arc::new(store), options().request_timeout);
        Self { link, store, content: vec![0; OBJECT_BYTES].into() }
    }

    /// Uploads objects within the window, as the jobs do, and returns the number of failures.
    async fn upload(&self, objects: usize, bytes: usize, concurrency: usize) -> usize {
        let key = Path::from("same.segment");
        let mut running = FuturesUnordered::new();
        let mut stored = 0;
        let mut failures = 0;
        while stored < objects {
            let window = self.store.upload_window().max(1);
            while running.len() < concurrency.min(objects - stored)
                && window > (running.len() * bytes) as u64
            {
                running.push(self.store.put(&key, self.content.slice(..bytes).into()));
            }
            match running.next().await.unwrap() {
                Ok(_) => stored += 1,
                Err(_) => failures += 1,
            }
            assert!(failures < 100, "the uploads never end");
        }
        failures
    }

    fn narrow_to(&self, rate: u64) {
        self.link.rate.store(rate, Ordering::SeqCst);
        self.link.sent.store(0, Ordering::SeqCst);
    }
}

#[tokio::test(start_paused = true)]
async fn a_saturated_link_carries_at_most_a_fifth_more_than_is_needed() {
    for (objects, bytes) in [(36, OBJECT_BYTES), (200, 1 << 20), (1_000, 200_000)] {
        for concurrency in [1, 4, 16] {
            // The store has either not been used yet, or has been quick so far.
            for earlier in [0, 16] {
                let site = Site::new(Arc::new(|_, _, _| None));
                site.upload(earlier, bytes, 1).await;
                site.narrow_to(1_000_000);
                assert_eq!(site.upload(objects, bytes, concurrency).await, 0);
                let ratio = site.link.sent.load(Ordering::SeqCst) as f64 / (objects * bytes) as f64;
                assert!(ratio <= 1.2, "{ratio} for {concurrency} × {bytes} after {earlier}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn uploads_that_time_out_together_back_off_and_return_with_the_bandwidth() {
    let site = Site::new(Arc::new(|_, _, _| None));
    site.narrow_to(300_000);
    assert_eq!(site.upload(36, OBJECT_BYTES, 16).await, 16, "only the first ones time out");
    assert!(site.store.upload_window() < 4 * OBJECT_BYTES as u64);
    site.narrow_to(WIDE);
    site.upload(1, OBJECT_BYTES, 16).await;
    assert!(site.store.upload_window() > 16 * OBJECT_BYTES as u64);
}

/// A record waits for the next upload for 30 s at most, so its recovery point stays below 60 s.
#[tokio::test(start_paused = true)]
async fn no_upload_takes_30_seconds_if_one_put_in_a_hundred_is_never_answered() {
    let site = Site::new(Arc::new(|number, _, _| (number % 100 == 7).then_some(Fault::Hang)));
    let mut rng = rng(1);
    let mut needed = 0;
    for round in 0..600 {
        let bytes = [1_000, 1 << 20, OBJECT_BYTES][round % 3];
        let objects = if bytes == OBJECT_BYTES { rng.random_range(1..=16) } else { 1 };
        let began = Instant::now();
        assert_eq!(site.upload(objects, bytes, 16).await, 0);
        assert!(began.elapsed() < Duration::from_secs(30), "{:?} in {round}", began.elapsed());
        needed += objects * bytes;
    }
    assert!(site.link.sent.load(Ordering::SeqCst) as f64 <= 1.2 * needed as f64);
}
