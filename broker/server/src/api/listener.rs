//! A listener: the address that is bound, and the one that clients use.

use std::net::SocketAddr;
use std::sync::Arc;

use strandline_security::{Authenticator, Proxies, ServerTls};
use strandline_settings::broker_settings::LISTENER_SECURITY_PROTOCOL_MAP;
use strandline_settings::{ListenerAddress, Settings};

/// Encryption and authentication of a listener, with Kafka's names and numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[repr(i16)]
pub enum SecurityProtocol {
    Plaintext = 0,
    Ssl = 1,
    SaslPlaintext = 2,
    SaslSsl = 3,
}

impl SecurityProtocol {
    /// The protocol with Kafka's name `name`.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "PLAINTEXT" => Some(Self::Plaintext),
            "SSL" => Some(Self::Ssl),
            "SASL_PLAINTEXT" => Some(Self::SaslPlaintext),
            "SASL_SSL" => Some(Self::SaslSsl),
            _ => None,
        }
    }

    pub fn code(self) -> i16 {
        self as i16
    }

    pub fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    pub fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}

/// An address for clients.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AdvertisedAddress {
    pub host: String,
    pub port: u16,
}

/// A bound listener.
#[derive(Debug)]
pub struct Listener {
    /// Its name, upper case.
    pub name: String,
    pub security_protocol: SecurityProtocol,
    /// The bound address, with the real port.
    pub bound: SocketAddr,
    /// The address for clients; if none is configured, they get the local address of their socket.
    pub advertised: Option<AdvertisedAddress>,
    /// The certificates; `None` without TLS.
    pub tls: Option<Arc<ServerTls>>,
    /// The mechanisms; `None` without SASL.
    pub authenticator: Option<Arc<Authenticator>>,
    /// The load balancers in front of it.
    pub proxies: Proxies,
}

impl Listener {
    /// The listener that `address` configures, bound to `bound`.
    ///
    /// # Errors
    /// If its name has no security protocol, or a setting for TLS or SASL cannot be used.
    pub fn new(
        settings: &Settings,
        address: &ListenerAddress,
        bound: SocketAddr,
    ) -> Result<Self, String> {
        let protocol = security_protocol(settings, &address.name)?;
        let (tls, authenticator) = secured(settings, &address.name, protocol)?;
        let proxies = Proxies::new(settings.of_listener(&address.name));
        let mut listener = Self {
            name: address.name.clone(),
            security_protocol: protocol,
            bound,
            advertised: None,
            tls,
            authenticator,
            proxies,
        };
        listener.advertise(settings);
        Ok(listener)
    }

    /// Takes the address for clients from the settings. It can depend on the broker's id.
    pub fn advertise(&mut self, settings: &Settings) {
        let own = settings.advertised_listeners().into_iter().find(|it| it.name == self.name);
        self.advertised = own.map(|own| AdvertisedAddress {
            host: if own.host.is_empty() { machine_name() } else { own.host },
            port: if own.port == 0 { self.bound.port() } else { own.port },
        });
    }

    /// The address for a client that is connected to the local address `local`.
    pub fn advertised_to(&self, local: SocketAddr) -> AdvertisedAddress {
        self.advertised.clone().unwrap_or_else(|| AdvertisedAddress {
            host: local.ip().to_canonical().to_string(),
            port: local.port(),
        })
    }
}

pub fn machine_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// The certificates and the mechanisms of a listener.
type Secured = (Option<Arc<ServerTls>>, Option<Arc<Authenticator>>);

/// Opens the files that TLS and SASL of a listener need.
pub fn secured(
    settings: &Settings,
    name: &str,
    protocol: SecurityProtocol,
) -> Result<Secured, String> {
    let own = settings.of_listener(name);
    let (has_tls, has_sasl) = (protocol.has_tls(), protocol.has_sasl());
    let tls = has_tls.then(|| ServerTls::open(own, has_sasl)).transpose()?;
    let authenticator = has_sasl.then(|| Authenticator::open(own, has_tls)).transpose()?;
    Ok((tls.map(Arc::new), authenticator.map(Arc::new)))
}

/// The protocol that `listener.security.protocol.map` gives a listener.
pub fn security_protocol(settings: &Settings, name: &str) -> Result<SecurityProtocol, String> {
    let map = settings.get(&LISTENER_SECURITY_PROTOCOL_MAP);
    let protocol = map
        .iter()
        .filter_map(|item| item.split_once(':'))
        .find(|(listener, _)| listener.eq_ignore_ascii_case(name))
        .and_then(|(_, protocol)| SecurityProtocol::from_name(&protocol.to_ascii_uppercase()));
    protocol.ok_or_else(|| {
        format!("listener `{name}` has no protocol in {}", LISTENER_SECURITY_PROTOCOL_MAP.name)
    })
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    fn listener(sets: &[&str], bound: &str) -> Result<Listener, String> {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        for set in sets {
            loader.set(set).unwrap();
        }
        let settings = loader.finish().unwrap();
        let address = settings.listeners().remove(0);
        Listener::new(&settings, &address, bound.parse().unwrap())
    }

    #[test]
    fn without_an_advertised_address_clients_come_back_the_way_they_came() {
        let plain = listener(&[], "0.0.0.0:9092").unwrap();
        let told = plain.advertised_to("10.0.0.7:9092".parse().unwrap());
        assert_eq!((told.host.as_str(), told.port), ("10.0.0.7", 9092));
        let mapped = plain.advertised_to("[::ffff:10.0.0.7]:9092".parse().unwrap());
        assert_eq!(mapped.host, "10.0.0.7");
        let set = listener(&["advertised.listeners=PLAINTEXT://kafka.example:0"], "0.0.0.0:7");
        let told = set.unwrap().advertised_to("10.0.0.7:7".parse().unwrap());
        assert_eq!((told.host.as_str(), told.port), ("kafka.example", 7));
    }

    #[test]
    fn settings_are_accepted_as_containers_have_them() {
        let sets = [
            "advertised.listeners=PLAINTEXT://:9092",
            "listener.security.protocol.map=PLAINTEXT:plaintext",
        ];
        let advertised = listener(&sets, "0.0.0.0:9092").unwrap().advertised.unwrap();
        assert_eq!((advertised.host, advertised.port), (machine_name(), 9092));
    }
}
