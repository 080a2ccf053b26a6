//! The OpenAPI 3.1 document of this port, at `/v1/openapi.json`.

use serde_json::{Value, json};

use crate::query::Parameter;
use crate::{read, write};

/// `openapi.json`, with the parameters that the handlers accept.
pub(crate) fn openapi() -> Value {
    let mut document: Value =
        serde_json::from_str(include_str!("openapi.json")).expect("a test parses it");
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    for (path, method, parameters) in [
        ("/v1/topics/{topic}/records", "post", write::PARAMETERS),
        ("/v1/topics/{topic}/records", "get", read::POLL_PARAMETERS),
        ("/v1/topics/{topic}/events", "get", read::FOLLOW_PARAMETERS),
    ] {
        document["paths"][path][method]["parameters"] = parameters.iter().map(describe).collect();
    }
    document
}

fn describe(parameter: &Parameter) -> Value {
    let mut schema = json!({"type": parameter.kind});
    if parameter.kind == "array" {
        schema["items"] = json!({"type": "string"});
    }
    json!({"name": parameter.name, "in": "query", "description": parameter.doc, "schema": schema})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routes::Route;

    #[test]
    fn the_document_has_real_routes_and_references() {
        let document = openapi();
        for (path, item) in document["paths"].as_object().unwrap() {
            let path = path.replace("{partition}", "0");
            let described =
                ["get", "post"].into_iter().filter(|method| item[*method]["responses"].is_object());
            let methods = described.collect::<Vec<_>>().join(", ").to_uppercase();
            assert_eq!(Route::find(&path).unwrap().methods(), methods, "{path}");
        }
        for pointer in document.to_string().split('"').filter_map(|text| text.strip_prefix('#')) {
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
    }
}
