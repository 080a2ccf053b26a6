//! The programs in `tests/clients/tables`, and the query engines that they use.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::frameworks::OF_CONNECT;
use super::install::folder;
use super::scripts::environment;
use super::{debian, maven, versions};
use crate::command::Cmd;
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
    Ok(program.with_minio())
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

/// `IcebergCatalog` or `IcebergClient`, with the version of Apache Iceberg that `pin` names.
///
/// # Errors
/// When the jars cannot be downloaded.
pub fn iceberg_program(name: &str, pin: &str) -> Result<Cmd> {
    let version = |name| versions()?.of("tables-java", name);
    let artifacts = [
        ("org.apache.iceberg", "iceberg-core", version(pin)?),
        ("org.apache.iceberg", "iceberg-core:tests", version(pin)?),
        ("org.eclipse.jetty.ee10", "jetty-ee10-servlet", version("jetty")?),
    ];
    let classes = format!("{}/*", maven::jars(&format!("{pin}-catalog"), &artifacts)?.display());
    let program = source(name).with_extension("java");
    Ok(Cmd::new(maven::java()?).args(["-cp", &classes]).arg(program))
}

/// The folder with Connect's plugin `AvroConverter`.
///
/// # Errors
/// When it cannot be compiled.
pub fn avro_converter() -> Result<PathBuf> {
    let version = versions()?.of("tables-java", "apicurio")?;
    let artifact = ("io.apicurio", "apicurio-registry-utils-converter", version);
    let jars = maven::jars_without(OF_CONNECT, "apicurio", &[artifact])?;
    let classes = format!("{}/*:{}/*", maven::kafka_jars()?.display(), jars.display());
    let program = source("AvroConverter").with_extension("java");
    let (javac, jar) = (debian::program("javac", "java")?, debian::program("jar", "java")?);
    let pins = classes.clone() + &std::fs::read_to_string(&program)?;
    let folder = folder("avro-converter", &pins, |folder| {
        let (services, plugin) =
            (folder.join("own/META-INF/services"), folder.join("plugins/avro"));
        [&services, &plugin].into_iter().try_for_each(std::fs::create_dir_all)?;
        std::fs::write(
            services.join("org.apache.kafka.connect.storage.Converter"),
            "AvroConverter",
        )?;
        Cmd::new(&javac)
            .args(["-proc:none", "-d", "own", "-cp", &classes])
            .arg(&program)
            .dir(folder)
            .output()?;
        Cmd::new(&jar)
            .args(["cf", "plugins/avro/own.jar", "-C", "own", "."])
            .dir(folder)
            .output()?;
        for library in std::fs::read_dir(&jars)? {
            let library = library?;
            std::fs::copy(library.path(), plugin.join(library.file_name()))?;
        }
        Ok(())
    })?;
    Ok(folder.join("plugins"))
}

fn source(name: &str) -> PathBuf {
    workspace::root().join(format!("tests/clients/tables/{name}.py"))
}
