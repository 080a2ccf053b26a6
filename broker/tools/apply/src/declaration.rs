//! The file as a whole.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use serde::Deserialize;

use crate::yaml::{self, Entries, Item};
use crate::{acls, certificates, groups, links, plans, quotas, schemas, tenants, topics, users};

/// A parsed file.
#[derive(Debug)]
pub struct Declaration {
    path: PathBuf,
    pub(crate) sections: Sections,
}

/// A section that is missing is not managed, so nothing of its kind is pruned.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Sections {
    pub(crate) plans: Option<Entries<plans::Plan>>,
    pub(crate) tenants: Option<Entries<tenants::Tenant>>,
    pub(crate) users: Option<Entries<users::User>>,
    pub(crate) certificates: Option<Vec<Item<certificates::Certificate>>>,
    pub(crate) topics: Option<Entries<topics::Topic>>,
    pub(crate) groups: Option<Entries<groups::Group>>,
    pub(crate) schemas: Option<Entries<schemas::Subject>>,
    pub(crate) acls: Option<Vec<Item<acls::Grant>>>,
    pub(crate) quotas: Option<Vec<Item<quotas::Quotas>>>,
    pub(crate) links: Option<Entries<links::Link>>,
}

impl Declaration {
    /// `path` appears in messages, and files with secrets are relative to its directory.
    pub fn parse(path: &Path, text: &str) -> Result<Self> {
        let mut file = Self { path: path.to_owned(), sections: Sections::default() };
        let sections = yaml::read::<Option<Sections>>(text).map_err(|error| {
            let place = file.place(error.location().map(|at| at.line()));
            anyhow!("{place}: {}", error.render_with_formatter(&serde_saphyr::UserMessageFormatter))
        })?;
        file.sections = sections.unwrap_or_default();
        let Sections {
            plans,
            tenants,
            users,
            certificates,
            topics,
            groups,
            schemas,
            acls,
            quotas,
            links,
        } = &file.sections;
        let named = [
            plans.is_some(),
            tenants.is_some(),
            users.is_some(),
            certificates.is_some(),
            topics.is_some(),
            groups.is_some(),
            schemas.is_some(),
        ];
        ensure!(
            named.contains(&true) || acls.is_some() || quotas.is_some() || links.is_some(),
            "{} declares nothing; `strandline export` prints an example",
            path.display()
        );
        Ok(file)
    }

    pub(crate) fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// `FILE:LINE`, or only the file.
    pub(crate) fn place(&self, line: Option<u64>) -> String {
        let line = line.map(|line| format!(":{line}")).unwrap_or_default();
        format!("{}{line}", self.path.display())
    }

    pub(crate) fn error(&self, line: u64, text: impl Display) -> anyhow::Error {
        anyhow!("{}: {text:#}", self.place(Some(line)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> String {
        format!("{:#}", Declaration::parse(Path::new("f.yaml"), text).unwrap_err())
    }

    #[test]
    fn errors_name_the_line() {
        for (text, start, reason) in [
            ("topics:\n  a:\n    partitons: 3\n", "f.yaml:3: ", "partitons"),
            ("topics:\n  a:\n  b:\n  a:\n", "f.yaml:4: ", "duplicate"),
            ("users: {}\ntopic: {}\n", "f.yaml:2: ", "topic"),
            ("acls:\n- user: a\n  allow: [reed]\n  resource: topic\n", "f.yaml:3: ", "reed"),
            ("topics:\n\ta: {}\n", "f.yaml:2: ", ""),
            ("# nothing\n", "f.yaml declares nothing", ""),
            ("topics:\n", "f.yaml declares nothing", ""),
        ] {
            let error = error(text);
            assert!(error.starts_with(start) && error.contains(reason), "{text}: {error}");
        }
    }

    #[test]
    fn spellings_of_templates_and_of_kafka_are_read() {
        let text = "topics: {a: {partitions: '6', replication_factor: 1}, b: {partitions: null}}\n\
                    acls: [{user: a, allow: [READ], resource: TRANSACTIONAL_ID, name: b, literal: null}]";
        let file = format!("{:?}", Declaration::parse(Path::new("f"), text).unwrap());
        assert!(file.contains("partitions: Some(6)") && file.contains("TransactionalId"), "{file}");
    }

    #[test]
    fn a_password_in_the_file_is_refused_and_not_shown() {
        for password in ["hunter2", "12345", "{hunter2: 12345}"] {
            let error = error(&format!("users:\n  a:\n    password: {password}\n"));
            assert!(error.starts_with("f.yaml:3: ") && error.contains("{env: NAME}"), "{error}");
            assert!(!error.contains("hunter2") && !error.contains("12345"), "{error}");
        }
    }

    #[test]
    fn names_stay_text_through_an_export() {
        let names = ["007", "1e3", "no", "null", "true", "~", "a: b", "*", "<<"];
        let topics: serde_json::Map<_, _> =
            names.iter().map(|name| ((*name).to_owned(), serde_json::json!({}))).collect();
        let text = yaml::write(serde_json::json!({ "topics": topics })).unwrap();
        let file = Declaration::parse(Path::new("f"), &text.replace('\n', "\r\n")).unwrap();
        let topics = file.sections.topics.unwrap();
        assert!(names.iter().all(|name| topics.has(name)), "{text}");
    }
}
