//! Random ids from the operating system.

use rand::TryRng as _;
use rand::rngs::SysRng;
use strandline_protocol::codec::Uuid;

/// Random bytes.
///
/// # Panics
/// If the operating system has no randomness, without which no id is unique.
pub fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SysRng.try_fill_bytes(&mut bytes).expect("the operating system gives random bytes");
    bytes
}

/// A random id in Kafka's form of topic ids.
pub fn random_id() -> Uuid {
    Uuid::from_random(random_bytes)
}
