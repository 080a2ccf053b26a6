//! The error for a schema or a record that is refused.

use std::fmt::Display;

/// Messages quote their input, which can be large.
const MESSAGE_BYTES_MAX: usize = 500;

pub type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    message: String,
    /// Whether the message names a field already.
    has_field: bool,
    is_too_large: bool,
}

impl Error {
    pub(crate) fn new(message: impl Display) -> Self {
        Self { message: clipped(message.to_string()), has_field: false, is_too_large: false }
    }

    pub(crate) fn too_large(message: impl Display) -> Self {
        Self { is_too_large: true, ..Self::new(message) }
    }

    /// Whether JSON was not encoded because of the size of the result.
    pub fn is_too_large(&self) -> bool {
        self.is_too_large
    }

    /// Names the field in which the error is, unless it is in a field further inside.
    pub(crate) fn in_field(self, parent: &str, field: &str) -> Self {
        if self.has_field {
            return self;
        }
        let message = clipped(format!("field `{parent:.500}.{field:.500}`: {self}"));
        Self { message, has_field: true, ..self }
    }
}

pub(crate) fn clipped(mut text: String) -> String {
    if text.len() > MESSAGE_BYTES_MAX {
        text.truncate(text.floor_char_boundary(MESSAGE_BYTES_MAX));
        text.push('…');
    }
    text
}

/// Returns an [`Error`] with a formatted message.
macro_rules! refuse {
    ($($argument:tt)*) => {
        return Err($crate::Error::new(format_args!($($argument)*)))
    };
}

pub(crate) use refuse;
