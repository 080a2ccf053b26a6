//! The address of a browser that connects through proxies.
//!
//! Each proxy appends the address of its own peer to `X-Forwarded-For`, and the browser can send
//! anything before that. So the list is read from its end, and only as far as trusted proxies have
//! written it.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;
use strandline_security::AddressRange;

use crate::error::{Error, Result};

/// `proxies` are the items of `console.trusted.proxies`.
pub(super) fn client_address(
    peer: IpAddr,
    headers: &HeaderMap,
    proxies: &[String],
) -> Result<IpAddr> {
    let proxies: Vec<_> = proxies.iter().filter_map(|item| AddressRange::parse(item)).collect();
    let lines = headers.get_all("x-forwarded-for").into_iter().rev();
    let mut client = peer.to_canonical();
    for entry in lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')) {
        if !proxies.iter().any(|range| range.contains(client)) {
            break;
        }
        let reported = parse(entry).ok_or_else(|| {
            Error::invalid(format!(
                "The proxy at {client} did not put an IP address at the end of X-Forwarded-For."
            ))
        })?;
        // The loopback address of another machine stands for that machine, not for this one.
        if reported.is_loopback() && !client.is_loopback() {
            break;
        }
        client = reported;
    }
    Ok(client)
}

/// Some proxies add the port.
fn parse(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry).ok()?.trim();
    let with_port = || text.parse().ok().map(|address: SocketAddr| address.ip());
    text.parse().ok().or_else(with_port).map(|address| address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_trusted_proxies_have_written_counts() {
        let proxies = ["10.0.0.0/8".to_owned(), "127.0.0.6".to_owned()];
        let cases: [(&str, &[&str], Option<&str>); 10] = [
            ("192.0.2.1", &["192.0.2.2"], Some("192.0.2.1")),
            ("192.0.2.1", &["unknown"], Some("192.0.2.1")),
            ("10.0.0.1", &[], Some("10.0.0.1")),
            ("::ffff:10.0.0.1", &["192.0.2.2:4711"], Some("192.0.2.2")),
            ("10.0.0.1", &["[2001:db8::1]:80"], Some("2001:db8::1")),
            ("10.0.0.1", &["forged, 10.0.0.9, 192.0.2.2, 10.0.0.2"], Some("192.0.2.2")),
            ("127.0.0.6", &["192.0.2.9", "192.0.2.2", "10.0.0.2"], Some("192.0.2.2")),
            ("10.0.0.1", &["127.0.0.1"], Some("10.0.0.1")),
            ("127.0.0.6", &["127.0.0.1"], Some("127.0.0.1")),
            ("127.0.0.6", &["192.0.2.2, unknown"], None),
        ];
        for (peer, lines, expected) in cases {
            let mut headers = HeaderMap::new();
            for line in lines {
                headers.append("x-forwarded-for", line.parse().expect("a header"));
            }
            let client = client_address(peer.parse().expect("an address"), &headers, &proxies);
            let client = client.ok().map(|address| address.to_string());
            assert_eq!(client.as_deref(), expected, "{peer} {lines:?}");
        }
    }
}
