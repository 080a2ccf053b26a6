//! Where tenants reach this cluster, and the `client.properties` that say so.

use std::net::IpAddr;

use strandline_admin_api::REGISTRY_PATH;
use strandline_admin_api::types::ICEBERG_PATH;
use strandline_auth::{Mechanism, ScramHash};
use strandline_broker::api::{SecurityProtocol, security_protocol};
use strandline_metadata::{Listener, Topology};
use strandline_settings::listeners::ADMIN;
use strandline_settings::own_settings::{
    ADMIN_LISTENER, ADVERTISED_ADMIN, ADVERTISED_BOOTSTRAP, PROXY_PROTOCOL_NETWORKS,
    SCHEMA_REGISTRY_LISTENER, TENANT_LISTENER,
};
use strandline_settings::security_settings::{SASL_ENABLED_MECHANISMS, SASL_PLAIN_WITHOUT_TLS};
use strandline_settings::{Key, Settings, split_host_port};

use crate::StartError;

/// The client property with the address of the admin port, for the commands of `strandline`.
pub const ADMIN_PROPERTY: &str = "strandline.admin";

const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

/// The listener for tenants.
pub(crate) struct TenantEndpoint<'a> {
    settings: &'a Settings,
    topology: &'a Topology,
    /// As this broker has registered it.
    listener: &'a Listener,
    has_tls: bool,
    mechanism: Mechanism,
}

/// Fails if `tenant.listener` names no listener, which would leave new tenants without a file.
pub(crate) fn check_tenant_listener(settings: &Settings) -> Result<(), StartError> {
    let exists =
        |name: &str| settings.listeners().iter().any(|it| it.name.eq_ignore_ascii_case(name));
    match settings.get(&TENANT_LISTENER) {
        Some(name) if !exists(&name) => {
            Err(StartError::Listen(format!("tenant.listener: `{name}` is not in listeners")))
        }
        _ => Ok(()),
    }
}

impl<'a> TenantEndpoint<'a> {
    /// Chooses as `tenant.listener` describes. `None` if no such listener accepts passwords.
    pub(crate) fn find(settings: &'a Settings, topology: &'a Topology, own: i32) -> Option<Self> {
        let named = settings.get(&TENANT_LISTENER);
        let listeners = topology.brokers.get(&own)?.listeners.iter();
        let listeners = listeners
            .filter(|it| named.as_ref().is_none_or(|name| it.name.eq_ignore_ascii_case(name)));
        let candidates = listeners.filter_map(|listener| {
            let protocol =
                security_protocol(settings, &listener.name).ok().filter(|it| it.has_sasl())?;
            let mechanism = mechanism(settings, listener, protocol)?;
            Some(Self { settings, topology, listener, has_tls: protocol.has_tls(), mechanism })
        });
        let shared = settings.get(&ADVERTISED_BOOTSTRAP);
        candidates.min_by_key(|it| (it.advertised_bootstrap() == shared, !it.has_tls))
    }

    /// One address to bootstrap from.
    pub(crate) fn address(&self) -> String {
        self.advertised_bootstrap()
            .unwrap_or_else(|| address(&self.listener.host, self.listener.port))
    }

    pub(crate) fn client_properties(&self, user: &str, password: &str) -> String {
        let module = if self.mechanism == Mechanism::Plain { PLAIN } else { SCRAM };
        let login =
            format!("{module} required username={} password={};", quoted(user), quoted(password));
        let protocol = if self.has_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" };
        let mut properties = vec![
            ("bootstrap.servers", self.bootstrap_servers()),
            ("security.protocol", protocol.to_owned()),
            ("sasl.mechanism", self.mechanism.name().to_owned()),
            ("sasl.jaas.config", login),
        ];
        // Commands use `security.protocol` for both ports, and must not send the password without
        // the TLS that the admin port expects.
        if self.has_tls || !self.admin_has_tls() {
            properties.extend(self.settings.get(&ADVERTISED_ADMIN).map(|it| (ADMIN_PROPERTY, it)));
        }
        if let Some((url, registry_path)) = self.http() {
            properties.extend([
                ("schema.registry.url", format!("{url}{registry_path}")),
                ("basic.auth.credentials.source", "USER_INFO".to_owned()),
                ("basic.auth.user.info", format!("{user}:{password}")),
                ("iceberg.catalog.uri", format!("{url}{ICEBERG_PATH}")),
            ]);
        }
        properties.iter().map(|(name, value)| format!("{name}={}\n", escaped(value))).collect()
    }

    fn advertised_bootstrap(&self) -> Option<String> {
        self.settings.of_listener(&self.listener.name).get(&ADVERTISED_BOOTSTRAP)
    }

    fn bootstrap_servers(&self) -> String {
        self.advertised_bootstrap().unwrap_or_else(|| {
            let all = self.topology.brokers.values().flat_map(|broker| &broker.listeners);
            let same = all.filter(|it| it.name == self.listener.name);
            same.map(|it| address(&it.host, it.port)).collect::<Vec<_>>().join(",")
        })
    }

    fn admin_has_tls(&self) -> bool {
        security_protocol(self.settings, ADMIN).is_ok_and(SecurityProtocol::has_tls)
    }

    /// The URL of the port with the registry and the catalog, and the registry's path on it.
    fn http(&self) -> Option<(String, &'static str)> {
        let url = |has_tls, at| format!("{}://{at}", if has_tls { "https" } else { "http" });
        if let Some(advertised) = self.settings.get(&ADVERTISED_ADMIN) {
            // A proxy may end TLS for an admin port that has none.
            return Some((url(self.has_tls || self.admin_has_tls(), advertised), REGISTRY_PATH));
        }
        let ports = [(&SCHEMA_REGISTRY_LISTENER, ""), (&ADMIN_LISTENER, REGISTRY_PATH)];
        let direct = |(port, path)| Some((url(self.admin_has_tls(), self.direct(port)?), path));
        ports.into_iter().find_map(direct)
    }

    /// The address of an HTTP port on the bootstrap host. `None` if it would refuse the tenant's
    /// password, or if anything suggests that the host is a proxy, which has other ports.
    fn direct(&self, setting: &Key<Option<String>>) -> Option<String> {
        let (bound, port) = split_host_port(&self.settings.get(setting)?).ok()?;
        let (host, client_port) = split_host_port(&self.address()).ok()?;
        let first = self.settings.listeners().into_iter().next()?;
        let is_direct = *first.name == *self.listener.name
            && first.port == client_port
            && self.settings.of_listener(&first.name).get(&PROXY_PROTOCOL_NETWORKS).is_empty();
        let is_open = is_loopback(&host) || self.admin_has_tls() && !is_loopback(&bound);
        (is_direct && is_open && port != 0).then(|| address(&host, port))
    }
}

fn mechanism(
    settings: &Settings,
    listener: &Listener,
    protocol: SecurityProtocol,
) -> Option<Mechanism> {
    let settings = settings.of_listener(&listener.name);
    let enabled = settings.get(&SASL_ENABLED_MECHANISMS);
    let has_plain = protocol.has_tls() || settings.get(&SASL_PLAIN_WITHOUT_TLS);
    let scram = ScramHash::ALL.into_iter().rev().map(Mechanism::Scram);
    let mut wanted = scram.chain(has_plain.then_some(Mechanism::Plain));
    wanted.find(|wanted| enabled.iter().any(|name| Mechanism::from_name(name) == Some(*wanted)))
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// A string in a JAAS configuration.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

/// The value of a property. Java reads the file as ISO 8859-1.
fn escaped(text: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(b'\\') => r"\\".to_owned(),
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(unit).collect()
}

#[cfg(test)]
mod tests {
    use strandline_metadata::records::{BrokerListener, RegisterBroker};
    use strandline_metadata::simulated::SimulatedMetadata;
    use strandline_protocol::Uuid;
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    const TWO_LISTENERS: &str = "listeners=IN://:1,OUT://:2 advertised.listeners=IN://inner:1,OUT://outer:2 \
        admin.listener=:3 listener.security.protocol.map=IN:SASL_SSL,OUT:SASL_SSL,ADMIN:SASL_SSL";

    fn settings(more: &str) -> Settings {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        for assignment in TWO_LISTENERS.split(' ').chain(more.split_whitespace()) {
            loader.set(assignment).unwrap();
        }
        loader.finish().unwrap()
    }

    /// The brokers, the admin port and the registry in a tenant's file.
    fn addresses(settings: &Settings) -> [String; 3] {
        let listeners = settings.advertised_listeners().into_iter().map(|it| BrokerListener {
            name: it.name.into(),
            host: it.host.into(),
            port: it.port.into(),
            ..Default::default()
        });
        let incarnation = Uuid([1; 16]);
        let listeners = listeners.collect();
        let register = RegisterBroker {
            broker_id: 1,
            incarnation,
            listeners,
            level_max: 1,
            ..Default::default()
        };
        let mut metadata = SimulatedMetadata::default();
        metadata.apply(1, incarnation, register.into()).unwrap();
        let file = TenantEndpoint::find(settings, &metadata.topology(), 1)
            .unwrap()
            .client_properties("a/b", "c");
        ["bootstrap.servers", ADMIN_PROPERTY, "schema.registry.url"].map(|name| {
            let value = file.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            value.unwrap_or_default().to_owned()
        })
    }

    #[test]
    fn a_file_has_only_addresses_that_its_tenant_can_use() {
        for (more, expected) in [
            ("", ["inner:1", "", "https://inner:3/registry"]),
            ("schema.registry.listener=:4", ["inner:1", "", "https://inner:4"]),
            ("admin.listener=127.0.0.1:3", ["inner:1", "", ""]),
            ("proxy.protocol.networks=10.0.0.1", ["inner:1", "", ""]),
            ("listener.name.out.advertised.bootstrap=any:2", ["any:2", "", ""]),
            ("tenant.listener=out", ["outer:2", "", ""]),
            ("advertised.bootstrap=any:5", ["any:5", "", ""]),
            (
                "advertised.bootstrap=any:5 advertised.admin=web:5",
                ["any:5", "web:5", "https://web:5/registry"],
            ),
            (
                "advertised.admin=web:5 listener.security.protocol.map=IN:SSL,OUT:SASL_PLAINTEXT,ADMIN:SASL_SSL",
                ["outer:2", "", "https://web:5/registry"],
            ),
        ] {
            assert_eq!(addresses(&settings(more)), expected, "{more}");
        }
    }

    #[test]
    fn the_listener_for_tenants_must_exist() {
        check_tenant_listener(&settings("tenant.listener=out")).unwrap();
        check_tenant_listener(&settings("tenant.listener=other")).unwrap_err();
    }
}
