//! Amazon MSK: the mock computes Signature Version 4 as the IAM user guide describes it, for the
//! request that the README of `aws-msk-iam-auth` describes. Credentials are always given, so that
//! no test looks for those of the machine.

use std::collections::BTreeMap;

use aws_lc_rs::{digest, hmac};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use strandline_client::{ClientOptions, Connection};
use strandline_protocol::clock::{Clock as _, SystemClock};

use crate::broker;

const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";
const SESSION: &str = "session/token+1==";

/// The parameters of the signed request, in the order of its canonical form.
const SIGNED: [&str; 7] = [
    "Action",
    "X-Amz-Algorithm",
    "X-Amz-Credential",
    "X-Amz-Date",
    "X-Amz-Expires",
    "X-Amz-Security-Token",
    "X-Amz-SignedHeaders",
];

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn sha256(text: &str) -> String {
    hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

fn uri_encode(text: &str) -> String {
    let encode = |c: char| match c.is_ascii_alphanumeric() || "-._~".contains(c) {
        true => c.to_string(),
        false => format!("%{:02X}", u32::from(c)),
    };
    text.chars().map(encode).collect()
}

/// A time as `X-Amz-Date` has it, `seconds` from now.
fn date_in(seconds: i64) -> String {
    let now = SystemClock::default().unix_millis() / 1000;
    let at = time::OffsetDateTime::from_unix_timestamp(now + seconds).unwrap();
    let day = format!("{}{:02}{:02}", at.year(), u8::from(at.month()), at.day());
    format!("{day}T{:02}{:02}{:02}Z", at.hour(), at.minute(), at.second())
}

/// Checks a request to `host` whose parameters have names in lower case.
fn verify(host: &str, given: &BTreeMap<String, String>) -> Result<i64, String> {
    let date = &given["x-amz-date"];
    assert!((date_in(-900)..date_in(300)).contains(date), "{date}");
    let scope = format!("{}/eu-west-1/kafka-cluster/aws4_request", &date[..8]);
    let credential = format!("AKIDEXAMPLE/{scope}");
    let expected =
        ["kafka-cluster:Connect", "AWS4-HMAC-SHA256", &credential, date, "900", SESSION, "host"];
    assert_eq!(SIGNED.map(|name| &*given[&name.to_lowercase()]), expected);
    let pairs = SIGNED.iter().zip(expected);
    let query: Vec<_> =
        pairs.map(|(name, value)| format!("{name}={}", uri_encode(value))).collect();
    let canonical = format!("GET\n/\n{}\nhost:{host}\n\nhost\n{}", query.join("&"), sha256(""));
    let to_sign = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", sha256(&canonical));
    let step = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    let key = scope.split('/').fold(format!("AWS4{SECRET}").into_bytes(), step);
    let matches = hex(&step(key, &to_sign)) == given["x-amz-signature"];
    matches.then_some(0).ok_or_else(|| "Access denied".to_owned())
}

fn options(lines: &[&str], secret: &str) -> ClientOptions {
    let jaas = format!(
        "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsRegion=eu-west-1 \
         awsAccessKeyId=AKIDEXAMPLE awsSecretAccessKey='{secret}' awsSessionToken='{SESSION}';"
    );
    broker::options(&[lines, &[&jaas]].concat())
}

#[tokio::test]
async fn amazons_mechanism_carries_a_signature_for_the_broker() {
    let address = broker::start(|mechanism, message| {
        let given: BTreeMap<String, String> = serde_json::from_slice(message).unwrap();
        assert_eq!(mechanism, "AWS_MSK_IAM");
        assert_eq!([&given["version"], &given["host"]], ["2020_10_22", "127.0.0.1"]);
        assert!(given.contains_key("user-agent"));
        verify("127.0.0.1", &given)
    });
    let (address, lines) = (address.await, ["sasl.mechanism=AWS_MSK_IAM"]);
    Connection::connect(&address, &options(&lines, SECRET)).await.unwrap();
    assert_eq!(broker::refusal(&address, &options(&lines, "wrong")).await, "Access denied");
}

#[tokio::test]
async fn a_token_for_amazon_is_a_signed_url() {
    let address = broker::start(|mechanism, message| {
        assert_eq!(mechanism, "OAUTHBEARER");
        let token = message.strip_prefix(b"n,,\x01auth=Bearer ").unwrap();
        let url = BASE64_URL_SAFE_NO_PAD.decode(token.strip_suffix(b"\x01\x01").unwrap()).unwrap();
        let query = url.strip_prefix(b"https://kafka.eu-west-1.amazonaws.com/?").unwrap();
        let given = form_urlencoded::parse(query).map(|(a, b)| (a.to_lowercase(), b.into_owned()));
        verify("kafka.eu-west-1.amazonaws.com", &given.collect())
    });
    let handler = "sasl.login.callback.handler.class=\
                   software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler";
    let (address, lines) = (address.await, ["sasl.mechanism=OAUTHBEARER", handler]);
    Connection::connect(&address, &options(&lines, SECRET)).await.unwrap();
    assert_eq!(broker::refusal(&address, &options(&lines, "wrong")).await, "Access denied");
}
