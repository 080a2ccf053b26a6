//! Replication over a network that loses packets, and with the UDP buffers that Linux allows by default. Producers
//! compress, so the brokers send every byte.

use anyhow::Result;
use strandline_harness::command::Cmd;

use super::replicated::{LZ4, Load, start, sum};
use crate::compare::Run;
use crate::machine::{KernelSetting, with_ethernet_mtu};
use crate::row::{Row, Target};
use crate::warm::{self, Writes};

/// Lost packets of a thousand, and the share of the rate that must remain.
const LOSSES: [(u32, f64); 3] = [(0, 1.0), (1, 0.8), (10, 0.0)];

/// The most UDP data in a packet of 1,500 bytes.
const PACKET_BYTES: u32 = 1_472;

/// The most packets that pass the firewall as one, because they were sent with one call.
const JOINED_PACKETS_MAX: u32 = 10;

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let (mut rows, best) = with_buffers("4194304", || lossy(run))?;
    let rates = with_buffers("212992", || {
        let ours = start(run, &run.strandline, true, None)?;
        let mut load = Load::new(run, &ours, LZ4)?;
        let clean_up = load.clean_up();
        // As many passes before the first round as the other cluster has had.
        (1..LOSSES.len()).try_for_each(|_| load.pass().and_then(|_| clean_up()))?;
        warm::measure(run, &[&ours], Writes::Many, |_| load.pass(), |_| clean_up())
    })?;
    let metric = "replication with UDP buffers of 208 KiB, against 4 MiB";
    rows.push(Row::new(metric, "MB/s", &rates[0].figures, &[], Target::OfLimitAtLeast(0.8, &best)));
    Ok(rows)
}

fn with_buffers<T>(bytes: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let _receive = KernelSetting::set("net/core/rmem_max", bytes)?;
    let _send = KernelSetting::set("net/core/wmem_max", bytes)?;
    with_ethernet_mtu(work)
}

/// The rows, and the rates without losses.
fn lossy(run: &Run) -> Result<(Vec<Row>, Vec<f64>)> {
    let ours = start(run, &run.strandline, true, None)?;
    let mut load = Load::new(run, &ours, LZ4)?;
    let clean_up = load.clean_up();
    let counts = || {
        let sent = sum(&ours, "strandline_link_sent_bytes_total", "bulk")?;
        anyhow::Ok((sum(&ours, "strandline_link_lost_packets_total", "bulk")?, sent))
    };
    let mut lost = LOSSES.map(|_| Vec::new());
    let pass = |at: usize| {
        lose(LOSSES[at].0)?;
        let before = counts()?;
        let pass = load.pass()?;
        let after = counts()?;
        lost[at].push(1e2 * (after.0 - before.0) * f64::from(PACKET_BYTES) / (after.1 - before.1));
        Ok(pass)
    };
    let all = warm::measure(run, &LOSSES.map(|_| &ours), Writes::Many, pass, |_| clean_up())?;
    let mut rows = Vec::new();
    for (at, (per_thousand, share)) in LOSSES.into_iter().enumerate().skip(1) {
        let percent = f64::from(per_thousand) / 10.0;
        let metric = format!("replication with {percent} % packet loss, against none");
        let target = Target::OfLimitAtLeast(share, &all[0].figures);
        rows.push(Row::new(metric, "MB/s", &all[at].figures, &[], target));
        let metric = format!("losses that the brokers count at {percent} %");
        rows.push(Row::new(metric, "%", &lost[at], &[], Target::AtLeast(0.8 * percent)));
    }
    Ok((rows, all[0].figures.clone()))
}

/// Makes this thread's network lose single packets. Dropping would take all that were sent with one call, and QUIC
/// suffers less from such rare bursts. So the first of them is damaged instead, with one chance for each.
fn lose(per_thousand: u32) -> Result<()> {
    let rule = |packet| {
        let length = packet * PACKET_BYTES + 32;
        format!("udp length > {length} numgen random mod 1000 < {per_thousand} @th,224,32 set 0")
    };
    let rules = (0..JOINED_PACKETS_MAX).map(rule).collect::<Vec<_>>().join("\n");
    let script = format!(
        "table ip loss\ndelete table ip loss\n\
         table ip loss {{\nchain input {{\ntype filter hook input priority 0;\n{rules}\n}}\n}}\n"
    );
    Cmd::new("nft").args(["-f", "-"]).input(script).output().map(drop)
}
