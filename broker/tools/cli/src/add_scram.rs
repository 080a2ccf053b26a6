//! `--add-scram`: the initial users of a new cluster, in the syntax of `kafka-storage format`.

use anyhow::{Context as _, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use strandline_auth::{ITERATIONS_DEFAULT, Mechanism, ScramCredential};
use strandline_metadata::records::ScramCredentialRecord;
use strandline_security::credential_record;

/// Reads `SCRAM-SHA-256=[name=alice,password=secret]`, also with `iterations`, `salt` and
/// `saltedpassword`.
///
/// # Errors
/// If a key is missing or unknown. The message never contains the password.
pub(super) fn parse(text: &str) -> Result<ScramCredentialRecord> {
    let (mechanism, rest) = text.split_once('=').unwrap_or((text, ""));
    let Some(Mechanism::Scram(hash)) = Mechanism::from_name(mechanism.trim()) else {
        bail!("--add-scram must begin with SCRAM-SHA-256= or SCRAM-SHA-512=");
    };
    let rest = rest.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let rest =
        rest.context("--add-scram needs brackets: SCRAM-SHA-256=[name=NAME,password=PASSWORD]")?;
    let (mut name, mut password, mut salted) = (None, None, None);
    let (mut salt, mut iterations) = (None, ITERATIONS_DEFAULT);
    for part in rest.split(',') {
        let (key, value) = part
            .split_once('=')
            .context("invalid --add-scram: expected KEY=VALUE pairs separated by commas")?;
        let value = value.trim().trim_matches('"');
        let bytes =
            || BASE64_STANDARD.decode(value).with_context(|| format!("{key} is not base64"));
        match key.trim() {
            "name" => name = Some(value),
            "password" => password = Some(value),
            "salt" => salt = Some(bytes()?),
            "saltedpassword" => salted = Some(bytes()?),
            "iterations" => iterations = value.parse().context("iterations is not a number")?,
            other => bail!("invalid --add-scram: key `{other}` is unknown"),
        }
    }
    let name = name.filter(|name| !name.is_empty()).context("--add-scram has no name")?;
    ensure!((4_096..=16_384).contains(&iterations), "iterations must be from 4096 to 16384");
    let credential = match (password, salted, salt) {
        (Some(password), None, Some(salt)) => {
            ScramCredential::new(hash, password, salt, iterations)
        }
        (Some(password), None, None) => ScramCredential::generate(hash, password, iterations),
        (None, Some(salted), Some(salt)) => {
            ScramCredential::from_salted_password(hash, &salted, salt, iterations)
        }
        _ => bail!("--add-scram needs a password, or saltedpassword and salt"),
    };
    Ok(credential_record(name, hash, credential))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_written_as_for_kafka() {
        let alice = parse("SCRAM-SHA-256=[name=alice,password=pencil]").unwrap();
        assert_eq!((&*alice.user, alice.mechanism, alice.iterations), ("alice", 1, 4096));
        let fixed = "SCRAM-SHA-512=[name=\"bob\",iterations=8192,salt=\"MWx2NHBkbnc0ZndxN25vdGN4bTB5cTE=\",password=x]";
        assert_eq!(parse(fixed).unwrap(), parse(fixed).unwrap());
        for (text, expected) in [
            ("SCRAM-SHA-1=[name=a,password=b]", "must begin with"),
            ("SCRAM-SHA-256=name=a", "brackets"),
            ("SCRAM-SHA-256=[password=secret]", "no name"),
            ("SCRAM-SHA-256=[name=a]", "needs a password"),
            ("SCRAM-SHA-256=[name=a,secret=b]", "unknown"),
            ("SCRAM-SHA-256=[name=a,password=b,iterations=1]", "from 4096"),
        ] {
            let error = format!("{:#}", parse(text).unwrap_err());
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
