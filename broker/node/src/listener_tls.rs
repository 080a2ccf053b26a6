//! The TLS of all listeners and of the HTTP ports, and findings about their files.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_security::{RefusedFile, ServerTls};

#[derive(Debug, Default)]
pub(crate) struct TlsListeners(Mutex<Vec<Arc<ServerTls>>>);

impl TlsListeners {
    /// All are added before the node joins its cluster, when they get the registered certificates.
    pub(crate) fn add(&self, tls: &Arc<ServerTls>) {
        self.0.lock().push(Arc::clone(tls));
    }

    pub(crate) fn all(&self) -> Vec<Arc<ServerTls>> {
        self.0.lock().clone()
    }

    pub(crate) fn findings(&self, broker: i32) -> Vec<HealthFinding> {
        let mut findings = Vec::new();
        for tls in self.all() {
            let listener = tls.listener();
            for RefusedFile { setting, reason } in tls.refused_files() {
                // Older brokers and commands cannot read a report with a new kind of finding.
                let finding = HealthKind::Job.finding(
                    format!("broker {broker} cannot reload {setting} of the listener {listener}"),
                    "The file's previous content stays in use, so its changes and revocations have \
                     no effect. The broker may not start again.",
                    "Correct the file before the next restart.",
                );
                findings.push(
                    finding.about(format!("{setting} {listener} {broker}")).caused_by(reason),
                );
            }
        }
        findings
    }
}
