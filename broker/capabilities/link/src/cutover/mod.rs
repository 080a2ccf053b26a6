//! Cutovers and imports.
//!
//! ```text
//!            begin                    complete, quiet and verified
//! copying ───────────> cutting over ───────────────────────────────> open
//!    ^                      │
//!    └──────────────────────┘ cancelled, blocked, or a difference that is not accepted
//! ```
//!
//! The phase and the request are part of each topic's state. Everything else that [`machine`] knows
//! can be observed again, so a new controller simply waits once more. An import is a cutover
//! that waits only for the records that the source had when it began, and deletes its link.

mod driver;
pub(crate) mod machine;

pub(crate) use driver::run;
