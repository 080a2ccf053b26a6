//! The list of restore points.

use std::fmt;

use serde::Serialize;
use strandline_admin_api::types::{ListRestorePoints, RestorePoint};
use strandline_admin_api::{Client, Result};

#[derive(Debug, Serialize)]
pub struct RestorePoints {
    pub restore_points: Vec<RestorePoint>,
}

impl RestorePoints {
    pub async fn read(api: &Client) -> Result<Self> {
        Ok(Self { restore_points: api.all(ListRestorePoints::default()).await? })
    }
}

impl fmt::Display for RestorePoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "TIME METADATA-INDEX BYTES")?;
        for RestorePoint { time, metadata_index, bytes, .. } in &self.restore_points {
            writeln!(f, "{time} {metadata_index} {bytes}")?;
        }
        Ok(())
    }
}
