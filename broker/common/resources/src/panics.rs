//! A panic means that an invariant is broken. It terminates the process, whichever thread or task
//! it occurs in: the loss of a single task would go unnoticed, whereas other brokers take over from
//! a process that has exited.

#![expect(clippy::disallowed_methods, reason = "a simulation has its own panic hook")]

use std::backtrace::Backtrace;
use std::panic::PanicHookInfo;
use std::time::Duration;

use strandline_protocol::panics;

/// How long the message may take: standard error may be a pipe that nobody reads.
const PANIC_LOG_TIMEOUT: Duration = Duration::from_secs(1);

/// From now on, every panic is logged and then terminates the process.
pub fn end_on_panic() {
    std::panic::set_hook(Box::new(|panic| {
        if panics::are_contained() {
            tracing::error!("continuing after a panic in code that reads outside data: {panic}");
            return;
        }
        end(panic);
    }));
}

fn end(panic: &PanicHookInfo<'_>) -> ! {
    // Without a thread there is no time limit.
    drop(std::thread::Builder::new().spawn(|| {
        std::thread::sleep(PANIC_LOG_TIMEOUT);
        std::process::abort()
    }));
    let thread = std::thread::current();
    tracing::error!(thread = thread.name(), "exiting after a panic: {panic}");
    // It takes a moment, and is worth less than the message.
    tracing::error!("the panic came from\n{}", Backtrace::force_capture());
    std::process::abort()
}
