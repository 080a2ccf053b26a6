//! Makes the broker, the table writer and the tests share one build of their dependencies.
//!
//! Cargo chooses the features of a dependency from the packages that a command selects. One more
//! feature of `serde` or `tokio` compiles nearly everything again. This crate has no code: its
//! manifest turns on every feature in which the selections would differ, and each of the
//! programs depends on it. `tests/run tidy` names a feature that is missing here.
