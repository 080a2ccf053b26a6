//! Kafka's frameworks: Streams, Connect with connectors, MirrorMaker; and our programs for them.

use std::path::PathBuf;

use anyhow::{Context, Result};

use super::install::folder;
use super::maven::{jars, jars_without};
use super::{debian, versions};
use crate::command::Cmd;
use crate::workspace;

/// What Connect has itself: a second copy in a connector's folder does not fit to the first.
pub(super) const OF_CONNECT: &str = "com.fasterxml.jackson.core";

/// The class path of the programs in `tests/clients/java/frameworks`, which use Kafka Streams.
///
/// # Errors
/// When they cannot be compiled.
pub fn framework_classes() -> Result<String> {
    let versions = versions()?;
    let streams = versions.of("frameworks", "kafka-streams")?;
    let log4j = versions.of("java", "log4j-slf4j-impl")?;
    let jars = jars(
        "streams",
        &[
            ("org.apache.kafka", "kafka-streams", streams),
            ("org.apache.kafka", "kafka-streams-test-utils", streams),
            ("org.apache.logging.log4j", "log4j-slf4j-impl", log4j),
        ],
    )?;
    let java = workspace::root().join("tests/clients/java");
    let sources = ["Counts.java", "Lines.java", "Shop.java", "Streams.java"];
    let sources = sources.map(|file| java.join("frameworks").join(file));
    let settings = java.join("log4j2.properties");
    let mut pins = jars.display().to_string();
    for file in sources.iter().chain([&settings]) {
        pins.push_str(&std::fs::read_to_string(file)?);
    }
    let javac = debian::program("javac", "java")?;
    let classes = folder("framework-classes", &pins, |folder| {
        Cmd::new(&javac)
            .args(["-Xlint:all,-options,-try", "-Werror", "-d"])
            .arg(folder)
            .args(["-cp".to_owned(), format!("{}/*", jars.display())])
            .args(&sources)
            .output()?;
        std::fs::copy(&settings, folder.join("log4j2.properties"))?;
        Ok(())
    })?;
    Ok(format!("{}:{}/*", classes.display(), jars.display()))
}

/// The folders of connectors, as `plugin.path` of Connect's workers.
///
/// # Errors
/// When the connectors cannot be downloaded.
pub fn connect_plugins() -> Result<String> {
    let connectors = [
        ("org.apache.kafka", "connect-file"),
        ("io.debezium", "debezium-connector-postgres"),
        ("io.debezium", "debezium-connector-jdbc"),
    ];
    let mut folders = Vec::new();
    for (group, name) in connectors {
        let version = versions()?.of("frameworks", name)?;
        let jars = jars_without(OF_CONNECT, name, &[(group, name, version)])?;
        folders.push(jars.parent().context("jars lie in a folder")?.display().to_string());
    }
    Ok(folders.join(","))
}

/// The folder with the jars of MirrorMaker.
///
/// # Errors
/// When they cannot be downloaded.
pub fn mirror_maker_jars() -> Result<PathBuf> {
    let versions = versions()?;
    jars(
        "mirror-maker",
        &[
            ("org.apache.kafka", "connect-mirror", versions.of("frameworks", "connect-mirror")?),
            (
                "org.apache.logging.log4j",
                "log4j-slf4j-impl",
                versions.of("kafka", "log4j-slf4j-impl")?,
            ),
        ],
    )
}
