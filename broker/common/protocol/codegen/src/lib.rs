//! Facts of messages: what [`facts`] reads and [`model`] holds, for the generator and for tests that handle any
//! message without code of its own.

pub mod facts;
pub mod model;
