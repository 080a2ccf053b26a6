//! Lists of bootstrap servers.

use crate::ClientError;

/// Each `HOST:PORT` of a list with commas. As in Kafka's Java client, a prefix such as
/// `PLAINTEXT://` is ignored: only `security.protocol` selects the protocol.
///
/// # Errors
/// If an address has no port.
pub fn bootstrap_addresses(list: &str) -> Result<Vec<String>, ClientError> {
    let address = |given: &str| {
        let address = given.split_once("://").map_or(given, |(_, address)| address);
        match address.rsplit_once(':') {
            Some((_, port)) if port.parse::<u16>().is_ok() => Ok(address.to_owned()),
            _ => Err(ClientError::InvalidAddress(given.to_owned())),
        }
    };
    list.split(',').map(str::trim).map(address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_have_a_protocol_and_needs_a_port() {
        let addresses = bootstrap_addresses("PLAINTEXT://a:1, sasl_ssl://[::1]:2,c:3").unwrap();
        assert_eq!(addresses, ["a:1", "[::1]:2", "c:3"]);
        for list in ["", "a", "a:1,", "PLAINTEXT://a", "SSL://9092"] {
            let parsed = bootstrap_addresses(list);
            assert!(matches!(parsed, Err(ClientError::InvalidAddress(_))), "{list}");
        }
    }
}
