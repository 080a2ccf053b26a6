//! The records of this crate, generated from `schema/`.

mod generated;

pub(crate) use generated::{Hello, HelloAnswer, NodeSource};
pub(crate) use strandline_protocol::codec::{
    decode_versioned as decode, encode_versioned as encode,
};
