//! The programs in `tests/clients/tables`, and the query engines that they use.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::scripts::environment;
use super::{maven, versions};
use crate::command::Cmd;
use crate::minio::Minio;
use crate::workspace;

/// The program `name` in an environment with `engine`, and with the credentials of the tests' MinIO.
///
/// # Errors
/// When the engine cannot be installed.
pub fn table_program(name: &str, engine: &str) -> Result<Cmd> {
    let section = if engine == "spark" { "tables-spark" } else { "tables-python" };
    let python = environment(section)?.join("bin/python");
    let mut program =
        Cmd::new(&python).arg("-B").arg(source(name)).env("AWS_EC2_METADATA_DISABLED", "true");
    if engine == "spark" {
        let version = versions()?.of("tables-java", "iceberg")?;
        let artifacts = ["iceberg-spark-runtime-4.1_2.13", "iceberg-aws-bundle"];
        let jars = maven::jars(
            "iceberg-spark",
            &artifacts.map(|name| ("org.apache.iceberg", name, version)),
        )?;
        program = program.env("ICEBERG_JARS", jars.join("*")).env("PYSPARK_PYTHON", python);
    }
    Ok(Minio::credentials()
        .into_iter()
        .fold(program, |program, (name, value)| program.env(name, value)))
}

/// Writes a program to `path` that stands for DuckDB's shell, whose extensions cannot be downloaded
/// without the internet.
///
/// # Errors
/// When DuckDB cannot be installed.
pub fn duckdb_shell(path: &Path) -> Result<()> {
    let python = environment("tables-python")?.join("bin/python");
    std::fs::write(
        path,
        format!(
            "#!/bin/sh\nexec '{}' -B '{}' \"$@\"\n",
            python.display(),
            source("duckdb_shell").display()
        ),
    )?;
    Ok(std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755))?)
}

/// A standalone worker of Kafka Connect with Apache's Iceberg sink, and with the JVM's defaults.
///
/// # Errors
/// When the jars cannot be downloaded.
pub fn iceberg_sink_worker() -> Result<Cmd> {
    let version = |name| versions()?.of("tables-java", name);
    let (iceberg, hadoop) = (version("iceberg")?, version("hadoop")?);
    let of_iceberg = ["iceberg-kafka-connect", "iceberg-parquet", "iceberg-orc"]
        .map(|name| ("org.apache.iceberg", name, iceberg));
    let of_hadoop = ["hadoop-client-api", "hadoop-client-runtime"]
        .map(|name| ("org.apache.hadoop", name, hadoop));
    let connect = version("connect")?;
    let of_kafka =
        ["connect-runtime", "connect-json"].map(|name| ("org.apache.kafka", name, connect));
    let sink = maven::jars("iceberg-sink", &[&of_kafka[..], &of_iceberg, &of_hadoop].concat())?;
    let classes = format!("{}/*", sink.display());
    let logging = workspace::root().join("tests/clients/java/log4j2.properties");
    let java =
        Cmd::new(maven::java()?).arg(format!("-Dlog4j2.configurationFile={}", logging.display()));
    Ok(java.args(["-cp", &classes, "org.apache.kafka.connect.cli.ConnectStandalone"]))
}

fn source(name: &str) -> PathBuf {
    workspace::root().join(format!("tests/clients/tables/{name}.py"))
}
