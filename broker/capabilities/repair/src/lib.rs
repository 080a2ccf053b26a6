//! Repairs damaged records, on the disk and in the object store, from any good copy (ADR 0031).
//!
//! ```text
//! reads, scrubs, recovery ──damage──> Repairer ──> the journal: a patch file              `journal`
//!                                        │     └─> the store: a new object or page        `Tier::repair`
//!                                        ▼
//!        own log │ replicas │ objects │ tails │ trash and orphans │ empty batches         `search`
//! ```
//!
//! Each broker repairs its own journal, and the leader of a partition repairs the store. The last
//! source discards records, and is used only when a person asks for it.
//!
//! # Invariants
//!
//! 1. A batch is taken only with a valid checksum, and from the same topic and history (`history`).
//! 2. Nothing comes back that was deleted or compacted: a range begins at the log start at the
//!    earliest, and a copy has to be compacted as far as the damaged one.
//! 3. Nothing is discarded while a copy is known to exist. If a source cannot be asked, the discard
//!    has to be forced.

mod check;
mod discard;
mod health;
mod history;
mod journal;
mod outcome;
mod peers;
mod records;
mod repairer;
mod schedule;
mod search;

pub use check::Verified;
pub use discard::Discard;
pub use outcome::{Gap, Outcome};
pub use repairer::{RepairOptions, Repairer};
