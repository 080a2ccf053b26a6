//! `strandline dev fault`.

use std::time::Duration;

use anyhow::Result;
use humantime::format_duration;
use serde_json::json;
use strandline_admin_api::types::InjectStoreFault;

use crate::admin::AdminPort;
use crate::arguments::{DevCommand, Fault};
use crate::output::report;

pub(crate) async fn run(command: DevCommand) -> Result<()> {
    let DevCommand::Fault { target, output, fault } = command;
    let (delay, duration) = match fault {
        Fault::Slow { delay, duration } => (Some(delay), duration),
        Fault::Unavailable { duration } => (None, duration),
        Fault::Clear => (None, Duration::ZERO),
    };
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let (duration_ms, delay_ms) = (ms(duration), delay.map(ms));
    AdminPort::of(&target)
        .await?
        .call(InjectStoreFault { duration_ms, delay_ms, broker: None })
        .await?;
    let text = match (delay.map(format_duration), format_duration(duration)) {
        _ if duration.is_zero() => "the object store has no fault".to_owned(),
        (Some(delay), time) => {
            format!("requests to the object store take {delay} longer for {time}")
        }
        (None, time) => format!("the object store is unavailable for {time}"),
    };
    Ok(report(output.output, &json!({ "duration_ms": duration_ms, "delay_ms": delay_ms }), text)?)
}
