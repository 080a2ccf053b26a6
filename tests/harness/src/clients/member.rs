//! Clients that run beside a test until they are told to end: members of groups, and producers
//! whose acknowledgements are kept.

use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, ChildStdin, Stdio};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal};

use super::{Client, Reading, kcat};
use crate::command::Cmd;

/// How long a client may take to end once it was told to.
const END_TIMEOUT: Duration = Duration::from_secs(60);

/// A client whose lines are collected while it runs.
#[derive(Debug)]
struct Running {
    client: Client,
    child: Child,
    input: Option<ChildStdin>,
    lines: Arc<Lines>,
    errors: Arc<LastLines>,
    readers: Vec<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Lines {
    collected: Mutex<(Vec<String>, bool)>,
    changed: Condvar,
    /// When the last line came, and the longest wait for one.
    pauses: Mutex<Option<(Instant, Duration)>>,
}

impl Running {
    fn start(client: Client, command: Cmd) -> Result<Self> {
        let mut command = command.into_std();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child =
            command.spawn().with_context(|| format!("failed to start {}", client.name()))?;
        let lines = Arc::new(Lines::default());
        let stdout = child.stdout.take().context("standard output is a pipe")?;
        let stderr = child.stderr.take().context("standard error is a pipe")?;
        let errors = Arc::new(LastLines::default());
        let (collected, kept) = (Arc::clone(&lines), Arc::clone(&errors));
        let readers = vec![
            std::thread::spawn(move || collected.collect(BufReader::new(stdout))),
            std::thread::spawn(move || kept.collect(BufReader::new(stderr))),
        ];
        let input = child.stdin.take();
        Ok(Self { client, child, input, lines, errors, readers })
    }

    /// Tells it to end: kcat by a signal, the others by the end of their input.
    fn tell_to_end(&mut self) -> Result<()> {
        drop(self.input.take());
        if self.client == Client::Kcat {
            rustix::process::kill_process(Pid::from_child(&self.child), Signal::TERM)?;
        }
        Ok(())
    }

    /// Waits for its end and gives its lines.
    fn end(mut self) -> Result<Vec<String>> {
        self.tell_to_end()?;
        let deadline = Instant::now() + END_TIMEOUT;
        let ended = self.lines.wait(deadline, |_, closed| closed);
        if !ended {
            self.child.kill()?;
        }
        let status = self.child.wait()?;
        for reader in std::mem::take(&mut self.readers) {
            let _ = reader.join();
        }
        let (name, errors) = (self.client.name(), self.errors.text());
        if !ended {
            bail!("{name} did not end within {END_TIMEOUT:?}\n{errors}");
        }
        // kcat handles the signal and ends well, unless it came before the handler was there.
        let by_signal =
            self.client == Client::Kcat && status.signal() == Some(Signal::TERM.as_raw());
        if !status.success() && !by_signal {
            bail!("{name}: {status}\n{errors}");
        }
        Ok(std::mem::take(&mut *self.lines.lock()).0)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Lines {
    fn lock(&self) -> std::sync::MutexGuard<'_, (Vec<String>, bool)> {
        self.collected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn collect(&self, from: impl BufRead) {
        for line in from.lines().map_while(Result::ok) {
            let mut pauses = self.pauses.lock().unwrap_or_else(PoisonError::into_inner);
            let (last, longest) = pauses.unwrap_or((Instant::now(), Duration::ZERO));
            *pauses = Some((Instant::now(), longest.max(last.elapsed())));
            drop(pauses);
            self.lock().0.push(line);
            self.changed.notify_all();
        }
        self.lock().1 = true;
        self.changed.notify_all();
    }

    /// Waits until `done` holds for the number of lines and whether the output has ended.
    fn wait(&self, deadline: Instant, done: impl Fn(usize, bool) -> bool) -> bool {
        let mut lines = self.lock();
        while !done(lines.0.len(), lines.1) {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            let waited = self.changed.wait_timeout(lines, left);
            lines = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        true
    }
}

/// The end of what a client says of itself.
#[derive(Debug, Default)]
struct LastLines(Mutex<VecDeque<String>>);

impl LastLines {
    fn collect(&self, from: impl BufRead) {
        for line in from.lines().map_while(Result::ok) {
            let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if kept.len() == 40 {
                kept.pop_front();
            }
            kept.push_back(format!("    {line}\n"));
        }
    }

    fn text(&self) -> String {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.iter().map(String::as_str).collect()
    }
}

/// A member of a consumer group.
#[derive(Debug)]
pub struct Member(Running);

impl Member {
    pub(super) fn start(client: Client, command: Cmd) -> Result<Self> {
        Running::start(client, command).map(Self)
    }

    /// Waits until it has read at least `count` records.
    ///
    /// # Errors
    /// When it ends or the time is over before that.
    pub fn wait_for(&self, count: usize, timeout: Duration) -> Result<()> {
        let deadline = Instant::now() + timeout;
        let done = self.0.lines.wait(deadline, |lines, closed| closed || lines >= count);
        let read = self.read_so_far();
        if done && read >= count {
            return Ok(());
        }
        let (name, errors) = (self.0.client.name(), self.0.errors.text());
        bail!("{name} read {read} of {count} records\n{errors}")
    }

    /// The number of records read so far.
    #[must_use]
    pub fn read_so_far(&self) -> usize {
        self.0.lines.lock().0.len()
    }

    /// Lets it commit, leave and end; gives all it has read.
    ///
    /// # Errors
    /// When it fails, or does not end in time.
    pub fn leave(self) -> Result<Vec<Reading>> {
        let parse = if self.0.client == Client::Kcat { kcat::parse } else { Reading::parse };
        self.0.end()?.iter().map(|line| parse(line)).collect()
    }
}

/// Idempotent producers in one process, which send single records on request.
#[derive(Debug)]
pub struct Producers {
    running: Running,
    unreported: usize,
}

impl Producers {
    pub(super) fn start(client: Client, command: Cmd) -> Result<Self> {
        Ok(Self { running: Running::start(client, command)?, unreported: 0 })
    }

    /// Sends a record without waiting for it. A new name starts a new producer.
    ///
    /// # Errors
    /// When the program has exited.
    pub fn send(&mut self, producer: &str, topic: &str, partition: i32, value: &str) -> Result<()> {
        self.unreported += 1;
        self.tell(&format!("{producer} {topic} {partition} {value}"))
    }

    /// Closes a producer.
    ///
    /// # Errors
    /// When the program has exited.
    pub fn close(&mut self, producer: &str) -> Result<()> {
        self.tell(producer)
    }

    fn tell(&mut self, line: &str) -> Result<()> {
        Ok(writeln!(self.running.input.as_mut().context("its input is closed")?, "{line}")?)
    }

    /// Waits for the reports of all records since the last call, and returns the delivered values.
    ///
    /// # Errors
    /// When a record gets no report in time.
    pub fn delivered(&mut self, timeout: Duration) -> Result<Vec<String>> {
        let Running { client, lines, errors, .. } = &self.running;
        let sent = std::mem::take(&mut self.unreported);
        lines.wait(Instant::now() + timeout, |count, is_closed| is_closed || count >= sent);
        let reports = std::mem::take(&mut lines.lock().0);
        if reports.len() != sent {
            bail!(
                "{} reported {} of {sent} records\n{}",
                client.name(),
                reports.len(),
                errors.text()
            );
        }
        Ok(reports.iter().filter_map(|it| it.strip_prefix("delivered ")).map(Into::into).collect())
    }
}

/// A record as a consumer of a share group got it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delivery {
    /// Its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// How often it was delivered so far.
    pub count: i16,
    /// Whether the consumer accepts or rejects it, and does not give it back.
    pub is_final: bool,
    /// When the consumer had it, in nanoseconds of the machine's monotonic clock.
    pub at: u64,
}

impl Delivery {
    fn parse(line: &str) -> Result<Self> {
        let fields: Vec<&str> = line.split(' ').collect();
        let [partition, offset, count, kind, at] = fields[..] else {
            bail!("not a delivery: `{line}`");
        };
        Ok(Self {
            partition: partition.parse()?,
            offset: offset.parse()?,
            count: count.parse()?,
            is_final: kind != "RELEASE",
            at: at.parse()?,
        })
    }
}

/// Consumers of a share group in one process.
#[derive(Debug)]
pub struct ShareMembers(Running);

impl ShareMembers {
    pub(super) fn start(client: Client, command: Cmd) -> Result<Self> {
        Running::start(client, command).map(Self)
    }

    /// Their deliveries so far.
    ///
    /// # Errors
    /// When a line is no delivery.
    pub fn deliveries(&self) -> Result<Vec<Delivery>> {
        self.0.lines.lock().0.iter().map(|line| Delivery::parse(line)).collect()
    }

    /// Ends them with SIGKILL; returns their deliveries.
    ///
    /// # Errors
    /// When they cannot be killed.
    pub fn kill(mut self) -> Result<Vec<Delivery>> {
        self.0.child.kill()?;
        // Everything that they have printed arrives.
        self.0.lines.wait(Instant::now() + END_TIMEOUT, |_, closed| closed);
        self.deliveries()
    }

    /// Lets them leave and end; returns their deliveries.
    ///
    /// # Errors
    /// When they fail, or do not end in time.
    pub fn leave(self) -> Result<Vec<Delivery>> {
        self.0.end()?.iter().map(|line| Delivery::parse(line)).collect()
    }
}

/// A client that copies a topic through transactions. Dropped, it is killed.
#[derive(Debug)]
pub struct Copier(Running);

impl Copier {
    pub(super) fn start(client: Client, command: Cmd) -> Result<Self> {
        Running::start(client, command).map(Self)
    }

    /// Waits until it has committed a transaction.
    ///
    /// # Errors
    /// When it ends or the time is over before that.
    pub fn wait_for_copy(&self, timeout: Duration) -> Result<()> {
        self.0.lines.wait(Instant::now() + timeout, |lines, closed| closed || lines > 0);
        if self.has_copied() {
            return Ok(());
        }
        bail!("{} has copied nothing\n{}", self.0.client.name(), self.diagnostics())
    }

    /// Whether it has committed a transaction.
    #[must_use]
    pub fn has_copied(&self) -> bool {
        !self.0.lines.lock().0.is_empty()
    }

    /// Makes sure that it goes on.
    ///
    /// # Errors
    /// When it has ended.
    pub fn check_running(&self) -> Result<()> {
        if self.0.lines.lock().1 {
            bail!("{} has ended\n{}", self.0.client.name(), self.diagnostics());
        }
        Ok(())
    }

    /// Lets it end.
    ///
    /// # Errors
    /// When it fails, or does not end in time.
    pub fn end(self) -> Result<()> {
        self.0.end().map(drop)
    }

    /// The end of what it says of itself.
    #[must_use]
    pub fn diagnostics(&self) -> String {
        self.0.errors.text()
    }
}

/// A producer that runs until it is told to end, and its acknowledgements.
#[derive(Debug)]
pub struct Acks {
    running: Running,
    producer: String,
}

impl Acks {
    pub(super) fn start(client: Client, producer: &str, command: Cmd) -> Result<Self> {
        let running = Running::start(client, command)?;
        Ok(Self { running, producer: producer.to_owned() })
    }

    /// Its name.
    #[must_use]
    pub fn producer(&self) -> &str {
        &self.producer
    }

    /// Acknowledgements so far.
    #[must_use]
    pub fn count(&self) -> usize {
        self.running.lines.lock().0.len()
    }

    /// The longest time without an acknowledgement since the last call.
    #[must_use]
    pub fn longest_pause(&self) -> Duration {
        let mut pauses = self.running.lines.pauses.lock().unwrap_or_else(PoisonError::into_inner);
        let longest = pauses.as_mut().map(|(_, longest)| std::mem::take(longest));
        longest.unwrap_or_default()
    }

    /// Waits until there are at least `count` acknowledgements.
    ///
    /// # Errors
    /// When the producer ends or the time is over before that.
    pub fn wait_for(&self, count: usize, timeout: Duration) -> Result<()> {
        let deadline = Instant::now() + timeout;
        self.running.lines.wait(deadline, |lines, closed| closed || lines >= count);
        if self.count() >= count {
            return Ok(());
        }
        bail!(
            "{} has {} of {count} acknowledgements\n{}",
            self.producer,
            self.count(),
            self.running.errors.text()
        )
    }

    /// Waits until records in `count` partitions are acknowledged from now on.
    ///
    /// # Errors
    /// When the producer ends or the time is over before that.
    pub fn wait_for_partitions(&self, count: usize, timeout: Duration) -> Result<()> {
        let deadline = Instant::now() + timeout;
        let (mut at, mut found) = (self.count(), BTreeSet::new());
        while found.len() < count {
            let grown = self.running.lines.wait(deadline, |lines, closed| closed || lines > at);
            let lines = self.running.lines.lock();
            if !grown || lines.0.len() == at {
                let errors = self.running.errors.text();
                bail!("{} reaches only the partitions {found:?}\n{errors}", self.producer);
            }
            for line in &lines.0[at..] {
                found.insert(parse_ack(line)?.1);
            }
            at = lines.0.len();
        }
        Ok(())
    }

    /// Sequence, partition and offset of everything acknowledged so far.
    ///
    /// # Errors
    /// When it has printed something else.
    pub fn acknowledged(&self) -> Result<Vec<(u64, i32, i64)>> {
        self.running.lines.lock().0.iter().map(|line| parse_ack(line)).collect()
    }

    /// Lets it end; gives sequence, partition and offset of everything acknowledged.
    ///
    /// # Errors
    /// When it fails, or does not end in time.
    pub fn end(self) -> Result<Vec<(u64, i32, i64)>> {
        let lines = self.running.end()?;
        lines.iter().map(|line| parse_ack(line)).collect()
    }
}

fn parse_ack(line: &str) -> Result<(u64, i32, i64)> {
    let words: Vec<&str> = line.split(' ').collect();
    let ["ack", sequence, partition, offset] = words[..] else {
        bail!("not an acknowledgement: `{line}`");
    };
    let parse = || anyhow::Ok((sequence.parse()?, partition.parse()?, offset.parse()?));
    parse().map_err(|error| error.context(format!("in the acknowledgement `{line}`")))
}
