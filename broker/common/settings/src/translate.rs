//! `strandline config --from server.properties`: translates Kafka's file to `strandline.toml`.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::kafka_listeners::{
    Assignment, DroppedListeners, LOOPBACK, NO_KEY_STORE, with_listeners,
};
use super::kafka_only::reason_without_meaning;
use super::registry::{
    broker_setting, is_table, name_of_listener, setting_of_listener, suggestion, topic_setting,
};
use super::setting::{Acting, Kind, Setting, Unit};
use super::value::{Value, humane_bytes, humane_milliseconds};

/// A translated file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Translation {
    /// `strandline.toml`.
    pub toml: String,
    /// Omitted lines with the reason, in the order of the file.
    pub left_out: Vec<LeftOut>,
    /// Settings that are accepted, but have no effect.
    pub without_effect: Vec<&'static str>,
}

/// An omitted line of Kafka's file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftOut {
    /// From 1.
    pub line: usize,
    pub name: String,
    /// The reason, and the replacement if there is one.
    pub reason: String,
}

/// Translates the text of a `server.properties`. Whatever cannot be taken is listed with the
/// reason.
pub fn translate(properties: &str) -> Translation {
    let properties = properties.strip_prefix('\u{feff}').unwrap_or(properties);
    let assignments = with_listeners(parse_properties(properties));
    let mut taken = Taken { dropped: DroppedListeners::of(&assignments), ..Taken::default() };
    for (line, name, text) in &assignments {
        if let Err(reason) = taken.take(*line, name, text) {
            taken.leave_out(*line, name, reason);
        }
    }
    taken.left_out.sort_by_key(|left_out| left_out.line);
    if taken.is_only_local {
        // It names the protocols of listeners that are gone.
        taken.settings.remove("listener.security.protocol.map");
    }
    let settings = taken.settings;
    let without_effect = settings
        .values()
        .filter(|(setting, _)| setting.acting == Acting::Stored)
        .map(|(setting, _)| setting.name)
        .collect();
    let mut toml = String::new();
    if is_one_of_several(&assignments) {
        toml.push_str(OTHER_BROKERS);
    }
    for (name, (setting, value)) in &settings {
        let name = toml_name(name);
        let _ = writeln!(toml, "{name} = {}", toml_value(setting, value));
    }
    Translation { toml, left_out: taken.left_out, without_effect }
}

/// What a broker of a cluster needs, as comments: Kafka's file does not say it.
const OTHER_BROKERS: &str = "\
# This broker is part of a cluster. Brokers find each other with these two settings:
#cluster.listener = \":9192\"
#cluster.join = \"s3://BUCKET/cluster\"
";

/// Whether the file is of a broker among others.
fn is_one_of_several(assignments: &[Assignment]) -> bool {
    assignments.iter().any(|(_, name, text)| match name.as_str() {
        "controller.quorum.voters" | "controller.quorum.bootstrap.servers" => text.contains(','),
        "default.replication.factor" => text.parse::<i16>().is_ok_and(|factor| factor > 1),
        _ => false,
    })
}

/// What is taken of a file.
#[derive(Default)]
struct Taken {
    dropped: DroppedListeners,
    settings: BTreeMap<String, (&'static Setting, Value)>,
    left_out: Vec<LeftOut>,
    /// No listener is left but one for this machine.
    is_only_local: bool,
}

impl Taken {
    fn leave_out(&mut self, line: usize, name: &str, reason: String) {
        self.left_out.push(LeftOut { line, name: name.to_owned(), reason });
    }

    /// Takes an assignment, or says why not.
    fn take(&mut self, line: usize, name: &str, text: &str) -> Result<(), String> {
        let of_listener = setting_of_listener(name)
            .map(|(listener, setting)| (name_of_listener(listener, setting.name), setting));
        let of_all = || broker_setting(name).map(|setting| (setting.name.to_owned(), setting));
        let (stored, setting) = of_listener.or_else(of_all).ok_or_else(|| reason(name))?;
        if let Some((listener, _)) = setting_of_listener(name)
            && let Some(why) = self.dropped.reason(listener)
        {
            return Err(format!("listener {listener} is left out: {why}"));
        }
        if text.is_empty() {
            return Err("it is empty".to_owned());
        }
        let text = match setting.name {
            "listeners" | "advertised.listeners" => self.listeners(line, setting.name, text)?,
            "controller.listener.names" => return Err(reason(name)),
            "data.dir" => self.data_dir(line, name, text),
            "authorizer.class.name" if setting.parse_kafka(text).is_err() => {
                let reason = format!(
                    "`{text}` is not supported; using `acl` instead, which has its own ACLs"
                );
                self.leave_out(line, name, reason);
                "acl".to_owned()
            }
            _ if setting.sensitive && text.contains("${") => {
                return Err("there are no config providers: set the secret itself".to_owned());
            }
            _ => text.to_owned(),
        };
        let value = setting.parse_kafka(&text).map_err(|error| error.to_string())?;
        self.settings.insert(stored, (setting, value));
        Ok(())
    }

    /// The listeners for clients. Those of controllers would be open to them here.
    fn listeners(&mut self, line: usize, name: &str, text: &str) -> Result<String, String> {
        let (kept, dropped) = self.dropped.split(text);
        for (listener, why) in &dropped {
            self.leave_out(line, name, format!("listener {listener} is left out: {why}"));
        }
        let is_for_clients = dropped.iter().any(|(_, why)| *why == NO_KEY_STORE);
        match (kept.is_empty(), name) {
            (false, _) => Ok(kept),
            (true, "listeners") if is_for_clients => {
                let reason =
                    format!("no listener is left; only this machine can connect, to {LOOPBACK}");
                self.leave_out(line, name, reason);
                self.is_only_local = true;
                Ok(LOOPBACK.to_owned())
            }
            _ => Err("no listener for clients is left".to_owned()),
        }
    }

    /// A new directory beside the first one of Kafka, whose files are not ours.
    fn data_dir(&mut self, line: usize, name: &str, text: &str) -> String {
        let (first, further) = text.split_once(',').unwrap_or((text, ""));
        let dir = format!("{}-strandline", first.trim().trim_end_matches('/'));
        self.leave_out(line, name, format!("Kafka's files stay as they are; data.dir is {dir}"));
        let further = further.trim();
        if !further.is_empty() {
            let reason = format!(
                "one data directory per broker; ignored: {further}. Combine the devices below the \
                 file system, or run a broker on each"
            );
            self.leave_out(line, name, reason);
        }
        dir
    }
}

fn reason(name: &str) -> String {
    if topic_setting(name).is_some() {
        return suggestion(name).unwrap_or_default();
    }
    match (reason_without_meaning(name), suggestion(name)) {
        (Some(reason), _) => reason.to_owned(),
        (None, Some(suggestion)) => format!("has no counterpart; {suggestion}"),
        (None, None) => "has no counterpart".to_owned(),
    }
}

/// Spells a name as a TOML key.
pub fn toml_name(name: &str) -> String {
    if is_table(name) { quoted(name) } else { name.to_owned() }
}

/// Spells a value as TOML, with units where possible.
pub fn toml_value(setting: &Setting, value: &Value) -> String {
    match (value, setting.unit) {
        (Value::Int(n), Unit::Bytes) if *n >= 1024 && n % 1024 == 0 => quoted(&humane_bytes(*n)),
        (Value::Int(n), Unit::Milliseconds) if *n >= 1000 && n % 1000 == 0 => {
            quoted(&humane_milliseconds(*n))
        }
        (Value::List(items), _) => {
            let items: Vec<_> = items.iter().map(|item| quoted(item)).collect();
            format!("[{}]", items.join(", "))
        }
        (Value::Text(text), _) => quoted(text),
        (value, _) if setting.kind == Kind::String => quoted(&value.to_string()),
        (value, _) => value.to_string(),
    }
}

fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

/// The assignments of a Java properties file: line, name, value. Handles comments, continued lines
/// and escapes as Java does.
pub fn parse_properties(text: &str) -> Vec<Assignment> {
    let mut all = Vec::new();
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.lines().enumerate();
    while let Some((index, first)) = lines.next() {
        let start = first.trim_start();
        if start.is_empty() || start.starts_with(['#', '!']) {
            continue;
        }
        let mut logical = start.to_owned();
        while logical.len() % 2 != logical.trim_end_matches('\\').len() % 2 {
            logical.pop();
            let Some((_, next)) = lines.next() else { break };
            logical.push_str(next.trim_start());
        }
        let (name, value) = split_assignment(&logical);
        all.push((index + 1, name, value));
    }
    all
}

fn split_assignment(line: &str) -> (String, String) {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let ends = !escaped && (c == '=' || c == ':' || c.is_whitespace());
        escaped = c == '\\' && !escaped;
        ends
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start();
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (unescaped(name), unescaped(rest.trim()))
}

fn unescaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }
        match chars.next() {
            Some('t') => out.push('\t'),
            Some('n') => out.push('\n'),
            Some('r') => out.push('\r'),
            Some('f') => out.push('\u{c}'),
            Some('u') => {
                let digits: String = chars.by_ref().take(4).collect();
                let code = u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32);
                out.push(code.unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            Some(other) => out.push(other),
            None => {}
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::broker_settings::{DATA_DIR, LISTENERS, LOG_SEGMENT_BYTES, NODE_ID};
    use crate::{Loader, Machine, Profile};

    /// The settings of the file that Kafka ships for a combined broker and controller.
    const SHIPPED: &str = r"
# comment
! another
process.roles=broker,controller
node.id = 1
controller.quorum.bootstrap.servers:localhost:9093
listeners=PLAINTEXT://:9092,\
    INTERNAL://:9094
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT
num.network.threads=3
log.cleaner.threads=2
log.dirs=/data/a,/data/b
log.segment.bytes=1073741824
log.retention.hours=168
retention.ms=5
zookeeper.connect localhost\:2181
made.up=\u00e4
";

    #[test]
    fn a_kafka_file_becomes_ours() {
        let translation = translate(SHIPPED);
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.file(Path::new("strandline.toml"), &translation.toml).unwrap();
        let settings = loader.finish().unwrap();
        assert_eq!(settings.get(&NODE_ID), 1);
        assert_eq!(settings.get(&DATA_DIR), "/data/a-strandline");
        assert_eq!(settings.get(&LISTENERS).len(), 2);
        assert_eq!(settings.get(&LOG_SEGMENT_BYTES), 1 << 30);
        assert!(translation.toml.contains("log.segment.bytes = \"1GiB\""));
        let names: Vec<_> = translation.left_out.iter().map(|l| l.name.as_str()).collect();
        let expected = [
            "process.roles",
            "controller.quorum.bootstrap.servers",
            "num.network.threads",
            "log.dirs",
            "log.dirs",
            "retention.ms",
            "zookeeper.connect",
            "made.up",
        ];
        assert_eq!(names, expected);
        assert_eq!(translation.left_out[0].line, 4);
        assert!(translation.left_out[4].reason.contains("/data/b"));
        assert!(translation.left_out[5].reason.contains("`log.retention.ms`"));
        assert!(translation.without_effect.is_empty(), "{:?}", translation.without_effect);
    }

    #[test]
    fn listeners_of_controllers_are_not_opened_to_clients() {
        let combined = translate(
            "listeners=PLAINTEXT://:9092, CONTROLLER://:9093\n\
             advertised.listeners=PLAINTEXT://host:9092,CONTROLLER://host:9093\n\
             controller.listener.names=CONTROLLER\n",
        );
        assert!(combined.toml.contains("PLAINTEXT://:9092"), "{}", combined.toml);
        assert!(!combined.toml.contains("CONTROLLER"), "{}", combined.toml);
        let alone = translate("controller.listener.names=A,B\nlisteners=A://:1,B://:2\n");
        assert_eq!(alone.toml, "");
        assert_eq!(alone.left_out[1].name, "listeners");
    }

    #[test]
    fn bad_values_are_listed_and_the_rest_is_taken() {
        let translation =
            translate("\u{feff}broker.id=2\nnum.partitions=one\nlog.retention.minutes=\n");
        assert_eq!(translation.toml, "node.id = 2\n");
        let listed: Vec<_> =
            translation.left_out.iter().map(|l| (l.line, l.reason.as_str())).collect();
        let invalid =
            "Invalid value one for configuration num.partitions: Not a number of type INT";
        assert_eq!(listed, [(2, invalid), (3, "it is empty")]);
    }

    #[test]
    fn authorization_stays_on_and_encrypted_listeners_do_not_open() {
        let translation = translate(
            "listeners=CLIENT://0.0.0.0:9092\nlistener.security.protocol.map=CLIENT:SASL_SSL\n\
             authorizer.class.name=io.confluent.Authorizer\n",
        );
        assert!(
            translation.toml.contains("authorizer.class.name = \"acl\""),
            "{}",
            translation.toml
        );
        assert!(translation.toml.contains("127.0.0.1:9092"), "{}", translation.toml);
        assert!(!translation.toml.contains("0.0.0.0"), "{}", translation.toml);
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.file(Path::new("strandline.toml"), &translation.toml).unwrap();
        loader.finish().unwrap();
    }

    #[test]
    fn properties_are_read_as_java_reads_them() {
        let parsed = parse_properties("a\\ b = c\\\n  d \\\\\ne\n=x\nf\\=g:\\t1\\\n");
        let pairs: Vec<_> = parsed.iter().map(|(l, n, v)| (*l, n.as_str(), v.as_str())).collect();
        let expected = [(1, "a b", "cd \\"), (3, "e", ""), (4, "", "x"), (5, "f=g", "\t1")];
        assert_eq!(pairs, expected);
    }
}
