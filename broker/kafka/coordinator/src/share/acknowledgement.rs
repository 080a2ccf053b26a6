//! How a member of a share group acknowledges a record.

/// The types of the protocol, with Kafka's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// There is no record at the offset.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    /// The member needs more time.
    Renew = 4,
}

impl Acknowledgement {
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::Gap),
            1 => Some(Self::Accept),
            2 => Some(Self::Release),
            3 => Some(Self::Reject),
            4 => Some(Self::Renew),
            _ => None,
        }
    }
}
