//! The decisions of the REST API, on a metadata group in this process.

use std::sync::Arc;

use serde_json::{Value, json};
use strandline_admin_api::Method::{self, Delete, Get, Post, Put};
use strandline_admin_api::RegistryRequest;
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::resource_type;
use strandline_metadata_fixture::Cluster;
use strandline_protocol::clock::SystemClock;
use strandline_security::Tenant;

use crate::{Caller, Code, Registry, Result};

struct User {
    registry: Registry,
    caller: Caller,
}

async fn start() -> (Cluster, User) {
    let cluster = Cluster::with_brokers(1).await;
    let registry = Registry::new(cluster.metadata.clone(), Arc::new(SystemClock::default()), false);
    (cluster, User { registry, caller: Caller::broker(Tenant::new("")) })
}

/// A record whose fields have no defaults.
fn record(fields: &[&str]) -> Value {
    let fields: Vec<_> = fields.iter().map(|name| json!({"name": name, "type": "int"})).collect();
    json!({"schema": json!({"type": "record", "name": "R", "fields": fields}).to_string()})
}

impl User {
    fn with(&self, caller: Caller) -> Self {
        Self { registry: self.registry.clone(), caller }
    }

    async fn send(&self, method: Method, target: &str, body: Value) -> Result<Value> {
        let request =
            RegistryRequest { method, target: target.to_owned(), body: body.to_string().into() };
        self.registry.handle(self.caller.clone(), request).await.result
    }

    async fn get(&self, target: &str) -> Option<Value> {
        self.send(Get, target, Value::Null).await.ok()
    }

    async fn register(&self, subject: &str, fields: &[&str]) -> Option<i64> {
        self.send(Post, &format!("/subjects/{subject}/versions"), record(fields)).await.ok()?["id"]
            .as_i64()
    }
}

#[tokio::test]
async fn equal_schemas_share_an_id_and_add_no_version() {
    let (_cluster, user) = start().await;
    let ids = [
        user.register("a", &["x"]).await,
        user.register("a", &["x"]).await,
        user.register("b", &["x"]).await,
    ];
    assert_eq!(ids, [Some(1); 3]);
    assert_eq!(user.get("/subjects/a/versions").await, Some(json!([1])));
}

#[tokio::test]
async fn the_level_of_a_subject_decides_about_a_new_version() {
    let (_cluster, user) = start().await;
    for subject in ["strict", "free"] {
        user.register(subject, &["x"]).await.unwrap();
    }
    user.send(Put, "/config/free", json!({"compatibility": "NONE"})).await.unwrap();
    assert_eq!(
        [user.register("strict", &["x", "y"]).await, user.register("free", &["x", "y"]).await],
        [None, Some(2)]
    );
}

#[tokio::test]
async fn records_stay_readable_until_a_subject_is_deleted_twice_and_ids_are_not_reused() {
    let (_cluster, user) = start().await;
    user.register("a", &["x"]).await.unwrap();
    assert!(user.send(Delete, "/subjects/a?permanent=true", Value::Null).await.is_err());
    user.send(Delete, "/subjects/a", Value::Null).await.unwrap();
    assert_eq!(user.get("/subjects").await, Some(json!([])));
    assert!(user.get("/schemas/ids/1").await.is_some());
    user.send(Delete, "/subjects/a?permanent=true", Value::Null).await.unwrap();
    assert_eq!(user.get("/schemas/ids/1").await, None);
    assert_eq!(user.register("a", &["y"]).await, Some(2));
}

#[tokio::test]
async fn users_see_only_their_tenant_and_the_subjects_that_they_may_describe() {
    let (_cluster, operator) = start().await;
    operator.register("open", &["x"]).await.unwrap();
    operator.register("secret", &["salary"]).await.unwrap();
    let limited = operator.with(Caller::new(Tenant::new(""), |_, subject| subject.name == "open"));
    assert_eq!(limited.get("/subjects").await, Some(json!(["open"])));
    assert_eq!(limited.get("/schemas/ids/2").await, None);
    let tenant = operator.with(Caller::broker(Tenant::new("acme")));
    assert_eq!(tenant.get("/schemas/ids/1").await, None);
    assert!(
        tenant
            .send(Get, "/tenants/other/subjects", Value::Null)
            .await
            .unwrap_err()
            .is(Code::Forbidden)
    );
}

#[tokio::test]
async fn a_protected_topic_keeps_its_schemas() {
    let (cluster, user) = start().await;
    cluster.create_topic("events", 1, 1).await;
    let protect = |value: &str| SetConfigs {
        resource_type: resource_type::TOPIC,
        tenant: "".into(),
        resource_name: "events".into(),
        changes: vec![ConfigChange {
            name: "deletion.protection".into(),
            value: Some(value.into()),
        }],
    };
    cluster.metadata.propose(protect("true")).await.unwrap();
    let delete =
        async |path: String| user.send(Delete, &format!("/subjects/{path}"), Value::Null).await;
    for (subject, is_kept) in [
        ("events-value", true),
        ("events-key", true),
        ("events-shop.Order", true),
        ("events-old-value", false),
        (":.other:events-value", false),
        ("shop.Order", false),
    ] {
        user.register(subject, &["x"]).await.unwrap();
        delete(subject.to_owned()).await.unwrap();
        for path in ["/versions/1", ""] {
            let target = format!("/dry-run/subjects/{subject}{path}?permanent=true");
            let checked = user.send(Delete, &target, Value::Null).await;
            let deleted = delete(format!("{subject}{path}?permanent=true")).await;
            assert_eq!(checked.as_ref().ok(), deleted.as_ref().ok(), "{target}");
            assert_eq!(
                deleted.is_err_and(|error| error.is(Code::NotPermitted)),
                is_kept,
                "{subject}"
            );
        }
    }
    cluster.metadata.propose(protect("false")).await.unwrap();
    delete("events-value?permanent=true".to_owned()).await.unwrap();
}

#[tokio::test]
async fn an_imported_default_of_the_wrong_type_is_reported_and_can_be_allowed() {
    let (_cluster, user) = start().await;
    let note = json!({"name": "note", "type": "string", "default": null});
    let text = |fields| json!({"type": "record", "name": "R", "fields": fields}).to_string();
    let version = json!({"subject": "a", "version": 1, "id": 1, "schema": text(json!([note]))});
    let batch = json!({"versions": [version]});
    let warned = async || {
        let report = user.send(Post, "/import?dryRun=true", batch.clone()).await.unwrap();
        report["warnings"][0]["subject"] == "a"
    };
    assert!(warned().await);
    user.send(Post, "/import", batch.clone()).await.unwrap();
    assert!(warned().await);
    let next = json!({"schema": text(json!([note, {"name": "n", "type": "int", "default": 0}]))});
    let post = async |target| user.send(Post, target, next.clone()).await;
    let refusal = post("/subjects/a/versions").await.unwrap_err();
    assert!(refusal.is(Code::InvalidSchema) && refusal.message.contains("validateNewSchemas"));
    assert_eq!(post("/compatibility/subjects/a/versions").await.unwrap()["is_compatible"], false);

    let off = json!({"validateNewSchemas": false});
    assert_eq!(user.send(Put, "/config/a", off.clone()).await.unwrap(), off);
    assert!(!warned().await);
    assert_eq!(post("/compatibility/subjects/a/versions").await.unwrap()["is_compatible"], true);
    assert_eq!(post("/subjects/a/versions").await.unwrap()["version"], 2);
    assert!(post("/subjects/b/versions").await.is_err());
    user.send(Post, "/import", json!({"configs": {"": off}})).await.unwrap();
    post("/subjects/b/versions").await.unwrap();
}
