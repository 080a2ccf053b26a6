//! Sets a password without a login, through a file in the metadata directory of a running broker.
//!
//! Anyone who can write there controls the cluster anyway. The command creates the file and holds a
//! lock on it. The broker unlinks the file, proposes the change like any other, and appends one line
//! with the result, which the command reads through its open descriptor. A file without a lock was
//! left by an interrupted command, or is part of a copy of the directory, and is discarded.

#![expect(clippy::disallowed_methods, reason = "only a command of its own waits here")]

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Error, Result, bail, ensure};
use strandline_auth::{ITERATIONS_DEFAULT, ScramCredential, ScramHash};
use strandline_metadata::records::AlterScramCredentials;
use strandline_protocol::codec::{decode_versioned, encode_versioned};
use strandline_security::{
    AdminEvent, Caller, Operation, Principal, Resource, Tenant, alteration, credential_record,
    login_name, super_users,
};
use strandline_supervisor::Phase;
use strandline_supervisor::host::spawn_blocking;

use crate::stages::Process;

const FILE: &str = "password.request";
const FILE_BYTES_MAX: u64 = 16 << 10;

/// How often the broker checks for a request, and the command for the result.
const REQUEST_INTERVAL: Duration = Duration::from_secs(1);
const RESULT_INTERVAL: Duration = Duration::from_millis(50);

/// Has the broker that runs on `data_dir` set a password, and blocks until that is committed.
///
/// # Errors
/// If the directory cannot be written, or the broker refuses or does not answer in time.
pub fn set_password(data_dir: &Path, user: &str, password: &str, timeout: Duration) -> Result<()> {
    let record = |hash| {
        credential_record(user, hash, ScramCredential::generate(hash, password, ITERATIONS_DEFAULT))
    };
    let request = encode_versioned(&alteration(ScramHash::ALL.map(record).into()));
    let dir = data_dir.join("metadata");
    let deadline = Instant::now() + timeout;
    let mut file = submit(&dir, &request, deadline).with_context(|| {
        format!(
            "cannot create {}; run this command on the machine of a running broker, as root or the \
             broker's user, with its file in --config",
            dir.join(FILE).display()
        )
    })?;
    let mut line = Vec::new();
    while Instant::now() < deadline {
        std::thread::sleep(RESULT_INTERVAL);
        file.read_to_end(&mut line)?;
        if line.ends_with(b"\n") {
            return serde_json::from_slice::<Result<(), String>>(&line)?.map_err(Error::msg);
        }
    }
    ensure!(
        file.metadata()?.nlink() > 0 && fs::remove_file(dir.join(FILE)).is_ok(),
        "the cluster has not confirmed the password, and may still set it; check that a majority \
         of the brokers is running, and try again"
    );
    bail!(
        "nothing was changed: the broker of {} is stopped, still starting, or older than this command",
        data_dir.display()
    )
}

/// The file appears complete and locked, once that of another command is gone.
fn submit(dir: &Path, request: &[u8], deadline: Instant) -> io::Result<File> {
    let mut file = tempfile::Builder::new().suffix(".tmp").tempfile_in(dir)?;
    if rustix::process::geteuid().is_root() {
        fchown(&file, Some(fs::metadata(dir)?.uid()), None)?;
    }
    file.as_file().lock()?;
    file.write_all(request)?;
    loop {
        match file.persist_noclobber(dir.join(FILE)) {
            Err(it) if it.error.kind() == ErrorKind::AlreadyExists && Instant::now() < deadline => {
                file = it.file;
                std::thread::sleep(RESULT_INTERVAL);
            }
            result => return Ok(result?),
        }
    }
}

pub(crate) fn start(process: &Arc<Process>) {
    let own = Arc::clone(process);
    process.supervisor.spawn("password_requests", Phase::Clients, async move {
        let mut was_failing = false;
        loop {
            tokio::time::sleep(REQUEST_INTERVAL).await;
            let served = serve(&own).await;
            if !was_failing && let Err(error) = &served {
                tracing::warn!("cannot serve {FILE} in the metadata directory: {error:#}");
            }
            was_failing = served.is_err();
        }
    });
}

async fn serve(process: &Process) -> Result<()> {
    let path = process.settings.data_dir().join("metadata").join(FILE);
    let Some((mut file, request)) = spawn_blocking(move || take(&path)).await?? else {
        return Ok(());
    };
    // A proposal without a majority could be committed long after its command has ended.
    loop {
        let has_majority =
            process.is_read_only || process.stages.joined()?.metadata.try_catch_up().await;
        if file.try_lock().is_ok() {
            return Ok(());
        }
        if has_majority {
            break;
        }
        tokio::time::sleep(REQUEST_INTERVAL).await;
    }
    let result = commit(process, request).await.map_err(|error| format!("{error:#}"));
    let line = serde_json::to_string(&result)? + "\n";
    Ok(spawn_blocking(move || file.write_all(line.as_bytes())).await??)
}

/// Removes the request, and returns it if its command still waits.
fn take(path: &Path) -> io::Result<Option<(File, Vec<u8>)>> {
    if !path.exists() {
        return Ok(None);
    }
    let opened = File::options().read(true).append(true).open(path);
    fs::remove_file(path)?;
    let file = opened?;
    match file.try_lock() {
        Ok(()) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
        Err(TryLockError::WouldBlock) => {
            let mut request = Vec::new();
            (&file).take(FILE_BYTES_MAX).read_to_end(&mut request)?;
            Ok(Some((file, request)))
        }
    }
}

async fn commit(process: &Process, request: Vec<u8>) -> Result<()> {
    ensure!(!process.is_read_only, "this is a read-only replica; set the password in its cluster");
    let command: AlterScramCredentials = decode_versioned(request.into())?;
    let host = [127, 0, 0, 1].into();
    let caller = Caller { principal: &Principal::owner(), tenant: &Tenant::default(), host };
    let first = command.credentials.first().filter(|it| !it.user.is_empty());
    let user = login_name(&process.settings, caller, &first.context("the name is empty")?.user)?;
    let joined = process.stages.joined()?;
    if joined.metadata.topology().credentials.of_user(&user).is_none() {
        check_new_user(&user, &super_users(&process.settings)?)?;
    }
    joined.metadata.propose(command).await.context("cannot set the password")?;
    let event = AdminEvent {
        api: None,
        access: (Operation::Alter, Resource::CLUSTER),
        detail: &format!("cluster set-password {user}"),
        is_allowed: true,
    };
    joined.access.audit.admin_request(caller, &event);
    Ok(())
}

/// Refuses a mistyped name, which would get a login without rights.
fn check_new_user(user: &str, super_users: &[(Tenant, Principal)]) -> Result<()> {
    ensure!(!user.starts_with("User:"), "give the name without `User:`");
    let operators: Vec<&str> = super_users
        .iter()
        .filter(|(tenant, it)| tenant.is_none() && *it != Principal::anonymous())
        .map(|(_, it)| it.name())
        .collect();
    ensure!(
        operators.is_empty() || operators.contains(&user),
        "there is no user `{user}`, and this command creates only these super users: {}",
        operators.join(", ")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_name_creates_no_user() {
        let listed = [(Tenant::default(), Principal::user("operator"))];
        check_new_user("operator", &listed).unwrap();
        check_new_user("operater", &listed).unwrap_err();
        check_new_user("acmee/admin", &listed).unwrap_err();
        check_new_user("first", &[]).unwrap();
        check_new_user("User:first", &[]).unwrap_err();
    }

    #[test]
    fn a_request_counts_only_while_its_command_waits() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE);
        let waiting = submit(dir.path(), b"first", Instant::now()).unwrap();
        assert_eq!(waiting.metadata().unwrap().mode() & 0o777, 0o600);
        submit(dir.path(), b"second", Instant::now()).unwrap_err();
        assert_eq!(take(&path).unwrap().unwrap().1, b"first");
        submit(dir.path(), b"interrupted", Instant::now()).unwrap().unlock().unwrap();
        assert!(take(&path).unwrap().is_none());
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);
    }

    #[test]
    fn without_a_broker_the_command_fails_and_leaves_nothing() {
        let data = tempfile::tempdir().unwrap();
        let dir = data.path().join("metadata");
        fs::create_dir(&dir).unwrap();
        let error = set_password(data.path(), "operator", "new", Duration::ZERO).unwrap_err();
        assert!(error.to_string().starts_with("nothing was changed"), "{error}");
        assert_eq!(fs::read_dir(dir).unwrap().count(), 0);
    }
}
