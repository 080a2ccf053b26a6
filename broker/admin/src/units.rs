//! Sizes and durations for people.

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
