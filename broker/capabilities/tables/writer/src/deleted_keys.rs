//! The files that remember when keys were deleted, so that an older record in another partition
//! cannot bring a row back. Iceberg's readers do not know them.

use anyhow::Result;
use serde::{Deserialize, Serialize};
use strandline_checksum::crc32c;

use crate::directory::{Directory, file_name_of};
use crate::row_key::{RowKey, STATE_BYTES};
use crate::task::{Blocked, Shared};
use crate::version::Version;

const FOLDER: &str = "deleted";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeletedKeysFile {
    pub(crate) name: String,
    pub(crate) keys: u64,
    crc: u32,
}

impl DeletedKeysFile {
    /// `None` if there are no keys.
    pub(crate) async fn write(
        directory: &Directory,
        commit: i64,
        keys: &[(RowKey, Version)],
    ) -> Result<Option<Self>> {
        if keys.is_empty() {
            return Ok(None);
        }
        let content: Vec<u8> = keys.iter().flat_map(|(key, version)| key.state(*version)).collect();
        let (url, crc) = (directory.new_file(FOLDER, commit, ".keys"), crc32c(&content));
        directory.put(&url, content.into()).await?;
        Ok(Some(Self { name: file_name_of(&url).to_owned(), keys: keys.len() as u64, crc }))
    }

    pub(crate) fn url(&self, directory: &Directory) -> String {
        format!("{}/{FOLDER}/{}", directory.url(), self.name)
    }

    pub(crate) async fn read(
        &self,
        shared: &Shared,
        directory: &Directory,
    ) -> Result<Vec<(RowKey, Version)>> {
        let url = self.url(directory);
        let content = directory.get(&url).await?;
        shared.limits.pay(content.len()).await;
        if crc32c(&content) != self.crc || content.len() as u64 != self.keys * STATE_BYTES as u64 {
            return Err(Blocked::until_dropped(format_args!("{url} is damaged")));
        }
        Ok(content.chunks(STATE_BYTES).filter_map(RowKey::of_state).collect())
    }
}
