//! Notices Ctrl-C while the command's only thread is busy or blocked.

use std::io;

use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::output::INTERRUPTED;

/// Cancels `token` at the first Ctrl-C. The second one exits, because a write to a full pipe may never
/// return.
pub(super) fn watch(token: CancellationToken) -> io::Result<()> {
    let mut interrupts = signal(SignalKind::interrupt())?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let watching = move || {
        runtime.block_on(interrupts.recv());
        token.cancel();
        if runtime.block_on(interrupts.recv()).is_some() {
            std::process::exit(INTERRUPTED.into());
        }
    };
    std::thread::Builder::new().name("interrupts".to_owned()).spawn(watching).map(drop)
}
