//! The REST API, as Confluent's documentation describes it.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::site::{Site, record_schema};

const NULL: Value = Value::Null;

fn avro(schema: &Value) -> Value {
    json!({ "schema": schema.to_string() })
}

fn proto(text: &str) -> Value {
    json!({ "schemaType": "PROTOBUF", "schema": text })
}

pub(super) fn versions(Site { registry, .. }: &Site) -> Result<()> {
    let [first, second] = [record_schema([1]), record_schema([1, 2])];
    let id = registry.register("v", &first)?;
    ensure!(registry.register("v", &second)? == id + 1, "ids are not consecutive");
    ensure!(registry.register("v", &first)? == id, "an old version got another id");
    ensure!(registry.register("a%2Fb%20c", &first)? == id, "another subject got another id");
    registry.has("/subjects/v/versions", &json!([1, 2]))?;
    registry.has("/subjects/v/versions?offset=1&limit=1", &json!([2]))?;
    registry.has("/subjects/v/versions/latest/schema", &second)?;
    registry.has(&format!("/schemas/ids/{id}/subjects"), &json!(["a/b c", "v"]))?;
    let found = registry.call("POST /subjects/v", &avro(&first))?;
    ensure!(found["version"] == 1 && found["id"] == id, "{found}");
    let by_guid =
        registry.get(&format!("/schemas/guids/{}", found["guid"].as_str().unwrap_or_default()))?;
    ensure!(by_guid["schema"] == found["schema"], "{by_guid}");
    let with_owner =
        json!({ "schema": second.to_string(), "metadata": { "properties": { "owner": "ann" } } });
    registry.register_document("v", &with_owner)?;
    ensure!(registry.get("/subjects/v/metadata?key=owner&value=ann")?["version"] == 3);
    registry.refuses("GET /subjects/none/versions", &NULL, 40401, "none")?;
    registry.refuses("GET /subjects/v/versions/9", &NULL, 40402, "9")?;
    registry.refuses("GET /schemas/ids/99999", &NULL, 40403, "99999")?;
    registry.refuses("GET /subjects/v/versions/0", &NULL, 42202, "0")?;
    let required =
        json!({ "type": "record", "name": "R", "fields": [{ "name": "total", "type": "int" }] });
    registry.refuses("POST /subjects/v/versions", &avro(&required), 40901, "total")
}

pub(super) fn deletion(Site { registry, .. }: &Site) -> Result<()> {
    let id = registry.register("d", &record_schema([10]))?;
    registry.refuses("DELETE /subjects/d?permanent=true", &NULL, 40405, "d")?;
    ensure!(registry.call("DELETE /subjects/d", &NULL)? == json!([1]));
    registry.refuses("DELETE /subjects/d", &NULL, 40404, "d")?;
    registry.refuses("GET /subjects/d/versions", &NULL, 40401, "d")?;
    registry.has("/subjects/d/versions?deleted=true", &json!([1]))?;
    registry.get(&format!("/schemas/ids/{id}"))?;
    registry.call("DELETE /subjects/d?permanent=true", &NULL)?;
    registry.refuses(&format!("GET /schemas/ids/{id}"), &NULL, 40403, "")?;
    ensure!(registry.register("d", &record_schema([11]))? > id, "an id was used again");
    Ok(())
}

pub(super) fn references(Site { registry, .. }: &Site) -> Result<()> {
    registry.register_document(
        "money",
        &proto("syntax = \"proto3\"; message Money { int64 cents = 1; }"),
    )?;
    let mut bill =
        proto("syntax = \"proto3\"; import \"money.proto\"; message Bill { Money total = 1; }");
    registry.refuses("POST /subjects/bill/versions", &bill, 42201, "money.proto")?;
    bill["references"] = json!([{ "name": "money.proto", "subject": "money", "version": 1 }]);
    let id = registry.register_document("bill", &bill)?;
    registry.has("/subjects/money/versions/1/referencedby", &json!([id]))?;
    registry.refuses("DELETE /subjects/money", &NULL, 42206, "")?;
    for target in ["file:///etc/hostname", "http://127.0.0.1:9/schema.json"] {
        let outside =
            json!({ "schemaType": "JSON", "schema": json!({ "$ref": target }).to_string() });
        registry.refuses("POST /subjects/outside/versions", &outside, 42201, target)?;
    }
    Ok(())
}

pub(super) fn contexts(Site { registry, .. }: &Site) -> Result<()> {
    ensure!(
        registry.register(":.other:c", &record_schema([20]))? == 1,
        "a context has no ids of its own"
    );
    registry.has("/contexts", &json!([".", ".other"]))?;
    registry.has("/contexts/.other/subjects/c/versions/1/schema", &record_schema([20]))?;
    registry.call("PUT /mode/:.other:c", &json!({ "mode": "READONLY" }))?;
    registry.refuses(
        "POST /subjects/:.other:c/versions",
        &avro(&record_schema([21])),
        42205,
        "",
    )?;
    let numbered = json!({ "schema": record_schema([22]).to_string(), "id": 700, "version": 5 });
    registry.refuses("POST /subjects/:.other:i/versions", &numbered, 42205, "")?;
    registry.call("PUT /mode/:.other:i", &json!({ "mode": "IMPORT" }))?;
    ensure!(registry.register_document(":.other:i", &numbered)? == 700);
    registry.has("/subjects/:.other:i/versions", &json!([5]))
}

/// The middle version lacks a field, and the new one differs from the first in its type.
pub(super) fn levels(Site { registry, .. }: &Site) -> Result<()> {
    let schema = |kind: Option<&str>| {
        let field = kind.map(|kind| json!({ "name": "x", "type": kind, "default": 0 }));
        json!({ "type": "record", "name": "R", "fields": Vec::from_iter(field) })
    };
    registry.register("default", &schema(None))?;
    let invalid = json!({ "schema": schema(Some("string")).to_string() });
    registry.refuses(
        "POST /subjects/default/versions",
        &invalid,
        42201,
        "is not a valid string",
    )?;
    // Whether long after int passes, int after long, and the two with a version in between.
    for (level, expected) in [
        ("NONE", [true, true, true, true]),
        ("BACKWARD", [true, false, true, true]),
        ("BACKWARD_TRANSITIVE", [true, false, true, false]),
        ("FORWARD", [false, true, true, true]),
        ("FORWARD_TRANSITIVE", [false, true, false, true]),
        ("FULL", [false, false, true, true]),
        ("FULL_TRANSITIVE", [false, false, false, false]),
    ] {
        for (case, is_compatible) in expected.into_iter().enumerate() {
            let (subject, (old, new)) =
                (format!("{level}-{case}"), [("int", "long"), ("long", "int")][case % 2]);
            registry.call(&format!("PUT /config/{subject}"), &json!({ "compatibility": level }))?;
            registry.register(&subject, &schema(Some(old)))?;
            if case >= 2 {
                registry.register(&subject, &schema(None))?;
            }
            let tested = registry.call(
                &format!("POST /compatibility/subjects/{subject}/versions"),
                &avro(&schema(Some(new))),
            )?;
            let is_registered = registry.register(&subject, &schema(Some(new))).is_ok();
            ensure!(
                tested["is_compatible"] == is_compatible && is_registered == is_compatible,
                "{subject}: {tested}"
            );
        }
    }
    Ok(())
}

pub(super) fn bad_input(Site { registry, .. }: &Site) -> Result<()> {
    let clean = registry
        .register_document("p", &proto("syntax = \"proto3\";\nmessage M { int32 a = 1; }"))?;
    let saved = proto(
        "\u{feff}// A comment.\r\nsyntax = \"proto3\";\r\n\r\nmessage M {\r\n  int32 a = 1; /* b */\r\n}\r\n",
    );
    ensure!(
        registry.register_document("p", &saved)? == clean,
        "a file as people save it got another id"
    );
    let line = "POST /subjects/bad/versions";
    registry.refuses(
        line,
        &proto("syntax = \"proto3\";\nmessage M { int32 a = ; }"),
        42201,
        "line 2",
    )?;
    registry.refuses(line, &json!({ "schema": "{\n\"type\" \"int\"}" }), 42201, "line 2")?;
    registry.refuses(
        line,
        &json!({ "schema": format!("\"{}\"", "a".repeat(1 << 20)) }),
        42209,
        "",
    )?;
    for (kind, opening) in [("AVRO", "["), ("JSON", "{\"not\":"), ("PROTOBUF", "message M {")] {
        registry.refuses(
            line,
            &json!({ "schemaType": kind, "schema": opening.repeat(50_000) }),
            42201,
            "",
        )?;
    }
    registry.refuses("GET /subjects/bad/versions", &NULL, 40401, "")
}
