//! Builds each target of the Dockerfile with buildah, and runs its program.
//!
//! No registry is asked. Every base image is a minimal Debian, in which stand-ins for `cargo` and
//! `conda` copy the programs that the other suites test.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_harness::command::Cmd;
use strandline_harness::{tools, workspace};

const CARGO: &str = "#!/bin/sh -e
[ -f Cargo.lock ] && [ \"$1 $2 $3\" = 'build --locked --profile' ]
install -D -t \"target/$4\" /finished/strandline /finished/strandline-table-writer
";

const CONDA: &str = "#!/bin/sh -e
[ \"$6\" = minio-server=VERSION ]
install -D -t \"$5/bin\" /finished/minio
";

/// Runs as the image's user, in its data directory.
const MAIN_JOB: &str = "[ $(id -u) = 10001 ] && strandline-table-writer --version 2>&1 | grep -q . \
    && strandline dev --free-ports --set admin.listener=127.0.0.1:0 --set journal.prealloc=16MiB \
    --exec sh -ec 'strandline topic create t; echo hello | strandline produce t; strandline consume t'";

pub(super) fn check(dir: &Path) -> Result<()> {
    let ((program, base), finished) = (tools::image_builder()?, dir.join("finished"));
    fs::create_dir_all(&finished)?;
    let buildah = |words: &str| {
        let command = Cmd::new(&program).args(["--storage-driver", "vfs", "--root"]);
        let command = command.arg(dir.join("images")).arg("--runroot").arg(dir.join("run"));
        command.env("BUILDAH_ISOLATION", "chroot").env("TMPDIR", dir).args(words.split(' '))
    };
    let broker = workspace::broker_program()?;
    for program in [broker.with_file_name("strandline-table-writer"), broker] {
        let copy = finished.join(program.file_name().unwrap_or_default());
        Cmd::new("strip").arg("-o").arg(copy).arg(&program).output()?;
    }
    fs::copy(tools::minio()?, finished.join("minio"))?;
    let conda = CONDA.replace("VERSION", tools::versions()?.of("conda-forge", "minio-server")?);
    for (name, script) in [("cargo", CARGO), ("conda", &conda)] {
        fs::write(finished.join(name), script)?;
        fs::set_permissions(finished.join(name), fs::Permissions::from_mode(0o755))?;
    }
    buildah("from --name base scratch").output()?;
    buildah("add --quiet base").arg(base).arg("/").output()?;
    buildah("commit --quiet base base").output()?;
    buildah("copy --quiet base").arg(&finished).arg("/finished").output()?;
    buildah("copy --quiet base /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/").output()?;
    buildah("config --env PATH=/finished:/usr/bin base").output()?;
    buildah("commit --quiet --rm base tools").output()?;
    for (target, command, expected) in [
        ("strandline", MAIN_JOB, "hello"),
        ("testcontainers", "ls /etc/kafka/docker; strandline --version", "run\nstrandline"),
        ("minio", "minio --version", "minio version"),
    ] {
        let images = "--build-arg BASE_IMAGE=base --build-arg RUST_IMAGE=tools \
            --build-arg CONDA_IMAGE=tools";
        let build = format!("build --quiet --pull-never {images} --target {target} --tag {target}");
        buildah(&build).arg(workspace::root()).output()?;
        buildah(&format!("from --pull-never --name {target} {target}")).output()?;
        let printed = buildah(&format!("run {target} sh -c")).arg(command).output()?;
        ensure!(printed.contains(expected), "the image {target} prints: {printed}");
    }
    let compose = Cmd::new(tools::compose()?).args(["config", "--format", "json"]);
    let project: Value = serde_json::from_str(&compose.dir(workspace::root()).output()?)?;
    let context = project["services"]["broker"]["build"]["context"].as_str().unwrap_or_default();
    ensure!(Path::new(context).join("Dockerfile").is_file(), "compose builds in `{context}`");
    Ok(fs::remove_dir_all(dir)?)
}
