//! The restore points that previews make for undos.

use std::path::Path;

use anyhow::Result;
use strandline_protocol::Uuid;

use super::common::files;

/// Their number in a store that is a directory. The ids in their names begin with a mark.
pub(crate) fn undo_points(store: &Path) -> Result<usize> {
    let id = |path: &Path| {
        let name = path.file_name()?.to_str()?.strip_suffix(".point")?;
        name.splitn(3, '-').nth(2)?.parse::<Uuid>().ok()
    };
    let ids = files(store)?.into_iter().filter_map(|path| id(&path));
    Ok(ids.filter(|id| id.0.starts_with(b"undo")).count())
}
