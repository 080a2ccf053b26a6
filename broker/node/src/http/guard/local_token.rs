//! The login of commands on the broker's own machine: a secret in the data directory. A user who
//! can read that directory has all records anyway.
//!
//! The file has the address of the admin port and the token, one per line, and changes with every
//! start. `/version` tells clients on this machine where it is. They send the token only to the
//! address in the file, so that no other server can ask them for it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use axum::http::{HeaderName, HeaderValue};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use parking_lot::Mutex;
use strandline_admin_api::{TOKEN_FILE, TOKEN_FILE_HEADER};
use strandline_auth::Secret;
use strandline_resources::random_bytes;

#[derive(Debug)]
pub(super) struct LocalToken {
    path: PathBuf,
    address: SocketAddr,
    token: Secret,
    writing: Mutex<()>,
}

impl LocalToken {
    pub(super) fn create(data_dir: &Path, address: SocketAddr) -> Self {
        let path = data_dir.join(TOKEN_FILE);
        let path = std::path::absolute(&path).unwrap_or(path);
        let token = Secret::new(BASE64_URL_SAFE_NO_PAD.encode(random_bytes::<32>()));
        let created = Self { path, address, token, writing: Mutex::default() };
        if let Err(error) = created.write() {
            let path = created.path.display();
            tracing::warn!(%error, "cannot write {path}: commands on this machine need a login");
        }
        created
    }

    /// What the audit log calls a client with the token.
    pub(super) fn accepts(&self, claimed: &Secret, peer: IpAddr) -> bool {
        self.is_local(peer) && *claimed == self.token
    }

    /// Names the file for a client on this machine.
    pub(super) fn header(&self, peer: IpAddr) -> Option<(HeaderName, HeaderValue)> {
        // A second broker may have replaced the file before it found the directory locked.
        self.is_local(peer).then(|| self.write())?.ok()?;
        let path = HeaderValue::from_bytes(self.path.as_os_str().as_bytes()).ok()?;
        Some((HeaderName::from_static(TOKEN_FILE_HEADER), path))
    }

    fn is_local(&self, peer: IpAddr) -> bool {
        peer.to_canonical().is_loopback() || (peer == self.address.ip() && !peer.is_unspecified())
    }

    /// Writes the file, unless it is up to date.
    fn write(&self) -> io::Result<()> {
        let _one = self.writing.lock();
        let content = format!("{}\n{}\n", self.address, self.token.reveal());
        if fs::read_to_string(&self.path).is_ok_and(|found| found == content) {
            return Ok(());
        }
        // An existing file would keep its permissions. If it stays, the next step fails.
        let _ = fs::remove_file(&self.path);
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&self.path)?;
        file.write_all(content.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_the_owner_on_this_machine_can_use_the_token() {
        let (dir, address) = (tempfile::tempdir().unwrap(), "0.0.0.0:9644".parse().unwrap());
        let (here, there) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([192, 0, 2, 1]));
        let running = LocalToken::create(dir.path(), address);
        let second = LocalToken::create(dir.path(), address);
        assert!(running.header(there).is_none());
        let path = running.header(here).unwrap().1.to_str().unwrap().to_owned();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        let token = Secret::new(fs::read_to_string(path).unwrap().lines().nth(1).unwrap());
        assert!(running.accepts(&token, here));
        assert!(!running.accepts(&token, there) && !second.accepts(&token, here));
    }
}
