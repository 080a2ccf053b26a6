//! Keeps a restored broker from deleting by default what its former cluster kept.
//!
//! The restore makes most retention settings defaults of the cluster. For those that only a
//! configuration file can set, it leaves their former values in a file until the first start.

use std::io::{self, Write as _};
use std::path::Path;

use strandline_settings::Settings;
use strandline_settings::broker_settings::OFFSETS_RETENTION_MINUTES;
use strandline_settings::own_settings::TIER_TRASH_RETENTION;

use crate::points::retention::FormerSetting;

/// In a restored metadata directory, with a line `NAME=VALUE` for each setting.
const FILE: &str = "retention";

/// Has the first start on the metadata in `metadata_dir` checked against `former`.
pub(super) fn demand(metadata_dir: &Path, former: &[FormerSetting]) -> io::Result<()> {
    let mut file = std::fs::File::create(metadata_dir.join(FILE))?;
    for FormerSetting { name, value, .. } in former.iter().filter(|it| !it.is_restored) {
        writeln!(file, "{name}={value}")?;
    }
    file.sync_all()?;
    std::fs::File::open(metadata_dir)?.sync_all()
}

/// Checks the first start on a restored data directory. Any value that the operator has chosen
/// passes, and so do other directories.
///
/// # Errors
/// A message that says what to set.
pub fn check_restored_retention(settings: &Settings) -> Result<(), String> {
    let path = settings.data_dir().join("metadata").join(FILE);
    let failed = |error: io::Error| format!("cannot use `{}`: {error}", path.display());
    let former = match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read.map_err(failed)?,
    };
    let chosen = [
        settings.place(&OFFSETS_RETENTION_MINUTES).map(|_| OFFSETS_RETENTION_MINUTES.name),
        settings.place(&TIER_TRASH_RETENTION).map(|_| TIER_TRASH_RETENTION.name),
    ];
    let is_open = |line: &&str| !chosen.contains(&line.split('=').next());
    match former.lines().filter(is_open).collect::<Vec<_>>().join(" and ") {
        none if none.is_empty() => std::fs::remove_file(&path).map_err(failed),
        open => Err(format!(
            "the cluster that this broker was restored from had {open}, and the default would \
             delete more. Add that to the configuration, or a shorter time if you want one"
        )),
    }
}
