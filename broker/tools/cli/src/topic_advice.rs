//! What to do about a topic that cannot be used. Each piece of advice has a line of its own, so that its
//! command can be copied.

use anyhow::anyhow;
use strandline_client::{Client, ClientError};
use strandline_protocol::ErrorCode;

/// A name is similar if it needs at most one edit for this many characters.
const CHARACTERS_PER_EDIT: usize = 3;

/// Puts `advice` on the line after an error and its causes.
pub(super) fn advised(error: &anyhow::Error, advice: &str) -> anyhow::Error {
    anyhow!("{error:#}\n{advice}")
}

pub(super) fn code(error: &ClientError) -> ErrorCode {
    match error {
        ClientError::Kafka { code, .. } => ErrorCode::from_code(*code),
        _ => ErrorCode::None,
    }
}

/// A failed look-up of `topic`. If there is no such topic, it gets a similar name and `advice`.
pub(super) async fn not_found(
    client: &Client,
    topic: &str,
    error: ClientError,
    action: &str,
    advice: &str,
) -> anyhow::Error {
    if code(&error) != ErrorCode::UnknownTopicOrPartition {
        return anyhow::Error::new(error).context(format!("cannot {action} `{topic}`"));
    }
    // Brokers list only the topics that the caller may describe.
    let topics = client.metadata(None).await.map(|all| all.topics).unwrap_or_default();
    let names = topics.iter().filter_map(|topic| topic.name.as_deref());
    let similar = similar(topic, names).map(|name| format!("Did you mean `{name}`?\n"));
    let error = anyhow::Error::new(error).context(format!("cannot {action} `{topic}`"));
    advised(&error, &(similar.unwrap_or_default() + advice))
}

fn similar<'a>(typed: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (typed, edits_max) = (typed.to_lowercase(), typed.len() / CHARACTERS_PER_EDIT);
    let near = names.filter(|name| name.len().abs_diff(typed.len()) <= edits_max);
    let distances = near.map(|name| (strsim::osa_distance(&typed, &name.to_lowercase()), name));
    distances.filter(|(edits, _)| *edits <= edits_max).min().map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_nearest_of_the_near_names_is_suggested() {
        let suggested = |typed| similar(typed, ["orders", "orders-2", "users", "a"].into_iter());
        let typed = ["ordrs", "ORDERS", "odrers-2", "payments", "b"];
        let expected = [Some("orders"), Some("orders"), Some("orders-2"), None, None];
        assert_eq!(typed.map(suggested), expected);
    }
}
