//! The path, the query and the body of a request.

use bytes::Bytes;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use strandline_admin_api::{Method, RegistryRequest};
use strandline_metadata::DEFAULT_CONTEXT;
use strandline_security::Tenant;

use super::Caller;
use crate::error::refuse;
use crate::subject::context_name;
use crate::{Code, Result};

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) method: Method,
    /// The caller's, unless the operator's path begins with `/tenants/TENANT`.
    pub(crate) tenant: String,
    /// Whether the path then begins with `/dry-run`. Unlike a parameter, an older broker cannot
    /// ignore that and make the change.
    pub(crate) is_dry_run: bool,
    /// The context of subjects without one, if the path begins with `/contexts/CONTEXT`.
    pub(crate) context: String,
    /// The rest of the path.
    pub(crate) path: Vec<String>,
    query: Vec<(String, String)>,
    body: Bytes,
}

impl Request {
    pub(crate) fn read(caller: &Caller, request: RegistryRequest) -> Result<Self> {
        let RegistryRequest { method, target, body } = request;
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        let segments =
            segments.map(|segment| percent_decode_str(segment).decode_utf8().map(String::from));
        let Ok(mut path) = segments.collect::<Result<Vec<_>, _>>() else {
            refuse!(BadRequest, "the path is not UTF-8");
        };
        let mut tenant = caller.tenant.name().to_owned();
        if path.len() >= 2 && path[0] == "tenants" {
            if path[1] != tenant && !(caller.tenant.is_none() && Tenant::is_valid(&path[1])) {
                refuse!(Forbidden, "only the operator can name another tenant");
            }
            tenant = path.drain(..2).next_back().unwrap_or_default();
        }
        let is_dry_run = path.first().is_some_and(|first| first == "dry-run");
        path.drain(..usize::from(is_dry_run));
        let mut context = DEFAULT_CONTEXT.to_owned();
        if path.len() > 2 && path[0] == "contexts" {
            context = context_name(&path.drain(..2).next_back().unwrap_or_default());
        }
        let query = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        Ok(Self { method, tenant, is_dry_run, context, path, query, body })
    }

    /// Whether it asks for the schema with an id or a GUID, and for nothing else.
    pub(crate) fn is_for_id(&self) -> bool {
        self.method == Method::Get
            && matches!(&self.path[..], [first, _, _] if first == "schemas")
            && !self.flag("fetchMaxId")
    }

    pub(super) fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let named = self.query.iter().filter(move |(key, value)| key == name && !value.is_empty());
        named.map(|(_, value)| value.as_str())
    }

    pub(super) fn value<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.values(name).next()
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.value(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Result<T> {
        let body = self.body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&self.body);
        serde_json::from_slice(body)
            .map_err(|error| Code::BadRequest.because(format!("invalid request body: {error}")))
    }

    /// The items that `offset` and `limit` select. A negative limit stands for none.
    pub(super) fn page<T>(&self, items: impl IntoIterator<Item = T>) -> Result<Vec<T>> {
        let number = |name| match self.value(name).map(str::parse::<i64>) {
            Some(Err(_)) => refuse!(BadRequest, "`{name}` must be a number"),
            found => Ok(found.and_then(|number| usize::try_from(number.ok()?).ok())),
        };
        let (offset, limit) = (number("offset")?, number("limit")?.filter(|limit| *limit > 0));
        Ok(items.into_iter().skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)).collect())
    }
}

/// The version in a path; `None` for the latest.
pub(super) fn version_number(text: &str) -> Result<Option<i32>> {
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        Ok(-1) => Ok(None),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(None),
        _ => {
            refuse!(InvalidVersion, "'{text}' is not a version: use a number from 1 on, or latest")
        }
    }
}
