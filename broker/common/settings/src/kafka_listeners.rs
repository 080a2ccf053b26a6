//! Which listeners of Kafka's file are for clients here.

use std::collections::BTreeMap;

/// Line, name and value.
pub(super) type Assignment = (usize, String, String);

/// Where clients of this machine connect when no listener is left.
pub(super) const LOOPBACK: &str = "PLAINTEXT://127.0.0.1:9092";

pub(super) const NO_KEY_STORE: &str = "it needs a certificate: see ssl.keystore.location";

/// Listeners that are not taken.
#[derive(Debug, Default)]
pub(super) struct DroppedListeners {
    /// The reason, by name in lower case.
    reasons: BTreeMap<String, &'static str>,
}

impl DroppedListeners {
    pub(super) fn of(assignments: &[Assignment]) -> Self {
        let mut reasons = BTreeMap::new();
        let value = |name: &str| {
            let found = assignments.iter().rfind(|(_, known, _)| known == name);
            found.map_or("", |(_, _, text)| text.as_str())
        };
        for name in value("controller.listener.names").split(',').map(str::trim) {
            let reason = "it is a controller listener, and brokers act as controllers without one";
            reasons.insert(name.to_ascii_lowercase(), reason);
        }
        let protocols = value("listener.security.protocol.map").split(',');
        let protocols: BTreeMap<String, &str> = protocols
            .filter_map(|item| item.trim().split_once(':'))
            .map(|(name, protocol)| (name.to_ascii_lowercase(), protocol))
            .collect();
        for listener in value("listeners").split(',').filter_map(listener_name) {
            let protocol = protocols.get(&listener).copied().unwrap_or(&listener);
            let of_listener = format!("listener.name.{listener}.ssl.keystore");
            let has_key =
                has_key(assignments, &of_listener) || has_key(assignments, "ssl.keystore");
            if protocol.to_ascii_uppercase().ends_with("SSL") && !has_key {
                reasons.entry(listener).or_insert(NO_KEY_STORE);
            }
        }
        Self { reasons }
    }

    /// Why a listener is not taken.
    pub(super) fn reason(&self, listener: &str) -> Option<&'static str> {
        self.reasons.get(&listener.to_ascii_lowercase()).copied()
    }

    /// The items of a list that name other listeners, and the names of those that are dropped.
    pub(super) fn split<'a>(&self, list: &'a str) -> (String, Vec<(&'a str, &'static str)>) {
        let (mut kept, mut dropped) = (Vec::new(), Vec::new());
        for item in list.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let name = item.split(':').next().unwrap_or_default();
            match self.reason(name) {
                Some(reason) => dropped.push((name, reason)),
                None => kept.push(item),
            }
        }
        (kept.join(","), dropped)
    }
}

fn listener_name(listener: &str) -> Option<String> {
    listener.trim().split_once("://").map(|(name, _)| name.to_ascii_lowercase())
}

fn has_key(assignments: &[Assignment], keystore: &str) -> bool {
    let mut names = assignments.iter().filter_map(|(_, name, _)| name.strip_prefix(keystore));
    names.any(|rest| matches!(rest, ".location" | ".certificate.chain"))
}

/// Adds the `listeners` that older files spell as host and port.
pub(super) fn with_listeners(mut assignments: Vec<Assignment>) -> Vec<Assignment> {
    for (list, host, port) in [
        ("listeners", "host.name", "port"),
        ("advertised.listeners", "advertised.host.name", "advertised.port"),
    ] {
        let find = |wanted: &str| assignments.iter().find(|(_, name, _)| name == wanted);
        let (host, port) = (find(host), find(port));
        let Some((line, ..)) = host.or(port).filter(|_| find(list).is_none()) else {
            continue;
        };
        let host = host.map_or("", |(_, _, host)| host.as_str());
        let port = port.map_or("9092", |(_, _, port)| port.as_str());
        let added = (*line, list.to_owned(), format!("PLAINTEXT://{host}:{port}"));
        assignments.push(added);
    }
    let is_old = |name: &str| {
        matches!(name, "port" | "host.name" | "advertised.host.name" | "advertised.port")
    };
    assignments.retain(|(_, name, _)| !is_old(name));
    assignments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assignments(pairs: &[(&str, &str)]) -> Vec<Assignment> {
        (1..).zip(pairs).map(|(line, (n, v))| (line, (*n).into(), (*v).into())).collect()
    }

    #[test]
    fn encrypted_listeners_without_a_key_store_are_dropped() {
        let mut all = assignments(&[
            ("listeners", "A://:1,SSL://:2,B://:3"),
            ("listener.security.protocol.map", "A:PLAINTEXT,B:SASL_SSL"),
        ]);
        let (kept, dropped) = DroppedListeners::of(&all).split("A://:1,SSL://:2,B://:3");
        assert_eq!((kept.as_str(), dropped.len()), ("A://:1", 2));
        all.push((4, "listener.name.b.ssl.keystore.location".into(), "/k.jks".into()));
        assert_eq!(DroppedListeners::of(&all).split("A://:1,SSL://:2,B://:3").0, "A://:1,B://:3");
    }

    #[test]
    fn host_and_port_are_a_listener() {
        let old = assignments(&[("port", "9093"), ("advertised.host.name", "k.example.com")]);
        let new = with_listeners(old);
        assert_eq!(new[0].2, "PLAINTEXT://:9093");
        assert_eq!(new[1].2, "PLAINTEXT://k.example.com:9092");
        assert_eq!(new.len(), 2);
    }
}
