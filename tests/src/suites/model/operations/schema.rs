//! Registers a schema for a topic, or deletes its subject. No id may ever be given twice.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{World, persist};
use crate::suites::registry::record_schema;

pub(super) const OPERATION: Operation =
    Operation { name: "schema", role: Role::Common, needs: Needs::Nothing, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((topic, _)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let (subject, (tenant, local)) = (format!("{topic}-value"), split(&topic));
    let base = if tenant.is_empty() { String::new() } else { format!("/tenants/{tenant}") };
    let path = format!("{base}/subjects/{local}-value");
    if world.reference().subjects.contains_key(&subject) && random.random_bool(0.2) {
        world.note(format_args!("delete the subject {subject}"));
        persist(|| {
            // An earlier attempt may have lost only its answer.
            let deleted =
                world.cluster.any().registry()?.call(&format!("DELETE {path}"), &Value::Null);
            ensure!(!world.cluster.any().subjects()?.contains_key(&subject), "{deleted:?}");
            Ok(())
        })?;
        world.timeline.change().subjects.remove(&subject);
        return Ok(Done::Yes);
    }
    let text = record_schema([world.next_number()]).to_string();
    let body = json!({ "schema": text });
    let answer =
        persist(|| world.cluster.any().registry()?.call(&format!("POST {path}/versions"), &body))?;
    let id = answer["id"].as_i64().unwrap_or_default();
    world.note(format_args!("{subject} has the schema {id}"));
    if let Some(before) =
        world.schema_ids.insert(tenant.to_owned(), id).filter(|before| *before >= id)
    {
        return Err(
            Mismatch::wrong("a schema id is used again", format!("{id} after {before}")).into()
        );
    }
    world.timeline.change().subjects.entry(subject).or_default().insert((id, text));
    Ok(Done::Yes)
}
