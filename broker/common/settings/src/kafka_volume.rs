//! Chooses the data directory of a container that has the volumes of one of Kafka's images.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The data directory of our images.
const OWN: &str = "/var/lib/strandline";

/// Where Confluent's and Bitnami's images keep their data without a variable. Our images have these
/// directories too, because a new named volume gets the owner of the directory that it covers.
const USUAL: [&str; 2] = ["/var/lib/kafka/data", "/bitnami/kafka"];

/// The variables with Kafka's directories. As in Kafka, the plural wins.
const VARIABLES: [&str; 4] =
    ["KAFKA_LOG_DIRS", "KAFKA_CFG_LOG_DIRS", "KAFKA_LOG_DIR", "KAFKA_CFG_LOG_DIR"];

/// The broker's folder in Kafka's directory, so that it never touches one of Kafka's files.
const FOLDER: &str = "strandline";

/// The data directory for Kafka's volume.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Use(PathBuf),
    /// The configured one stays for this reason.
    Keep(String),
}

/// The choice, and the variable that it is about. `None` if Kafka has no directory.
pub(super) fn choose(
    variables: &BTreeMap<String, String>,
    configured: &Path,
) -> Option<(&'static str, Choice)> {
    let named = VARIABLES.into_iter().find_map(|variable| {
        let list = variables.get(variable)?.split(',').map(str::trim);
        let dirs: Vec<_> = list.filter(|dir| !dir.is_empty()).map(Path::new).collect();
        (!dirs.is_empty()).then_some((variable, dirs))
    });
    let (variable, dirs) = named.or_else(|| {
        let usual = USUAL.into_iter().map(Path::new);
        let dirs: Vec<_> = usual.filter(|dir| dir.exists() && is_on_volume(dir)).collect();
        (configured == Path::new(OWN) && !dirs.is_empty()).then_some((VARIABLES[0], dirs))
    })?;
    Some((variable, choose_among(&dirs, configured)))
}

fn choose_among(dirs: &[&Path], configured: &Path) -> Choice {
    let shown = configured.display();
    if may_have_data(configured) {
        return Choice::Keep(format!("{shown} already has this broker's data"));
    }
    // The volume may have been the data directory itself, and the list may have had another order.
    let mut former = dirs.iter().flat_map(|dir| [dir.join(FOLDER), dir.to_path_buf()]);
    if let Some(dir) = former.find(|dir| parts(dir).any(|part| part.exists())) {
        return Choice::Use(dir);
    }
    match dirs.iter().find(|dir| is_on_volume(dir)) {
        Some(dir) if dir.starts_with(configured) => Choice::Use(configured.to_owned()),
        Some(dir) => Choice::Use(dir.join(FOLDER)),
        None => Choice::Keep(format!("no volume is mounted there, so the data is in {shown}")),
    }
}

/// Whether a broker has used `dir`, or that cannot be checked.
pub(super) fn may_have_data(dir: &Path) -> bool {
    parts(dir).any(|part| part.try_exists().unwrap_or(true))
}

fn parts(dir: &Path) -> impl Iterator<Item = PathBuf> {
    ["journal", "metadata/log"].into_iter().map(|part| dir.join(part))
}

/// Whether files in `dir` outlive the container. Many Compose files name a directory in `/tmp`, which
/// may be a tmpfs, and mount their volume elsewhere.
fn is_on_volume(dir: &Path) -> bool {
    let is_among = |path: &Path, all: &[&str]| all.iter().any(|it| path == Path::new(it));
    let table = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let mounts = table.lines().filter_map(|line| line.split(' ').nth(4)).map(Path::new);
    // A directory that exists, although the image does not have it, was provided for the data.
    let provided = Some(dir).filter(|dir| dir.exists() && !is_among(dir, &USUAL));
    mounts.chain(provided).any(|it| dir.starts_with(it) && !is_among(it, &["/", "/tmp"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The choice for `/own` and these variables, in a folder with these directories.
    fn chosen(existing: &[&str], variables: &[(&str, &str)]) -> Option<String> {
        let root = tempfile::tempdir().unwrap();
        let base = root.path().display().to_string();
        existing.iter().for_each(|dir| std::fs::create_dir_all(root.path().join(dir)).unwrap());
        let variables = variables
            .iter()
            .map(|(name, text)| ((*name).to_owned(), text.replace('/', &format!("{base}/"))));
        match choose(&variables.collect(), &root.path().join("own"))?.1 {
            Choice::Use(dir) => Some(dir.display().to_string().replace(&base, "")),
            Choice::Keep(_) => None,
        }
    }

    #[test]
    fn a_new_broker_gets_a_folder_beside_kafkas_files() {
        let existing = ["own/lost+found", "a/orders-0", "b"];
        for variables in [
            &[("KAFKA_LOG_DIRS", "/a, /b")][..],
            &[("KAFKA_CFG_LOG_DIR", "/a")],
            &[("KAFKA_LOG_DIR", "/b"), ("KAFKA_LOG_DIRS", "/a")],
            &[("KAFKA_LOG_DIR", "/a"), ("KAFKA_LOG_DIRS", "")],
        ] {
            assert_eq!(chosen(&existing, variables).unwrap(), "/a/strandline", "{variables:?}");
        }
        assert_eq!(chosen(&existing, &[("KAFKA_LOG_DIRS", "/own")]).unwrap(), "/own");
        assert_eq!(chosen(&existing, &[]), None);
    }

    #[test]
    fn existing_data_wins() {
        let both = [("KAFKA_LOG_DIRS", "/a,/b")];
        assert_eq!(chosen(&["own/journal", "a/strandline/journal"], &both), None);
        assert_eq!(chosen(&["own/metadata/log", "a"], &both), None);
        assert_eq!(chosen(&["a", "b/strandline/journal"], &both).unwrap(), "/b/strandline");
        assert_eq!(chosen(&["a/journal"], &both).unwrap(), "/a");
    }

    #[test]
    fn a_directory_without_a_volume_is_not_used() {
        let own = tempfile::tempdir().unwrap();
        let dirs = ["/no-such-volume/logs", "/tmp/no-such-volume"].map(Path::new);
        let choice = choose_among(&dirs, own.path());
        assert!(matches!(&choice, Choice::Keep(why) if why.contains("no volume")), "{choice:?}");
    }
}
