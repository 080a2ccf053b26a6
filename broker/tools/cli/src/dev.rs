//! `strandline dev`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use strandline_resources::random_id;
use strandline_settings::broker_settings::{ADVERTISED_LISTENERS, DATA_DIR, LISTENERS};
use strandline_settings::own_settings::TIER_URL;
use strandline_settings::{Loader, Machine, Profile};

use super::arguments::Dev;
use super::dev_cluster;
use super::output::note;
use super::reset::reset;
use super::serve::{ServeOptions, serve};

/// The listener of a development broker.
const LISTENER: &str = "PLAINTEXT";

/// The directory of the object store in a data directory.
const TIER: &str = "tier";

pub(super) fn run(arguments: Dev) -> Result<ExitCode> {
    let temporary = Temporary::new(arguments.ephemeral)?;
    let given = temporary.path().or(arguments.data.as_deref());
    // Flags, `--set` and the environment can set the data directory, which contains the object
    // store by default: all settings are loaded once to know it.
    let data = loader(&arguments, given, Path::new(TIER))?.finish()?.data_dir();
    let cluster = (arguments.nodes.is_some() && given.is_none()).then(|| cluster_beside(&data));
    let cluster = cluster.flatten();
    let given = given.or(cluster.as_deref());
    let data = cluster.clone().unwrap_or(data);
    let loader = loader(&arguments, given, &data.join(TIER))?;
    for warning in loader.warnings() {
        note(format!("strandline: {warning}"));
    }
    let settings = loader.finish()?;
    if arguments.reset && !reset(&data, arguments.yes)? {
        return Ok(ExitCode::FAILURE);
    }
    if let Some(count) = arguments.nodes {
        return dev_cluster::run(&arguments, &settings, &data, count);
    }
    if let Some(node) = arguments.node {
        return dev_cluster::run_one(&arguments, &data, node);
    }
    if data.join("node-1.toml").exists() {
        bail!(
            "{} belongs to a cluster: start all its brokers with --nodes, or one with --node",
            data.display()
        );
    }
    let suggest = arguments.exec.is_empty();
    let options = ServeOptions {
        ready_file: arguments.ready_file,
        exec: arguments.exec,
        suggest,
        with_registry: true,
        ..ServeOptions::default()
    };
    serve(settings, &options)
}

/// A separate directory for a cluster, if the default one belongs to a standalone broker.
fn cluster_beside(data: &Path) -> Option<PathBuf> {
    let is_usual = data.file_name().is_some_and(|name| name == "strandline-data");
    (is_usual && data.join("journal").exists()).then(|| data.with_file_name("strandline-cluster"))
}

/// Settings of a development broker. `data` is the directory from a flag, `tier` the default of the
/// object store.
fn loader(arguments: &Dev, data: Option<&Path>, tier: &Path) -> Result<Loader> {
    let mut loader = Loader::new(Profile::Dev, Machine::detect());
    loader.environment(std::env::vars())?;
    for assignment in &arguments.set {
        loader.set(assignment)?;
    }
    if let Some(listen) = &arguments.listen {
        let address = format!("{LISTENER}://{listen}");
        loader.flag("--listen", LISTENERS.setting(), &address)?;
    }
    if let Some(data) = data {
        loader.flag("--data", DATA_DIR.setting(), &data.display().to_string())?;
    }
    if let Some(advertise) = &arguments.advertise {
        // Port 0 stands for the listener's port.
        let address =
            if advertise.contains(':') { advertise.clone() } else { format!("{advertise}:0") };
        let address = format!("{LISTENER}://{address}");
        loader.flag("--advertise", ADVERTISED_LISTENERS.setting(), &address)?;
    }
    match &arguments.tier {
        Some(tier) => loader.flag("--tier", TIER_URL.setting(), tier)?,
        None => loader.fallback("--data", TIER_URL.setting(), &tier.display().to_string())?,
    }
    Ok(loader)
}

/// A directory that is deleted when the process exits normally.
struct Temporary(Option<PathBuf>);

impl Temporary {
    fn new(wanted: bool) -> Result<Self> {
        if !wanted {
            return Ok(Self(None));
        }
        // Use a random name: an existing directory would belong to another process, and would be
        // deleted.
        let path = std::env::temp_dir().join(format!("strandline-{}", random_id()));
        fs::create_dir(&path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(Some(path)))
    }

    fn path(&self) -> Option<&Path> {
        self.0.as_deref()
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if let Some(path) = &self.0 {
            // Files that cannot be deleted stay in the system's temporary directory.
            let _ = fs::remove_dir_all(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::super::arguments::{Arguments, Command};
    use super::*;

    fn settings(words: &[&str]) -> strandline_settings::Settings {
        let words = ["strandline", "dev"].iter().chain(words);
        let Command::Dev(arguments) = Arguments::try_parse_from(words).unwrap().command else {
            panic!("not dev");
        };
        let data = arguments.data.clone();
        let loader = loader(&arguments, data.as_deref(), Path::new("beside"));
        loader.unwrap().finish().unwrap()
    }

    #[test]
    fn set_counts_where_no_flag_is_given() {
        let of_set = ["--set", "listeners=PLAINTEXT://127.0.0.1:30001", "--set", "log.dirs=/set"];
        let set = settings(&of_set);
        assert_eq!(set.get(&LISTENERS), ["PLAINTEXT://127.0.0.1:30001"]);
        assert_eq!(set.data_dir(), Path::new("/set"));
        let flags =
            settings(&[&of_set[..], &["--listen", "127.0.0.1:30002", "--data", "/flag"]].concat());
        assert_eq!(flags.get(&LISTENERS), ["PLAINTEXT://127.0.0.1:30002"]);
        assert_eq!(flags.data_dir(), Path::new("/flag"));
    }
}
