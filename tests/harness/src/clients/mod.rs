//! The client programs of `tests/clients` behind one interface: what `SPEC.md` says, as Rust.

pub mod console;
mod history;
mod kcat;
mod member;
mod record;
mod remote;

use std::time::Duration;

use anyhow::{Context, Result};

pub use history::History;
pub use member::{Acks, Copier, Delivery, Member, Producers, ShareMembers};
pub use record::{Reading, Written, expected};
pub use remote::Remote;

use crate::command::Cmd;
use crate::tools;

/// Longest time for one program to write or read what a test asks for.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The same for a few records, and for a client that is refused and tries again.
const SECURED_TIMEOUT: Duration = Duration::from_secs(60);

/// Every codec of Kafka.
pub const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];

/// A client library.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Client {
    /// Apache Kafka's own.
    Java,
    /// kcat, with the librdkafka of Debian.
    Kcat,
    /// confluent-kafka for Python: librdkafka.
    Confluent,
    /// kafka-python.
    KafkaPython,
    /// aiokafka.
    Aiokafka,
    /// kafkajs.
    Kafkajs,
    /// franz-go.
    FranzGo,
    /// sarama.
    Sarama,
    /// kafka-go.
    KafkaGo,
}

/// Where reading begins.
#[derive(Debug, Clone, Copy)]
pub enum From {
    /// At the log start.
    Earliest,
    /// At an offset, in every partition.
    Offset(i64),
    /// At the first record of at least this time.
    Time(i64),
}

impl Client {
    /// All of them.
    pub const ALL: [Self; 9] = [
        Self::Java,
        Self::Kcat,
        Self::Confluent,
        Self::KafkaPython,
        Self::Aiokafka,
        Self::Kafkajs,
        Self::FranzGo,
        Self::Sarama,
        Self::KafkaGo,
    ];

    /// Those that know the consumer protocol (KIP-848).
    pub const NEXT_PROTOCOL: [Self; 3] = [Self::Java, Self::Confluent, Self::FranzGo];

    /// Those that copy in groups of several members, in transactions.
    pub const WITH_TRANSACTIONS: [Self; 5] =
        [Self::Java, Self::Confluent, Self::KafkaPython, Self::FranzGo, Self::Sarama];

    /// Its name in reports, and the beginning of the names of its producers.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Java => "java",
            Self::Kcat => "kcat",
            Self::Confluent => "confluent-kafka",
            Self::KafkaPython => "kafka-python",
            Self::Aiokafka => "aiokafka",
            Self::Kafkajs => "kafkajs",
            Self::FranzGo => "franz-go",
            Self::Sarama => "sarama",
            Self::KafkaGo => "kafka-go",
        }
    }

    /// Whether a member that leaves while records arrive shows every record that it commits.
    ///
    /// kcat does not: it looks at its stop flag after the poll that stored a record's offset and
    /// before it prints the record, so that a signal between the two loses one record at most.
    #[must_use]
    pub const fn prints_all_it_commits(self) -> bool {
        !matches!(self, Self::Kcat)
    }

    /// Whether its producer writes a record once if it has to send it again.
    #[must_use]
    pub const fn is_idempotent(self) -> bool {
        !matches!(self, Self::KafkaGo)
    }

    /// The program, installed where it is missing.
    fn program(self) -> Result<Cmd> {
        match self {
            Self::Java => Ok(Cmd::new(tools::java()?)
                .args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"])
                .arg(tools::java_client_classes()?)
                .arg("Client")),
            Self::Kcat => Ok(Cmd::new(tools::kcat()?)),
            Self::Confluent => tools::python_client("confluent_kafka_client"),
            Self::KafkaPython => tools::python_client("kafka_python_client"),
            Self::Aiokafka => tools::python_client("aiokafka_client"),
            Self::Kafkajs => tools::node_client(),
            Self::FranzGo | Self::Sarama | Self::KafkaGo => {
                Ok(Cmd::new(tools::go_client(self.name())?))
            }
        }
    }

    /// A command of its program for a listener with TLS or SASL; `security` as in `SPEC.md`.
    ///
    /// # Errors
    /// When the client cannot be had.
    pub fn secured(self, command: &str, topic: &Topic, security: &str) -> Result<Cmd> {
        let command = self.program()?.arg(command);
        let command = command.args(["--bootstrap", &topic.bootstrap, "--topic", &topic.name]);
        Ok(command.args(["--security", security]).timeout(SECURED_TIMEOUT))
    }

    /// Installs what it needs.
    ///
    /// # Errors
    /// When that cannot be had.
    pub fn install(self) -> Result<()> {
        self.program().map(drop).with_context(|| format!("client `{}`", self.name()))
    }

    /// Writes the records `first .. first + count` of `producer`, in equal parts with each codec.
    ///
    /// # Errors
    /// When the client fails.
    pub fn produce(self, to: &Topic, producer: &str, span: Span, codecs: &[&str]) -> Result<()> {
        if self == Self::Kcat {
            return kcat::produce(self.program()?, to, producer, span, codecs);
        }
        self.program()?
            .args(["produce", "--bootstrap", &to.bootstrap, "--topic", &to.name])
            .args(["--producer", producer, "--codec", &codecs.join(",")])
            .args(["--first".to_owned(), span.first.to_string()])
            .args(["--count".to_owned(), span.count.to_string()])
            .timeout(TIMEOUT)
            .output()
            .map(drop)
    }

    /// Starts a process for many producers; possible for Java, confluent-kafka and franz-go.
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn producers(self, bootstrap: &str) -> Result<Producers> {
        let program = match self {
            Self::Confluent => tools::python_client("confluent_kafka_producers")?,
            _ => self.program()?,
        };
        Producers::start(self, program.args(["producers", "--bootstrap", bootstrap]))
    }

    /// Reads every partition from a place to the end.
    ///
    /// # Errors
    /// When the client fails, or prints what is no record.
    pub fn read(self, topic: &Topic, from: From) -> Result<Vec<Reading>> {
        if self == Self::Kcat {
            return kcat::read(self.program()?, topic, from);
        }
        let from = match from {
            From::Earliest => "earliest".to_owned(),
            From::Offset(offset) => format!("offset:{offset}"),
            From::Time(millis) => format!("time:{millis}"),
        };
        let lines = self
            .program()?
            .args(["consume", "--bootstrap", &topic.bootstrap, "--topic", &topic.name])
            .args(["--assign", "--from", &from])
            .timeout(TIMEOUT)
            .output()?;
        lines.lines().map(Reading::parse).collect()
    }

    /// Lets several consumers join a share group; possible for [`Self::Java`] and [`Self::Confluent`].
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn share(self, topic: &Topic, group: &str, consumers: usize) -> Result<ShareMembers> {
        let program = match self {
            Self::Confluent => tools::python_client("confluent_kafka_share"),
            _ => self.program(),
        };
        let command = program?
            .args(["share", "--bootstrap", &topic.bootstrap, "--topic", &topic.name])
            .args(["--group", group, "--consumers", &consumers.to_string()]);
        ShareMembers::start(self, command)
    }

    /// Reads every partition from the beginning in many small fetches, with kcat.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_slowly(topic: &Topic) -> Result<Vec<Reading>> {
        let program = Self::Kcat.program()?.args(["-X", "fetch.message.max.bytes=4000"]);
        kcat::read(program, topic, From::Earliest)
    }

    /// Joins a group with the consumer protocol (KIP-848) and reads until the member is told to leave; possible for
    /// [`Self::NEXT_PROTOCOL`].
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn join_next(self, topic: &Topic, group: &str) -> Result<Member> {
        let command = self
            .program()?
            .args(["consume", "--bootstrap", &topic.bootstrap, "--topic", &topic.name])
            .args(["--group", group, "--protocol", "consumer"]);
        Member::start(self, command)
    }

    /// Joins a group and reads until the member is told to leave.
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn join(self, topic: &Topic, group: &str) -> Result<Member> {
        self.join_with(topic, group, &[])
    }

    /// The same with `read_committed`.
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn join_committed(self, topic: &Topic, group: &str) -> Result<Member> {
        self.join_with(topic, group, &["--committed"])
    }

    fn join_with(self, topic: &Topic, group: &str, options: &[&str]) -> Result<Member> {
        let program = self.program()?;
        if self == Self::Kcat {
            return Member::start(self, kcat::join(program, topic, group));
        }
        let command = program
            .args(["consume", "--bootstrap", &topic.bootstrap, "--topic", &topic.name])
            .args(["--group", group])
            .args(options);
        Member::start(self, command)
    }

    /// Reads all committed records with the Java client.
    ///
    /// # Errors
    /// When the client fails, or prints what is no record.
    pub fn read_committed(topic: &Topic) -> Result<Vec<Reading>> {
        let lines = Self::Java
            .program()?
            .args(["consume", "--bootstrap", &topic.bootstrap, "--topic", &topic.name])
            .args(["--assign", "--from", "earliest", "--committed"])
            .timeout(TIMEOUT)
            .output()?;
        lines.lines().map(Reading::parse).collect()
    }

    /// Copies a topic to another one through transactions until told to end, whatever fails. Only [`Self::Java`] and
    /// [`Self::Confluent`] can do that.
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn copy(self, from: &Topic, to: &str, transactional_id: &str) -> Result<Copier> {
        Copier::start(self, self.copier(from, to, transactional_id)?)
    }

    /// The same with several members in one process, which any failure ends; possible for [`Self::WITH_TRANSACTIONS`].
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn copy_together(
        self,
        from: &Topic,
        to: &str,
        transactional_id: &str,
        members: usize,
        protocol: &str,
    ) -> Result<Copier> {
        let command = self.copier(from, to, transactional_id)?;
        let command = command.args(["--members", &members.to_string(), "--protocol", protocol]);
        Copier::start(self, command)
    }

    fn copier(self, from: &Topic, to: &str, transactional_id: &str) -> Result<Cmd> {
        let program = match self {
            Self::Confluent => tools::python_client("confluent_kafka_copier")?,
            Self::KafkaPython => tools::python_client("kafka_python_copier")?,
            _ => self.program()?,
        };
        Ok(program
            .args(["copy", "--bootstrap", &from.bootstrap, "--topic", &from.name, "--to", to])
            .args(["--group", to, "--transactional-id", transactional_id]))
    }

    /// Writes records of `producer`, at most `rate` a second, until told to end; the clients for
    /// which that is possible are [`Self::Java`] and [`Self::Confluent`].
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn produce_until_told(self, to: &Topic, producer: &str, rate: u32) -> Result<Acks> {
        Acks::start(self, producer, self.produce_command(to, producer, rate)?)
    }

    /// The same with the library's own settings for errors, as most applications have them. Java, confluent-kafka and
    /// franz-go.
    ///
    /// # Errors
    /// When the program cannot be started.
    pub fn produce_with_defaults(self, to: &Topic, producer: &str, rate: u32) -> Result<Acks> {
        let command = self.produce_command(to, producer, rate)?.arg("--defaults");
        Acks::start(self, producer, command)
    }

    fn produce_command(self, to: &Topic, producer: &str, rate: u32) -> Result<Cmd> {
        let command = self
            .program()?
            .args(["produce", "--bootstrap", &to.bootstrap, "--topic", &to.name])
            .args(["--producer", producer, "--codec", "lz4", "--count", "0", "--acks"]);
        Ok(command.args(["--rate".to_owned(), rate.to_string()]))
    }
}

/// A topic of some broker.
#[derive(Debug, Clone)]
pub struct Topic {
    /// `HOST:PORT`.
    pub bootstrap: String,
    /// Its name.
    pub name: String,
}

/// Sequences of one producer.
#[derive(Debug, Clone, Copy)]
pub struct Span {
    /// The first.
    pub first: u64,
    /// How many.
    pub count: u64,
}

impl Span {
    /// `parts` spans of as equal length as can be, which together are this one.
    fn parts(self, parts: usize) -> impl Iterator<Item = Self> {
        let parts = parts as u64;
        let (each, longer) = (self.count / parts, self.count % parts);
        (0..parts).scan(self.first, move |first, at| {
            let count = each + u64::from(at < longer);
            let part = Self { first: *first, count };
            *first += count;
            Some(part)
        })
    }
}
