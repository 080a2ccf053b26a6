//! The parameters in a URL. An unknown one is an error, so that a typo cannot drop a key.

use std::fmt::Display;
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use strandline_schema::Part;

use crate::error::{Kind, Result};

/// A parameter of a route, which the OpenAPI document lists too.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    /// Its type in JSON Schema. Only an `array` can be repeated.
    pub(crate) kind: &'static str,
    pub(crate) doc: &'static str,
}

impl Parameter {
    pub(crate) const fn new(name: &'static str, kind: &'static str, doc: &'static str) -> Self {
        Self { name, kind, doc }
    }
}

/// The values are bytes, because a key need not be UTF-8.
#[derive(Debug)]
pub(crate) struct Query(Vec<(&'static str, Vec<u8>)>);

impl Query {
    pub(crate) fn parse(text: Option<&str>, known: &[Parameter]) -> Result<Self> {
        let mut query = Self(Vec::new());
        for pair in text.unwrap_or_default().split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let Some(parameter) = known.iter().find(|parameter| parameter.name == name) else {
                let names: Vec<_> = known.iter().map(|parameter| parameter.name).collect();
                let names = names.join(", ");
                return Err(Kind::Invalid
                    .because(format!("this request has no parameter `{name}`, only: {names}")));
            };
            if parameter.kind != "array" && query.has(parameter.name) {
                return Err(Kind::Invalid.because(format!("the parameter `{name}` is repeated")));
            }
            query.0.push((parameter.name, percent_decode_str(&value.replace('+', " ")).collect()));
        }
        Ok(query)
    }

    pub(crate) fn all(&self, name: &'static str) -> impl Iterator<Item = &[u8]> {
        self.0.iter().filter(move |(own, _)| *own == name).map(|(_, value)| &value[..])
    }

    pub(crate) fn has(&self, name: &'static str) -> bool {
        self.all(name).next().is_some()
    }

    pub(crate) fn get<T, E: Display>(
        &self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>> {
        let Some(text) = self.all(name).next().map(String::from_utf8_lossy) else {
            return Ok(None);
        };
        parse(&text)
            .map(Some)
            .map_err(|error| Kind::Invalid.because(format!("invalid {name} `{text}`: {error}")))
    }

    pub(crate) fn number<T: FromStr + PartialOrd + Display>(
        &self,
        name: &'static str,
        least: T,
    ) -> Result<Option<T>> {
        self.get(name, |text| {
            let number = text.parse::<T>().ok().filter(|number| *number >= least);
            number.ok_or_else(|| format!("expected a number of at least {least}"))
        })
    }

    /// The parts that the parameter `schema` names.
    pub(crate) fn schema(&self) -> Result<&'static [Part]> {
        let parts = self.get::<&'static [Part], _>("schema", |text| match text {
            "key" => Ok(&[Part::Key]),
            "value" => Ok(&[Part::Value]),
            "key,value" | "value,key" => Ok(&Part::BOTH),
            _ => Err("expected `value`, `key` or `key,value`"),
        });
        Ok(parts?.unwrap_or_default())
    }
}
