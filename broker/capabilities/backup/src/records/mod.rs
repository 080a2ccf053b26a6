//! The messages that brokers exchange for restore points, drills and recoveries, generated from `schema/`.

mod generated;

pub(crate) use self::generated::{
    CompareAnswer, CompareRequest, LeaderlessPartition, LostTail, RecoveryAnswer, RecoveryRequest,
    ReplicaLog, Sample, StoreAnswer, StoreRequest, StoredEnd,
};
