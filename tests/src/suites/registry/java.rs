//! Requests as Confluent's Java serializers, Kafka Connect and Karapace's REST proxy send them.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::site::{Site, fails, record_schema};

fn proto(body: &str) -> Value {
    json!({ "schemaType": "PROTOBUF", "schema": format!("syntax = \"proto3\";\r// One message.\r{body}") })
}

pub(super) fn texts(Site { registry, .. }: &Site) -> Result<()> {
    let record = |name: &str, of_type: Value| json!({"type": "record", "name": name, "fields": [{"name": "f", "type": of_type}]});
    let place = record("Place", json!("string"));
    registry.register("place", &place)?;
    let references = json!([{"name": "Place", "subject": "place", "version": 1}]);
    let trip =
        json!({"schema": record("Trip", json!("Place")).to_string(), "references": references});
    let id = registry.register_document("trip", &trip)?;
    ensure!(registry.register("trip", &record("Trip", place))? == id, "the inlined text is new");
    let found = registry.get(&format!("/schemas/ids/{id}?includeSubjects=True"))?;
    ensure!(
        found["subjects"] == json!(["trip"]) && found["subject"] == "trip" && found["ts"].is_i64(),
        "{found}"
    );

    let option =
        r#"[(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }]"#;
    registry.register_document(
        "row",
        &proto(&format!("message Row {{ int32 seats = 1 {option}; }}")),
    )?;

    let entry = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }";
    let short = proto("message E { map<string, string> tags = 1; message Paid {} }");
    let spelled =
        proto(&format!("message E {{ repeated TagsEntry tags = 1; {entry} message Paid {{}} }}"));
    let id = registry.register_document("event", &short)?;
    ensure!(registry.call("POST /subjects/event", &spelled)?["id"] == id);
    ensure!(registry.call("POST /subjects/event/versions?normalize=true", &spelled)?["id"] == id);
    let own = registry.register_document("event", &spelled)?;
    let text = registry.get(&format!("/schemas/ids/{own}"))?["schema"].to_string();
    ensure!(own != id && text.contains("message TagsEntry"), "{text}");
    ensure!(registry.call("POST /subjects/event", &spelled)?["id"] == own);
    Ok(())
}

pub(super) fn contracts(Site { registry, .. }: &Site) -> Result<()> {
    let (line, with) = (
        "POST /subjects/contract/versions",
        |fields: &[u64], properties: Value| json!({"schema": record_schema(fields.to_vec()).to_string(), "metadata": {"properties": properties}}),
    );
    let null_default = json!({"type": "record", "name": "R", "fields": [{"name": "n", "type": "long", "default": null}]});
    registry.refuses(
        line,
        &json!({"schema": null_default.to_string()}),
        42201,
        "not a valid long",
    )?;
    registry.call("PUT /config/contract", &json!({"validateFields": true}))?;
    let properties = json!({"confluent:reserved": "f2, f3", "confluent:version": "0"});
    registry.refuses(line, &with(&[1, 2], properties.clone()), 40901, "`f2`")?;
    for _ in 0..2 {
        ensure!(registry.call(line, &with(&[1], properties.clone()))?["version"] == 1);
    }
    registry.refuses(
        line,
        &with(&[1, 4], json!({"confluent:reserved": "f2"})),
        40901,
        "`f3` must stay",
    )?;
    registry.refuses(
        line,
        &with(&[1, 4], json!({"confluent:version": "7"})),
        42201,
        "next version",
    )?;
    registry.register("contract", &record_schema([1, 4]))?;
    let latest = registry.get("/subjects/contract/versions/latest")?;
    ensure!(latest["metadata"]["properties"]["confluent:version"] == "2", "{latest}");

    let rules = |mode: &str| json!({"ruleSet": {"domainRules": [{"name": "r", "type": "CEL", "mode": mode}]}});
    registry.refuses(line, &rules("UPGRADE"), 42201, "WRITEREAD")?;
    registry.call(line, &rules("WRITE"))?;
    ensure!(registry.get("/schemas?ruleType=CEL")?.as_array().is_some_and(|all| all.len() == 1));

    registry.call("PUT /mode/:.modes:a", &json!({"mode": "READONLY"}))?;
    registry.call("DELETE /mode/:.modes:?recursive=true", &Value::Null)?;
    registry.refuses("GET /mode/:.modes:a", &Value::Null, 40409, "")
}

pub(super) fn formats(site: &Site) -> Result<()> {
    let schema = json!({"schemaType": "JSON", "schema": r#"{"format": "date-time"}"#});
    let produce = |topic: &str, text: &str| {
        site.command(&format!("produce {topic} --schema {topic}-value"))
            .map(|of| of.input(json!(text).to_string()))
    };
    for topic in ["full", "strict"] {
        site.registry.register_document(&format!("{topic}-value"), &schema)?;
        site.run(&format!("topic create {topic} --config schema.validation={topic}"))?;
        produce(topic, "2026-01-31T12:00:00Z")?.output()?;
    }
    produce("full", "yesterday")?.output()?;
    fails(produce("strict", "yesterday")?, "date-time")
}
