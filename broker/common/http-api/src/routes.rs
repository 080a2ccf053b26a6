//! The table of all requests. To add one, declare its types in `types/`, add a line here, and give
//! it a handler in the broker, which does not compile without.

use std::time::Duration;

use serde_json::Value;

use crate::page::Page;
use crate::problem::{Code, Result};
use crate::route::{Endpoint, Method, Permission, Right, Route, Scope, routes};
use crate::shape::{Shape, Shaped};
use crate::types::*;

routes! {
    "Topics" {
        ListTopics: Get "/v1/topics" => 200 Page<Topic>,
            needs [Describe AnyTopic], audit [];
        CreateTopic: Post "/v1/topics" => 201 CreatedTopic,
            needs [Create Topic(name)], audit [name], errors [Conflict];
        CheckTopic: Post "/v1/topics/{name}/check" => 204 (),
            needs [Create Topic(name)], audit [name], errors [Conflict];
        CreateTopics: Post "/v1/batches/topics" => 200 BatchResult,
            needs [Create AnyTopic], audit [items];
        CheckTopics: Post "/v1/batches/topics/check" => 200 BatchResult,
            needs [Create AnyTopic], audit [items];
        GetTopic: Get "/v1/topics/{name}" => 200 Topic,
            needs [Describe Topic(name)], audit [name], errors [NotFound];
        DeleteTopic: Delete "/v1/topics/{name}" => 204 (),
            needs [Delete Topic(name)], audit [name], errors [NotFound, Conflict];
        ListPartitions: Get "/v1/topics/{name}/partitions" => 200 Page<Partition>,
            needs [Describe Topic(name)], audit [name], errors [NotFound], seconds 600;
        AddPartitions: Post "/v1/topics/{name}/partitions" => 204 (),
            needs [Alter Topic(name)], audit [name, total], errors [NotFound, Conflict];
        ListTopicConfigs: Get "/v1/topics/{name}/configs" => 200 Page<Config>,
            needs [DescribeConfigs Topic(name)], audit [name], errors [NotFound];
        ListSetConfigs: Get "/v1/topic-configs" => 200 Page<SetConfigs>,
            needs [DescribeConfigs AnyTopic], audit [];
        AlterTopicConfigs: Patch "/v1/topics/{name}/configs" => 204 (),
            needs [AlterConfigs Topic(name)], audit [name], errors [NotFound, Conflict];
        PreviewDeletion: Post "/v1/topics/{name}/preview" => 200 DeletionPreview, needs [Describe Topic(name)], audit [name, change], errors [NotFound, Conflict];
        CloneTopic: Post "/v1/topics/{source}/clone" => 201 StoredTopic,
            needs [Alter Namespace, Read Topic(source), Create Topic(name)], audit [source, name],
            errors [NotFound, Conflict, NoStore], seconds 600;
        UndeleteTopic: Post "/v1/topics/{name}/undelete" => 201 StoredTopic,
            needs [Alter Namespace, Read Topic(name), Create Topic(name)], audit [name],
            errors [NotFound, Conflict, NoStore], seconds 600;
        RepairPartition: Post "/v1/topics/{name}/partitions/{partition}/repair" => 202 Operation,
            needs [Describe Cluster, Read Topic(name), Delete Topic(name)],
            audit [name, partition], errors [NotFound, Conflict];
    }
    "Groups" {
        ListGroups: Get "/v1/groups" => 200 Page<GroupSummary>,
            needs [Describe AnyGroup], audit [];
        GetGroup: Get "/v1/groups/{group}" => 200 Group,
            needs [Describe Group(group)], audit [group], errors [NotFound];
        DeleteGroup: Delete "/v1/groups/{group}" => 204 (),
            needs [Delete Group(group)], audit [group], errors [NotFound, Conflict];
        ListGroupOffsets: Get "/v1/groups/{group}/offsets" => 200 Page<GroupOffset>,
            needs [Describe Group(group)], audit [group], errors [NotFound];
        ResetGroupOffsets: Post "/v1/groups/{group}/offsets" => 200 Reset,
            needs [Read Topic(topic), Read Group(group)], audit [group, topic, to],
            errors [NotFound, Conflict], seconds 600;
        ListGroupConfigs: Get "/v1/group-configs" => 200 Page<GroupConfigs>,
            needs [Describe AnyGroup], audit [];
        AlterGroupConfigs: Patch "/v1/groups/{group}/configs" => 204 (),
            needs [AlterConfigs Group(group)], audit [group, configs], errors [Conflict];
    }
    "Queues" {
        ListQueues: Get "/v1/queues" => 200 Page<QueueSummary>,
            needs [Describe AnyGroup], audit [], errors [NotFound];
        CreateQueue: Post "/v1/queues" => 201 Queue,
            needs [Read Group(queue), AlterConfigs Group(queue)], audit [queue, topic, ordered, configs],
            errors [NotFound, Conflict];
        GetQueue: Get "/v1/queues/{queue}" => 200 Queue,
            needs [Describe Group(queue)], audit [queue], errors [NotFound];
        DeleteQueue: Delete "/v1/queues/{queue}" => 204 (),
            needs [AlterConfigs Group(queue), Delete Group(queue)], audit [queue],
            errors [NotFound, Conflict];
        PauseQueue: Post "/v1/queues/{queue}/pause" => 204 (),
            needs [AlterConfigs Group(queue)], audit [queue], errors [NotFound, Conflict];
        ResumeQueue: Post "/v1/queues/{queue}/resume" => 204 (),
            needs [AlterConfigs Group(queue)], audit [queue], errors [NotFound, Conflict];
        SkipRecord: Post "/v1/queues/{queue}/skip" => 200 SkippedRecord,
            needs [Read Group(queue)], audit [queue, topic, partition, offset],
            errors [NotFound, Conflict];
        RetryRecord: Post "/v1/queues/{queue}/retry" => 204 (),
            needs [Read Group(queue)], audit [queue, topic, partition, offset],
            errors [NotFound, Conflict];
        ListDeadLetters: Get "/v1/queues/{queue}/dead-letters" => 200 Page<DeadLetter>,
            needs [Read Group(queue)], audit [queue], errors [NotFound, Conflict];
        ReturnDeadLetters: Post "/v1/queues/{queue}/dead-letters/return" => 200 ReturnedDeadLetters,
            needs [Read Group(queue)], audit [queue, ids, max_records], errors [NotFound, Conflict];
        ReceiveRecords: Post "/v1/queues/{queue}/receive" => 200 ReceivedRecords,
            needs [Read Group(queue)], audit [queue], errors [NotFound, Conflict];
        AcknowledgeRecords: Post "/v1/queues/{queue}/acknowledge" => 200 AcknowledgedRecords,
            needs [Read Group(queue)], audit [queue], errors [NotFound, Conflict];
    }
    "Activity" {
        ListGroupLags: Get "/v1/group-lags" => 200 Page<GroupLag>,
            needs [Describe AnyGroup], audit [group, topic], errors [NotFound];
        ExplainGroup: Get "/v1/groups/{group}/explanation" => 200 Explanation,
            needs [Describe Group(group)], audit [group], errors [NotFound];
        ListHeldPartitions: Get "/v1/groups/{group}/held-partitions" => 200 Page<HeldPartition>,
            needs [Describe Group(group)], audit [group], errors [NotFound];
        ListTopicTraffic: Get "/v1/topic-traffic" => 200 Page<TopicTraffic>,
            needs [Describe AnyTopic], audit [], errors [NotFound];
        ListClients: Get "/v1/clients" => 200 Page<ConnectedClient>,
            needs [Describe Namespace], audit [], errors [NotFound];
    }
    "Tables" {
        ListTables: Get "/v1/tables" => 200 Page<Table>,
            needs [Describe AnyTopic], audit [], errors [NoStore];
        GetTable: Get "/v1/tables/{topic}" => 200 TableDetails,
            needs [Describe Topic(topic)], audit [topic], errors [NotFound, NoStore];
        DropTable: Delete "/v1/tables/{topic}" => 204 (),
            needs [Delete Topic(topic)], audit [topic], errors [NotFound, NoStore];
        AcknowledgeTable: Post "/v1/tables/{topic}/acknowledge" => 204 (),
            needs [Alter Topic(topic)], audit [topic], errors [NotFound, NoStore];
        GetTableCatalog: Get "/v1/table-catalog" => 200 TableCatalog,
            needs [Describe AnyTopic], audit [], errors [Conflict, NoStore];
    }
    "Access" {
        GetIdentity: Get "/v1/identity" => 200 Identity,
            needs [Describe AnyTopic], audit [];
        ListUsers: Get "/v1/users" => 200 Page<User>,
            needs [Describe Namespace], audit [];
        SetUser: Put "/v1/users/{name}" => 204 (),
            needs [Alter Namespace], audit [name], errors [NotFound, Conflict];
        RotatePassword: Post "/v1/users/{name}/rotate" => 200 RotatedPassword,
            needs [Alter Namespace], audit [name, overlap_ms], errors [NotFound, Conflict];
        CheckPassword: Post "/v1/users/{name}/check" => 200 PasswordCheck,
            needs [Alter Namespace], audit [name];
        DeleteUser: Delete "/v1/users/{name}" => 204 (),
            needs [Alter Namespace], audit [name], errors [NotFound, Conflict];
        ListAcls: Get "/v1/acls" => 200 Page<Acl>,
            needs [Describe Namespace], audit [], errors [Conflict];
        CreateAcl: Post "/v1/acls" => 204 (),
            needs [Alter Namespace], audit [user, effect, operation, resource_type, name],
            errors [Conflict];
        CreateAcls: Post "/v1/batches/acls" => 200 BatchResult,
            needs [Alter Namespace], audit [items];
        DeleteAcl: Delete "/v1/acls" => 204 (),
            needs [Alter Namespace], audit [user, effect, operation, resource_type, name],
            errors [NotFound, Conflict];
        ListQuotas: Get "/v1/quotas" => 200 Page<Quota>,
            needs [DescribeConfigs Namespace], audit [];
        AlterQuota: Patch "/v1/quotas" => 204 (),
            needs [AlterConfigs Namespace], audit [user, client_id, ip, quota], errors [Conflict];
        CheckQuota: Post "/v1/quotas/check" => 204 (),
            needs [AlterConfigs Namespace], audit [user, client_id, ip, quota], errors [Conflict];
    }
    "Tenants" {
        ListTenants: Get "/v1/tenants" => 200 Page<TenantUsage>,
            needs [Describe Cluster], audit [], errors [NotFound];
        RestoreTenant: Post "/v1/tenants/{tenant}/restore" => 202 Operation,
            needs [Alter Cluster, Describe EveryTopic], audit [tenant, at_ms, keep],
            errors [Conflict, NoStore];
        CreateTenant: Post "/v1/tenants" => 201 CreatedTenant,
            needs [Alter Cluster], audit [name, plan, limits, accept_pinned],
            errors [NotFound, Conflict];
        GetTenant: Get "/v1/tenants/{tenant}" => 200 Tenant,
            needs [Describe Tenant(tenant)], audit [tenant], errors [NotFound];
        AlterTenant: Patch "/v1/tenants/{tenant}" => 204 (),
            needs [Alter Cluster], audit [tenant, plan, limits, administrators],
            errors [NotFound, Conflict];
        SuspendTenant: Post "/v1/tenants/{tenant}/suspend" => 204 (),
            needs [Alter Cluster], audit [tenant], errors [NotFound, Conflict];
        ResumeTenant: Post "/v1/tenants/{tenant}/resume" => 204 (),
            needs [Alter Cluster], audit [tenant], errors [NotFound, Conflict];
        DeleteTenant: Delete "/v1/tenants/{tenant}" => 202 Erasure,
            needs [Alter Cluster], audit [tenant, erase_protected], errors [NotFound, Conflict];
        ListUsage: Get "/v1/usage" => 200 Page<Usage>,
            needs [Describe Cluster], audit [], errors [Conflict], seconds 600;
        ListTenantUsage: Get "/v1/tenants/{tenant}/usage" => 200 Page<Usage>,
            needs [Describe Tenant(tenant)], audit [tenant], errors [Conflict], seconds 600;
        ListTenantResources: Get "/v1/tenants/{tenant}/resources" => 200 Page<TenantResource>,
            needs [Describe Cluster], audit [tenant], errors [NotFound];
    }
    "Certificates" {
        ListCertificates: Get "/v1/certificates" => 200 Page<Certificate>,
            needs [Describe Cluster], audit [];
        RegisterCertificate: Post "/v1/certificates" => 201 Certificate,
            needs [Alter Cluster], audit [user, reinstate], errors [NotFound, Conflict];
        DeleteCertificate: Delete "/v1/certificates/{id}" => 204 (),
            needs [Alter Cluster], audit [id], errors [NotFound, Conflict];
        GetTenantPins: Get "/v1/tenants/{tenant}/pins" => 200 TenantPins,
            needs [Describe Cluster], audit [tenant], errors [NotFound];
    }
    "Plans" {
        ListPlans: Get "/v1/plans" => 200 Page<Plan>,
            needs [Describe Cluster], audit [];
        GetPlan: Get "/v1/plans/{name}" => 200 Plan,
            needs [Describe Cluster], audit [name], errors [NotFound];
        SetPlan: Patch "/v1/plans/{name}" => 200 Plan,
            needs [Alter Cluster], audit [name, based_on, limits, policy],
            errors [NotFound, Conflict];
        DeletePlan: Delete "/v1/plans/{name}" => 204 (),
            needs [Alter Cluster], audit [name], errors [NotFound, Conflict];
    }
    "Erasures" {
        EraseTopic: Post "/v1/topics/{name}/erase" => 202 Erasure,
            needs [Delete Topic(name)], audit [name, clones], errors [NotFound, Conflict];
        ForgetValues: Post "/v1/topics/{name}/forget" => 202 Operation,
            needs [Alter Cluster, Describe EveryTopic], audit [name, before_ms],
            errors [NotFound, Conflict];
        ListErasures: Get "/v1/erasures" => 200 Page<Erasure>,
            needs [Describe AnyTopic], audit [];
        GetErasure: Get "/v1/erasures/{id}" => 200 Erasure,
            needs [Describe AnyTopic], audit [id], errors [NotFound];
    }
    "Cluster" {
        GetHealth: Get "/v1/health" => 200 Health,
            needs [Describe Namespace], audit [];
        GetStatus: Get "/v1/status" => 200 BrokerStatus,
            needs [Describe Cluster], audit [broker], errors [NotFound];
        GetCluster: Get "/v1/cluster" => 200 Cluster,
            needs [Describe Cluster], audit [];
        GetLevel: Get "/v1/cluster/level" => 200 Level,
            needs [Describe Cluster], audit [];
        FinalizeLevel: Post "/v1/cluster/level" => 200 Level,
            needs [Alter Cluster], audit [], errors [Conflict];
        ListMoves: Get "/v1/cluster/moves" => 200 Page<Move>,
            needs [Describe Cluster], audit [];
        ListDepartures: Get "/v1/cluster/departures" => 200 Page<Departure>,
            needs [Describe Cluster], audit [];
        GetTraffic: Get "/v1/cluster/traffic" => 200 ClusterTraffic,
            needs [Describe Cluster], audit [];
        CheckStop: Get "/v1/brokers/{broker}/can-stop" => 200 StopCheck,
            needs [Describe Cluster], audit [broker], errors [NotFound];
        DrainBroker: Post "/v1/brokers/{broker}/drain" => 202 Operation,
            needs [AlterConfigs Cluster], audit [broker], errors [NotFound, Conflict];
        UndoDrain: Delete "/v1/brokers/{broker}/drain" => 204 (),
            needs [AlterConfigs Cluster], audit [broker], errors [NotFound, Conflict];
        RemoveBroker: Delete "/v1/brokers/{broker}" => 204 (),
            needs [Alter Cluster], audit [broker], errors [NotFound, Conflict];
        ReplaceBroker: Post "/v1/brokers/{broker}/replace" => 202 Operation,
            needs [Alter Cluster], audit [broker, unclean], errors [NotFound, Conflict];
    }
    "Object store" {
        ListObjects: Get "/v1/tier/objects" => 200 Page<StoredObject>,
            needs [Describe Cluster, Describe Topic(topic)], audit [topic], errors [NoStore],
            seconds 600;
        ListCosts: Get "/v1/tier/costs" => 200 Page<TopicCost>,
            needs [Describe Cluster], audit [], errors [NoStore];
        ListJobCosts: Get "/v1/tier/job-costs" => 200 Page<JobCost>,
            needs [Describe Cluster], audit [], errors [NoStore, NotFound];
        ListZoneCosts: Get "/v1/tier/zone-costs" => 200 Page<ZoneCost>,
            needs [Describe Cluster], audit [], errors [NotFound];
        ListZoneTraffic: Get "/v1/tier/zone-traffic" => 200 Page<TopicZoneTraffic>,
            needs [Describe Cluster], audit [], errors [NotFound];
        GetZoneSavings: Get "/v1/tier/zone-savings" => 200 ZoneSavings,
            needs [Describe Cluster], audit [], errors [NotFound];
        GetFootprint: Get "/v1/tier/footprint" => 200 Footprint,
            needs [Describe Cluster], audit [], errors [NoStore], seconds 600;
        GetPrices: Get "/v1/tier/prices" => 200 Prices,
            needs [Describe Cluster], audit [];
        VerifyTier: Post "/v1/tier/verify" => 202 Operation,
            needs [Describe Cluster, Describe Topic(topic)], audit [topic],
            errors [NotFound, Conflict, NoStore];
        OffloadTopic: Post "/v1/topics/{name}/offload" => 200 Offloaded,
            needs [Alter Cluster, Describe Topic(name)], audit [name],
            errors [NotFound, Conflict, NoStore], seconds 600;
        InjectStoreFault: Post "/v1/dev/store-fault" => 204 (),
            needs [Alter Cluster], audit [duration_ms, delay_ms], errors [NotFound, NoStore];
        AdoptStore: Post "/v1/tier/adopt" => 204 (),
            needs [Alter Cluster], audit [], errors [Conflict, NoStore];
        MoveTier: Post "/v1/tier/move" => 202 Operation,
            needs [Alter Cluster], audit [url], errors [Conflict, NoStore];
        CancelTierMove: Delete "/v1/tier/move" => 200 Outcome,
            needs [Alter Cluster], audit [], errors [Conflict, NoStore];
        ListRestorePoints: Get "/v1/tier/restore-points" => 200 Page<RestorePoint>,
            needs [Describe Cluster], audit [], errors [NoStore];
        CreateRestorePoint: Post "/v1/tier/restore-points" => 201 CreatedRestorePoint,
            needs [Alter Cluster], audit [], errors [NoStore], seconds 120;
        StartDrill: Post "/v1/tier/drill" => 202 Operation,
            needs [Alter Cluster, Describe EveryTopic], audit [at_ms, light],
            errors [Conflict, NoStore];
    }
    "Links" {
        ListLinks: Get "/v1/links" => 200 Page<LinkStatus>,
            needs [Describe Namespace], audit [];
        GetLink: Get "/v1/links/{name}" => 200 LinkStatus,
            needs [Describe Namespace], audit [name, tenant], errors [NotFound];
        SetLink: Put "/v1/links/{name}" => 204 (),
            needs [Alter Namespace], audit [name, bootstrap, topics, tenant],
            errors [Conflict, SourceUnavailable], seconds 1800;
        GetLinkInventory: Get "/v1/links/{name}/inventory" => 200 LinkInventory,
            needs [Describe Namespace, Describe EveryTopic], audit [name, tenant],
            errors [NotFound, Conflict, SourceUnavailable];
        ListLinkDefinitions: Get "/v1/link-definitions" => 200 Page<LinkDefinition>,
            needs [Describe Namespace, Describe EveryTopic], audit [tenant];
        CompareLink: Post "/v1/links/{name}/compare" => 200 LinkChanges,
            needs [Alter Namespace], audit [name, tenant], errors [Conflict];
        DeleteLink: Delete "/v1/links/{name}" => 204 (),
            needs [Alter Namespace], audit [name, tenant], errors [NotFound, Conflict];
        ImportTopics: Post "/v1/links/{name}/import" => 202 Operation,
            needs [Alter Namespace, Describe EveryTopic], audit [name, bootstrap, topics, tenant],
            errors [Conflict];
        FailBack: Post "/v1/links/{name}/failback" => 204 (),
            needs [Alter Namespace, Delete Topic(topic)], audit [name, topic, offsets, can_keep],
            errors [NotFound, Conflict, SourceUnavailable];
        ListLinkedTopics: Get "/v1/linked-topics" => 200 Page<TopicState>,
            needs [Describe Namespace], audit [];
        VerifyLinks: Post "/v1/linked-topics/verify" => 202 Operation,
            needs [Describe Namespace, Describe EveryTopic], audit [topics, tenant],
            errors [Conflict];
        CutOver: Post "/v1/linked-topics/cutover" => 202 Operation,
            needs [Alter Namespace, Describe EveryTopic], audit [topics, accept, tenant],
            errors [Conflict];
        CancelCutover: Post "/v1/linked-topics/cutover/cancel" => 200 CancelledCutover,
            needs [Alter Namespace, Describe EveryTopic], audit [topics, tenant], errors [Conflict];
        OpenTopic: Post "/v1/linked-topics/{topic}/open" => 204 (),
            needs [Alter Namespace, Describe Topic(topic)], audit [topic, force, tenant],
            errors [NotFound, Conflict, Behind, SourceUnavailable];
    }
    "Operations" {
        ListOperations: Get "/v1/operations" => 200 Page<Operation>,
            needs [Describe Namespace], audit [], errors [NotFound];
        GetOperation: Get "/v1/operations/{id}" => 200 Operation,
            needs [Describe Namespace], audit [id], errors [NotFound], seconds 90;
        CancelOperation: Post "/v1/operations/{id}/cancel" => 200 Operation,
            needs [Describe Namespace], audit [id], errors [NotFound];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_fields_and_are_declared_once() {
        for (at, route) in ROUTES.iter().enumerate() {
            let fields = route.request.fields.iter();
            let in_path = fields.filter(|field| route.has_in_path(field.name())).count();
            assert_eq!(route.path.matches('{').count(), in_path, "{}", route.path);
            let is_same = |other: &&Route| (other.method, other.path) == (route.method, route.path);
            assert!(!ROUTES[..at].iter().any(is_same), "{}", route.path);
            assert!(!route.request.doc.is_empty(), "{}", route.path);
        }
    }
}
