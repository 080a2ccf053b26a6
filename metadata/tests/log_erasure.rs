//! Goal: an erased log has nothing that the image has lost, and loses nothing that the image has.
//! Method: a real group of one, whose files are searched.

use std::io::Read as _;
use std::path::Path;

use strandline_metadata::records::{CreateTopic, Erase};

use crate::support::{create_topic, start, uuid};

const SECRET: &str = "a-secret-value";

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

fn has_secret(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| has_secret(&entry.unwrap().path())),
        // The reserve is large and empty.
        Err(_) if path.metadata().unwrap().len() > 16 << 20 => false,
        Err(_) => String::from_utf8_lossy(&decompressed(path)).contains(SECRET),
    }
}

/// The content of a file, followed by the body if it is a snapshot.
fn decompressed(path: &Path) -> Vec<u8> {
    let stored = std::fs::read(path).unwrap();
    let mut content = stored.clone();
    if path.extension().is_some_and(|extension| extension == "slms") {
        let body = stored.windows(4).position(|bytes| bytes == ZSTD_MAGIC).unwrap();
        let decoder = zstd::Decoder::new(&stored[body..]).unwrap();
        decoder.single_frame().read_to_end(&mut content).unwrap();
    }
    content
}

#[tokio::test]
async fn neither_log_nor_snapshot_keeps_an_erased_tenant() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = start(dir.path(), 1).await;
    let mut topic = CreateTopic { tenant: "acme".into(), ..create_topic("t", 10, 1) };
    topic.configs[0].value = SECRET.into();
    metadata.propose(topic).await.unwrap();
    metadata.erase_log().await.unwrap();
    assert!(has_secret(&dir.path().join("snapshots")) && !has_secret(&dir.path().join("log")));

    let erasure = Erase { id: uuid(2), tenant: "acme".into(), ..Erase::default() };
    metadata.propose(erasure).await.unwrap();
    let creating = async {
        for number in 0..20 {
            metadata.propose(create_topic(&format!("t{number}"), 20 + number, 1)).await.unwrap();
        }
    };
    tokio::join!(metadata.erase_log(), creating).0.unwrap();
    assert!(!has_secret(dir.path()));
    metadata.shutdown().await;

    let metadata = start(dir.path(), 2).await;
    assert_eq!(metadata.topology().topics().count(), 20);
    metadata.shutdown().await;
}
