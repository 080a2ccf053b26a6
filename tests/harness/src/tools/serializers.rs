//! The programs in `tests/clients/registry`, which use the schema registry.

use std::path::PathBuf;

use anyhow::Result;

use super::install::{download, folder};
use super::scripts::{environment, node, node_modules};
use super::{debian, maven, versions};
use crate::command::Cmd;
use crate::workspace;

/// The libraries that [`serializer`] knows.
pub const SERIALIZERS: [&str; 4] = ["python", "node", "confluent", "franz"];

/// The program of a library, for the registry at `urls`.
///
/// # Errors
/// When it cannot be installed.
pub fn serializer(library: &str, urls: &str) -> Result<Cmd> {
    let program = match library {
        "python" => {
            Cmd::new(environment("registry-python")?.join("bin/python")).arg(source("client.py"))
        }
        "node" => node(&node_modules("registry-node")?)?.arg(source("client.js")),
        _ => Cmd::new(go_program()?),
    };
    Ok(program.arg(urls).arg(source("schemas.json")).arg(library))
}

/// Apache Avro's own check of compatibility.
///
/// # Errors
/// When it cannot be installed.
pub fn avro_oracle() -> Result<Cmd> {
    let jars = maven::jars(
        "avro",
        &[("org.apache.avro", "avro", versions()?.of("registry-java", "avro")?)],
    )?;
    Ok(Cmd::new(maven::java()?).arg("-cp").arg(jars.join("*")).arg(source("AvroOracle.java")))
}

pub(crate) fn install_serializers() -> Result<()> {
    SERIALIZERS.iter().try_for_each(|library| serializer(library, "").map(drop))?;
    avro_oracle().map(drop)
}

fn source(name: &str) -> PathBuf {
    workspace::root().join("tests/clients/registry").join(name)
}

fn go_program() -> Result<PathBuf> {
    let (text, pins) =
        (std::fs::read_to_string(source("main.go"))?, versions()?.section("registry-go")?);
    let required: Vec<String> =
        pins.iter().map(|(module, version)| format!("-require={module}@{version}")).collect();
    let go = debian::program("go", "go")?;
    let folder = folder("go-serializers", &format!("{required:?}{text}"), |folder| {
        let go = || Cmd::new(&go).dir(folder);
        std::fs::write(folder.join("main.go"), &text)?;
        go().args(["mod", "init", "serializers"]).output()?;
        go().args(["mod", "edit"]).args(&required).output()?;
        download(|| go().args(["build", "-mod=mod", "-buildvcs=false", "-o", "program", "."]))?;
        Ok(())
    })?;
    Ok(folder.join("program"))
}
