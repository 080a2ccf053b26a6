//! Go: the client programs for franz-go, sarama and kafka-go, and object stores.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::install::{download, folder};
use super::{conda, debian, versions};
use crate::command::Cmd;
use crate::workspace;

/// The program in `tests/clients/go/<name>`, built.
///
/// # Errors
/// When it cannot be built.
pub fn go_client(name: &str) -> Result<PathBuf> {
    let sources = workspace::root().join("tests/clients/go");
    let files = [
        "records/records.go",
        "franz-go/main.go",
        "franz-go/copier.go",
        "franz-go/producers.go",
        "sarama/main.go",
        "sarama/copier.go",
        "kafka-go/main.go",
    ];
    let mut pins = format!("{:?}", versions()?.section("go")?);
    for file in files {
        pins.push_str(&std::fs::read_to_string(sources.join(file))?);
    }
    let go = debian::program("go", "go")?;
    let folder = folder("go-clients", &pins, |folder| {
        for file in files {
            let to = folder.join(file);
            std::fs::create_dir_all(to.parent().context("a file lies in a folder")?)?;
            std::fs::copy(sources.join(file), to)?;
        }
        build(&go, folder)
    })?;
    Ok(folder.join("bin").join(name))
}

fn build(go: &Path, folder: &Path) -> Result<()> {
    let go = || Cmd::new(go).dir(folder);
    go().args(["mod", "init", "strandline.test/clients"]).output()?;
    let pins = versions()?.section("go")?;
    let modules: Vec<String> =
        pins.iter().map(|(module, version)| format!("{module}@{version}")).collect();
    download(|| go().arg("get").args(&modules))?;
    download(|| go().args(["build", "-buildvcs=false", "-o", "bin/", "./..."]))?;
    Ok(())
}

/// The MinIO server: prebuilt where conda-forge is available, because building it takes minutes.
///
/// # Errors
/// When it cannot be installed.
pub fn minio() -> Result<PathBuf> {
    if conda::is_available() {
        return conda::program("minio", "minio-server");
    }
    let module = "github.com/minio/minio";
    server("minio", module, versions()?.of("stores", module)?)
}

/// The S3 gateway of Versity.
///
/// # Errors
/// When it cannot be built.
pub fn versitygw() -> Result<PathBuf> {
    let version = versions()?.of("stores", "github.com/versity/versitygw")?;
    server("versitygw", "github.com/versity/versitygw/cmd/versitygw", version)
}

fn server(name: &str, module: &str, version: &str) -> Result<PathBuf> {
    let go = debian::program("go", "go")?;
    let folder = folder(name, version, |folder| {
        download(|| {
            Cmd::new("nice")
                .args(["-n", "19"])
                .arg(&go)
                .arg("install")
                .arg(format!("{module}@{version}"))
                .env("GOBIN", folder)
        })?;
        Ok(())
    })?;
    Ok(folder.join(name))
}
