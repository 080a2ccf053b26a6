//! Waits for the previous process on a data directory. After SIGKILL, a process keeps its locks and
//! ports until the kernel has freed its memory, and a supervisor may start the next one before that.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use strandline_settings::own_settings::{
    ADMIN_LISTENER, CLUSTER_LISTENER, CLUSTER_SLOT, HTTP_LISTENER, SCHEMA_REGISTRY_LISTENER,
};
use strandline_settings::{Profile, Settings, split_host_port};

/// After this time, startup continues and fails on whatever is still in use.
const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Relative to the data directory.
const LOCKS: [&str; 2] = ["metadata/lock", "journal/journal.lock"];

pub(crate) async fn wait_for_exit(settings: &Settings) {
    let locks = LOCKS.map(|name| settings.data_dir().join(name));
    // Only in a slot can a new directory have a predecessor. Elsewhere, a port that is in use is
    // reported at once.
    if settings.get(&CLUSTER_SLOT).is_none() && !locks.iter().any(|lock| lock.exists()) {
        return;
    }
    let ports = ports(settings);
    let released = async {
        while locks.iter().any(|lock| is_locked(lock)) || is_any_in_use(&ports).await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let _ = tokio::time::timeout(TIMEOUT, released).await;
}

/// The sockets that the broker will bind.
fn ports(settings: &Settings) -> Vec<(Type, String, u16)> {
    let address = |text: Option<String>| split_host_port(&text?).ok();
    let clients = settings.listeners().into_iter().map(|listener| (listener.host, listener.port));
    let cluster = address(settings.get(&CLUSTER_LISTENER));
    let http = [&ADMIN_LISTENER, &SCHEMA_REGISTRY_LISTENER].map(|key| address(settings.get(key)));
    // `dev` takes another port instead.
    let records =
        address(settings.get(&HTTP_LISTENER)).filter(|_| settings.profile() != Profile::Dev);
    let tcp = clients.chain(http.into_iter().flatten()).chain(records).chain(cluster.clone());
    let mut ports: Vec<_> = tcp.map(|(host, port)| (Type::STREAM, host, port)).collect();
    if let Some((host, port)) = cluster {
        ports.extend([port, port.wrapping_add(1)].map(|port| (Type::DGRAM, host.clone(), port)));
    }
    ports
}

fn is_locked(path: &Path) -> bool {
    File::open(path).is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}

async fn is_any_in_use(ports: &[(Type, String, u16)]) -> bool {
    for (kind, host, port) in ports {
        let host = if host.is_empty() { "0.0.0.0" } else { host.as_str() };
        let found = tokio::net::lookup_host((host, *port)).await;
        let Some(address) = found.ok().and_then(|mut found| found.next()) else { continue };
        let bound = Socket::new(Domain::for_address(address), *kind, None).and_then(|socket| {
            // Closed connections of the predecessor do not count.
            socket.set_reuse_address(*kind == Type::STREAM)?;
            socket.bind(&address.into())
        });
        if bound.is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::pin::pin;

    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_start_waits_for_the_lock_and_the_port_of_its_predecessor() {
        let dir = tempfile::tempdir().unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set(&format!("data.dir={}", dir.path().display())).unwrap();
        loader.set(&format!("listeners=PLAINTEXT://{}", port.local_addr().unwrap())).unwrap();
        loader.set("admin.listener=127.0.0.1:0").unwrap();
        let settings = loader.finish().unwrap();
        let moment = TIMEOUT / 10;
        let first_start = tokio::time::timeout(moment, wait_for_exit(&settings)).await;
        assert!(first_start.is_ok(), "a new directory has no predecessor");

        std::fs::create_dir(dir.path().join("metadata")).unwrap();
        let lock = File::create(dir.path().join(LOCKS[0])).unwrap();
        let mut waiting = pin!(wait_for_exit(&settings));
        assert!(tokio::time::timeout(moment, &mut waiting).await.is_err(), "the port is in use");
        lock.lock().unwrap();
        drop(port);
        assert!(tokio::time::timeout(moment, &mut waiting).await.is_err(), "the lock is held");
        lock.unlock().unwrap();
        assert!(tokio::time::timeout(moment, &mut waiting).await.is_ok());
    }
}
