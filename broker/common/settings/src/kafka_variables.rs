//! The `KAFKA_*` and `KAFKA_CFG_*` environment variables of the Apache, Confluent and Bitnami images.

use super::broker_settings::DATA_DIR;
use super::kafka_only::reason_without_meaning;
use super::loader::{Found, find_variable};
use super::own_settings::OWN;

/// If it is `true`, Kafka's variables are read. Only our images set it: elsewhere, such variables
/// may be meant for Kafka's own programs.
pub(super) const SWITCH: &str = "STRANDLINE_KAFKA_VARIABLES";

/// Prefixes of variables for the JVM, and of those that Kubernetes defines for a service named `kafka`.
const NOT_SETTINGS: &[&str] = &[
    "GC_LOG_",
    "HEAP_OPTS",
    "HOME",
    "JMX_",
    "JVM_",
    "LOG4J_",
    "OPTS",
    "PORT",
    "SERVICE_",
    "TOOLS_LOG4J_",
    "VERSION",
];

/// The authorizers of Kafka with ZooKeeper, whose rules are the same as ours.
const FORMER_AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// What one of Kafka's variables means here.
#[derive(Debug)]
pub(super) enum Meaning {
    /// A setting and its value.
    Setting(Found, String),
    /// It is ignored for this reason.
    Ignored(&'static str),
    /// It names several controllers or only one role, so this broker is meant to be part of a cluster.
    Cluster,
}

/// `None` if it is not one of Kafka's variables.
pub(super) fn without_prefix(variable: &str) -> Option<&str> {
    variable.strip_prefix("KAFKA_CFG_").or_else(|| variable.strip_prefix("KAFKA_"))
}

/// `None` for a variable that is read elsewhere, or ignored without a warning.
pub(super) fn meaning(variable: &str, text: &str) -> Option<Meaning> {
    let name = without_prefix(variable)?;
    if name == "OPTS" && text.contains("java.security.auth.login.config") {
        return Some(Meaning::Ignored("JAAS files are not read; see plain.sasl.jaas.config"));
    }
    if text.is_empty() || NOT_SETTINGS.iter().any(|prefix| name.starts_with(prefix)) {
        return None;
    }
    let names_voters =
        matches!(name, "CONTROLLER_QUORUM_VOTERS" | "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS");
    let is_list = text.contains(',');
    if (names_voters && is_list) || (name == "PROCESS_ROLES" && !is_list) {
        return Some(Meaning::Cluster);
    }
    // It asks Kafka to choose an id.
    if name == "BROKER_ID" && text == "-1" {
        return None;
    }
    if matches!(name, "CLIENT_USERS" | "CLIENT_PASSWORDS") {
        return None;
    }
    let (name, text) = translated(name, text);
    let is_kafkas = |(_, setting): &Found| OWN.iter().all(|own| own.name != setting.name);
    Some(match find_variable(&name).filter(is_kafkas) {
        Some((_, setting)) if setting.name == DATA_DIR.name => return None,
        Some(found) => Meaning::Setting(found, text),
        None => {
            let reason = reason_without_meaning(&name.to_ascii_lowercase().replace('_', "."));
            Meaning::Ignored(reason.unwrap_or("it is not one of Kafka's settings"))
        }
    })
}

/// The name and value in Kafka's own terms. Ignoring one of these would leave a broker less secure
/// than its environment asks for.
fn translated(name: &str, text: &str) -> (String, String) {
    let client_auth = name.strip_prefix("TLS_").and_then(|rest| rest.strip_suffix("CLIENT_AUTH"));
    match (name, client_auth) {
        (_, Some("" | "CLIENT_")) => ("SSL_CLIENT_AUTH".to_owned(), text.to_owned()),
        (_, Some(listener)) => {
            (format!("LISTENER_NAME_{listener}SSL_CLIENT_AUTH"), text.to_owned())
        }
        ("SSL_KEYSTORE_FILENAME" | "SSL_TRUSTSTORE_FILENAME", _) => {
            (name.replace("FILENAME", "LOCATION"), format!("/etc/kafka/secrets/{text}"))
        }
        ("AUTHORIZER_CLASS_NAME", _) if FORMER_AUTHORIZERS.contains(&text.trim()) => {
            (name.to_owned(), "acl".to_owned())
        }
        _ => (name.to_owned(), text.to_owned()),
    }
}

/// The users and passwords that Bitnami's variables name, if Kafka's variables are read.
///
/// # Errors
/// If the two lists differ in length.
pub fn client_users(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Vec<(String, String)>, &'static str> {
    if !variable(SWITCH).is_some_and(|text| text.eq_ignore_ascii_case("true")) {
        return Ok(Vec::new());
    }
    let [users, passwords] = ["KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS"].map(|name| {
        let text = variable(name).unwrap_or_default();
        text.split([',', ';', ' '])
            .filter(|item| !item.is_empty())
            .map(str::to_owned)
            .collect::<Vec<_>>()
    });
    match users.len() == passwords.len() {
        true => Ok(users.into_iter().zip(passwords).collect()),
        false => {
            Err("KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS must be lists of the same length")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker_settings::{NODE_ID, NUM_PARTITIONS};
    use crate::{ConfigError, Loader, Machine, Profile, Settings};

    /// The settings and warnings of a container with these `NAME=VALUE` lines.
    fn load(block: &str) -> Result<(Settings, Vec<String>), ConfigError> {
        let pairs = block.split_whitespace().filter_map(|line| line.split_once('='));
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.environment(pairs.map(|(name, text)| (name.to_owned(), text.to_owned())))?;
        let warnings = loader.warnings().to_vec();
        Ok((loader.finish()?, warnings))
    }

    fn in_image(block: &str) -> Result<(Settings, Vec<String>), ConfigError> {
        load(&format!("{block} {SWITCH}=true"))
    }

    fn listeners(settings: &Settings) -> Vec<String> {
        settings.listeners().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn they_are_read_only_in_the_image_and_our_own_win() {
        let partitions = |loaded: Result<(Settings, _), _>| loaded.unwrap().0.get(&NUM_PARTITIONS);
        assert_eq!(partitions(load("KAFKA_NUM_PARTITIONS=3")), 1);
        assert_eq!(partitions(in_image("KAFKA_NUM_PARTITIONS=3")), 3);
        assert_eq!(partitions(in_image("KAFKA_CFG_NUM_PARTITIONS=4")), 4);
        assert_eq!(partitions(in_image("STRANDLINE_NUM_PARTITIONS=5 KAFKA_NUM_PARTITIONS=3")), 5);
    }

    #[test]
    fn listeners_follow_from_the_advertised_ones() {
        let block = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,HOST://localhost:9092
            KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,HOST:plaintext";
        let (settings, _) = in_image(block).unwrap();
        assert_eq!(listeners(&settings), ["PLAINTEXT://:29092", "HOST://:9092"]);
        let (settings, _) =
            in_image(&format!("{block} KAFKA_LISTENERS=PLAINTEXT://a:1,HOST://a:2")).unwrap();
        assert_eq!(listeners(&settings), ["PLAINTEXT://a:1", "HOST://a:2"]);
    }

    #[test]
    fn both_names_of_the_node_id_must_agree() {
        let (settings, _) = in_image("KAFKA_BROKER_ID=7 KAFKA_CFG_NODE_ID=7").unwrap();
        assert_eq!(settings.get(&NODE_ID), 7);
        let error = in_image("KAFKA_BROKER_ID=7 KAFKA_NODE_ID=8").unwrap_err().to_string();
        assert!(error.contains("KAFKA_BROKER_ID") && error.contains("KAFKA_NODE_ID"), "{error}");
    }

    #[test]
    fn what_is_ignored_is_named_unless_it_is_for_the_jvm_or_from_kubernetes() {
        let silent = "KAFKA_HEAP_OPTS=-Xmx1g KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_NUM_PARTITIONS=
            KAFKA_SERVICE_HOST=10.0.0.1 KAFKA_OPTS=-Dx KAFKA_JMX_PORT=9101";
        assert_eq!(in_image(silent).unwrap().1, [""; 0]);
        for (variable, reason) in [
            ("KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181", "no ZooKeeper"),
            ("KAFKA_LOG_DIRS=/no-such-volume/data", "no volume"),
            ("KAFKA_OPTS=-Djava.security.auth.login.config=/jaas", "JAAS"),
            ("KAFKA_THREADS=many", "not one of Kafka's"),
        ] {
            let (settings, warnings) = in_image(variable).unwrap();
            assert!(matches!(&warnings[..], [only] if only.contains(reason)), "{warnings:?}");
            assert_eq!(settings.place(&DATA_DIR), None);
        }
    }

    #[test]
    fn kafkas_volume_replaces_the_data_directory_of_the_image() {
        let dir = tempfile::tempdir().unwrap();
        let shown = dir.path().display();
        let block = format!("STRANDLINE_DATA_DIR={shown}/own KAFKA_LOG_DIRS={shown}");
        let (settings, warnings) = in_image(&block).unwrap();
        assert_eq!((settings.data_dir(), warnings), (dir.path().join("strandline"), Vec::new()));
        assert_eq!(load(&block).unwrap().0.data_dir(), dir.path().join("own"));
    }

    #[test]
    fn a_new_broker_that_would_meet_others_through_zookeeper_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let data = format!("STRANDLINE_DATA_DIR={}", dir.path().display());
        let with = |more: &str| in_image(&format!("{data} KAFKA_ZOOKEEPER_CONNECT=z:2181 {more}"));
        with("KAFKA_BROKER_ID=1 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1").unwrap();
        let signs = ["KAFKA_BROKER_ID=2", "KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3"];
        for sign in signs {
            let error = with(sign).unwrap_err().to_string();
            assert!(error.contains("STRANDLINE_CLUSTER_JOIN"), "{error}");
            with(&format!("{sign} STRANDLINE_CLUSTER_LISTENER=:9192")).unwrap();
            in_image(&format!("{data} {sign}")).unwrap();
        }
        std::fs::create_dir(dir.path().join("journal")).unwrap();
        with(&signs.join(" ")).unwrap();
    }

    #[test]
    fn the_brokers_of_a_cluster_do_not_start_as_separate_ones() {
        in_image("KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093").unwrap();
        in_image("KAFKA_PROCESS_ROLES=broker,controller KAFKA_BROKER_ID=-1").unwrap();
        for part in
            ["KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093", "KAFKA_PROCESS_ROLES=broker"]
        {
            let error = in_image(part).unwrap_err().to_string();
            assert!(error.contains("STRANDLINE_CLUSTER_JOIN"), "{error}");
            in_image(&format!("{part} STRANDLINE_CLUSTER_LISTENER=:9192")).unwrap();
        }
    }
}
