//! The clocks of the brokers: some are wrong from the start, some jump.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_metadata::Topology;
use strandline_metadata::simulated::SimulatedTime;
use strandline_protocol::clock::{Clock, ManualClock};

/// What the right clock says at the beginning, in ms.
const BEGINNING: i64 = 400 * DAY;
const DAY: i64 = 86_400_000;

/// By how much a clock may be off that data are deleted by.
const ERROR_MAX_MS: i64 = 2 * 60_000;

/// A clock that is ahead of the right one.
#[derive(Debug)]
struct WrongClock {
    right: Arc<ManualClock>,
    ahead_ms: AtomicI64,
}

impl Clock for WrongClock {
    fn unix_millis(&self) -> i64 {
        self.right.unix_millis() + self.ahead_ms.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        self.right.monotonic()
    }
}

/// All clocks, and what the brokers believe.
#[derive(Debug)]
pub(crate) struct Clocks {
    right: Arc<ManualClock>,
    brokers: Vec<Arc<WrongClock>>,
    time: SimulatedTime,
}

impl Clocks {
    /// At most one clock is wrong.
    pub(crate) fn new(random: &mut SmallRng) -> Self {
        let right = Arc::new(ManualClock::new(BEGINNING));
        let wrong = random.random_range(0..6);
        let clock = |broker| {
            let ahead_ms = if broker == wrong { error(random) } else { 0 };
            Arc::new(WrongClock { right: Arc::clone(&right), ahead_ms: ahead_ms.into() })
        };
        let brokers = (0..3).map(clock).collect();
        Self { right, brokers, time: SimulatedTime::default() }
    }

    /// The process of a broker starts.
    pub(crate) fn start(&mut self, id: i32) {
        let clock =
            Arc::clone(&self.brokers[usize::try_from(id - 1).expect("they count from one")]);
        self.time.start(id, clock);
    }

    /// Time passes; a broker sends a heartbeat, or a clock changes.
    ///
    /// # Errors
    /// If a broker would delete data by a wrong time.
    pub(crate) fn step(
        &mut self,
        random: &mut SmallRng,
        topology: &Topology,
        believes_its_own: bool,
    ) -> Result<(), String> {
        self.right.advance(Duration::from_millis(random.random_range(1..400)));
        let broker = random.random_range(0..self.brokers.len());
        match random.random_range(0..1_000) {
            0..3 => {
                // Somebody sets the clocks right, or one wrong.
                for clock in &self.brokers {
                    clock.ahead_ms.store(0, Ordering::Relaxed);
                }
                let wrong = if random.random_bool(0.5) { error(random) } else { 0 };
                self.brokers[broker].ahead_ms.store(wrong, Ordering::Relaxed);
            }
            3..10 => self.time.elect(),
            _ => {
                let clock_ms = self.brokers[broker].unix_millis();
                let id = i32::try_from(broker + 1).expect("few brokers");
                self.time.beat(id, clock_ms, self.right.monotonic(), topology);
            }
        }
        for id in 1..=3 {
            let believed = self.time.deletion_time_ms(id, believes_its_own);
            let error = believed.map_or(0, |time| time - self.right.unix_millis());
            if error.abs() > ERROR_MAX_MS {
                return Err(format!(
                    "I11: broker {id} deletes by a time that is off by {error} ms"
                ));
            }
        }
        Ok(())
    }
}

/// Hours to a month, ahead or behind.
fn error(random: &mut SmallRng) -> i64 {
    let size = random.random_range(DAY / 24..30 * DAY);
    if random.random_bool(0.5) { size } else { -size }
}
