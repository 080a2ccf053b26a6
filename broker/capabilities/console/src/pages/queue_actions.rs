//! The forms that change a queue.

use maud::{Markup, html};
use strandline_admin::answer::assignments;
use strandline_admin_api::types::{
    AlterGroupConfigs, CreateQueue, DeleteQueue, PauseQueue, ResumeQueue, RetryRecord,
    ReturnDeadLetters, SkipRecord,
};

use super::queues::{LIST, address};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{checkbox, confirmation, deletion, form, input, textarea};
use crate::html::format::counted;
use crate::html::layout::Page;
use crate::html::widgets::notice;

const CONFIGS_HINT: &str = "One per line, such as share.record.lock.duration.ms=15m.";
const RECORD: [&str; 4] = ["queue", "topic", "partition", "offset"];

/// The dead letters that one form puts back. The command has a rate instead.
const PUT_BACK_MAX: u16 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    Alter,
    Delete,
    Pause,
    Resume,
    Skip,
    Retry,
    PutBack,
}

/// Each with its word in addresses and commands, and its title.
const ACTIONS: [(Action, &str, &str); 8] = [
    (Action::Create, "create", "Create queue"),
    (Action::Alter, "alter", "Change configs"),
    (Action::Delete, "delete", "Delete queue"),
    (Action::Pause, "pause", "Pause queue"),
    (Action::Resume, "resume", "Resume queue"),
    (Action::Skip, "skip", "Skip record"),
    (Action::Retry, "retry", "Retry record"),
    (Action::PutBack, "put-back", "Put back"),
];

fn skip(cx: &Context<'_>, dry_run: bool) -> Result<SkipRecord> {
    let (queue, topic) =
        (cx.required("queue")?.to_owned(), cx.required("topic").ok().map(str::to_owned));
    Ok(SkipRecord {
        queue,
        topic,
        partition: cx.required_number("partition")?,
        offset: cx.required_number("offset")?,
        dry_run,
    })
}

fn put_back(cx: &Context<'_>, dry_run: bool) -> Result<ReturnDeadLetters> {
    let queue = cx.required("queue")?.to_owned();
    Ok(ReturnDeadLetters {
        queue,
        ids: cx.lines("id"),
        max_records: Some(PUT_BACK_MAX),
        ends: None,
        dry_run,
    })
}

async fn put_back_form(cx: &Context<'_>, title: &str) -> Result<Markup> {
    let preview = cx.api().call(put_back(cx, true)?).await?;
    Ok(form(
        cx,
        &["queue", "id"],
        html! {
            p { "This writes " (counted(preview.returned, "dead letter")) " to the end of the partitions that they came from."
                @if preview.has_more { " There are more; the command puts back all, at a limited rate." } }
            @if preview.unusable > 0 { (notice("warn", html! { (counted(preview.unusable, "dead letter")) " without content or from other partitions will stay." })) }
            @if !preview.other_groups.is_empty() { (notice("warn", html! { "These groups get the records too: " (preview.other_groups.join(", ")) })) }
        },
        title,
    ))
}

impl Action {
    pub(super) fn at(path: &str) -> Option<Self> {
        let word = path.strip_prefix("/console/queue/")?;
        ACTIONS.iter().find(|action| action.1 == word).map(|action| action.0)
    }

    fn command(self, cx: &Context<'_>) -> Command {
        let command = cx
            .admin_command(&format!("queue {}", ACTIONS[self as usize].1))
            .argument(cx.text_or("queue", "NAME"));
        let command = cx.lines("id").iter().fold(command, |command, id| command.argument(id));
        let options = ["topic", "partitions", "partition", "offset"].into_iter();
        let command = options
            .fold(command, |command, name| command.optional(&format!("--{name}"), cx.text(name)));
        let command =
            cx.lines("configs").iter().fold(command, |command, line| command.option("--set", line));
        let command =
            cx.lines("unset").iter().fold(command, |command, line| command.option("--unset", line));
        match self {
            Self::Create if !cx.text("ordered").is_empty() => command.flag("--ordered"),
            Self::PutBack => command.flag("--execute"),
            _ => command,
        }
    }

    pub(super) async fn page(self, cx: &Context<'_>) -> Result<Page> {
        let title = ACTIONS[self as usize].2;
        let page = Page::new(title, self.form(cx, title).await?).command(self.command(cx));
        Ok(match self {
            Self::Create => page.below("Queues", LIST),
            _ => page.below(cx.required("queue")?, &address("", cx.text("queue"))),
        })
    }

    async fn form(self, cx: &Context<'_>, title: &str) -> Result<Markup> {
        let record =
            || format!("offset {} in partition {}", cx.text("offset"), cx.text("partition"));
        Ok(match self {
            Self::Create => form(
                cx,
                &[],
                html! {
                    (input(cx, "queue", "Name", "The group.id of its workers."))
                    (input(cx, "topic", "Topic", "By default the one with that name. It is created if it does not exist."))
                    (input(cx, "partitions", "Partitions", "For a new topic."))
                    (checkbox(cx, "ordered", "Keep the order of each key"))
                    (textarea(cx, "configs", "Configs", CONFIGS_HINT))
                },
                title,
            ),
            Self::Alter => form(
                cx,
                &["queue"],
                html! {
                    (textarea(cx, "configs", "Set", CONFIGS_HINT))
                    (textarea(cx, "unset", "Reset to Kafka's default", "One name per line."))
                },
                title,
            ),
            Self::Delete => deletion(
                cx,
                &["queue"],
                html! { "This deletes the progress and the configs of " strong { (cx.required("queue")?) } ". Its topics stay." },
                title,
            ),
            Self::Pause => form(
                cx,
                &["queue"],
                html! { p { "Workers get no more records, and can still finish those that they have." } },
                title,
            ),
            Self::Resume => {
                form(cx, &["queue"], html! { p { "Workers get records again." } }, title)
            }
            Self::Retry => {
                form(cx, &RECORD, html! { p { "This ends the delay of " (record()) "." } }, title)
            }
            Self::Skip => {
                let skipped = cx.api().call(skip(cx, true)?).await?;
                let fate = skipped
                    .dead_letter_topic
                    .map_or_else(|| "is discarded".to_owned(), |topic| format!("goes to {topic}"));
                confirmation(
                    cx,
                    &RECORD,
                    format!("This gives up {}, which {fate}.", record()),
                    title,
                )
            }
            Self::PutBack => put_back_form(cx, title).await?,
        })
    }

    pub(super) async fn execute(self, cx: &Context<'_>) -> Result<Done> {
        let (api, queue) = (cx.api(), cx.required("queue")?.to_owned());
        let configs =
            assignments(&cx.lines("configs")).map_err(|error| Error::invalid(error.to_string()))?;
        let next = if self == Self::Delete { LIST.to_owned() } else { address("", &queue) };
        let message = match self {
            Self::Create => {
                let (topic, ordered) =
                    (cx.required("topic").ok().map(str::to_owned), !cx.text("ordered").is_empty());
                api.call(CreateQueue {
                    queue,
                    topic,
                    partitions: cx.number("partitions")?,
                    ordered,
                    configs,
                })
                .await?;
                "Created the queue."
            }
            Self::Alter => {
                let resets = cx.lines("unset").into_iter().map(|name| (name, None));
                let configs = resets
                    .chain(configs.into_iter().map(|(name, value)| (name, Some(value))))
                    .collect();
                api.call(AlterGroupConfigs { group: queue, configs, dry_run: false })
                    .await
                    .map(|()| "Changed the configs.")?
            }
            Self::Delete => {
                let queue = cx.confirmed("queue")?.to_owned();
                api.call(DeleteQueue { queue, dry_run: false })
                    .await
                    .map(|()| "Deleted the queue.")?
            }
            Self::Pause => api.call(PauseQueue { queue }).await.map(|()| "The queue is paused.")?,
            Self::Resume => {
                api.call(ResumeQueue { queue }).await.map(|()| "The queue delivers again.")?
            }
            Self::Skip if api.call(skip(cx, false)?).await?.is_in_flight => {
                "The record is given up when its worker releases it or its lock ends."
            }
            Self::Skip => "Skipped the record.",
            Self::Retry => {
                let SkipRecord { topic, partition, offset, .. } = skip(cx, false)?;
                api.call(RetryRecord { queue, topic, partition, offset })
                    .await
                    .map(|()| "The delay has ended.")?
            }
            Self::PutBack => &format!(
                "Put back {}.",
                counted(api.call(put_back(cx, false)?).await?.returned, "dead letter")
            ),
        };
        Ok(Done::new(next, message, self.command(cx)))
    }
}
