//! The options that select records by what they contain. The doc comments are the `--help` texts.

use clap::Args;
use strandline_admin::record_filter::{Criteria, RecordFilter};

#[derive(Debug, Args)]
pub(crate) struct Filter {
    /// Only records with exactly this key, which may be text, an integer or a UUID
    #[arg(long, short, allow_hyphen_values = true)]
    pub(crate) key: Option<String>,
    /// Only records whose key contains this text
    #[arg(long, value_name = "TEXT")]
    key_contains: Option<String>,
    /// Only records whose value contains this text
    #[arg(long, value_name = "TEXT")]
    value_contains: Option<String>,
    /// Only records with a header of this name, whose value contains the text
    #[arg(long, value_name = "NAME[=TEXT]")]
    with_header: Option<String>,
    /// Only records for which a condition holds, such as 'value.total > 100 and key ~ north'
    ///
    /// A condition compares key, value, header.NAME, offset or timestamp with =, !=, <, <=, >, >= or
    /// ~ (contains). Fields of JSON are named as in value.items[0].name. Comparisons are joined with
    /// `and` and `or`.
    #[arg(long = "where", value_name = "CONDITION")]
    condition: Option<String>,
    /// Ignore letter case in the texts of --where, --key-contains, --value-contains and
    /// --with-header
    #[arg(long, short)]
    ignore_case: bool,
}

impl Filter {
    /// The options as they can be typed again, each after a space.
    pub(crate) fn options(&self) -> String {
        let texts = [
            ("key", &self.key),
            ("key-contains", &self.key_contains),
            ("value-contains", &self.value_contains),
            ("with-header", &self.with_header),
            ("where", &self.condition),
        ];
        let given = texts
            .into_iter()
            .filter_map(|(name, text)| Some(format!(" --{name} {:?}", text.as_ref()?)));
        given.chain(self.ignore_case.then(|| " --ignore-case".to_owned())).collect()
    }

    pub(crate) fn build(&self) -> anyhow::Result<RecordFilter> {
        let all = [&self.key_contains, &self.value_contains, &self.with_header, &self.condition];
        let [key_contains, value_contains, header, condition] =
            all.map(|text| text.as_deref().unwrap_or_default());
        let (key, ignores_case) = (self.key.as_deref(), self.ignore_case);
        RecordFilter::new(Criteria {
            key,
            key_contains,
            value_contains,
            header,
            condition,
            ignores_case,
        })
    }
}
