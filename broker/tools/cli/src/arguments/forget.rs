//! The options of `topic forget` that delete a key.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use crate::forget::{EqualKeys, KeyEncoding};

#[derive(Debug, Args)]
pub(crate) struct ForgetKey {
    /// First delete this key: read the topic, and write a tombstone to every partition that has it
    #[arg(long, allow_hyphen_values = true, conflicts_with = "before")]
    pub(crate) key: Option<String>,
    /// How the producers write the key; needed unless the topic's keys leave no doubt, as when they
    /// are all text
    #[arg(long, value_name = "ENCODING", requires = "key", value_parser = encoding())]
    pub(crate) key_encoding: Option<KeyEncoding>,
    /// What to do with keys that are equal to --key as JSON, but are written differently [default:
    /// list them, and delete nothing]
    #[arg(long, value_name = "CHOICE", requires = "key")]
    pub(crate) equal_keys: Option<EqualKeys>,
    /// Only show what would be done, such as which stored keys --key would delete
    #[arg(long)]
    pub(crate) dry_run: bool,
}

fn encoding() -> impl TypedValueParser<Value = KeyEncoding> {
    PossibleValuesParser::new(KeyEncoding::all().map(KeyEncoding::name))
        .try_map(|name| KeyEncoding::all().find(|it| it.name() == name).ok_or("unknown encoding"))
}
