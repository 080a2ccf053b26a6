//! Maps the fields of a request to the path, query and body of HTTP, and back.

use serde_json::{Map, Value};

use crate::problem::{Code, Result};
use crate::route::Route;
use crate::shape::Shape;

/// Maximum length of a name or other text that is a field of a request, in bytes.
const TEXT_BYTES_MAX: usize = 4_096;

impl Route {
    /// The path with its query, and the body.
    pub(crate) fn to_http(&self, request: Value) -> (String, Option<String>) {
        let (mut path, mut body) = (self.path.to_owned(), Map::new());
        let mut query = form_urlencoded::Serializer::new(String::new());
        let Value::Object(fields) = request else { return (path, None) };
        for (name, value) in fields.into_iter().filter(|(_, value)| !value.is_null()) {
            let text = || value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            if self.has_in_path(&name) {
                let encoded: String = form_urlencoded::byte_serialize(text().as_bytes()).collect();
                path = path.replace(&format!("{{{name}}}"), &encoded.replace('+', "%20"));
            } else if self.method.has_body() {
                body.insert(name, value);
            } else {
                query.append_pair(&name, &text());
            }
        }
        let query = query.finish();
        let path = if query.is_empty() { path } else { format!("{path}?{query}") };
        (path, self.method.has_body().then(|| Value::Object(body).to_string()))
    }

    /// The request with these decoded parameters of the path, this query and this body.
    ///
    /// # Errors
    /// `Invalid`, also for an unknown field: a misspelled `dry_run` must not be ignored.
    pub fn read_http(&self, path: &[(String, String)], query: &str, body: &[u8]) -> Result<Value> {
        let invalid = |text: String| Code::Invalid.because(format!("invalid request: {text}"));
        let field = |name: &str| self.request.fields.iter().find(|field| field.name() == name);
        let mut request: Map<String, Value> = match body.is_empty() {
            true => Map::new(),
            false => serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?,
        };
        let is_misplaced = |name: &str, is_in_body: bool| {
            field(name).is_none() || self.has_in_path(name) || is_in_body != self.method.has_body()
        };
        if let Some(name) = request.keys().find(|name| is_misplaced(name, true)) {
            return Err(invalid(format!("unknown field `{name}`")));
        }
        let query: Vec<_> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        if let Some((name, _)) = query.iter().find(|(name, _)| is_misplaced(name, false)) {
            return Err(invalid(format!("unknown parameter `{name}`")));
        }
        for (name, text) in path.iter().chain(&query) {
            let value = match field(name).map(|field| field.shape.present()) {
                Some(Shape::Boolean | Shape::Integer { .. } | Shape::Number) => text.parse().ok(),
                _ => None,
            };
            request.insert(name.clone(), value.unwrap_or_else(|| text.as_str().into()));
        }
        for (name, value) in &request {
            match (field(name).map(|field| field.shape.present()), value) {
                (Some(Shape::Integer { min, max }), Value::Number(number))
                    if number.as_i64().is_none_or(|number| !(min..=max).contains(&number)) =>
                {
                    return Err(invalid(format!("{name}: expected an integer, {min} to {max}")));
                }
                (_, Value::String(text)) if text.len() > TEXT_BYTES_MAX => {
                    return Err(invalid(format!("{name}: longer than {TEXT_BYTES_MAX} bytes")));
                }
                _ => {}
            }
        }
        let request = Value::Object(request);
        (self.check)(request.clone()).map(|()| request)
    }
}

#[cfg(test)]
mod tests {
    use crate::route::Endpoint;
    use crate::types::{AddPartitions, ListObjects};

    #[test]
    fn fields_travel_in_the_path_the_query_or_the_body() {
        let grow = AddPartitions { name: "a/b c".to_owned(), total: 3, dry_run: true };
        let (path, body) = AddPartitions::ROUTE.to_http(grow.encode());
        assert_eq!(path, "/v1/topics/a%2Fb%20c/partitions");
        let name = [("name".to_owned(), grow.name.clone())];
        let read = AddPartitions::ROUTE.read_http(&name, "", body.unwrap().as_bytes());
        assert_eq!(read.unwrap(), grow.encode());
        let list =
            ListObjects { topic: Some("17".to_owned()), missing: true, ..Default::default() };
        let (path, body) = ListObjects::ROUTE.to_http(list.encode());
        assert_eq!((&*path, body), ("/v1/tier/objects?limit=1000&missing=true&topic=17", None));
        let read = ListObjects::ROUTE.read_http(&[], path.split_once('?').unwrap().1, b"").unwrap();
        assert_eq!(ListObjects::decode(read).unwrap().encode(), list.encode());
    }

    #[test]
    fn nothing_is_ignored() {
        let name = [("name".to_owned(), "t".to_owned())];
        for (query, body, reason) in [
            ("", r#"{"total": 3, "dryrun": true}"#, "unknown field `dryrun`"),
            ("dry_run=true", r#"{"total": 3}"#, "unknown parameter `dry_run`"),
            ("", r#"{"total": 3, "name": "other"}"#, "unknown field `name`"),
            ("", r#"{"total": "3"}"#, "total: invalid type"),
            ("", r#"{"total": 3000000000}"#, "total: expected an integer"),
            ("", "", "missing field `total`"),
        ] {
            let problem = AddPartitions::ROUTE.read_http(&name, query, body.as_bytes());
            assert!(problem.unwrap_err().detail.contains(reason), "{reason}");
        }
    }
}
