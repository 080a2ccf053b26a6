//! The requests to stop: Ctrl-C, SIGTERM, and the end of the parent process.

use std::io;
use std::process::ExitCode;

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::watch;

/// Remembers a request from its creation on. It can be awaited in another runtime than it was
/// created in.
#[derive(Debug)]
pub struct Stop {
    interrupt: unix::Signal,
    terminate: unix::Signal,
    hangup: Option<unix::Signal>,
    /// Its sender is dropped when standard input is closed.
    parent: Option<watch::Receiver<()>>,
}

impl Stop {
    /// With `with_parent`, the end of standard input counts as SIGTERM. Call it inside a runtime.
    ///
    /// # Errors
    /// If the signal handlers cannot be installed.
    pub fn listen(with_parent: bool) -> io::Result<Self> {
        let parent = with_parent.then(|| {
            let (alive, parent) = watch::channel(());
            // A thread of its own: the runtime would wait for a read that never ends.
            std::thread::spawn(move || {
                let _ = io::copy(&mut io::stdin(), &mut io::sink());
                drop(alive);
            });
            parent
        });
        let interrupt = unix::signal(SignalKind::interrupt())?;
        Ok(Self {
            interrupt,
            terminate: unix::signal(SignalKind::terminate())?,
            hangup: None,
            parent,
        })
    }

    /// Lets a closed terminal count as SIGTERM, unless the process was started with `nohup`.
    ///
    /// # Errors
    /// If the signal handler cannot be installed.
    pub fn with_hangup(self) -> io::Result<Self> {
        #[expect(unsafe_code, reason = "no safe function tells whether a signal is ignored")]
        // SAFETY: this installs no handler, and nothing else in the process has one for SIGHUP.
        let former = unsafe { libc::signal(libc::SIGHUP, libc::SIG_IGN) };
        let hangup = (former != libc::SIG_IGN).then(|| unix::signal(SignalKind::hangup()));
        Ok(Self { hangup: hangup.transpose()?, ..self })
    }

    /// Waits for the next request. Cancel safe.
    pub async fn requested(&mut self) -> Signal {
        let orphaned = async {
            match &mut self.parent {
                Some(parent) => drop(parent.changed().await),
                None => std::future::pending().await,
            }
            self.parent = None;
        };
        tokio::select! {
            _ = self.interrupt.recv() => Signal::INT,
            _ = self.terminate.recv() => Signal::TERM,
            Some(()) = async { self.hangup.as_mut()?.recv().await } => Signal::TERM,
            () = orphaned => Signal::TERM,
        }
    }
}

/// The exit status by which a shell reports a signal.
pub fn interrupted(signal: i32) -> ExitCode {
    ExitCode::from(u8::try_from(128 + signal).unwrap_or(u8::MAX))
}
