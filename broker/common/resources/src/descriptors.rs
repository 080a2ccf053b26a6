//! The one account of file descriptors. Everything whose number clients or data decide has a share,
//! so that the journal and the metadata can always open their next file.

use rustix::process::{Resource, getrlimit};
use strandline_settings::Settings;
use strandline_settings::own_settings::{ADMIN_LISTENER, HTTP_LISTENER, SCHEMA_REGISTRY_LISTENER};

/// Bounds of the descriptors for files and for the connections that the broker opens itself.
const OWN_MIN: usize = 384;
const OWN_MAX: usize = 8_192;

const HTTP_CONNECTIONS_MAX: usize = 4_096;

/// The shares of the limit on open files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Descriptors {
    /// Connections of all Kafka listeners together.
    pub kafka_connections: usize,
    /// Connections of each HTTP port.
    pub http_connections: usize,
    /// Journal files that stay open for reading.
    pub journal_files: usize,
    /// Files of the read cache.
    pub cache_files: usize,
}

impl Descriptors {
    /// Divides the limit of this process.
    pub fn of(settings: &Settings) -> Self {
        let limit = getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok());
        let ports = [&ADMIN_LISTENER, &HTTP_LISTENER, &SCHEMA_REGISTRY_LISTENER];
        let ports = ports.into_iter().filter_map(|port| settings.get(port)).count();
        Self::divide(limit.unwrap_or(usize::MAX), ports)
    }

    fn divide(limit: usize, http_ports: usize) -> Self {
        let own = (limit / 4).clamp(OWN_MIN, OWN_MAX).min(limit / 2);
        let http_connections = (limit / 4 / http_ports.max(1)).min(HTTP_CONNECTIONS_MAX);
        Self {
            kafka_connections: limit - own - http_ports * http_connections,
            http_connections,
            // The rest of `own` is for the metadata, the object store and links.
            journal_files: own / 4,
            cache_files: own / 8,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shares_together_leave_descriptors_for_the_broker_itself() {
        for limit in [1_024, 2_048, 10_240, 65_536, 1 << 20] {
            for ports in 0..=3 {
                let shares = Descriptors::divide(limit, ports);
                let connections = shares.kafka_connections + ports * shares.http_connections;
                let left = limit - connections - shares.journal_files - shares.cache_files;
                assert!(left >= 240, "{left} of {limit} with {ports} ports");
                assert!(shares.kafka_connections > limit / 3, "{shares:?}");
            }
        }
    }
}
