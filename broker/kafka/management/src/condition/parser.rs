//! Parses the text of a condition.

use anyhow::{Error, Result, anyhow, ensure};

use super::{Comparison, Literal, Operator, Source, Step, finite};
use crate::timestamp::timestamp;

/// This also limits how often a record is parsed.
const TEXT_BYTES_MAX: usize = 1_024;

/// The longer ones first.
const OPERATORS: [(&str, Operator); 8] = [
    ("==", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<=", Operator::AtMost),
    (">=", Operator::AtLeast),
    ("=", Operator::Equal),
    ("<", Operator::Less),
    (">", Operator::Greater),
    ("~", Operator::Contains),
];

/// Alternatives, each a list of comparisons that must all hold.
pub(super) fn parse(text: &str) -> Result<Vec<Vec<Comparison>>> {
    ensure!(text.len() <= TEXT_BYTES_MAX, "a condition has at most {TEXT_BYTES_MAX} bytes");
    let (mut parser, mut any, mut all) = (Parser { rest: text }, Vec::new(), Vec::new());
    loop {
        all.push(parser.comparison()?);
        let before = parser.skip_spaces();
        match &*parser.take_while(|c| !c.is_whitespace()).to_ascii_lowercase() {
            "and" | "&&" => {}
            "or" | "||" => any.push(std::mem::take(&mut all)),
            "" => return Ok(any.into_iter().chain([all]).collect()),
            _ => return Err(before.expected("`and` or `or`")),
        }
    }
}

#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
}

fn is_in_name(c: char) -> bool {
    !c.is_whitespace() && !"[]=!<>~".contains(c)
}

impl<'a> Parser<'a> {
    fn comparison(&mut self) -> Result<Comparison> {
        let (source, steps) = self.path()?;
        self.skip_spaces();
        let operator = OPERATORS.into_iter().find(|(text, _)| self.take(text));
        let (_, operator) =
            operator.ok_or_else(|| self.expected("an operator (= != < <= > >= ~)"))?;
        let before = self.skip_spaces();
        let literal = match self.quoted()? {
            Some(text) => Literal::Text(text),
            None => match self.take_while(|c| !c.is_whitespace()) {
                word if word.is_empty() || word.starts_with(['=', '<', '>', '~']) => {
                    return Err(before.expected("a value"));
                }
                "null" => Literal::Null,
                word if finite(word).is_some() => Literal::Number(word.to_owned()),
                word => Literal::Text(word.to_owned()),
            },
        };
        let literal = match (&source, literal) {
            (Source::Offset, Literal::Text(_)) => return Err(before.expected("a number")),
            (Source::Timestamp, Literal::Text(text)) => {
                let ms = timestamp(&text)
                    .map_err(|_| before.expected("a date, an age such as 2h, or milliseconds"))?;
                Literal::Number(ms.to_string())
            }
            (_, literal) => literal,
        };
        ensure!(
            !matches!(literal, Literal::Null)
                || matches!(operator, Operator::Equal | Operator::NotEqual),
            "invalid condition: compare null with = or !="
        );
        Ok(Comparison { source, steps, operator, literal })
    }

    fn path(&mut self) -> Result<(Source, Vec<Step>)> {
        let before = self.skip_spaces();
        let root = self.take_while(|c| is_in_name(c) && c != '.');
        let source = match &*root.to_ascii_lowercase() {
            "key" => Source::Key,
            "value" => Source::Value,
            "offset" => return Ok((Source::Offset, Vec::new())),
            "timestamp" => return Ok((Source::Timestamp, Vec::new())),
            // Names of headers often have dots.
            "header" | "headers" if self.take(".") => Source::Header(self.name(is_in_name)?),
            "header" | "headers" => match self.step()? {
                Some(Step::Field(name)) => Source::Header(name),
                _ => return Err(self.expected("the name of a header")),
            },
            _ => {
                let hint = "key, value, header.NAME, offset or timestamp, as in value.total > 100,";
                return Err(before.expected(hint));
            }
        };
        Ok((source, std::iter::from_fn(|| self.step().transpose()).collect::<Result<_>>()?))
    }

    fn step(&mut self) -> Result<Option<Step>> {
        if self.take(".") {
            return Ok(Some(Step::Field(self.name(|c| is_in_name(c) && c != '.')?)));
        }
        if !self.take("[") {
            return Ok(None);
        }
        let step = match self.quoted()? {
            Some(name) => Step::Field(name),
            None => {
                let index = self.take_while(|c| c.is_ascii_digit()).parse();
                Step::Index(index.map_err(|_| self.expected("an index or a name in quotes"))?)
            }
        };
        if self.take("]") { Ok(Some(step)) } else { Err(self.expected("`]`")) }
    }

    fn name(&mut self, is_part: impl Fn(char) -> bool) -> Result<String> {
        match self.take_while(is_part) {
            "" => Err(self.expected("a name")),
            name => Ok(name.to_owned()),
        }
    }

    /// Text in single or double quotes, in which a backslash keeps the next character.
    fn quoted(&mut self) -> Result<Option<String>> {
        let mut characters = self.rest.chars();
        let Some(quote @ ('"' | '\'')) = characters.next() else { return Ok(None) };
        let mut text = String::new();
        while let Some(c) = characters.next() {
            if c == quote {
                self.rest = characters.as_str();
                return Ok(Some(text));
            }
            text.extend(if c == '\\' { characters.next() } else { Some(c) });
        }
        Err(self.expected("a closing quote for the text"))
    }

    fn take(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).map(|rest| self.rest = rest).is_some()
    }

    fn take_while(&mut self, is_part: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|c| !is_part(c)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    /// Returns the position after them.
    fn skip_spaces(&mut self) -> Self {
        self.rest = self.rest.trim_start();
        *self
    }

    fn expected(&self, what: &str) -> Error {
        match self.rest {
            "" => anyhow!("invalid condition: expected {what} at the end"),
            rest => anyhow!("invalid condition: expected {what} at `{rest}`"),
        }
    }
}
