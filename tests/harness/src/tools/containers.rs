//! What builds, runs and orchestrates containers. All of it comes from conda-forge, except for the
//! tools that build images.

use std::path::PathBuf;

use anyhow::Result;

use super::{conda, debian, ip, python};

/// Everything that builds the images and runs containers of them.
///
/// # Errors
/// When something can be neither found nor installed.
pub fn containers() -> Result<()> {
    for (program, pin) in [("umoci", "umoci"), ("skopeo", "skopeo"), ("strip", "binutils")] {
        debian::program(program, pin)?;
    }
    super::image_builder()?;
    [ip, python, runc, compose].into_iter().try_for_each(|provide| provide().map(drop))
}

/// Everything that a Kubernetes cluster of the tests needs.
///
/// # Errors
/// When something cannot be installed.
pub fn control_plane() -> Result<()> {
    containers()?;
    helm()?;
    super::nft()?;
    ["etcd", "kubectl", "kube-apiserver"]
        .into_iter()
        .try_for_each(|name| kubernetes(name).map(drop))
}

/// `etcd`, `kubectl`, or a server of the control plane.
///
/// # Errors
/// When it cannot be installed.
pub fn kubernetes(program: &str) -> Result<PathBuf> {
    let package = match program {
        "etcd" => "etcd",
        "kubectl" => "kubernetes-client",
        _ => "kubernetes-server",
    };
    conda::program(program, package)
}

/// `helm`.
///
/// # Errors
/// When it cannot be installed.
pub fn helm() -> Result<PathBuf> {
    conda::program("helm", "kubernetes-helm")
}

/// `runc`.
///
/// # Errors
/// When it cannot be installed.
pub fn runc() -> Result<PathBuf> {
    conda::program("runc", "runc")
}

/// `docker-compose`, which reads compose files without a Docker engine.
///
/// # Errors
/// When it cannot be installed.
pub fn compose() -> Result<PathBuf> {
    conda::program("docker-compose", "docker-compose")
}

/// `shellcheck`.
///
/// # Errors
/// When it cannot be installed.
pub fn shellcheck() -> Result<PathBuf> {
    conda::program("shellcheck", "shellcheck")
}
