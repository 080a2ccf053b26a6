//! What each request does. Its rights were checked before, so a handler only leaves out of lists
//! what its visitor may not see.

mod access;
mod activity;
mod backup;
mod batches;
mod brokers;
mod cluster;
mod cutover;
mod erasures;
mod exceeded_limit;
mod explanation;
mod forget;
mod groups;
mod health;
mod links;
mod moves;
mod offload;
mod operations;
mod plan_admission;
mod plans;
mod queues;
mod registered_certificates;
mod status;
mod stop_check;
mod store_fault;
mod stored_topics;
mod tables;
mod tenant_lists;
mod tenant_pins;
mod tenant_restore;
mod tenants;
mod tier;
mod topics;
mod traffic;
mod usage;
mod zone_savings;

use futures::future::BoxFuture;
use serde_json::Value;
use strandline_admin::answer;
use strandline_admin_api::{Code, Endpoint as _, Name, Problem, Result, types};
use strandline_metadata::{Command, ProposeError};
use strandline_operations::{Entry, Work};

use super::session::Session;
use crate::stages::Serving;

macro_rules! handlers {
    ($($name:ident => $handler:path,)+) => {
        pub(super) fn handle(cx: &Session, name: Name, request: Value) -> BoxFuture<'_, Result<Value>> {
            match name {$(
                Name::$name => Box::pin(async move {
                    let response = $handler(cx, types::$name::decode(request)?).await?;
                    Ok(types::$name::encode_response(&response))
                }),
            )+}
        }
    };
}

handlers! {
    ListTopics => topics::list,
    CreateTopic => topics::create,
    CheckTopic => topics::check,
    CreateTopics => batches::create_topics,
    CheckTopics => batches::check_topics,
    GetTopic => topics::get,
    DeleteTopic => topics::delete,
    ListPartitions => topics::partitions,
    AddPartitions => topics::add_partitions,
    ListTopicConfigs => topics::configs,
    ListSetConfigs => topics::set_configs,
    AlterTopicConfigs => topics::alter_configs,
    PreviewDeletion => topics::preview,
    CloneTopic => stored_topics::clone,
    UndeleteTopic => stored_topics::undelete,
    RepairPartition => topics::repair,
    ListGroups => groups::list,
    GetGroup => groups::get,
    DeleteGroup => groups::delete,
    ListGroupOffsets => groups::offsets,
    ResetGroupOffsets => groups::reset,
    ListGroupConfigs => groups::configs,
    AlterGroupConfigs => groups::alter_configs,
    ListQueues => queues::list,
    CreateQueue => queues::create,
    GetQueue => queues::get,
    DeleteQueue => queues::delete,
    PauseQueue => queues::pause,
    ResumeQueue => queues::resume,
    SkipRecord => queues::skip,
    RetryRecord => queues::retry,
    ListDeadLetters => queues::dead_letters,
    ReturnDeadLetters => queues::return_dead_letters,
    ReceiveRecords => queues::receive,
    AcknowledgeRecords => queues::acknowledge,
    ListGroupLags => activity::lags,
    ExplainGroup => explanation::explain,
    ListHeldPartitions => explanation::held_partitions,
    ListTopicTraffic => activity::traffic,
    ListClients => activity::clients,
    ListTables => tables::list,
    GetTable => tables::get,
    DropTable => tables::drop,
    AcknowledgeTable => tables::acknowledge,
    GetTableCatalog => tables::catalog,
    GetIdentity => access::identity,
    ListUsers => access::users,
    SetUser => access::set_user,
    RotatePassword => access::rotate_password,
    CheckPassword => access::check_password,
    DeleteUser => access::delete_user,
    ListAcls => access::acls,
    CreateAcl => access::create_acl,
    CreateAcls => batches::create_acls,
    DeleteAcl => access::delete_acl,
    ListQuotas => access::quotas,
    AlterQuota => access::alter_quota,
    CheckQuota => access::check_quota,
    ListTenants => tenant_lists::list,
    CreateTenant => tenants::create,
    GetTenant => tenants::get,
    AlterTenant => tenants::alter,
    SuspendTenant => tenants::suspend,
    ResumeTenant => tenants::resume,
    DeleteTenant => tenants::delete,
    RestoreTenant => tenant_restore::restore,
    ListUsage => usage::list,
    ListTenantUsage => usage::of_tenant,
    ListTenantResources => tenant_lists::resources,
    ListCertificates => registered_certificates::list,
    RegisterCertificate => registered_certificates::register,
    DeleteCertificate => registered_certificates::delete,
    GetTenantPins => tenant_pins::get,
    ListPlans => plans::list,
    GetPlan => plans::get,
    SetPlan => plans::set,
    DeletePlan => plans::delete,
    EraseTopic => erasures::erase_topic,
    ForgetValues => forget::forget,
    ListErasures => erasures::list,
    GetErasure => erasures::get,
    GetHealth => health::get,
    GetStatus => status::get,
    GetCluster => cluster::get,
    GetLevel => cluster::level,
    FinalizeLevel => cluster::finalize,
    ListMoves => moves::list,
    ListDepartures => moves::departures,
    GetTraffic => traffic::get,
    CheckStop => stop_check::check,
    DrainBroker => brokers::drain,
    UndoDrain => brokers::undo_drain,
    RemoveBroker => brokers::remove,
    ReplaceBroker => brokers::replace,
    ListObjects => tier::objects,
    GetFootprint => tier::footprint,
    OffloadTopic => offload::offload,
    InjectStoreFault => store_fault::inject,
    ListCosts => tier::costs,
    ListJobCosts => tier::job_costs,
    ListZoneCosts => tier::zone_costs,
    ListZoneTraffic => zone_savings::traffic,
    GetZoneSavings => zone_savings::savings,
    GetPrices => tier::prices,
    VerifyTier => backup::verify,
    AdoptStore => tier::adopt,
    MoveTier => tier::start_move,
    CancelTierMove => tier::cancel_move,
    ListRestorePoints => backup::restore_points,
    CreateRestorePoint => backup::create_restore_point,
    StartDrill => backup::drill,
    ListLinks => links::list,
    GetLink => links::get,
    SetLink => links::set,
    GetLinkInventory => links::inventory,
    ListLinkDefinitions => links::definitions,
    CompareLink => links::compare,
    DeleteLink => links::delete,
    ImportTopics => cutover::import,
    FailBack => links::fail_back,
    ListLinkedTopics => links::topics,
    VerifyLinks => cutover::verify,
    CutOver => cutover::cut_over,
    CancelCutover => cutover::cancel,
    OpenTopic => links::open,
    ListOperations => operations::list,
    GetOperation => operations::get,
    CancelOperation => operations::cancel,
}

/// The work with which this broker continues the operation of one that has stopped.
pub(super) fn continuation(serving: &Serving, entry: &Entry) -> Result<Work> {
    let store = serving.store.as_ref();
    let store = store.ok_or_else(|| Code::NoStore.because("the controller has no object store"))?;
    let request = entry.request.clone();
    match entry.route {
        Name::MoveTier => {
            Ok(tier::moving(store, entry, types::MoveTier::decode(request)?.url, true))
        }
        Name::RestoreTenant => {
            Ok(tenant_restore::restoring(store, entry, types::RestoreTenant::decode(request)?))
        }
        _ => Err(Code::Conflict.because("this broker cannot continue it; repeat the command")),
    }
}

/// The problem of a failed Kafka request.
pub(super) fn failed(error: impl Into<anyhow::Error>) -> Problem {
    answer::problem(&error.into())
}

/// Makes a change that has passed the checks of its handler, unless it is a dry run.
async fn commit(cx: &Session, change: impl Into<Command>, dry_run: Option<bool>) -> Result<()> {
    if dry_run == Some(true) {
        return Ok(());
    }
    cx.metadata()?.propose(change).await.map(drop).map_err(|error| not_committed(&error))
}

/// The problem of a change that the metadata has not made.
fn not_committed(error: &ProposeError) -> Problem {
    match error {
        ProposeError::Refused(_) | ProposeError::Level { .. } => Code::Conflict,
        ProposeError::TooLarge { .. } => Code::Invalid,
        _ => Code::Unavailable,
    }
    .because(error)
}

/// A key that sorts by a name, and then by a number.
fn key(name: &str, number: impl Into<i64>) -> String {
    format!("{name} {:019}", number.into())
}

/// A metric that counts.
#[expect(clippy::cast_possible_truncation, reason = "it is a whole number")]
fn count(value: f64) -> u64 {
    value as u64
}
