//! Terminates the process after errors that forbid any further acknowledgement (I23).

use std::fmt::Display;

/// Exit status after a failed write or flush of the metadata log, or damage found in it.
pub const EXIT_STATUS: i32 = 74;

/// Reports `error` and terminates the process immediately: no destructor runs, nothing is flushed,
/// nothing more is acknowledged.
pub(crate) fn fatal(what: &str, error: &dyn Display) -> ! {
    tracing::error!(%error, "{what}: exiting");
    #[cfg(test)]
    eprintln!("{what}: {error}");
    strandline_supervisor::host::exit(EXIT_STATUS)
}
