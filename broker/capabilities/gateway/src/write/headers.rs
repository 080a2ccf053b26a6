//! The headers of a request that become headers of its records.
//!
//! CloudEvents are mapped from their HTTP binding to their Kafka binding, both of version 1.0.

use axum::http::HeaderMap;
use fluent_uri::UriRef;
use percent_encoding::percent_decode;
use strandline_schema::Part;

use super::Header;
use crate::error::{Kind, Result};
use crate::query::Query;

/// The attribute that the Kafka binding maps to the key.
pub(super) const PARTITION_KEY: &[u8] = b"ce_partitionkey";

const EVENT: &str = "application/cloudevents+json";
const EVENT_BATCH: &str = "application/cloudevents-batch+json";

/// The attributes that SDKs parse as URIs.
const URI_ATTRIBUTES: [&str; 2] = ["dataschema", "source"];

/// A proxy may add a login that the sender does not know, and must not be able to read from a topic.
const CREDENTIAL_WORDS: [&str; 12] = [
    "apikey",
    "authentication",
    "authorization",
    "cookie",
    "credential",
    "jwt",
    "oidc",
    "passwd",
    "password",
    "secret",
    "sessionid",
    "token",
];

/// Each vendor has its own name for an API key, so only the keys that are known to be none are kept.
const PUBLIC_KEYS: [&str; 3] = ["eventkey", "idempotencykey", "partitionkey"];

/// Whether the body is the data of a CloudEvent in binary mode.
pub(super) fn has_event_attributes(request: &HeaderMap) -> bool {
    request.keys().any(|name| name.as_str().starts_with("ce-"))
}

/// Whether the request is a CloudEvent whose body cannot be several: it is in binary mode, or in
/// another format than JSON. The sender chooses the mode, and not whoever has configured the URL.
pub(super) fn is_one_event(request: &HeaderMap, media_type: &str) -> bool {
    match media_type.starts_with("application/cloudevents") {
        true => !media_type.ends_with("+json"),
        false => has_event_attributes(request),
    }
}

/// The attributes and the content type of a CloudEvent, and the headers that `keep` names.
pub(super) fn kept(
    request: &HeaderMap,
    query: &Query,
    media_type: &str,
    is_split: bool,
) -> Result<Vec<Header>> {
    let names = names_to_keep(query)?;
    let is_structured = media_type.starts_with("application/cloudevents");
    let is_binary = !is_structured && has_event_attributes(request);
    let is_encoded = query.schema()?.contains(&Part::Value);
    let mut kept = Vec::new();
    for (name, value) in request {
        let name = name.as_str();
        let value = value.as_bytes();
        // These describe the body as it was sent, and would be wrong about the stored value.
        if name == "content-encoding" || (name == "content-type" && is_encoded) {
            continue;
        }
        let is_event_type = name == "content-type" && (is_binary || is_structured);
        if let Some(attribute) = name.strip_prefix("ce-").filter(|_| is_binary) {
            let value = decode_attribute(value, URI_ATTRIBUTES.contains(&attribute));
            kept.push((format!("ce_{attribute}").into_bytes(), Some(value)));
        } else if is_event_type && is_split && media_type == EVENT_BATCH {
            kept.push((name.into(), Some(EVENT.into())));
        } else if is_event_type || names.iter().any(|wanted| wanted == name) {
            kept.push((name.into(), Some(value.to_vec())));
        }
    }
    Ok(kept)
}

fn names_to_keep(query: &Query) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for name in query.all("keep").flat_map(|list| list.split(|byte| *byte == b',')) {
        let name = String::from_utf8_lossy(name).trim().to_ascii_lowercase();
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if name.is_empty() || !name.bytes().all(is_allowed) {
            return Err(Kind::Invalid
                .because(format!("keep needs the whole name of each header, not `{name}`")));
        }
        if may_hold_credentials(&name) {
            return Err(Kind::Invalid
                .because(format!("the header `{name}` may hold credentials, and is never kept")));
        }
        names.push(name);
    }
    Ok(names)
}

fn may_hold_credentials(name: &str) -> bool {
    let letters = name.replace(['-', '_', '.'], "");
    let is_public = PUBLIC_KEYS.into_iter().any(|key| letters.ends_with(key));
    CREDENTIAL_WORDS.into_iter().any(|word| letters.contains(word))
        || letters.ends_with("auth")
        || (letters.ends_with("key") && !is_public)
}

/// Removes quotes, and then percent-encoding. The SDKs for Java and Go do not encode, so a value stays
/// as it is if the result would not be UTF-8, or not the URI that it has to be.
fn decode_attribute(value: &[u8], is_uri: bool) -> Vec<u8> {
    let mut text = value.to_vec();
    if let [b'"', quoted @ .., b'"'] = value {
        text.clear();
        let mut is_escaped = false;
        for &byte in quoted {
            is_escaped = byte == b'\\' && !is_escaped;
            if !is_escaped {
                text.push(byte);
            }
        }
    }
    let decoded: Vec<u8> = percent_decode(&text).collect();
    let is_valid = str::from_utf8(&decoded).is_ok_and(|it| !is_uri || UriRef::parse(it).is_ok());
    if is_valid { decoded } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::write::PARAMETERS;

    /// From lines `NAME: VALUE` to sorted lines `NAME=VALUE`.
    fn mapped(lines: &[&str], query: &str, is_split: bool) -> Result<Vec<String>> {
        let pairs = lines.iter().filter_map(|line| line.split_once(": "));
        let request: HeaderMap =
            pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        let media_type = request["content-type"].to_str().unwrap();
        let headers =
            kept(&request, &Query::parse(Some(query), PARAMETERS)?, media_type, is_split)?;
        let line = |(name, value): Header| [name, value.unwrap()].join(&b'=');
        let mut lines: Vec<_> =
            headers.into_iter().map(|header| String::from_utf8(line(header)).unwrap()).collect();
        lines.sort();
        Ok(lines)
    }

    #[test]
    fn events_get_the_headers_of_the_kafka_binding() {
        let binary = [
            "Ce-Id: caf%C3%A9 100%",
            r#"ce-subject: "a \"b\" \\""#,
            "ce-source: /%ff",
            "Content-Type: text/plain",
            "Authorization: Basic YTpi",
        ];
        assert_eq!(
            mapped(&binary, "", false).unwrap(),
            [
                "ce_id=café 100%",
                "ce_source=/%ff",
                r#"ce_subject=a "b" \"#,
                "content-type=text/plain"
            ]
        );
        for (media_type, is_split) in [(EVENT, false), (EVENT_BATCH, true)] {
            let line = format!("Content-Type: {media_type}");
            let headers = mapped(&[line.as_str(), "ce-id: 1"], "", is_split).unwrap();
            assert_eq!(headers, [format!("content-type={EVENT}")]);
        }
    }

    #[test]
    fn a_uri_stays_one_whether_its_sender_encodes_it_or_not() {
        for (sent, stored) in [
            ("https://shop.example/My%20Shop", "https://shop.example/My%20Shop"),
            ("https://shop.example/My%2520Shop", "https://shop.example/My%20Shop"),
            ("https%3A%2F%2Fshop.example", "https://shop.example"),
            ("/100%25", "/100%25"),
            ("/a%7Cb", "/a%7Cb"),
        ] {
            for name in URI_ATTRIBUTES {
                let line = format!("ce-{name}: {sent}");
                let request = [line.as_str(), "Content-Type: text/plain"];
                assert_eq!(mapped(&request, "", false).unwrap()[0], format!("ce_{name}={stored}"));
            }
        }
    }

    #[test]
    fn no_header_describes_bytes_that_are_not_stored() {
        let request = ["Content-Type: application/json", "Content-Encoding: gzip", "ce-id: 1"];
        assert_eq!(mapped(&request, "schema=value", false).unwrap(), ["ce_id=1"]);
        assert_eq!(
            mapped(&request, "schema=key&keep=content-encoding", false).unwrap(),
            ["ce_id=1", "content-type=application/json"]
        );
    }

    #[test]
    fn only_named_headers_are_kept_and_never_credentials() {
        let request = ["Content-Type: text/plain", "X-Event: push", "X-Signature: a%20b"];
        assert!(mapped(&request, "", false).unwrap().is_empty());
        assert_eq!(
            mapped(&request, "keep=X-Event,x-event,absent&keep=x-signature", false).unwrap(),
            ["x-event=push", "x-signature=a%20b"]
        );
        assert!(mapped(&request, "keep=X-Event-Key,Idempotency-Key,X-Author", false).is_ok());
        for name in [
            "Authorization",
            "Proxy-Authorization",
            "cookie",
            "X-Api-Key",
            "X-Gitlab-Token",
            "X_Api_Key",
            "X-Auth",
            "X-Amzn-Oidc-Data",
            "X-Session-Id",
            "X-Passwd",
            "X-Auth-Key",
            "X-Functions-Key",
            "Ocp-Apim-Subscription-Key",
            "X-*",
        ] {
            let refused = mapped(&request, &format!("keep=x-event,{name}"), false);
            assert_eq!(refused.unwrap_err().kind, Kind::Invalid, "{name}");
        }
    }
}
