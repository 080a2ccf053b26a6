//! Goal: a level that this build cannot run is raised only on request, and is found beforehand.
//! Method: a real group of one, which is founded at an old level.

use std::path::Path;

use strandline_metadata::{
    Metadata, MetadataError, MetadataOptions, Outdated, Registration, level, outdated,
};

use crate::support::{clock, options, start, try_start};

async fn found_at(dir: &Path, initial_level: i32) -> Result<Metadata, MetadataError> {
    Metadata::start(MetadataOptions { initial_level, ..options(dir, 1) }, clock()).await
}

async fn start_migrating(dir: &Path) -> Result<Metadata, MetadataError> {
    let options = MetadataOptions { migrates: true, ..options(dir, 2) };
    Metadata::start(options, clock()).await
}

#[tokio::test]
async fn an_old_level_is_raised_only_on_request() {
    for old in level::MIN..level::RUNNABLE_MIN {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(outdated(dir.path()).unwrap(), None);
        let refused = found_at(dir.path(), old).await;
        assert!(matches!(refused, Err(MetadataError::Outdated { level }) if level == old));
        assert_eq!(outdated(dir.path()).unwrap(), Some(Outdated::Level(old)));

        let metadata = start_migrating(dir.path()).await.unwrap();
        assert_eq!(metadata.topology().level, level::MAX);
        metadata.register(Registration::default()).await.unwrap();
        metadata.shutdown().await;
        assert_eq!(outdated(dir.path()).unwrap(), None);
        start(dir.path(), 3).await.shutdown().await;
    }
}

#[tokio::test]
async fn the_level_of_the_previous_release_is_never_migrated() {
    let dir = tempfile::tempdir().unwrap();
    let running = found_at(dir.path(), level::RUNNABLE_MIN).await.unwrap();
    // It needs no lock, so it has not replayed the log.
    assert_eq!(outdated(dir.path()).unwrap(), None);
    running.shutdown().await;
    let refused = start_migrating(dir.path()).await;
    assert!(matches!(refused, Err(MetadataError::NothingToMigrate(level::RUNNABLE_MIN))));
    let metadata = try_start(dir.path(), 3).await.unwrap();
    assert_eq!(metadata.topology().level, level::RUNNABLE_MIN);
    metadata.shutdown().await;
}
