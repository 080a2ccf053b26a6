//! The `client.properties` with which a user reaches this cluster.

use strandline_auth::{Mechanism, ScramHash};
use strandline_metadata::{Listener, Topology};
use strandline_settings::Settings;
use strandline_settings::own_settings::ADVERTISED_BOOTSTRAP;
use strandline_settings::security_settings::{SASL_ENABLED_MECHANISMS, SASL_PLAIN_WITHOUT_TLS};

use strandline_broker::api::SecurityProtocol;

const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

/// Uses the first listener that accepts passwords, preferably one with TLS. `None` if there is none.
pub(super) fn client_properties(
    settings: &Settings,
    topology: &Topology,
    user: &str,
    password: &str,
) -> Option<String> {
    let listeners = || topology.brokers.values().flat_map(|broker| &broker.listeners);
    let protocols = [
        (SecurityProtocol::SaslSsl, "SASL_SSL"),
        (SecurityProtocol::SaslPlaintext, "SASL_PLAINTEXT"),
    ];
    let (chosen, protocol, mechanism) = protocols.into_iter().find_map(|(protocol, name)| {
        let mut secured = listeners().filter(|of| of.security_protocol == protocol.code());
        secured.find_map(|of| Some((of, name, mechanism(settings, of, protocol)?)))
    })?;
    let addresses: Vec<_> = listeners().filter(|of| of.name == chosen.name).map(address).collect();
    let module = if mechanism == Mechanism::Plain { PLAIN } else { SCRAM };
    Some(format!(
        "bootstrap.servers={}\nsecurity.protocol={protocol}\nsasl.mechanism={}\n\
         sasl.jaas.config={module} required username=\"{}\" password=\"{}\";\n",
        settings
            .of_listener(&chosen.name)
            .get(&ADVERTISED_BOOTSTRAP)
            .unwrap_or_else(|| addresses.join(",")),
        mechanism.name(),
        escaped(user),
        escaped(password),
    ))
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

fn address(listener: &Listener) -> String {
    let (host, port) = (&*listener.host, listener.port);
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Text is read twice, as a property and as a JAAS string. Java reads the file as ISO 8859-1.
fn escaped(text: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(b'\\') => r"\\\\".to_owned(),
        Ok(b'"') => r#"\\""#.to_owned(),
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(unit).collect()
}
