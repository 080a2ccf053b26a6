//! What packages, checks and watches a cluster.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};

use super::install::{download, folder};
use super::{conda, debian, previous, python, scripts, versions};
use crate::command::Cmd;
use crate::workspace;

/// `ip`, which makes networks.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn ip() -> Result<PathBuf> {
    debian::program("ip", "iproute2")
}

/// Everything that `packaging/build`, the machines of `tests/machine`, their monitoring and the
/// Terraform module need.
///
/// # Errors
/// When something can be neither found nor installed.
pub fn deployment() -> Result<()> {
    let programs = [
        ("umoci", "umoci"),
        ("skopeo", "skopeo"),
        ("strip", "binutils"),
        ("systemd-analyze", "systemd"),
        ("systemd-nspawn", "systemd-container"),
        ("mkfs.ext4", "e2fsprogs"),
        ("adduser", "adduser"),
        ("curl", "curl"),
    ];
    for (program, pin) in programs {
        debian::program(program, pin)?;
    }
    let others = [ip, super::nft, prometheus, terraform, aws_bindings, provider_program];
    others.into_iter().try_for_each(|provide| provide().map(drop))
}

/// `prometheus`, with `promtool` beside it.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn prometheus() -> Result<PathBuf> {
    debian::program("prometheus", "prometheus")
}

/// `curl`.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn curl() -> Result<PathBuf> {
    debian::program("curl", "curl")
}

/// `weed`, all of SeaweedFS. It comes from conda-forge.
///
/// # Errors
/// When it cannot be installed, or there is no `micromamba`.
pub fn seaweedfs() -> Result<PathBuf> {
    conda::program("weed", "seaweedfs")
}

/// `mc`, which manages the users and storage classes of MinIO.
///
/// # Errors
/// When it cannot be installed, or there is no `micromamba`.
pub fn minio_client() -> Result<PathBuf> {
    conda::program("mc", "minio-client")
}

/// `terraform`, from the search path or else from conda-forge.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn terraform() -> Result<PathBuf> {
    debian::find("terraform").map_or_else(|| conda::program("terraform", "terraform"), Ok)
}

/// A mirror for `terraform init` with the real AWS provider, from conda-forge.
///
/// # Errors
/// When it cannot be installed, or there is no `micromamba`.
pub fn real_aws_provider() -> Result<PathBuf> {
    Ok(conda::environment("terraform-provider-aws", &[])?.join("plugins"))
}

/// The program `tests/terraform/mock_aws.py`, without a network.
///
/// # Errors
/// When its tools cannot be installed.
pub fn mock_aws() -> Result<Cmd> {
    let (root, python) = (workspace::root(), scripts::environment("moto")?.join("bin/python"));
    let command = Cmd::new("unshare").arg("--net").arg(python).arg("-B");
    let command = command.arg(root.join("tests/terraform/mock_aws.py")).arg(ip()?);
    Ok(command.args([terraform()?, real_aws_provider()?]).arg(previous::COMMIT))
}

/// The program `tests/machine/ec2.py` with its image, without a network. It takes user data and a
/// package.
///
/// # Errors
/// When its tools cannot be installed, or the image cannot be built.
pub fn emulated_machine() -> Result<Cmd> {
    let programs = [
        ("qemu-system-x86_64", "qemu"),
        ("ssh", "ssh"),
        ("mmdebstrap", "mmdebstrap"),
        ("mkfs.ext4", "e2fsprogs"),
        ("umoci", "umoci"),
        ("strip", "binutils"),
    ];
    for (program, pin) in programs {
        debian::program(program, pin)?;
    }
    let sources = workspace::root().join("tests/machine");
    let image = folder("debian-13", &std::fs::read_to_string(sources.join("image"))?, |folder| {
        let build = Cmd::new("unshare").arg("--mount").arg(sources.join("image")).arg(folder);
        build.timeout(Duration::from_secs(1_800)).output().map(drop)
    })?;
    let command = Cmd::new("unshare").arg("--net").arg(debian::program("python3", "python")?);
    Ok(command.arg("-B").args([sources.join("ec2.py"), ip()?, image]))
}

/// Makes a mirror for `terraform init` in `mirror`: it has a provider that knows the arguments of the AWS provider's
/// `resources`, and nothing else.
///
/// # Errors
/// When it cannot be built.
pub fn aws_provider(mirror: &Path, resources: &[String]) -> Result<()> {
    let sources = workspace::root().join("tests/terraform");
    let version = versions()?.of("terraform", "aws")?;
    let (wheels, program) = (aws_bindings()?, provider_program()?);
    let wheel = std::fs::read_dir(wheels)?
        .filter_map(|entry| Some(entry.ok()?.path()))
        .find(|path| path.extension().is_some_and(|extension| extension == "whl"));
    let schema = Cmd::new(debian::program("python3", "python")?)
        .arg(sources.join("schema.py"))
        .arg(wheel.context("the bindings are no wheel")?)
        .args(resources)
        .output()?;
    let dir = mirror.join("registry.terraform.io/hashicorp/aws").join(version).join("linux_amd64");
    std::fs::create_dir_all(&dir)?;
    std::fs::write(dir.join("schema.json"), schema)?;
    let name = format!("terraform-provider-aws_v{version}");
    std::fs::copy(program.join("provider"), dir.join(name))?;
    Ok(())
}

/// The folder with the Python package that describes the AWS provider.
fn aws_bindings() -> Result<PathBuf> {
    let bindings = versions()?.of("terraform", "cdktf-cdktf-provider-aws")?;
    let pip = python()?.with_file_name("pip");
    folder("aws-bindings", bindings, |folder| {
        let package = format!("cdktf-cdktf-provider-aws=={bindings}");
        let args = ["download", "--quiet", "--no-deps", "--only-binary", ":all:", "--dest"];
        download(|| Cmd::new(&pip).args(args).arg(folder).arg(&package)).map(drop)
    })
}

/// The folder with the program of `tests/terraform/provider`.
fn provider_program() -> Result<PathBuf> {
    let plugin = versions()?.of("terraform", "github.com/hashicorp/terraform-plugin-go")?;
    let source = workspace::root().join("tests/terraform/provider/main.go");
    let (source, go) = (std::fs::read_to_string(source)?, debian::program("go", "go")?);
    folder("terraform-aws", &format!("{plugin}\n{source}"), |folder| {
        let go = || Cmd::new(&go).dir(folder);
        std::fs::write(folder.join("main.go"), &source)?;
        go().args(["mod", "init", "strandline.test/provider"]).output()?;
        let module = format!("github.com/hashicorp/terraform-plugin-go@{plugin}");
        go().args(["mod", "edit", "-require", &module]).output()?;
        download(|| go().args(["mod", "tidy"]))?;
        go().args(["build", "-buildvcs=false", "-o", "provider", "."]).output().map(drop)
    })
}
