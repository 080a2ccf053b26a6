//! A valid request for every route of the admin port, made from its OpenAPI document.

use anyhow::{Context as _, Result, bail};
use serde_json::{Map, Value, json};

use super::site::{SECRET, Site};

#[derive(Debug)]
pub(super) struct Request {
    /// Method and URL.
    pub(super) line: String,
    pub(super) body: String,
    pub(super) rights: Vec<String>,
}

impl Request {
    pub(super) fn needs(&self, part: &str) -> bool {
        self.rights.iter().any(|right| right.contains(part))
    }
}

/// All requests, for the resources called `name`.
pub(super) fn requests(site: &Site, name: &str) -> Result<Vec<Request>> {
    let document = site.anonymous().get("/v1/openapi.json")?;
    let examples = Examples { site, name, document: &document };
    let mut requests = Vec::new();
    for (path, methods) in document["paths"].as_object().context("no paths")? {
        for (method, operation) in methods.as_object().context("no methods")? {
            requests.push(examples.request(&method.to_uppercase(), path, operation)?);
        }
    }
    Ok(requests)
}

struct Examples<'a> {
    site: &'a Site,
    name: &'a str,
    document: &'a Value,
}

impl Examples<'_> {
    fn request(&self, method: &str, path: &str, operation: &Value) -> Result<Request> {
        let (mut path, mut query) = (path.to_owned(), Vec::new());
        for parameter in operation["parameters"].as_array().context("no parameters")? {
            let field = parameter["name"].as_str().context("no name")?;
            if parameter["required"] == true || field == "topic" {
                let value = self.value(field, &parameter["schema"])?;
                let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                query.extend((parameter["in"] == "query").then(|| format!("{field}={text}")));
                path = path.replace(&format!("{{{field}}}"), &text);
            }
        }
        let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
        let body =
            if schema.is_null() { String::new() } else { self.value("", schema)?.to_string() };
        let query = if query.is_empty() { String::new() } else { format!("?{}", query.join("&")) };
        Ok(Request {
            line: format!("{method} {path}{query}"),
            body,
            rights: serde_json::from_value(operation["x-rights"].clone())?,
        })
    }

    fn url(&self) -> String {
        self.site.dir.join("other-store").display().to_string()
    }

    fn value(&self, field: &str, schema: &Value) -> Result<Value> {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.value(field, self.document.pointer(&reference[1..]).context("no schema")?);
        }
        let exists = self.name == SECRET;
        Ok(match (field, schema["type"].as_str()) {
            (_, None) => self.value(field, &schema["anyOf"][0])?,
            _ if schema["enum"].is_array() => schema["enum"][0].clone(),
            ("bootstrap", _) => json!(self.site.source.bootstrap()),
            ("url", _) => json!(self.url()),
            ("id", _) if exists => json!(self.site.operation),
            ("broker", _) if !exists => json!(77),
            ("to", _) => json!("latest"),
            ("password" | "topic_id", _) => json!("other"),
            (_, Some("string")) => json!(self.name),
            (_, Some("integer" | "number")) => json!(1),
            (_, Some("boolean")) => json!(false),
            (_, Some("array")) => json!([self.value(field, &schema["items"])?]),
            (_, Some("object")) => {
                let mut object = Map::new();
                for (field, of) in schema["properties"].as_object().into_iter().flatten() {
                    let mut required = schema["required"].as_array().into_iter().flatten();
                    if required.any(|name| name == field) || field == "topic" {
                        object.insert(field.clone(), self.value(field, of)?);
                    }
                }
                Value::Object(object)
            }
            _ => bail!("no example of {schema}"),
        })
    }
}
