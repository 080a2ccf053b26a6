//! The audit log: logins, refusals and administrative changes as JSON lines.
//!
//! **Overview.** Events go to one queue for the [file](FileWriter), and to another for the topic,
//! from which this broker's partitions [take](AuditLines) them. Nothing waits for the log: events
//! that do not fit in a queue, or that cannot be written, are counted in
//! `strandline_audit_events_dropped`. Anyone can cause refusals, so they are
//! [rate-limited](REFUSALS_PER_SECOND): they must not displace other events or older files.
//!
//! **Invariants.** An event has names and addresses only, never a password, a token or the value of a setting.

mod file;
mod file_writer;
mod lines;

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;
use strandline_protocol::ApiKey;
use strandline_protocol::clock::Clock;

use self::file_writer::FileWriter;
pub use self::lines::AuditLines;
use strandline_metrics::MetricsSource;
use strandline_resources::LogRateLimit;
use strandline_settings::Settings;
use strandline_settings::listeners::ADMIN;
use strandline_settings::own_settings::AUDIT_TOPIC;
use strandline_text::dates::date_with_millis;

use self::lines::{Counts, Lines};
use super::authorizer::{Caller, Operation, Resource};
use super::principal::{Principal, Tenant};

/// Events that wait to be written.
const QUEUE: usize = 4096;

/// Refusals that are written; the next one has the number of those that were not.
const REFUSALS_PER_SECOND: u64 = 100;

/// Events that are kept for the console.
const RECENT_MAX: usize = 200;

/// Different inspections that are remembered per minute.
const INSPECTIONS_MAX: usize = 4096;

/// Longer names are cut: clients choose them.
const TEXT_MAX: usize = 256;

/// The audit log of a broker. Does nothing unless `audit.file` or `audit.topic` is set.
#[derive(Debug)]
pub struct Audit {
    clock: Arc<dyn Clock>,
    refusals: LogRateLimit<REFUSALS_PER_SECOND>,
    file: Option<FileWriter>,
    topic: Option<Lines>,
    recent: Mutex<VecDeque<String>>,
    /// The current minute, and the inspections that have a line in it.
    inspections: Mutex<(u64, HashSet<String>)>,
}

/// A request to the admin port.
#[derive(Debug)]
pub struct AdminEvent<'a> {
    /// Its name in the admin API.
    pub api: Option<&'static str>,
    /// The right that was used, or is missing.
    pub access: (Operation, Resource<'a>),
    pub detail: &'a str,
    pub is_allowed: bool,
}

/// One line. Fields that an event does not have are left out.
#[derive(Debug, Default, Serialize)]
struct Event<'a> {
    time: String,
    event: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    principal: Option<String>,
    #[serde(skip_serializing_if = "str::is_empty")]
    tenant: &'a str,
    #[serde(skip_serializing_if = "String::is_empty")]
    host: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    api: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    listener: Option<&'a str>,
    #[serde(skip_serializing_if = "str::is_empty")]
    detail: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    /// Refusals before this one that were not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    suppressed: Option<u64>,
}

impl Audit {
    /// Opens the log that the settings ask for. Lines for a topic have to be taken by the caller.
    ///
    /// # Errors
    /// If its file cannot be opened.
    pub fn open(
        settings: &Settings,
        clock: Arc<dyn Clock>,
    ) -> std::io::Result<(Self, Option<AuditLines>)> {
        let (topic, lines) = settings.get(&AUDIT_TOPIC).map(|_| Lines::new()).unzip();
        let file = FileWriter::open(settings)?;
        Ok((
            Self {
                clock,
                refusals: LogRateLimit::default(),
                file,
                topic,
                recent: Mutex::default(),
                inspections: Mutex::default(),
            },
            lines,
        ))
    }

    /// Records that a client has logged in on a listener.
    pub fn logged_in(&self, caller: Caller<'_>, listener: &str) {
        self.record(false, || Event {
            event: "login",
            listener: Some(listener),
            ..of_caller(caller)
        });
    }

    /// Records a login that was refused. `claimed` is the identity that the client claimed, if any.
    /// The reason must not contain a secret.
    pub fn login_refused(
        &self,
        claimed: Option<&(Tenant, Principal)>,
        host: IpAddr,
        listener: &str,
        reason: &str,
    ) {
        self.record(true, || Event {
            event: "login refused",
            listener: Some(listener),
            error: Some(cut(reason)),
            ..match claimed {
                Some((tenant, principal)) => of_caller(Caller { principal, tenant, host }),
                None => Event { host: host.to_canonical().to_string(), ..Event::default() },
            }
        });
    }

    /// Records a request to the admin port that has changed something, or was refused.
    pub fn admin_request(&self, caller: Caller<'_>, request: &AdminEvent<'_>) {
        let (operation, resource) = request.access;
        self.record(!request.is_allowed, || Event {
            event: if request.is_allowed { "change" } else { "denied" },
            api: request.api,
            operation: Some(format!("{operation:?}")),
            resource_type: Some(format!("{:?}", resource.kind)),
            resource: Some(cut(resource.name)),
            listener: Some(ADMIN),
            detail: cut(request.detail),
            ..of_caller(caller)
        });
    }

    /// Records that a user of the operator reads the state of a tenant. Pages refresh themselves,
    /// so the same request gets one line per minute.
    pub fn inspected(&self, caller: Caller<'_>, tenant: &str, detail: &str) {
        let (minute, tenant, detail) =
            (self.clock.monotonic().as_secs() / 60, cut(tenant), cut(detail));
        let key = format!("{} {} {tenant} {detail}", caller.principal, caller.host);
        let mut known = self.inspections.lock();
        if known.0 != minute || known.1.len() >= INSPECTIONS_MAX {
            *known = (minute, HashSet::new());
        }
        if known.1.insert(key) {
            self.record(false, || Event {
                event: "inspection",
                resource_type: Some("Tenant".to_owned()),
                resource: Some(tenant),
                listener: Some(ADMIN),
                detail,
                ..of_caller(caller)
            });
        }
    }

    /// Records an access that was refused.
    pub fn denied(
        &self,
        caller: Caller<'_>,
        api: ApiKey,
        operation: Operation,
        resource: Resource<'_>,
    ) {
        self.record(true, || Event {
            event: "denied",
            operation: Some(format!("{operation:?}")),
            ..of_request(caller, api, resource)
        });
    }

    /// Records an administrative change of `resource`. `detail` names what else was changed, and may be empty.
    pub fn changed(&self, caller: Caller<'_>, api: ApiKey, resource: Resource<'_>, detail: &str) {
        self.record(false, || Event {
            event: "change",
            detail: cut(detail),
            ..of_request(caller, api, resource)
        });
    }

    /// Records that the records of a topic, or else of a whole tenant, are gone everywhere. Unlike
    /// other events, it waits until the line is durable: in the file, or without one in the topic.
    /// False if it could not be written.
    pub async fn erasure_completed(
        &self,
        (tenant, topic): (&str, Option<&str>),
        requested_by: &str,
        detail: &str,
    ) -> bool {
        let line = self.line(Event {
            event: "erasure completed",
            principal: Some(cut(requested_by).to_owned()),
            tenant,
            resource_type: Some(if topic.is_some() { "Topic" } else { "Tenant" }.to_owned()),
            resource: Some(topic.unwrap_or(tenant)),
            detail,
            ..Event::default()
        });
        match (&self.file, &self.topic) {
            (Some(file), topic) => {
                topic.iter().for_each(|topic| topic.send(line.clone()));
                file.send_confirmed(line).await
            }
            (None, Some(topic)) => topic.send_confirmed(line).await,
            (None, None) => true,
        }
    }

    fn record<'a>(&self, is_refusal: bool, event: impl FnOnce() -> Event<'a>) {
        if self.file.is_none() && self.topic.is_none() {
            return;
        }
        let mut suppressed = 0;
        if is_refusal {
            let Some(before) = self.refusals.admit(self.clock.monotonic()) else {
                return;
            };
            suppressed = before;
        }
        let suppressed = Some(suppressed).filter(|count| *count > 0);
        let line = self.line(Event { suppressed, ..event() });
        if let Some(topic) = &self.topic {
            topic.send(line.clone());
        }
        if let Some(file) = &self.file {
            file.send(line);
        }
    }

    /// The line of an event that happens now, which is also kept for the console.
    fn line(&self, event: Event<'_>) -> String {
        let time = date_with_millis(self.clock.unix_millis());
        let event = Event { time: time.to_string(), ..event };
        let line = serde_json::to_string(&event).expect("text can be written as JSON");
        let mut recent = self.recent.lock();
        recent.truncate(RECENT_MAX - 1);
        recent.push_front(line.clone());
        line
    }

    /// The newest lines, oldest first; `None` if there is no log.
    pub fn recent(&self) -> Option<Vec<String>> {
        let is_on = self.file.is_some() || self.topic.is_some();
        is_on.then(|| self.recent.lock().iter().rev().cloned().collect())
    }

    /// Writes what waits for the file, and ends it. Blocks.
    pub fn close(&self) {
        if let Some(file) = &self.file {
            file.close();
        }
    }

    /// Its metrics.
    pub fn metrics(&self) -> Vec<Box<dyn MetricsSource>> {
        self.counts().map(|counts| Box::new(counts) as Box<dyn MetricsSource>).collect()
    }

    /// The number of events that are missing in the file or the topic.
    pub fn dropped(&self) -> u64 {
        self.counts().map(|counts| counts.dropped()).sum()
    }

    fn counts(&self) -> impl Iterator<Item = Arc<Counts>> {
        let file = self.file.as_ref().map(FileWriter::counts);
        file.into_iter().chain(self.topic.as_ref().map(Lines::counts))
    }
}

fn of_caller(caller: Caller<'_>) -> Event<'_> {
    Event {
        principal: Some(cut(&caller.principal.to_string()).to_owned()),
        tenant: caller.tenant.name(),
        host: caller.host.to_canonical().to_string(),
        ..Event::default()
    }
}

fn of_request<'a>(caller: Caller<'a>, api: ApiKey, resource: Resource<'a>) -> Event<'a> {
    Event {
        api: Some(api.name()),
        resource_type: Some(format!("{:?}", resource.kind)),
        resource: Some(cut(resource.name)),
        ..of_caller(caller)
    }
}

/// The beginning of a long text.
fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_MAX)]
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use strandline_protocol::clock::ManualClock;
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[test]
    fn events_are_lines_of_json() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        let mut loader = Loader::new(Profile::Dev, Machine::default());
        loader.set(&format!("audit.file={}", path.display())).unwrap();
        let clock = Arc::new(ManualClock::new(1_700_000_000_123));
        loader.set("audit.topic=audit").unwrap();
        let (audit, lines) = Audit::open(&loader.finish().unwrap(), clock).unwrap();
        let (principal, tenant) = (Principal::user("a\"b"), Tenant::default());
        let caller = Caller { principal: &principal, tenant: &tenant, host: [10, 0, 0, 1].into() };
        audit.logged_in(caller, "SASL_SSL");
        let claimed = (Tenant::new("acme"), principal.clone());
        audit.login_refused(Some(&claimed), caller.host, "SASL_SSL", "wrong password");
        audit.denied(caller, ApiKey::Produce, Operation::Write, Resource::topic("t"));
        audit.changed(caller, ApiKey::CreateTopics, Resource::topic(&"ä".repeat(1_000)), "x");
        audit.close();
        let text = std::fs::read_to_string(&path).unwrap();
        let lines = lines.unwrap().next().now_or_never().unwrap().unwrap();
        assert!(lines.iter().map(String::as_str).eq(text.lines()));
        assert_eq!(audit.metrics().len(), 2);
        let lines: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let expected = serde_json::json!({
            "time": "2023-11-14T22:13:20.123Z", "event": "denied", "principal": "User:a\"b",
            "host": "10.0.0.1", "api": "Produce", "operation": "Write", "resource_type": "Topic",
            "resource": "t",
        });
        assert_eq!(lines[2], expected);
        assert_eq!((&lines[0]["principal"], &lines[0]["error"]), (&"User:a\"b".into(), &().into()));
        assert_eq!(lines[1]["error"], "wrong password");
        assert_eq!(
            (&lines[1]["principal"], &lines[1]["tenant"]),
            (&"User:a\"b".into(), &"acme".into())
        );
        assert_eq!(lines[3]["detail"], "x");
        assert_eq!(lines[3]["resource"].as_str().unwrap().len(), TEXT_MAX);
    }

    #[test]
    fn a_flood_of_refusals_leaves_room_for_changes() {
        let (mut loader, clock) =
            (Loader::new(Profile::Dev, Machine::default()), Arc::new(ManualClock::default()));
        loader.set("audit.topic=audit").unwrap();
        let settings = loader.finish().unwrap();
        let (audit, lines) = Audit::open(&settings, Arc::clone(&clock) as _).unwrap();
        let (principal, tenant) = (Principal::user("a"), Tenant::default());
        let caller = Caller { principal: &principal, tenant: &tenant, host: [10, 0, 0, 1].into() };
        let deny = || audit.denied(caller, ApiKey::Produce, Operation::Write, Resource::topic("t"));
        (0..10_000).for_each(|_| deny());
        audit.changed(caller, ApiKey::CreateTopics, Resource::topic("t"), "");
        clock.advance(std::time::Duration::from_secs(1));
        deny();
        let (mut lines, mut taken) = (lines.unwrap(), Vec::new());
        while let Some(Some(more)) = lines.next().now_or_never() {
            taken.extend(more);
        }
        assert_eq!(taken.len(), 102);
        assert!(taken[100].contains("change") && taken[101].contains("\"suppressed\":9900"));
    }

    #[test]
    fn without_a_file_nothing_is_recorded() {
        let settings = Settings::defaults(Profile::Dev);
        let clock = Arc::new(ManualClock::default());
        let (audit, lines) = Audit::open(&settings, clock).unwrap();
        assert!(lines.is_none());
        audit.login_refused(None, [10, 0, 0, 1].into(), "SSL", "no certificate");
        assert!(audit.metrics().is_empty());
        audit.close();
    }
}
