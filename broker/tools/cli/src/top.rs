//! `strandline top`: the rates of brokers and topics and the lag of groups, updated continuously.

use std::collections::HashMap;
use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde::Serialize;
use serde_json::{Value, json};
use strandline_admin::pages::skews;
use strandline_admin::units::{byte_rate, duration};
use strandline_admin_api::Client;
use strandline_admin_api::types::{
    BrokerTraffic, ClusterTraffic, GetTraffic, GroupLag, ListGroupLags, ListTopicTraffic,
    TopicTraffic,
};

use super::admin::AdminPort;
use super::arguments::{DataFormat, Top};
use super::output::{clear_screen, line, note, table};

/// An update that takes longer is reported as failed, so that old figures do not look current.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Lines of the screen that are not rows.
const HEADING_LINES: usize = 6;

/// The rates of a topic per second.
#[derive(Debug, Serialize)]
struct Rates {
    topic: String,
    in_records_per_second: f64,
    in_bytes_per_second: f64,
    out_records_per_second: f64,
    out_bytes_per_second: f64,
}

/// The counters of all topics at one time.
struct Counters(Instant, HashMap<String, TopicTraffic>);

pub(super) async fn run(arguments: Top) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let format = arguments.output.output;
    let is_screen = format == DataFormat::Text && io::stdout().is_terminal();
    let (mut former, _) = read(&admin).await?;
    // A user who may not describe the cluster is refused once, and not with every update.
    let mut sees_brokers = true;
    for _ in 0..arguments.count.unwrap_or(u64::MAX) {
        tokio::time::sleep(arguments.interval).await;
        let read = read(&admin).await;
        let traffic = read_traffic(&admin, &mut sees_brokers).await;
        if is_screen {
            clear_screen()?;
        }
        let (counters, mut groups) = match read {
            Err(error) if arguments.count.is_none() => {
                note(format!("{error:#}; retrying"));
                continue;
            }
            read => read?,
        };
        let mut topics = counters.rates_since(&former);
        former = counters;
        groups.sort_by_key(|group| std::cmp::Reverse(group.lag.unwrap_or(i64::MAX)));
        let totals = (topics.len(), groups.len());
        let height =
            rustix::termios::tcgetwinsize(io::stdout()).map_or(0, |size| size.ws_row.into());
        let taken = HEADING_LINES + traffic.as_ref().map_or(0, broker_lines);
        let fitting = (is_screen && height > 0).then(|| usize::saturating_sub(height, taken) / 2);
        let rows = arguments.rows.or(fitting).unwrap_or(usize::MAX);
        topics.truncate(rows);
        groups.truncate(rows);
        match format {
            DataFormat::Json => {
                line(
                    json!({ "topics": topics, "groups": groups, "traffic": traffic }).to_string(),
                )?;
            }
            DataFormat::Text => {
                show(&topics, &groups, totals)?;
                traffic.iter().try_for_each(show_brokers)?;
            }
        }
    }
    Ok(())
}

async fn read(admin: &Client) -> Result<(Counters, Vec<GroupLag>)> {
    let reading = async {
        let topics = admin.all(ListTopicTraffic::default()).await?;
        let topics = topics.into_iter().map(|of| (of.topic.clone(), of)).collect();
        let counters = Counters(Instant::now(), topics);
        // A user may be allowed to see topics but no groups.
        match admin.all(ListGroupLags::default()).await {
            Err(problem) if problem.code.is_refusal() => Ok((counters, Vec::new())),
            groups => Ok((counters, groups?)),
        }
    };
    tokio::time::timeout(TIMEOUT, reading).await.ok().context("a broker does not respond")?
}

/// `None` if the user may not see it, or the broker does not answer.
async fn read_traffic(admin: &Client, sees_brokers: &mut bool) -> Option<ClusterTraffic> {
    if !*sees_brokers {
        return None;
    }
    let answer = tokio::time::timeout(TIMEOUT, admin.call(GetTraffic {})).await.ok()?;
    *sees_brokers = !answer.as_ref().is_err_and(|problem| problem.code.is_refusal());
    answer.ok()
}

/// The lines that [`show_brokers`] takes, if a skew wraps once.
fn broker_lines(traffic: &ClusterTraffic) -> usize {
    2 + traffic.brokers.iter().map(|broker| if broker.is_skewed { 3 } else { 1 }).sum::<usize>()
}

fn show_brokers(traffic: &ClusterTraffic) -> Result<()> {
    let rate = |bytes: u64| json!(byte_rate(bytes as f64));
    let row = |broker: &BrokerTraffic| {
        vec![
            json!(broker.broker),
            rate(broker.in_bytes_per_second),
            rate(broker.out_bytes_per_second),
        ]
    };
    let rows: Vec<_> = traffic.brokers.iter().map(row).collect();
    line("")?;
    table(DataFormat::Text, &["BROKER", "MEAN-IN", "MEAN-OUT"], &rows)?;
    for skew in skews(traffic) {
        line(skew)?;
    }
    Ok(())
}

impl Counters {
    /// The busiest topic first. The counters of a broker start again when it restarts.
    fn rates_since(&self, former: &Self) -> Vec<Rates> {
        let (seconds, none) = ((self.0 - former.0).as_secs_f64(), TopicTraffic::default());
        let rates = self.1.values().map(|now| {
            let before = former.1.get(&now.topic).unwrap_or(&none);
            let rate =
                |of: fn(&TopicTraffic) -> u64| of(now).saturating_sub(of(before)) as f64 / seconds;
            Rates {
                topic: now.topic.clone(),
                in_records_per_second: rate(|of| of.in_records),
                in_bytes_per_second: rate(|of| of.in_bytes),
                out_records_per_second: rate(|of| of.out_records),
                out_bytes_per_second: rate(|of| of.out_bytes),
            }
        });
        let mut rates: Vec<Rates> = rates.collect();
        let bytes = |of: &Rates| of.in_bytes_per_second + of.out_bytes_per_second;
        rates.sort_by(|a, b| bytes(b).total_cmp(&bytes(a)).then_with(|| a.topic.cmp(&b.topic)));
        rates
    }
}

fn show(
    topics: &[Rates],
    groups: &[GroupLag],
    (all_topics, all_groups): (usize, usize),
) -> Result<()> {
    let whole = |rate: f64| json!(format!("{rate:.0}"));
    let of_topic = |of: &Rates| {
        vec![
            json!(of.topic),
            whole(of.in_records_per_second),
            json!(byte_rate(of.in_bytes_per_second)),
            whole(of.out_records_per_second),
            json!(byte_rate(of.out_bytes_per_second)),
        ]
    };
    let of_group = |of: &GroupLag| {
        let rates = [of.consumed_per_second, of.produced_per_second];
        let [consumed, produced] = rates.map(|rate| rate.map_or(Value::Null, whole));
        let left = of.catch_up_seconds.filter(|_| of.lag != Some(0)).map(duration);
        vec![
            json!(of.group),
            json!(of.state),
            json!(of.members),
            json!(of.lag),
            consumed,
            produced,
            json!(left),
        ]
    };
    line(format!(
        "{} of {all_topics} topics, {} of {all_groups} groups\n",
        topics.len(),
        groups.len()
    ))?;
    let columns = ["TOPIC", "RECORDS-IN/S", "IN", "RECORDS-OUT/S", "OUT"];
    table(DataFormat::Text, &columns, &topics.iter().map(of_topic).collect::<Vec<_>>())?;
    line("")?;
    let columns = ["GROUP", "STATE", "MEMBERS", "LAG", "COMMITTED/S", "PRODUCED/S", "ZERO-IN"];
    Ok(table(DataFormat::Text, &columns, &groups.iter().map(of_group).collect::<Vec<_>>())?)
}
