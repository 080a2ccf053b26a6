//! A valid request for every route of the admin port, made from its OpenAPI document.

use anyhow::{Context as _, Result, bail};
use serde_json::{Map, Value, json};

use super::site::{SECRET, Site};

/// The routes that predate `/v1`, each with its body and the request that it stands for.
const OLDER: [(&str, &str, &str); 22] = [
    ("GET /status", "", "GetStatus"),
    ("GET /cluster", "", "GetCluster"),
    ("GET /cluster/moves", "", "ListMoves"),
    ("GET /cluster/level", "", "GetLevel"),
    ("POST /cluster/level", "", "FinalizeLevel"),
    ("GET /tenants", "", "ListTenants"),
    ("GET /tenants/NAME", "", "ListTenantResources"),
    ("POST /topics/clone?source=NAME&name=copy", "", "CloneTopic"),
    ("POST /topics/undelete?name=NAME", "", "UndeleteTopic"),
    ("GET /tier/objects?topic=NAME", "", "ListObjects"),
    ("GET /tier/verify?topic=NAME", "", "VerifyTier"),
    ("GET /tier/cost", "", "ListCosts"),
    ("POST /tier/adopt", "", "AdoptStore"),
    ("GET /tier/restore-points", "", "ListRestorePoints"),
    ("POST /tier/restore-points", "", "CreateRestorePoint"),
    ("POST /tier/move", r#"{"url": "URL"}"#, "MoveTier"),
    ("DELETE /tier/move", "", "CancelTierMove"),
    ("GET /links", "", "ListLinks"),
    ("POST /links/NAME", r#"{"bootstrap.servers": "SOURCE"}"#, "SetLink"),
    ("DELETE /links/NAME", "", "DeleteLink"),
    (
        "POST /links/NAME/failback",
        r#"{"topic": "NAME", "topic_id": [0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,9], "action": "close"}"#,
        "FailBack",
    ),
    ("POST /links/topics/NAME/open?force=true", "", "OpenTopic"),
];

#[derive(Debug)]
pub(super) struct Request {
    /// Method and URL.
    pub(super) line: String,
    pub(super) body: String,
    /// Its name in the document.
    pub(super) operation: String,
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
    let fill = |text: &str| {
        let text = text.replace("NAME", name).replace("SOURCE", site.source.bootstrap());
        text.replace("URL", &examples.url())
    };
    for (line, body, operation) in OLDER {
        let same = requests.iter().find(|request| request.operation == operation);
        let rights = same.context(operation)?.rights.clone();
        let (line, body, operation) = (fill(line), fill(body), operation.to_owned());
        requests.push(Request { line, body, operation, rights });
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
            operation: serde_json::from_value(operation["operationId"].clone())?,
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
