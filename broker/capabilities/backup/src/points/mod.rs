//! Creates and reads restore points, and compares the cluster with them.

pub(crate) mod decisions;
pub(crate) mod elections;
pub(crate) mod last_backup;
pub(crate) mod lineage;
mod older_topics;
pub(crate) mod operations;
pub(crate) mod point_objects;
pub(crate) mod point_reader;
pub(crate) mod restore_points;
pub(crate) mod retention;
pub(crate) mod store_service;
pub(crate) mod table_states;
