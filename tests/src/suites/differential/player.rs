//! Plays requests to both brokers and compares how they react.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};

use super::compare::{Difference, compare, errors_in};
use super::connection::{Connection, Reaction};
use super::detour::Detour;
use super::known::Known;
use super::names::{Names, SCOPES};
use super::schema::Schema;
use super::step::Step;
use super::written::Served;

/// Longest wait for an answer that only one of them gives.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// After this an answer depends on other members or new records.
const PATIENCE: Duration = Duration::from_millis(150);

/// How long a broker may take to learn what another part of it has done.
const LAG: Duration = Duration::from_millis(700);

/// The same with a [`Detour`], where a repeated fetch also waits for uploads or for a follower.
const DETOUR_LAG: Duration = Duration::from_secs(3);

/// Requests whose answer may depend on what others do.
const PATIENT: [&str; 3] = ["JoinGroup", "SyncGroup", "Fetch"];

/// Requests that can be sent again and again.
const READ_ONLY: [&str; 19] = [
    "ApiVersions",
    "ConsumerGroupDescribe",
    "DescribeAcls",
    "DescribeCluster",
    "DescribeConfigs",
    "DescribeGroups",
    "DescribeLogDirs",
    "DescribeProducers",
    "DescribeTopicPartitions",
    "DescribeTransactions",
    "Fetch",
    "FindCoordinator",
    "ListGroups",
    "ListOffsets",
    "ListPartitionReassignments",
    "ListTransactions",
    "Metadata",
    "OffsetFetch",
    "OffsetForLeaderEpoch",
];

/// Errors by which Kafka's broker says that it has not heard of a change yet.
const LAG_ERRORS: [&str; 9] = [
    "INVALID_TXN_STATE",
    "NOT_ENOUGH_REPLICAS",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "LEADER_NOT_AVAILABLE",
    "NOT_LEADER_OR_FOLLOWER",
    "UNKNOWN_TOPIC_ID",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "COORDINATOR_NOT_AVAILABLE",
    ENDING,
];

/// The error of both brokers while the markers of a transaction are written.
const ENDING: &str = "CONCURRENT_TRANSACTIONS";

/// Requests after which markers are written.
const ENDS_TRANSACTIONS: [&str; 2] = ["EndTxn", "InitProducerId"];

/// The request by which a member joins a consumer group.
const JOINS: &str = "ConsumerGroupHeartbeat";

/// Requests whose answers depend on the topics that the coordinator knows.
const ASSIGNS: [&str; 3] = [JOINS, "ShareGroupHeartbeat", "StreamsGroupHeartbeat"];

/// Requests after which both show the same topics.
const CHANGES_TOPICS: [&str; 3] = ["CreateTopics", "DeleteTopics", "CreatePartitions"];

/// One broker.
#[derive(Debug)]
struct Side {
    address: String,
    connections: HashMap<u8, Connection>,
    names: Names,
    detour: Option<Detour>,
    /// Where each connection was opened.
    peers: HashMap<u8, String>,
}

/// Both brokers.
#[derive(Debug)]
pub(super) struct Player<'a> {
    schema: &'a Schema,
    known: Known,
    now: i64,
    scope: String,
    sequences: u32,
    /// Groups that were made to see which topics a coordinator knows.
    scouts: u32,
    kafka: Side,
    strandline: Side,
    /// Requests without an answer, by connection.
    waiting: BTreeMap<u8, Step>,
    /// Whether markers, or records without an acknowledgement, may still be written.
    is_writing: bool,
    /// Whether the sequence has groups whose coordinator has to know the topics.
    has_assignments: bool,
    /// Whether a known difference means that only one of them did something.
    has_diverged: bool,
    /// Random requests may have several mistakes, and end when the brokers diverge: what follows would differ too.
    pub(super) is_random: bool,
    /// Errors seen by API and version, with `NONE` for answers without one.
    pub(super) reached: BTreeMap<(String, i16), BTreeSet<&'static str>>,
    /// Requests played.
    pub(super) count: u64,
}

impl Side {
    fn new(address: &str) -> Self {
        let names = Names::new("~", 0, "");
        let (connections, peers) = Default::default();
        Self { address: address.to_owned(), connections, names, detour: None, peers }
    }

    fn begin(&mut self, scope: &str, now: i64) {
        self.connections.clear();
        self.names = Names::new(scope, now, &self.address);
    }

    fn send(&mut self, schema: &Schema, step: &Step) -> Result<()> {
        let mut body = self.names.resolve(&step.body);
        let address = match &self.detour {
            Some(detour) => detour.route(step, &mut body)?,
            None => &self.address,
        };
        let former = self.peers.insert(step.connection, address.to_owned());
        let connection = match self.connections.remove(&step.connection) {
            Some(connection) if former.is_some_and(|former| former == address) => connection,
            _ => Connection::open(address)?,
        };
        self.connections.entry(step.connection).or_insert(connection).send(schema, step, &body)
    }

    /// The reaction to a request that is answered at once.
    fn exchange(&mut self, schema: &Schema, step: &Step) -> Result<Reaction> {
        self.send(schema, step)?;
        self.receive(schema, step, ANSWER_LIMIT)
    }

    /// What shows within `limit`, with names in place of ids.
    fn receive(&mut self, schema: &Schema, step: &Step, limit: Duration) -> Result<Reaction> {
        let Some(connection) = self.connections.get_mut(&step.connection) else {
            return Ok(Reaction::Closed);
        };
        let mut reaction = connection.receive(schema, step, limit)?;
        match &mut reaction {
            Reaction::Answer(answer) => self.names.learn(answer, step.connection),
            Reaction::Closed => drop(self.connections.remove(&step.connection)),
            _ => {}
        }
        Ok(reaction)
    }
}

impl<'a> Player<'a> {
    /// Two brokers at their addresses. `scope` is unique to this run.
    pub(super) fn new(
        schema: &'a Schema,
        known: Known,
        (kafka, strandline): (&str, &str),
        (scope, now): (String, i64),
    ) -> Self {
        let (kafka, strandline) = (Side::new(kafka), Side::new(strandline));
        Self {
            schema,
            known,
            now,
            scope,
            sequences: 0,
            scouts: 0,
            kafka,
            strandline,
            waiting: BTreeMap::new(),
            is_writing: false,
            has_assignments: false,
            has_diverged: false,
            is_random: false,
            reached: BTreeMap::new(),
            count: 0,
        }
    }

    /// From now on, only the answers to Fetch are compared.
    pub(super) fn take_detour(&mut self, detour: Detour) {
        self.strandline.detour = Some(detour);
    }

    pub(super) fn detour(&self) -> Option<&Detour> {
        self.strandline.detour.as_ref()
    }

    fn lag(&self) -> Duration {
        if self.detour().is_some() { DETOUR_LAG } else { LAG }
    }

    /// Differences that need no report.
    pub(super) fn known(&mut self) -> &mut Known {
        &mut self.known
    }

    /// Waits until Kafka has made its internal topics, as it does for the first group and producer.
    pub(super) fn warm_up(&mut self) -> Result<()> {
        let deadline = Instant::now() + Duration::from_secs(60);
        let key = self.schema.key("FindCoordinator")?;
        for kind in 0..2 {
            let body = json!({"KeyType": kind, "CoordinatorKeys": ["warm-up"]});
            let find = Step::new(self.schema, 0, key, 4, body)?;
            self.ask_kafka_until_it_succeeds(&find, deadline)?;
        }
        // Kafka's first producer gets the id 0, which is also the id in every entry with an error.
        let body = json!({"TransactionalId": null, "ProducerId": -1, "ProducerEpoch": -1});
        let init = Step::new(self.schema, 0, self.schema.key("InitProducerId")?, 3, body)?;
        self.ask_kafka_until_it_succeeds(&init, deadline)
    }

    fn ask_kafka_until_it_succeeds(&mut self, step: &Step, deadline: Instant) -> Result<()> {
        loop {
            match self.kafka.exchange(self.schema, step)? {
                Reaction::Answer(answer) if errors_in(&answer).is_empty() => return Ok(()),
                reaction => {
                    ensure!(Instant::now() < deadline, "Kafka rejects {}: {reaction:?}", step.api);
                }
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// The versions of all APIs that the broker advertises and accepts.
    pub(super) fn served(&mut self) -> Result<Served> {
        let probe = self.probe(0)?;
        let Reaction::Answer(answer) = self.strandline.exchange(self.schema, &probe)? else {
            bail!("the broker does not answer ApiVersions");
        };
        let number = |api: &Value, field| api[field].as_i64().unwrap_or_default() as i16;
        let apis = answer["ApiKeys"].as_array().into_iter().flatten();
        let versions = |api: &Value| {
            let key = number(api, "ApiKey");
            let (first, _) = self.schema.request(key)?.valid;
            Ok((key, number(api, "MinVersion").max(first)..=number(api, "MaxVersion")))
        };
        apis.map(versions).collect()
    }

    /// Plays a sequence with new names, up to the first step after which something differs without a reason.
    pub(super) fn play(&mut self, steps: &[Step]) -> Result<Option<(usize, Vec<Difference>)>> {
        self.sequences += 1;
        let scope = format!("{}-{}-", self.scope, self.sequences);
        self.waiting.clear();
        self.is_writing = false;
        self.has_diverged = false;
        self.has_assignments = steps.iter().any(|step| ASSIGNS.contains(&&*step.api));
        self.kafka.begin(&scope, self.now);
        self.strandline.begin(&scope, self.now);
        let mut found = None;
        for (index, step) in steps.iter().enumerate() {
            let differences = self.step(step)?;
            if !differences.is_empty() {
                found = Some((index, differences));
                break;
            }
            if self.is_random && self.has_diverged {
                break;
            }
        }
        self.clean_up()?;
        Ok(found)
    }

    fn step(&mut self, step: &Step) -> Result<Vec<Difference>> {
        self.count += 1;
        if self.waiting.remove(&step.connection).is_some() {
            // As a client that gives up does.
            self.kafka.connections.remove(&step.connection);
            self.strandline.connections.remove(&step.connection);
        }
        self.is_writing |= ENDS_TRANSACTIONS.contains(&&*step.api) || is_without_answer(step);
        self.kafka.send(self.schema, step)?;
        self.strandline.send(self.schema, step)?;
        if is_without_answer(step) {
            // No answer shows whether both took the records.
            self.has_diverged = true;
            return self.step(&self.probe(step.connection)?);
        }
        let patience = if PATIENT.contains(&&*step.api) { PATIENCE } else { ANSWER_LIMIT };
        let mut differences = self.receive(step, patience)?;
        if step.body["differs"].is_string() {
            differences.clear();
        }
        if differences.is_empty() && CHANGES_TOPICS.contains(&&*step.api) {
            differences = self.settle()?;
            if self.has_assignments {
                self.scout(&step.body)?;
            }
        }
        for (_, waiting) in std::mem::take(&mut self.waiting) {
            differences.extend(self.receive(&waiting, PATIENCE / 3)?);
        }
        Ok(differences)
    }

    /// The answers to a request that both got.
    fn receive(&mut self, step: &Step, patience: Duration) -> Result<Vec<Difference>> {
        let mut kafka = self.kafka.receive(self.schema, step, patience)?;
        let others = if kafka == Reaction::Waiting { patience / 3 } else { ANSWER_LIMIT };
        let strandline = self.strandline.receive(self.schema, step, others)?;
        if kafka == Reaction::Waiting {
            if strandline == Reaction::Waiting {
                self.waiting.insert(step.connection, step.clone());
                return Ok(Vec::new());
            }
            if patience < ANSWER_LIMIT {
                kafka = self.kafka.receive(self.schema, step, ANSWER_LIMIT)?;
            }
        }
        let is_silent = [&kafka, &strandline].contains(&&Reaction::Waiting);
        let differences = self.settled(step, kafka, strandline)?;
        if is_silent {
            // An answer that comes later must not count for the next request.
            self.kafka.connections.remove(&step.connection);
            self.strandline.connections.remove(&step.connection);
        }
        Ok(differences)
    }

    /// How two answers differ once both brokers know what they have done.
    fn settled(
        &mut self,
        step: &Step,
        mut kafka: Reaction,
        mut strandline: Reaction,
    ) -> Result<Vec<Difference>> {
        let deadline = Instant::now() + self.lag();
        let differences = loop {
            let cut = self.detour().map(|detour| detour.expected(&kafka, &strandline));
            let expected = cut.as_ref().unwrap_or(&kafka);
            let mut differences = compare(&step.api, step.version, expected, &strandline);
            if self.is_random {
                // With several mistakes, each may name another one.
                differences.retain(|difference| !difference.is_refused_by_both());
            }
            let has_detour = self.detour().is_some();
            if has_detour && step.api != "Fetch" {
                // Three brokers always differ from one. Only errors and missing topics are worth a wait.
                differences.retain(|Difference { field, .. }| {
                    field.ends_with("ErrorCode") || field.starts_with("Topics[")
                });
            } else if has_detour {
                // A follower leaves it to the leader to refuse an offset beyond its log.
                differences.retain(|difference| difference.strandline != "OFFSET_NOT_AVAILABLE");
            }
            let kafka_lags = may_lag(step, &kafka);
            let strandline_lags = (self.is_writing || has_detour) && may_write(step, &strandline);
            if differences.iter().all(|difference| self.known.explains(difference))
                || !kafka_lags && !strandline_lags
                || Instant::now() >= deadline
            {
                break differences;
            }
            std::thread::sleep(Duration::from_millis(5));
            if kafka_lags {
                kafka = self.kafka.exchange(self.schema, step)?;
            }
            if strandline_lags {
                strandline = self.strandline.exchange(self.schema, step)?;
            }
        };
        if let Reaction::Answer(answer) = &kafka {
            let errors = errors_in(answer);
            let reached = self.reached.entry((step.api.clone(), step.version)).or_default();
            reached.extend(if errors.is_empty() { vec!["NONE"] } else { errors });
        }
        let is_failure = |difference: &Difference| {
            difference.field.ends_with("ErrorCode")
                && (difference.kafka == "NONE") != (difference.strandline == "NONE")
        };
        self.has_diverged |= !is_repeatable(step) && differences.iter().any(is_failure);
        // Kafka also writes markers that end nothing, and remembers their coordinator.
        self.has_diverged |= step.api == "WriteTxnMarkers";
        // Kafka keeps the empty group that a refused member would have founded, and the transaction of a refused batch.
        let leaves_traces = step.api == "JoinGroup"
            || step.api == "Produce" && step.body["TransactionalId"].is_string();
        self.has_diverged |=
            leaves_traces && !matches!(&kafka, Reaction::Answer(a) if errors_in(a).is_empty());
        if self.detour().is_some() && step.api != "Fetch" {
            return Ok(Vec::new());
        }
        Ok(self.known.take_explained(differences))
    }

    /// Waits until both list the same topics, and Kafka leads their partitions.
    fn settle(&mut self) -> Result<Vec<Difference>> {
        let all =
            Step::new(self.schema, 0, self.schema.key("Metadata")?, 12, json!({"Topics": null}))?;
        let kafka = self.kafka.exchange(self.schema, &all)?;
        let strandline = self.strandline.exchange(self.schema, &all)?;
        let differences = self.settled(&all, kafka, strandline)?;
        let Reaction::Answer(answer) = self.kafka.exchange(self.schema, &all)? else {
            return Ok(differences);
        };
        let topics = answer["Topics"].as_array().into_iter().flatten();
        let topics: Value = topics.filter_map(all_ends).collect();
        let body = json!({"ReplicaId": -1, "Topics": topics});
        let ends = Step::new(self.schema, 0, self.schema.key("ListOffsets")?, 4, body)?;
        let deadline = Instant::now() + self.lag();
        while let Reaction::Answer(answer) = self.kafka.exchange(self.schema, &ends)?
            && errors_in(&answer).iter().any(|error| LAG_ERRORS.contains(error))
            && Instant::now() < deadline
        {
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(differences)
    }

    /// Waits until the coordinators of both know the topics of a request: Kafka's learns of changes later than Metadata.
    fn scout(&mut self, changed: &Value) -> Result<()> {
        let topics = changed["Topics"].as_array().into_iter().flatten();
        let names = topics.filter_map(|topic| topic["Name"].as_str());
        let names = names.chain(
            changed["TopicNames"].as_array().into_iter().flatten().filter_map(Value::as_str),
        );
        let names: Value = names.collect();
        let deadline = Instant::now() + LAG;
        while Instant::now() < deadline {
            self.scouts += 1;
            // Another sequence's name keeps the group out of lists.
            let group = format!("{SCOPES}scout-{}", self.scouts);
            let body = json!({
                "GroupId": group, "MemberId": "scout", "RebalanceTimeoutMs": 60000,
                "SubscribedTopicNames": names, "TopicPartitions": [],
            });
            let join = Step::new(self.schema, 0, self.schema.key(JOINS)?, 1, body)?;
            let kafka = self.kafka.exchange(self.schema, &join)?;
            let strandline = self.strandline.exchange(self.schema, &join)?;
            if compare(JOINS, 1, &kafka, &strandline).is_empty() {
                break;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// A request that is always answered, and shows that the one before it was not.
    fn probe(&self, connection: u8) -> Result<Step> {
        Step::new(self.schema, connection, self.schema.key("ApiVersions")?, 0, json!({}))
    }

    /// Deletes the topics of the sequence.
    fn clean_up(&mut self) -> Result<()> {
        self.waiting.clear();
        let all =
            Step::new(self.schema, 0, self.schema.key("Metadata")?, 12, json!({"Topics": null}))?;
        for side in [&mut self.kafka, &mut self.strandline] {
            side.connections.clear();
            let Reaction::Answer(answer) = side.exchange(self.schema, &all)? else {
                continue;
            };
            let topics = answer["Topics"].as_array().into_iter().flatten();
            let names = topics.filter_map(|topic| topic["Name"].as_str());
            let names: Value =
                names.filter(|name| name.contains('~')).map(|name| json!({"Name": name})).collect();
            let (key, body) =
                (self.schema.key("DeleteTopics")?, json!({"Topics": names, "TimeoutMs": 5000}));
            let delete = Step::new(self.schema, 0, key, 6, body)?;
            side.exchange(self.schema, &delete)?;
        }
        Ok(())
    }
}

/// Whether Kafka answers this for what it has not heard of yet.
fn may_lag(step: &Step, kafka: &Reaction) -> bool {
    let Reaction::Answer(answer) = kafka else {
        return false;
    };
    // Requests that were partly done would be done twice.
    let is_partial = step.api == "Produce" && is_written(answer) || has_session(step);
    is_repeatable(step)
        || !is_partial && errors_in(answer).iter().any(|error| LAG_ERRORS.contains(error))
}

/// The part of ListOffsets that names all partitions of a topic in Metadata.
fn all_ends(topic: &Value) -> Option<Value> {
    let name = topic["Name"].as_str().filter(|name| name.contains('~'))?;
    let partitions = topic["Partitions"].as_array()?.iter();
    let end =
        |partition: &Value| json!({"PartitionIndex": partition["PartitionIndex"], "Timestamp": -1});
    let partitions: Value = partitions.map(end).collect();
    Some(json!({"Name": name, "Partitions": partitions}))
}

/// Whether the broker answers this until everything is written.
fn may_write(step: &Step, strandline: &Reaction) -> bool {
    let Reaction::Answer(answer) = strandline else {
        return false;
    };
    is_repeatable(step) || errors_in(answer).contains(&ENDING)
}

fn is_repeatable(step: &Step) -> bool {
    READ_ONLY.contains(&&*step.api) && !has_session(step) || is_plain_heartbeat(step)
}

/// Whether a member of a consumer group only says that it lives.
fn is_plain_heartbeat(step: &Step) -> bool {
    let only_names_itself = |fields: &serde_json::Map<String, Value>| {
        let mut names = fields.keys();
        names.all(|name| ["GroupId", "MemberId", "MemberEpoch"].contains(&&**name))
    };
    // A name stands for the epoch that it has by then.
    step.api == JOINS
        && step.body["MemberEpoch"].is_string()
        && step.body.as_object().is_some_and(only_names_itself)
}

/// Whether Kafka wrote to some partitions of a Produce request and not to others.
fn is_written(kafka: &Value) -> bool {
    let topics = kafka["Responses"].as_array().into_iter().flatten();
    let mut partitions =
        topics.flat_map(|topic| topic["PartitionResponses"].as_array().into_iter().flatten());
    partitions.any(|partition| partition["ErrorCode"] == 0)
}

fn has_session(step: &Step) -> bool {
    step.body["SessionEpoch"].as_i64().is_some_and(|epoch| epoch > -1)
}

/// Whether nobody answers: a producer that does not want to know.
fn is_without_answer(step: &Step) -> bool {
    step.api == "Produce" && step.body["Acks"] == 0
}
