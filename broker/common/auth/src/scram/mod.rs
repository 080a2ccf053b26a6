//! SCRAM: proof of a password that neither reveals it nor can be replayed (RFC 5802, RFC 7677).
//!
//! ```text
//! client first    n,,n=USER,r=NONCE
//! server first    r=NONCE+MORE,s=SALT,i=ITERATIONS
//! client final    c=biws,r=NONCE+MORE,p=PROOF
//! server final    v=SIGNATURE
//! ```
//!
//! Passwords are used as they are, without SASLprep, as in Kafka. There is no channel binding.

mod client;
mod credential;
mod server;

use base64::prelude::{BASE64_STANDARD, Engine as _};

pub use self::client::{ClientFinal, ScramClient};
pub use self::credential::{ITERATIONS_DEFAULT, SaltedPassword, ScramCredential};
pub use self::server::{ClientFirst, ScramServer};
use crate::SaslError;

const CLIENT_KEY: &[u8] = b"Client Key";
const SERVER_KEY: &[u8] = b"Server Key";

/// A username in a message: `,` and `=` separate parts there.
pub(crate) fn escaped(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// The opposite of [`escaped`].
pub(crate) fn unescaped(name: &str) -> Result<String, SaslError> {
    let mut parts = name.split('=');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (symbol, rest) = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => (',', rest),
            (_, Some(rest)) => ('=', rest),
            _ => return Err(SaslError::Malformed("invalid escape sequence in a name")),
        };
        plain.push(symbol);
        plain.push_str(rest);
    }
    if plain.is_empty() { Err(SaslError::Malformed("empty name")) } else { Ok(plain) }
}

fn utf8(message: &[u8]) -> Result<&str, SaslError> {
    std::str::from_utf8(message).map_err(|_| SaslError::Malformed("not UTF-8"))
}

/// The value of the next part of a message, which must have this name.
fn part<'a>(parts: &mut std::str::Split<'a, char>, name: &str) -> Result<&'a str, SaslError> {
    let value = parts.next().and_then(|part| part.strip_prefix(name));
    value.filter(|value| !value.is_empty()).ok_or(SaslError::Malformed("a field is missing"))
}

fn from_base64(text: &str) -> Result<Vec<u8>, SaslError> {
    BASE64_STANDARD.decode(text).map_err(|_| SaslError::Malformed("not base64"))
}

fn xor(a: &[u8], b: &[u8]) -> Vec<u8> {
    a.iter().zip(b).map(|(a, b)| a ^ b).collect()
}

fn is_equal(a: &[u8], b: &[u8]) -> bool {
    aws_lc_rs::constant_time::verify_slices_are_equal(a, b).is_ok()
}

/// Length of [`random_bytes`].
const RANDOM_BYTES: usize = 32;

fn random_bytes() -> [u8; RANDOM_BYTES] {
    let mut random = [0; RANDOM_BYTES];
    aws_lc_rs::rand::fill(&mut random).expect("the operating system gives random bytes");
    random
}

/// A new nonce: printable text without a comma.
fn random_nonce() -> String {
    BASE64_STANDARD.encode(&random_bytes()[..24])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ScramHash;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
    const MORE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const SERVER_FIRST: &str = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                                s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    /// Proof and signature: those of RFC 7677, and the same exchange with SHA-512, computed by another implementation.
    const VECTORS: [(ScramHash, &str, &str); 2] = [
        (
            ScramHash::Sha256,
            "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
            "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
        ),
        (
            ScramHash::Sha512,
            "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==",
            "ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw==",
        ),
    ];

    fn credential(hash: ScramHash) -> ScramCredential {
        let salt = from_base64("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        ScramCredential::new(hash, "pencil", salt, 4096)
    }

    /// A server that has sent its challenge to the client of the RFC.
    fn server(hash: ScramHash) -> ScramServer {
        let first = ClientFirst::decode(format!("n,,n=user,r={NONCE}").as_bytes()).unwrap();
        assert_eq!(first.user(), "user");
        let (server, challenge) = first.challenge_with(hash, credential(hash), MORE);
        assert_eq!(String::from_utf8(challenge).unwrap(), SERVER_FIRST);
        server
    }

    #[test]
    fn the_server_agrees_with_the_vectors() {
        for (hash, proof, signature) in VECTORS {
            let client_final = format!("c=biws,r={NONCE}{MORE},p={proof}");
            let answer = server(hash).finish(client_final.as_bytes()).unwrap();
            assert_eq!(String::from_utf8(answer).unwrap(), format!("v={signature}"));
        }
    }

    #[test]
    fn the_client_agrees_with_the_vectors() {
        for (hash, proof, signature) in VECTORS {
            let client = ScramClient::with_nonce(hash, "user", "pencil", NONCE.to_owned());
            assert_eq!(client.first(), format!("n,,n=user,r={NONCE}").as_bytes());
            let (last, message) = client.answer(SERVER_FIRST.as_bytes()).unwrap();
            let expected = format!("c=biws,r={NONCE}{MORE},p={proof}");
            assert_eq!(String::from_utf8(message).unwrap(), expected);
            last.verify(format!("v={signature}").as_bytes()).unwrap();
            let other = format!("v={}", BASE64_STANDARD.encode(vec![7; hash.len()]));
            assert_eq!(last.verify(other.as_bytes()), Err(SaslError::Server));
            assert_eq!(last.verify(b"e=other-error"), Err(SaslError::InvalidCredentials));
        }
    }

    #[test]
    fn a_message_of_another_exchange_is_refused() {
        let (hash, proof, _) = VECTORS[0];
        for (client_final, expected) in [
            // Recorded in an exchange with another nonce of the server, or of the client.
            (format!("c=biws,r={NONCE}other,p={proof}"), SaslError::Nonce),
            (format!("c=biws,r={NONCE},p={proof}"), SaslError::Nonce),
            (format!("c=biws,r={MORE},p={proof}"), SaslError::Nonce),
            // Another header than that of the first message.
            (
                format!("c=eSws,r={NONCE}{MORE},p={proof}"),
                SaslError::Malformed("the GS2 header differs from the one in the first message"),
            ),
            (
                format!("c=biws,r={NONCE}{MORE},p={}", BASE64_STANDARD.encode([0; 32])),
                SaslError::InvalidCredentials,
            ),
            (
                format!("c=biws,r={NONCE}{MORE},p=AAAA"),
                SaslError::Malformed("the client proof has the wrong length"),
            ),
            (format!("c=biws,r={NONCE}{MORE}"), SaslError::Malformed("missing client proof")),
        ] {
            let refused = server(hash).finish(client_final.as_bytes());
            assert_eq!(refused, Err(expected), "{client_final}");
        }
    }

    #[test]
    fn first_messages_that_ask_for_more_are_refused() {
        for (message, expected) in [
            ("n,a=admin,n=user,r=x", SaslError::AuthorizationId),
            ("n,a=user=2Cx,n=user,r=x", SaslError::AuthorizationId),
            ("p=tls-unique,,n=user,r=x", SaslError::Malformed("channel binding is not supported")),
            ("n,,n=user,r=x,tokenauth=true", SaslError::DelegationToken),
            ("n,,m=ext,n=user,r=x", SaslError::Malformed("a field is missing")),
            ("n,,n=,r=x", SaslError::Malformed("a field is missing")),
            ("n,,n=user,r=", SaslError::Malformed("a field is missing")),
            ("n,,n=us=er,r=x", SaslError::Malformed("invalid escape sequence in a name")),
            ("n,b,n=user,r=x", SaslError::Malformed("invalid authorization id")),
            ("", SaslError::Malformed("missing GS2 header")),
        ] {
            let refused =
                ClientFirst::decode(message.as_bytes()).map(|first| first.user().to_owned());
            assert_eq!(refused, Err(expected), "{message}");
        }
        let same = ClientFirst::decode(b"y,a=us=3Der,n=us=3Der,r=x").unwrap();
        assert_eq!(same.user(), "us=er");
    }

    #[test]
    fn the_client_does_not_work_for_everybody() {
        let client =
            || ScramClient::with_nonce(ScramHash::Sha256, "user", "pencil", "abc".to_owned());
        let refused = |message: &str| client().answer(message.as_bytes()).err();
        assert_eq!(refused("r=abcd,s=AAAA,i=2000000000"), Some(SaslError::Iterations));
        assert_eq!(refused("r=abc,s=AAAA,i=4096"), Some(SaslError::Nonce));
        assert_eq!(refused("r=xyz,s=AAAA,i=4096"), Some(SaslError::Nonce));
        assert_eq!(refused("e=unknown-user"), Some(SaslError::InvalidCredentials));
    }

    #[test]
    fn both_sides_agree_on_any_name_and_password() {
        let hash = ScramHash::Sha512;
        for (user, password, tried) in
            [("a=b,c", "p", "p"), ("ä", "\u{1f511},=", "\u{1f511},="), ("u", "right", "wrong")]
        {
            let client = ScramClient::new(hash, user, tried);
            let first = ClientFirst::decode(&client.first()).unwrap();
            assert_eq!(first.user(), user);
            let (server, challenge) = first
                .challenge(hash, ScramCredential::generate(hash, password, ITERATIONS_DEFAULT));
            let (last, message) = client.answer(&challenge).unwrap();
            match server.finish(&message) {
                Ok(signature) => last.verify(&signature).unwrap(),
                Err(error) => {
                    assert_eq!((error, password != tried), (SaslError::InvalidCredentials, true))
                }
            }
        }
    }

    proptest! {
        #[test]
        fn arbitrary_messages_never_panic(message in "[nyrcspiv=,a-z0-9+/]{0,60}") {
            let _ = ClientFirst::decode(message.as_bytes());
            let _ = server(ScramHash::Sha256).finish(message.as_bytes());
        }
    }
}
