//! PLAIN: username and password (RFC 4616).

use crate::{SaslError, Secret};

/// The one message of the mechanism: `[authorization id] NUL username NUL password`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlainMessage {
    /// The name of the user.
    pub user: String,
    /// Its password.
    pub password: Secret,
}

impl PlainMessage {
    /// Reads a message.
    ///
    /// # Errors
    /// If it is malformed, or names an authorization id other than the username.
    pub fn decode(message: &[u8]) -> Result<Self, SaslError> {
        let text = std::str::from_utf8(message).map_err(|_| SaslError::Malformed("not UTF-8"))?;
        let mut parts = text.split('\0');
        let (Some(authorization_id), Some(user), Some(password), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(SaslError::Malformed("expected three fields"));
        };
        if user.is_empty() || password.is_empty() {
            return Err(SaslError::Malformed("username or password is empty"));
        }
        if !authorization_id.is_empty() && authorization_id != user {
            return Err(SaslError::AuthorizationId);
        }
        Ok(Self { user: user.to_owned(), password: Secret::new(password) })
    }

    /// The bytes of the message.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        format!("\0{}\0{}", self.user, self.password.reveal()).into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn username_and_password_are_read() {
        let tim =
            PlainMessage { user: "tim".to_owned(), password: Secret::new("tanstaaftanstaaf") };
        // The example of RFC 4616.
        assert_eq!(PlainMessage::decode(b"\0tim\0tanstaaftanstaaf"), Ok(tim.clone()));
        assert_eq!(PlainMessage::decode(&tim.encode()), Ok(tim.clone()));
        assert_eq!(PlainMessage::decode(b"tim\0tim\0tanstaaftanstaaf"), Ok(tim));
    }

    #[test]
    fn a_client_cannot_act_as_another_user() {
        let refused = PlainMessage::decode(b"admin\0tim\0tanstaaftanstaaf");
        assert_eq!(refused, Err(SaslError::AuthorizationId));
    }

    #[test]
    fn malformed_messages_are_refused() {
        let bad: [&[u8]; 8] = [
            b"",
            b"tim",
            b"\0tim",
            b"\0\0x",
            b"\0tim\0",
            b"\0tim\0x\0",
            b"\0t\0x\0y",
            b"\0\xff\0x",
        ];
        for message in bad {
            let refused = PlainMessage::decode(message);
            assert!(matches!(refused, Err(SaslError::Malformed(_))), "{message:?}");
        }
    }
}
