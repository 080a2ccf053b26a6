//! Encrypts sections, so that access to the bucket can neither read nor forge records.
//!
//! Each section has a random key, which exists only in the memory of its leader and follower.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use bytes::{Bytes, BytesMut};
use strandline_protocol::Uuid;
use strandline_resources::{Reservation, random_bytes, random_id};

use crate::outbox::{StreamId, Upload};
use crate::records::SectionPointer;
use crate::section::SectionError;

/// An object that is ready for the bucket.
#[derive(Debug)]
pub struct Carrier {
    /// The last part of its name.
    pub id: Uuid,
    /// Its content.
    pub parts: Vec<Bytes>,
    /// What followers need to read their sections.
    pub pointers: Vec<(StreamId, SectionPointer)>,
    _memory: Reservation,
}

/// Encrypts the sections of an upload.
pub fn seal(upload: Upload) -> Carrier {
    let id = random_id();
    let mut parts = Vec::new();
    let mut pointers = Vec::new();
    let mut position = 0;
    for section in upload.sections {
        let mut part = Vec::with_capacity(section.frames.len() + AES_256_GCM.tag_len());
        section.frames.slices().iter().for_each(|slice| part.extend_from_slice(slice));
        let key = Bytes::copy_from_slice(&random_bytes::<32>());
        cipher(&key)
            .expect("the key has 256 bits")
            .seal_in_place_append_tag(nonce(), Aad::empty(), &mut part)
            .expect("sections are far below the limit of AES-GCM");
        let length = i32::try_from(part.len()).expect("the outbox limits the size of carriers");
        let pointer = SectionPointer { number: section.number, carrier: id, position, length, key };
        pointers.push((section.stream, pointer));
        parts.push(Bytes::from(part));
        position += length;
    }
    Carrier { id, parts, pointers, _memory: upload.memory }
}

/// Decrypts the bytes that the bucket has returned for `pointer`.
///
/// # Errors
/// If they are not exactly those of that section.
pub fn open(pointer: &SectionPointer, sealed: Bytes) -> Result<Bytes, SectionError> {
    let mut section = BytesMut::from(sealed);
    let opened = cipher(&pointer.key)?.open_in_place(nonce(), Aad::empty(), &mut section);
    let length = opened.map_err(|_| SectionError::Damaged)?.len();
    section.truncate(length);
    Ok(section.freeze())
}

fn cipher(key: &[u8]) -> Result<LessSafeKey, SectionError> {
    UnboundKey::new(&AES_256_GCM, key).map(LessSafeKey::new).map_err(|_| SectionError::Malformed)
}

/// A constant is safe, because no key encrypts twice.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}
