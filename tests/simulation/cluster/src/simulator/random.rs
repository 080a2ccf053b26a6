//! Every random number of a history follows from its seed.

use std::cell::RefCell;
use std::time::Duration;

use rand::distr::uniform::{SampleRange, SampleUniform};
use rand::rngs::SmallRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use strandline_protocol::Uuid;

thread_local! {
    static CHOICES: RefCell<Option<SmallRng>> = const { RefCell::new(None) };
    static SYSTEM: RefCell<Option<SmallRng>> = const { RefCell::new(None) };
}

/// Call this first on a new thread, before the standard library draws the keys of its hash maps.
pub(super) fn seed(seed: u64) {
    let mut choices = SmallRng::seed_from_u64(seed);
    SYSTEM.set(Some(SmallRng::from_rng(&mut choices)));
    CHOICES.set(Some(choices));
}

/// Replaces the function of the C library. The order of hash maps, the branches of `select!` and
/// the product's ids all come from it.
///
/// # Safety
/// `buffer` must be valid for writes of `len` bytes.
#[expect(unsafe_code, reason = "the standard library and tokio take no other seed")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, _flags: u32) -> isize {
    let mut bytes = vec![0; len];
    let is_filled = SYSTEM.with_borrow_mut(|seeded| match seeded {
        Some(seeded) => {
            seeded.fill_bytes(&mut bytes);
            true
        }
        None => std::fs::File::open("/dev/urandom")
            .and_then(|mut device| std::io::Read::read_exact(&mut device, &mut bytes))
            .is_ok(),
    });
    for (at, byte) in bytes.into_iter().enumerate() {
        // SAFETY: `at` is less than `len`.
        unsafe { buffer.add(at).write(byte) };
    }
    if is_filled { len.cast_signed() } else { -1 }
}

fn with<T>(draw: impl FnOnce(&mut SmallRng) -> T) -> T {
    CHOICES.with_borrow_mut(|choices| draw(choices.as_mut().expect("a history is running")))
}

pub(crate) fn range<T: SampleUniform>(range: impl SampleRange<T>) -> T {
    with(|random| random.random_range(range))
}

pub(crate) fn millis(ms: impl SampleRange<u64>) -> Duration {
    Duration::from_millis(range(ms))
}

pub(crate) fn one_in(times: u32) -> bool {
    range(0..times) == 0
}

pub(crate) fn pick<T: Copy>(choices: &[T]) -> T {
    choices[range(0..choices.len())]
}

pub(crate) fn uuid() -> Uuid {
    Uuid(with(|random| random.random()))
}
