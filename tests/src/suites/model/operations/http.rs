//! Writes and reads records over HTTP. The reference believes what a response says about each record.

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;
use strandline_harness::http::Answer;
use strandline_protocol::compression::{Codec, compress};

use super::{Done, Needs, Operation, Role};
use crate::suites::admin::Api;
use crate::suites::http::Fate;
use crate::suites::model::reference::{Mismatch, Outcome, Record, split};
use crate::suites::model::world::{World, draw_records, persist, pick_partition};

pub(super) const WRITE: Operation = Operation {
    name: "http-write",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: None,
    run: write,
};

/// It also opens the history, so that its cursors meet all other operations.
pub(super) const READ: Operation = Operation {
    name: "http-read",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("http-read"),
    run: |world, _| world.compare_http().map(|()| Done::Yes),
};

/// How a request carries its records, and their ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Lines,
    /// These have one record, because all records of such a request would have the same id.
    Split,
    Webhook,
    CloudEvent,
}

const FORMS: [Form; 6] =
    [Form::Lines, Form::Lines, Form::Lines, Form::Split, Form::Webhook, Form::CloudEvent];

fn write(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let (tenant, local) = split(&name);
    let Some(api) = world.http_of(tenant)? else { return Ok(Done::NotApplicable) };
    let (partition, index) = pick_partition(random, &topic);
    persist(|| {
        let mut records = draw_records(random);
        let form = FORMS[random.random_range(0..FORMS.len())];
        if form != Form::Lines {
            records.truncate(1);
            records[0].value = Some(records[0].id.clone());
        }
        let is_gzip = random.random_bool(0.5);
        let response = send(&api, local, partition, &records, form, is_gzip);
        let log =
            &mut world.timeline.change().topics.get_mut(&name).context("no topic")?.logs[index];
        let fates = Fate::of_all(response, records.len());
        let fates = fates
            .map_err(|it| Mismatch::wrong("a response contradicts itself", format!("{it:#}")))?;
        for (record, fate) in records.chunks(1).zip(&fates) {
            match fate {
                Fate::Written(place) => {
                    log.append(place.offset, record, Outcome::Plain).map_err(|it| it.of(&name))?
                }
                Fate::Unknown => log.allow(record),
                Fate::NotWritten => {}
            }
        }
        world.note(format_args!("over HTTP to {name}, as {form:?}: {fates:?}"));
        ensure!(fates.iter().all(Fate::is_written), "{name}: {fates:?}");
        Ok(Done::Yes)
    })
}

fn send(
    api: &Api,
    topic: &str,
    partition: i32,
    records: &[Record],
    form: Form,
    is_gzip: bool,
) -> Result<Answer> {
    let line = |Record { key, value, timestamp, id }: &Record| {
        let line = json!({
            "partition": partition, "key": key, "value": value, "timestamp": timestamp,
            "headers": [["id", id]],
        });
        line.to_string() + "\n"
    };
    let Record { key, value, timestamp, id } = &records[0];
    let single = format!("partition={partition}&key={key}&timestamp={timestamp}");
    let value = value.clone().unwrap_or_default();
    let api = api.clone();
    let (api, query, content_type, body) = match form {
        Form::Lines => (
            api,
            String::new(),
            "application/x-ndjson",
            records.iter().map(line).collect::<String>(),
        ),
        Form::Split => {
            (api, format!("{single}&split=true&header=id={id}"), "text/plain", value + "\n")
        }
        Form::Webhook => (api.with(&format!("Id: {id}")), single + "&keep=id", "text/plain", value),
        // The type becomes a second header. It is empty, so that readers find only the id.
        Form::CloudEvent => (api.with(&format!("ce-id: {id}")), single, "", value),
    };
    let path = format!("/v1/topics/{topic}/records?{query}");
    if !is_gzip {
        return api.post_bytes(&path, content_type, body.as_bytes());
    }
    let gzip = compress(Codec::Gzip, body.as_bytes())?;
    api.with("Content-Encoding: gzip").post_bytes(&path, content_type, &gzip)
}
