//! The OpenAPI 3.1 document at `/v1/openapi.json`.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::problem::Problem;
use crate::route::Route;
use crate::routes::ROUTES;
use crate::shape::{Field, Shape, Shaped as _};

pub fn openapi() -> Value {
    let (mut paths, mut schemas) = (json!({}), Map::new());
    for route in ROUTES {
        paths[route.path][route.method.word().to_lowercase()] = operation(route);
        if let Shape::Page(item) = route.response {
            let next = json!({
                "type": ["string", "null"],
                "description": "The `after` of the next page; null on the last one.",
            });
            let properties = json!({ "items": schema(Shape::List(item)), "next": next });
            let page = json!({ "type": "object", "properties": properties, "required": ["items"] });
            schemas.insert(name(route.response), page);
        }
        if let Some(body) = body(route) {
            schemas.insert(format!("{}Request", route.name.word()), body);
        }
    }
    for (name, shape) in definitions() {
        schemas.insert(name.to_owned(), definition(shape));
    }
    json!({
        "openapi": "3.1.0",
        "info": { "title": "Strandline admin API", "version": env!("CARGO_PKG_VERSION") },
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "password": { "type": "http", "scheme": "basic" },
                "token": { "type": "http", "scheme": "bearer" },
            },
        },
        "security": [{ "password": [] }, { "token": [] }, {}],
    })
}

/// The named types in requests and responses.
pub(crate) fn definitions() -> BTreeMap<&'static str, Shape> {
    let mut found = BTreeMap::new();
    Problem::SHAPE.collect(&mut found);
    for route in ROUTES {
        route.response.collect(&mut found);
        route.request.fields.iter().for_each(|field| field.shape.collect(&mut found));
    }
    found
}

fn operation(route: &Route) -> Value {
    let in_url = |field: &&Field| route.has_in_path(field.name()) || !route.method.has_body();
    let parameters = route.request.fields.iter().filter(in_url).map(|field| {
        let is_in_path = route.has_in_path(field.name());
        let mut schema = schema(field.shape.present());
        if is_in_path && matches!(field.shape, Shape::Text) {
            schema["minLength"] = json!(1);
        }
        json!({
            "name": field.name(),
            "in": if is_in_path { "path" } else { "query" },
            "required": field.is_required(),
            "description": field.doc.trim(),
            "schema": schema,
        })
    });
    let mut responses = json!({});
    let success = &mut responses[route.status.to_string()];
    *success = json!({ "description": "Success." });
    if !matches!(route.response, Shape::Nothing) {
        success["content"] = json!({ "application/json": { "schema": schema(route.response) } });
    }
    for status in route.errors().map(|code| code.status()) {
        let codes = route.errors().filter(|code| code.status() == status);
        responses[status.to_string()] = json!({
            "description": codes.map(|code| code.word()).collect::<Vec<_>>().join(", "),
            "content": { "application/problem+json": { "schema": schema(Problem::SHAPE) } },
        });
    }
    let mut operation = json!({
        "operationId": route.name.word(),
        "tags": [route.section],
        "description": route.request.doc.trim(),
        "x-rights": route.rights.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "parameters": parameters.collect::<Vec<_>>(),
        "responses": responses,
    });
    if let Some(body) = body(route) {
        let schema = reference(&format!("{}Request", route.name.word()));
        operation["requestBody"] = json!({
            "required": body.get("required").is_some(),
            "content": { "application/json": { "schema": schema } },
        });
    }
    operation
}

fn body(route: &Route) -> Option<Value> {
    let fields = route.request.fields.iter().filter(|field| !route.has_in_path(field.name()));
    let fields: Vec<&Field> = fields.collect();
    let mut body = (route.method.has_body() && !fields.is_empty()).then(|| object(&fields))?;
    body["additionalProperties"] = json!(false);
    Some(body)
}

fn definition(shape: Shape) -> Value {
    let (mut schema, doc) = match shape {
        Shape::Object(of) => (object(&of.fields.iter().collect::<Vec<_>>()), of.doc),
        Shape::Choice(of) => {
            let words: Vec<_> = of.fields.iter().map(Field::name).collect();
            (json!({ "type": "string", "enum": words }), of.doc)
        }
        other => return schema(other),
    };
    schema["description"] = json!(doc.trim());
    schema
}

fn object(fields: &[&Field]) -> Value {
    let mut object = json!({ "type": "object", "properties": {} });
    for field in fields {
        let property = &mut object["properties"][field.name()];
        *property = schema(field.shape);
        property["description"] = json!(field.doc.trim());
    }
    let required = fields.iter().filter(|field| field.is_required()).map(|field| field.name());
    let required: Vec<_> = required.collect();
    if !required.is_empty() {
        object["required"] = json!(required);
    }
    object
}

fn schema(shape: Shape) -> Value {
    match shape {
        Shape::Nothing => json!({ "type": "null" }),
        Shape::Boolean => json!({ "type": "boolean" }),
        Shape::Integer { min: 0, max: i64::MAX } => {
            json!({ "type": "integer", "format": "int64", "minimum": 0 })
        }
        Shape::Integer { max: i64::MAX, .. } => json!({ "type": "integer", "format": "int64" }),
        Shape::Integer { min, max } => {
            json!({ "type": "integer", "format": "int32", "minimum": min, "maximum": max })
        }
        Shape::Number => json!({ "type": "number", "format": "double" }),
        Shape::Text => json!({ "type": "string" }),
        Shape::Optional(inner) => json!({ "anyOf": [schema(*inner), schema(Shape::Nothing)] }),
        Shape::List(item) => json!({ "type": "array", "items": schema(*item) }),
        Shape::Map(value) => json!({ "type": "object", "additionalProperties": schema(*value) }),
        Shape::Page(_) | Shape::Object(_) | Shape::Choice(_) => reference(&name(shape)),
    }
}

fn name(shape: Shape) -> String {
    match shape {
        Shape::Page(item) => name(*item) + "Page",
        Shape::Object(of) | Shape::Choice(of) => of.name.to_owned(),
        _ => String::new(),
    }
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}
