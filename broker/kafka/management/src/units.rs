//! Sizes and durations for people.

use strandline_admin_api::types::GroupLag;

/// Consumers commit every five seconds, so one that keeps up has up to about this much lag.
const COMMIT_SECONDS: f64 = 10.0;

pub fn size(bytes: f64) -> String {
    let (mut value, mut unit) = (bytes.abs(), "B");
    for larger in ["KiB", "MiB", "GiB", "TiB", "PiB"] {
        if value >= 1024.0 {
            (value, unit) = (value / 1024.0, larger);
        }
    }
    format!("{value:.*} {unit}", usize::from(unit != "B"))
}

pub fn byte_rate(bytes: f64) -> String {
    size(bytes) + "/s"
}

pub fn duration(seconds: f64) -> String {
    match seconds.abs() {
        days if days >= 172_800.0 => format!("{:.0} days", days / 86_400.0),
        hours if hours >= 7_200.0 => format!("{:.0} h", hours / 3_600.0),
        minutes if minutes >= 120.0 => format!("{:.0} min", minutes / 60.0),
        seconds => format!("{seconds:.0} s"),
    }
}

/// Milliseconds as seconds with one decimal.
pub fn seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1e3)
}

/// How long a group needs to catch up, or that it does not; `None` without a lag, or if that is unknown.
pub fn outlook(group: &GroupLag) -> Option<String> {
    match (group.lag, group.catch_up_seconds) {
        (Some(1..), Some(seconds)) => Some(duration(seconds.max(1.0))),
        (Some(lag @ 1..), None) => group.consumed_per_second.map(|rate| {
            if lag as f64 <= rate * COMMIT_SECONDS { "keeps up" } else { "not shrinking" }
                .to_owned()
        }),
        _ => None,
    }
}
