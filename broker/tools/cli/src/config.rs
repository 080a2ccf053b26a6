//! `strandline config`.

use std::path::Path;

use anyhow::Result;
use serde_json::json;
use strandline_settings::own_settings::TIER_DEFAULT_ENABLE;
use strandline_settings::translate::{toml_name, toml_value, translate};
use strandline_settings::{
    ConfigError, ConfigSource, Loader, Machine, Profile, Setting, Value, docs, registry,
};

use super::arguments::{Config, DataFormat};
use super::output::{self, line, note, text};

/// Stands for a secret.
const HIDDEN: &str = "\"[hidden]\"";

pub(super) fn run(arguments: &Config) -> Result<()> {
    if arguments.docs {
        return Ok(text(&docs::markdown())?);
    }
    if arguments.metrics_docs {
        return Ok(text(&strandline_metrics::markdown())?);
    }
    if arguments.api_docs {
        return Ok(text(&strandline_admin_api::reference())?);
    }
    if let Some(dir) = &arguments.man {
        return Ok(clap_mangen::generate_to(super::help::command(), dir)?);
    }
    match &arguments.from {
        Some(path) => {
            let translation = translate(&crate::text_file::read_properties(path)?);
            match arguments.output.output {
                DataFormat::Text => text(&translation.toml)?,
                DataFormat::Json => output::json(&json!({ "toml": translation.toml }))?,
            }
            for left_out in &translation.left_out {
                note(format!(
                    "{}:{}: {}: {}",
                    path.display(),
                    left_out.line,
                    left_out.name,
                    left_out.reason
                ));
            }
            for name in &translation.without_effect {
                note(format!("{name} is accepted, but has no effect"));
            }
            if let Err(error) = starts(&translation.toml) {
                note(format!("a broker cannot start with these settings yet: {error}"));
            }
            Ok(())
        }
        None => show(arguments),
    }
}

/// Checks that the settings of a translated file are consistent.
fn starts(toml: &str) -> Result<(), ConfigError> {
    let mut loader = Loader::new(Profile::Server, Machine::default());
    loader.file(Path::new("strandline.toml"), toml)?;
    loader.finish().map(drop)
}

/// Prints all settings, and where they were set.
fn show(arguments: &Config) -> Result<()> {
    let settings = super::server::loader(arguments.config.as_deref())?.finish()?;
    // The name, the value in TOML and as text, and its source.
    let mut rows = Vec::new();
    let mut add = |name: &str, setting: &Setting, value: &Value, source: String| {
        let (toml, text) = match setting.sensitive {
            true => (HIDDEN.to_owned(), None),
            false => (toml_value(setting, value), Some(value.to_string())),
        };
        rows.push((name.to_owned(), toml, text, source));
    };
    for (name, setting, value, place) in settings.of_listeners() {
        add(name, setting, value, place.to_string());
    }
    for setting in registry::broker_settings() {
        let (value, source) = settings.effective(setting);
        if setting.name == TIER_DEFAULT_ENABLE.name && settings.tiers_by_default() {
            let source = "default with tier.url, for new topics only";
            add(setting.name, setting, &Value::Bool(true), source.to_owned());
        } else if value.text().is_some() {
            let place = settings.place(setting).filter(|_| source != ConfigSource::Default);
            add(
                setting.name,
                setting,
                &value,
                place.map_or_else(|| "default".to_owned(), |place| place.to_string()),
            );
        }
    }
    if arguments.output.output == DataFormat::Json {
        let object =
            |(name, _, value, source)| json!({ "name": name, "value": value, "source": source });
        return Ok(output::json(&rows.into_iter().map(object).collect())?);
    }
    for (name, toml, _, source) in rows {
        line(format!("{} = {toml}  # {source}", toml_name(&name)))?;
    }
    note(
        "These are the settings with which `strandline server` would start. For those of a running \
         broker, see: strandline cluster config",
    );
    Ok(())
}
