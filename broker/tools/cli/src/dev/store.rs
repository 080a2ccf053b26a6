//! The object store of `strandline dev`: the MinIO that it starts, and the objects that it may delete.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use strandline_dev::{Minio, OwnObjects};
use strandline_resources::random_id;
use strandline_tiering::StoreLocation;

use super::reset::directories;
use super::session::Variables;

/// The directories of the default store and of MinIO in a data directory.
pub(super) const TIER: &str = "tier";
pub(super) const MINIO: &str = "minio";

/// The file by which a data directory says that `dev` has founded its cluster. A restored cluster,
/// or one of `server`, has objects that somebody else has created.
pub(super) const FOUNDED: &str = "founded-by-dev";

pub(super) fn is_new(data: &Path) -> bool {
    directories(data).iter().all(|dir| !dir.join("metadata").exists())
}

/// Marks a data directory that has no cluster yet.
pub(super) fn note_founding(data: &Path) -> Result<()> {
    if is_new(data) { note_url(data, "") } else { Ok(()) }
}

pub(super) fn note_url(data: &Path, url: &str) -> Result<()> {
    let written = fs::create_dir_all(data).and_then(|()| fs::write(data.join(FOUNDED), url));
    written.with_context(|| format!("cannot write to {}", data.display()))
}

/// The last store that the user has named for the cluster in `data`, and that has worked.
pub(super) fn noted_url(data: &Path) -> Option<String> {
    fs::read_to_string(data.join(FOUNDED)).ok().filter(|url| !url.is_empty())
}

/// The noted store, for a start that names none. The default one would lack the cluster's objects.
pub(super) fn former(data: &Path) -> Result<Option<String>> {
    let Some(url) = noted_url(data).filter(|_| !is_new(data)) else { return Ok(None) };
    ensure!(
        !matches!(url.parse(), Ok(StoreLocation::Directory(dir)) if !dir.exists()),
        "the cluster in {} has its objects in {url}, which is missing. Name its new place with \
         --tier, or start again with --reset",
        data.display()
    );
    Ok(Some(url))
}

/// Makes a directory absolute, because the URL is saved.
pub(super) fn resolve(url: &str) -> Result<String> {
    let StoreLocation::Directory(dir) = url.parse()? else { return Ok(url.to_owned()) };
    let first = dir.iter().next().unwrap_or_default().to_string_lossy();
    ensure!(
        !first.ends_with(':') || dir.exists(),
        "`{url}` is no URL; write `{first}//BUCKET/PREFIX`"
    );
    Ok(if dir.is_absolute() {
        url.to_owned()
    } else {
        std::path::absolute(dir)?.display().to_string()
    })
}

/// The objects of the cluster in `data`.
pub(super) async fn own_objects(url: &str, data: &Path) -> Result<Option<OwnObjects>> {
    let own: Vec<PathBuf> =
        if data.join(FOUNDED).exists() { directories(data) } else { Vec::new() };
    OwnObjects::find(url, &own).await
}

/// A new location below `url`. Runs in parallel, and one that was killed, do not get in the way there.
pub(super) fn below(url: &str) -> Result<StoreLocation> {
    let (mut location, name) = (url.parse()?, format!("ephemeral-{}", random_id()));
    match &mut location {
        StoreLocation::Directory(dir) => dir.push(name),
        StoreLocation::Bucket(bucket) if bucket.prefix.is_empty() => bucket.prefix = name,
        StoreLocation::Bucket(bucket) => bucket.prefix = format!("{}/{name}", bucket.prefix),
        StoreLocation::Memory => {}
    }
    Ok(location)
}

/// Fails if the cluster in `data` has its objects in the default store.
pub(super) fn check_switch_to_minio(data: &Path) -> Result<()> {
    ensure!(
        !data.join(TIER).join("owner").exists(),
        "the cluster in {} has its objects in a directory; add --reset to start again with MinIO, \
         or choose another directory with --data",
        data.display()
    );
    Ok(())
}

/// Gives this process and its brokers the login of the MinIO in `data`. Returns the former values,
/// which the user's command gets back. Must be called before any thread starts.
pub(super) fn log_in_to_minio(data: &Path) -> Result<Variables> {
    let login = Minio::credentials(&data.join(MINIO))?.map(|(name, value)| (name, Some(value)));
    let unproxied = ["NO_PROXY", "no_proxy"].iter().find_map(|name| std::env::var(name).ok());
    let unproxied = unproxied.into_iter().chain(["127.0.0.1".to_owned()]).collect::<Vec<_>>();
    let others = [("AWS_SESSION_TOKEN", None), ("NO_PROXY", Some(unproxied.join(",")))];
    let replace = |(name, value): (&'static str, Option<String>)| {
        let former = std::env::var_os(name);
        #[expect(unsafe_code, reason = "the AWS SDK and the table writer read the environment")]
        // SAFETY: no other thread runs yet.
        unsafe {
            match value {
                Some(value) => std::env::set_var(name, value),
                None => std::env::remove_var(name),
            }
        }
        (name, former)
    };
    Ok(login.into_iter().chain(others).map(replace).collect())
}
