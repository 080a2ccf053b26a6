//! `strandline server`.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use strandline_settings::broker_settings::DATA_DIR;
use strandline_settings::own_settings::{TIER_READ_ONLY, TIER_URL};
use strandline_settings::{Loader, Machine, Profile, Settings};

use super::arguments::{Configured, Server};
use super::drained;
use super::output::note;
use super::serve::until_stopped;
use super::setup::Setup;

pub(super) fn run(arguments: &Server) -> Result<ExitCode> {
    let mut loader = loader(arguments.config.as_deref())?;
    for assignment in &arguments.set {
        loader.set(assignment)?;
    }
    if let Some(data) = &arguments.data {
        loader.flag("--data", DATA_DIR.setting(), &data.display().to_string())?;
    }
    if arguments.read_only {
        loader.flag("--read-only", TIER_READ_ONLY.setting(), "true")?;
    }
    if let Some(from) = &arguments.from {
        loader.flag("--from", TIER_URL.setting(), from)?;
    }
    for warning in loader.warnings() {
        note(format!("strandline: {warning}"));
    }
    let setup = Setup::read(arguments.apply.as_deref())?;
    let serve = |settings| until_stopped(settings, &setup, arguments.ready_file.as_deref());
    let settings = loader.finish()?;
    if !drained::can_start_over(&settings) {
        return serve(settings);
    }
    let data = settings.data_dir();
    drained::delete_files(&data)?;
    serve(settings).map_err(|error| drained::start_over(&data, error))
}

/// The settings before flags: the configuration file, if there is one, and the environment.
pub(super) fn loader(config: Option<&Path>) -> Result<Loader> {
    let mut loader = Loader::new(Profile::Server, Machine::detect());
    if let Some(path) = config {
        loader.file(path, &crate::text_file::read(path)?)?;
    }
    loader.environment(std::env::vars())?;
    Ok(loader)
}

/// The settings of a broker that does not run.
pub(super) fn settings(configured: &Configured) -> Result<Settings> {
    let mut loader = loader(configured.config.as_deref())?;
    for assignment in &configured.set {
        loader.set(assignment)?;
    }
    Ok(loader.finish()?)
}
