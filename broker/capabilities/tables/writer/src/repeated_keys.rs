//! Why a key can get several rows in an upsert table whose keys count within their partitions.

use std::fmt;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use strandline_table_protocol::Definition;

use crate::task::Blocked;

const REMEDY: &str = "Set table.upsert.scope=topic, and drop the table to build it again";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RepeatedKeys {
    AddedPartitions,
    SeveralPartitions,
    SeveralSchemas,
}

impl RepeatedKeys {
    /// Blocks the table, unless its owner has chosen the scope.
    pub(crate) fn check(self, definition: &Definition) -> Result<()> {
        ensure!(
            definition.allows_repeated_keys,
            Blocked(format!(
                "{self}, so a key could get a second row. {REMEDY}. To accept such rows instead, set \
                 table.upsert.scope=partition"
            ))
        );
        Ok(())
    }

    pub(crate) fn note(self) -> String {
        format!("{self}: such keys can have several rows, also after they were deleted. {REMEDY}")
    }
}

impl fmt::Display for RepeatedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AddedPartitions => "partitions were added, which moves keys",
            Self::SeveralPartitions => "some keys are in several partitions",
            Self::SeveralSchemas => "keys have several schemas, whose ids are part of their bytes",
        })
    }
}
