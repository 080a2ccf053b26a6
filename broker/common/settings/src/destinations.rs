//! Lists of addresses and ports to which connections may be opened.

use std::net::SocketAddr;
use std::ops::RangeInclusive;

use super::address_range::AddressRange;
use super::validator::Validator;
use super::value::Value;

pub(crate) const DESTINATIONS: Validator =
    Validator::Rule("[!]ADDRESS[/BITS][:PORT[-PORT]],...", |value| match value {
        Value::List(items) => match items.iter().find(|item| Rule::parse(item).is_none()) {
            Some(item) => Err(format!(
                "`{item}` is not an IP address or a range with optional ports, such as \
                 10.1.0.0/16:9092-9094 or [2001:db8::1]:9092"
            )),
            None => Ok(()),
        },
        _ => Ok(()),
    });

/// One item of a list.
#[derive(Debug)]
struct Rule {
    is_exclusion: bool,
    addresses: AddressRange,
    ports: RangeInclusive<u16>,
}

impl Rule {
    fn parse(text: &str) -> Option<Self> {
        let (is_exclusion, text) = text.strip_prefix('!').map_or((false, text), |of| (true, of));
        if let Some(addresses) = AddressRange::parse(text) {
            return Some(Self { is_exclusion, addresses, ports: 0..=u16::MAX });
        }
        let (addresses, ports) = text.rsplit_once(':')?;
        let bracketed = addresses.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let addresses = AddressRange::parse(bracketed.unwrap_or(addresses))?;
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        let ports = first.parse().ok()?..=last.parse().ok()?;
        (!ports.is_empty()).then_some(Self { is_exclusion, addresses, ports })
    }
}

/// Whether an item of `list` contains `address`, and none that begins with `!` does.
pub fn allows_destination(list: &[String], address: SocketAddr) -> bool {
    let rules = list.iter().filter_map(|item| Rule::parse(item));
    let matching: Vec<_> = rules
        .filter(|rule| {
            rule.addresses.contains(address.ip()) && rule.ports.contains(&address.port())
        })
        .collect();
    !matching.is_empty() && matching.iter().all(|rule| !rule.is_exclusion)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_needs_an_item_and_no_exclusion() {
        let list = ["10.0.0.0/8:9092-9094", "!10.0.0.1", "192.0.2.1", "[2001:db8::/32]:443"];
        let list = list.map(str::to_owned);
        for (address, is_allowed) in [
            ("10.1.2.3:9094", true),
            ("10.1.2.3:9095", false),
            ("10.0.0.1:9092", false),
            ("[::ffff:10.0.0.1]:9092", false),
            ("[::ffff:192.0.2.1]:1", true),
            ("[2001:db8::1]:443", true),
            ("[2001:db8::1]:80", false),
        ] {
            assert_eq!(
                allows_destination(&list, address.parse().unwrap()),
                is_allowed,
                "{address}"
            );
            assert!(!allows_destination(&[], address.parse().unwrap()));
        }
        for text in ["", "!", "host:1", "10.0.0.1:", "10.0.0.1:2-1", "10.0.0.1:65536"] {
            assert!(Rule::parse(text).is_none(), "{text}");
        }
    }
}
