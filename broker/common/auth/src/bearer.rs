//! OAUTHBEARER: a signed token (RFC 7628).

use crate::SaslError::Malformed;
use crate::{SaslError, Secret};

/// Separates the parts of a message. A client sends it alone after its token was refused.
const SEPARATOR: char = '\u{1}';

/// The challenge that tells the client that its token is refused. The client answers with one byte, 0x01, and only then
/// the exchange fails.
pub const REFUSED_TOKEN: &[u8] = br#"{"status":"invalid_token"}"#;

/// The first message of a client: `n,[a=authorization id],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]...^A`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BearerMessage {
    /// The user that the client wants to be, if it says so. It must be the subject of the token.
    pub authorization_id: Option<String>,
    /// The token.
    pub token: Secret,
}

impl BearerMessage {
    /// Reads a message.
    ///
    /// # Errors
    /// If it is malformed, or has no bearer token.
    pub fn decode(message: &[u8]) -> Result<Self, SaslError> {
        let text = std::str::from_utf8(message).map_err(|_| Malformed("not UTF-8"))?;
        let (header, pairs) = text.split_once(SEPARATOR).ok_or(Malformed("missing separator"))?;
        let header = header.strip_prefix("n,").and_then(|header| header.strip_suffix(','));
        let header = header.ok_or(Malformed("expected a GS2 header without channel binding"))?;
        let authorization_id = match header.strip_prefix("a=") {
            Some(name) => Some(crate::scram::unescaped(name)?),
            None if header.is_empty() => None,
            None => return Err(Malformed("invalid authorization id")),
        };
        let pairs = pairs.strip_suffix(SEPARATOR).ok_or(Malformed("missing terminator"))?;
        let mut values = pairs.split(SEPARATOR).filter_map(|pair| pair.strip_prefix("auth="));
        let value = values.next().ok_or(Malformed("missing `auth` field"))?;
        let (scheme, token) = value.split_once(' ').ok_or(Malformed("missing token"))?;
        let token = token.trim();
        if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() || token.contains(' ') {
            return Err(Malformed("not a bearer token"));
        }
        Ok(Self { authorization_id, token: Secret::new(token) })
    }

    /// The bytes of the message.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let authorization_id = self.authorization_id.as_deref();
        let id = authorization_id.map(|id| format!("a={}", crate::scram::escaped(id)));
        let (id, token) = (id.unwrap_or_default(), self.token.reveal());
        format!("n,{id},{SEPARATOR}auth=Bearer {token}{SEPARATOR}{SEPARATOR}").into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_read() {
        // The example of RFC 7628, 4.1.
        let message = b"n,a=user@example.com,\x01host=server.example.com\x01port=143\x01auth=Bearer vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==\x01\x01";
        let read = BearerMessage::decode(message).unwrap();
        assert_eq!(read.authorization_id.as_deref(), Some("user@example.com"));
        assert_eq!(read.token.reveal(), "vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg==");
        assert_eq!(BearerMessage::decode(&read.encode()), Ok(read));
    }

    #[test]
    fn malformed_messages_are_refused() {
        for message in [
            "",
            "n,,",
            "n,,\u{1}",
            "n,,\u{1}auth=Bearer\u{1}\u{1}",
            "n,,\u{1}auth=Bearer \u{1}\u{1}",
            "n,,\u{1}auth=Basic abc\u{1}\u{1}",
            "n,,\u{1}auth=Bearer a b\u{1}\u{1}",
            "n,x,\u{1}auth=Bearer a\u{1}\u{1}",
            "p=tls-unique,,\u{1}auth=Bearer a\u{1}\u{1}",
            "n,,\u{1}auth=Bearer a",
        ] {
            let refused = BearerMessage::decode(message.as_bytes());
            assert!(matches!(refused, Err(Malformed(_))), "{message:?}");
        }
    }
}
