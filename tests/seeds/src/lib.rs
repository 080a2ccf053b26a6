//! The seeds and sizes of the simulations that `cargo test` runs.
//!
//! | variable | effect |
//! |---|---|
//! | `THOROUGH_TESTS=1` | selects the sizes of `tests/run` instead of the short ones |
//! | `STRANDLINE_SEEDS` | the number of seeds |
//! | `STRANDLINE_TEST_SEED` | the first seed |
//! | `STRANDLINE_SEED` | replays this seed alone |

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Fixed, so that the same code gives the same result. `tests/run full` searches with new seeds.
const FIRST_SEED: u64 = 18_052_422_457_831_373_734;

/// `short` in plain `cargo test`, whose build is not optimized, and `thorough` in `tests/run`.
pub fn amount<T>(short: T, thorough: T) -> T {
    if number("THOROUGH_TESTS") == Some(1) { thorough } else { short }
}

/// The only seed to run, if there is one.
pub fn only_seed() -> Option<u64> {
    number("STRANDLINE_SEED")
}

/// The number of seeds: an [`amount`], unless a variable sets it.
pub fn seed_count(short: u64, thorough: u64) -> u64 {
    match only_seed() {
        Some(_) => 1,
        None => number("STRANDLINE_SEEDS").unwrap_or_else(|| amount(short, thorough)),
    }
}

/// The first seed of the run.
pub fn first_seed() -> u64 {
    only_seed().or_else(|| number("STRANDLINE_TEST_SEED")).unwrap_or(FIRST_SEED)
}

/// Runs `count` seeds from the [first](first_seed) on.
///
/// # Panics
/// When a seed fails. The message says how to replay it.
pub fn check_seeds(count: u64, run: impl Fn(u64) -> Result<(), String> + Sync) {
    if let Some((seed, error)) = first_failure(first_seed(), count, run) {
        panic!("STRANDLINE_SEED={seed}: {error}");
    }
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Runs `count` seeds from `first` on all cores until one fails, and returns it with its error.
pub fn first_failure(
    first: u64,
    count: u64,
    run: impl Fn(u64) -> Result<(), String> + Sync,
) -> Option<(u64, String)> {
    let next = AtomicU64::new(0);
    let failure = OnceLock::new();
    let work = || {
        while failure.get().is_none() {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= count {
                return;
            }
            let seed = first.wrapping_add(number);
            let result = catch_unwind(AssertUnwindSafe(|| run(seed)));
            if let Err(error) = result.unwrap_or_else(|panic| Err(message(&*panic))) {
                failure.get_or_init(|| (seed, error));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(2, usize::from) {
            let _ = scope.spawn(work);
        }
    });
    failure.into_inner()
}

/// What a panic said.
fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("panic").to_owned()
}
