//! The frames about sections, generated from `schema/`.

mod generated;

pub use self::generated::*;
