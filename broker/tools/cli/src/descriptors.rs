//! The limit of open files: each client needs a descriptor.

use rustix::io::fcntl_dupfd_cloexec;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Initial size of the kernel's descriptor table, at 8 bytes per entry.
const PREPARED: u64 = 16 * 1024;

/// The soft limit where the hard one is infinite. macOS refuses a higher one.
const UNLIMITED: u64 = 10_240;

/// Raises the soft limit of open files, which is often lower than the hard one, and enlarges the
/// descriptor table. Linux doubles the table on demand; with several threads this takes 10 ms or
/// more each time and blocks the thread that accepts connections. Must be called before other
/// threads start.
pub(super) fn make_room() {
    let limits = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limits.maximum.or(Some(UNLIMITED)), ..limits };
    if limits.current.is_some_and(|current| Some(current) < raised.current)
        && setrlimit(Resource::Nofile, raised).is_err()
    {
        tracing::debug!(?limits, "cannot raise the limit of open files");
    }
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let last = limit.min(PREPARED).saturating_sub(1);
    let last = i32::try_from(last).unwrap_or(i32::MAX);
    // Duplicating a descriptor to a high number grows the table. The copy is closed at once. This
    // is only an optimization.
    if let Err(error) = fcntl_dupfd_cloexec(std::io::stdin(), last) {
        tracing::debug!(%error, "cannot make the table of open files larger");
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_room_for_many() {
        make_room();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let size = status.lines().find_map(|l| l.strip_prefix("FDSize:"));
        let size: u64 = size.unwrap().trim().parse().unwrap();
        let limits = getrlimit(Resource::Nofile);
        assert_eq!(limits.current, limits.maximum);
        assert!(size >= limits.current.unwrap_or(PREPARED).min(PREPARED), "{size}");
    }
}
