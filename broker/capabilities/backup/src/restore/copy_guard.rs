//! Keeps a read-only replica or a restored broker from serving a secured cluster's topics without
//! logins or ACLs.
//!
//! ```text
//! broker's settings ──> metadata ──> restore point ──> read-only replica, for each point
//!                                                 └──> restore ──> a file, until the first start
//! ```
//!
//! A restored broker gets a file, because its metadata may have a level without that record.

use std::io::{self, Write as _};
use std::net::IpAddr;
use std::path::Path;

use strandline_metadata::{Coverage, Enforcement, Metadata, ProposeError, level};
use strandline_protocol::codec::{decode_versioned, encode_versioned};
use strandline_settings::broker_settings::{
    ALLOW_EVERYONE_IF_NO_ACL_FOUND, AUTHORIZER_CLASS_NAME, LISTENER_SECURITY_PROTOCOL_MAP,
};
use strandline_settings::own_settings::{ADMIN_LISTENER, ALLOW_UNSECURED_COPY, HTTP_LISTENER};
use strandline_settings::security_settings::SSL_CLIENT_AUTH;
use strandline_settings::{ListenerAddress, Profile, Settings, split_host_port};

/// The file in a restored metadata directory with what the original cluster enforced.
const FILE: &str = "enforcement";

/// What the settings of one broker enforce.
#[derive(Debug, Clone, Copy)]
pub struct CopyGuard {
    own: Enforcement,
    /// The operator accepts the risk.
    is_allowed: bool,
    /// `strandline dev`, which no other machine can reach.
    is_local: bool,
}

impl CopyGuard {
    /// That of a broker with `settings`.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let listeners = settings.listeners();
        let logins = match listeners.iter().filter(|it| requires_login(settings, it)).count() {
            0 => Coverage::None,
            count if count < listeners.len() => Coverage::Partial,
            _ => Coverage::Full,
        };
        let acls = match settings.get(&AUTHORIZER_CLASS_NAME).is_empty() {
            true => Coverage::None,
            false if settings.get(&ALLOW_EVERYONE_IF_NO_ACL_FOUND) => Coverage::Partial,
            false => Coverage::Full,
        };
        let ports = [&ADMIN_LISTENER, &HTTP_LISTENER].into_iter().filter_map(|it| settings.get(it));
        let ports = ports.filter_map(|address| Some(split_host_port(&address).ok()?.0));
        let is_loopback = |host: String| {
            host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback())
        };
        let mut hosts = listeners.into_iter().map(|listener| listener.host).chain(ports);
        Self {
            own: Enforcement { logins, acls },
            is_allowed: settings.get(&ALLOW_UNSECURED_COPY),
            is_local: settings.profile() == Profile::Dev && hosts.all(is_loopback),
        }
    }

    /// Why this broker must not serve the topics of a cluster that enforces `original`.
    #[must_use]
    pub fn refusal(&self, original: Enforcement) -> Option<String> {
        let logins = match original.logins {
            wanted if wanted <= self.own.logins => None,
            Coverage::Full => Some("every listener"),
            _ => Some("a listener"),
        };
        let logins = logins.map(|which| {
            format!(
                "require a login on {which}, with SASL_SSL in listeners or with {}=required",
                SSL_CLIENT_AUTH.name
            )
        });
        let acls = match self.own.acls {
            own if original.acls <= own => None,
            Coverage::None => {
                Some(format!("set {}=acl and super.users", AUTHORIZER_CLASS_NAME.name))
            }
            _ => Some(format!("remove {}", ALLOW_EVERYONE_IF_NO_ACL_FOUND.name)),
        };
        let steps: Vec<String> = logins.into_iter().chain(acls).collect();
        (!steps.is_empty() && !self.is_allowed && !self.is_local).then(|| {
            format!(
                "this broker would serve topics without the logins or ACLs that protect them in \
                 the original cluster: {}. To serve them anyway, set {}=true",
                steps.join("; "),
                ALLOW_UNSECURED_COPY.name
            )
        })
    }

    /// Checks the first start on a restored data directory. Other directories pass.
    ///
    /// # Errors
    /// A message that says what is wrong and what to do.
    pub fn check_first_start(&self, data_dir: &Path) -> Result<(), String> {
        let path = data_dir.join("metadata").join(FILE);
        let failed = |reason: String| format!("cannot use `{}`: {reason}", path.display());
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read.map_err(|error| failed(error.to_string()))?,
        };
        let original = decode_versioned(bytes.into()).ok().and_then(|it| Enforcement::of(&it));
        let original = original.ok_or_else(|| failed("it is damaged".to_owned()))?;
        match self.refusal(original) {
            Some(refusal) => Err(refusal),
            // A look with `dev` does not replace the check of the first real start.
            None if self.is_local => Ok(()),
            None => std::fs::remove_file(&path).map_err(|error| failed(error.to_string())),
        }
    }

    /// Has the first start on the metadata in `metadata_dir` checked against `original`.
    ///
    /// # Errors
    /// If the directory cannot be written.
    pub fn demand(metadata_dir: &Path, original: Enforcement) -> io::Result<()> {
        let mut file = std::fs::File::create(metadata_dir.join(FILE))?;
        file.write_all(&encode_versioned(&original.record()))?;
        file.sync_all()?;
        std::fs::File::open(metadata_dir)?.sync_all()
    }

    /// Writes what this broker enforces to the metadata, unless it has that.
    pub(crate) async fn record(self, metadata: &Metadata) -> Result<(), ProposeError> {
        let topology = metadata.topology();
        if topology.level >= level::ENFORCEMENT && topology.enforcement != Some(self.own) {
            metadata.propose(self.own.record()).await?;
        }
        Ok(())
    }
}

fn requires_login(settings: &Settings, listener: &ListenerAddress) -> bool {
    let map = settings.get(&LISTENER_SECURITY_PROTOCOL_MAP);
    let mut entries = map.iter().filter_map(|entry| entry.split_once(':'));
    let entry = entries.find(|(name, _)| name.eq_ignore_ascii_case(&listener.name));
    match entry.map(|(_, protocol)| protocol.to_ascii_uppercase()).as_deref() {
        Some("SASL_SSL" | "SASL_PLAINTEXT") => true,
        Some("SSL") => settings.of_listener(&listener.name).get(&SSL_CLIENT_AUTH) == "required",
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine};

    use super::*;

    const SECURED: &str = "listeners=SASL_SSL://:9092 authorizer.class.name=acl";

    fn guard(profile: Profile, assignments: &str) -> CopyGuard {
        let mut loader = Loader::new(profile, Machine::default());
        assignments.split_whitespace().for_each(|assignment| loader.set(assignment).unwrap());
        CopyGuard::new(&loader.finish().unwrap())
    }

    #[test]
    fn a_copy_enforces_at_least_what_its_original_does() {
        let (both, open) =
            ("listeners=SASL_SSL://:9092,PLAINTEXT://:9093", "allow.everyone.if.no.acl.found");
        for (original, copy, named) in [
            ("", "", None),
            ("", SECURED, None),
            (SECURED, SECURED, None),
            (SECURED, "allow.unsecured.copy=true", None),
            (SECURED, "", Some("every listener")),
            (SECURED, "listeners=SASL_SSL://:9092", Some("authorizer.class.name")),
            (SECURED, &format!("{SECURED} {open}=true"), Some(open)),
            (SECURED, &format!("{both} authorizer.class.name=acl"), Some("every listener")),
            (both, both, None),
            (both, "listeners=SSL://:9092", Some("a listener")),
            (both, "listeners=SSL://:9092 ssl.client.auth=required", None),
        ] {
            let refusal =
                guard(Profile::Server, copy).refusal(guard(Profile::Server, original).own);
            assert_eq!(refusal.is_some(), named.is_some(), "`{original}`, `{copy}`: {refusal:?}");
            assert!(refusal.unwrap_or_default().contains(named.unwrap_or_default()), "`{copy}`");
        }
    }

    #[test]
    fn dev_is_exempt_only_on_loopback() {
        let original = guard(Profile::Server, SECURED).own;
        assert_eq!(guard(Profile::Dev, "").refusal(original), None);
        for open in ["listeners=PLAINTEXT://0.0.0.0:9092", "http.listener=0.0.0.0:8082"] {
            assert!(guard(Profile::Dev, open).refusal(original).is_some(), "{open}");
        }
    }
}
