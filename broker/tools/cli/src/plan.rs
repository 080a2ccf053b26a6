//! `strandline plan`: the limits and the topic policy of tenants.

use anyhow::Result;
use serde_json::json;
use strandline_admin::answer::assignments;
use strandline_admin::plans::limit_text;
use strandline_admin_api::counted;
use strandline_admin_api::types::{self, DeletePlan, GetPlan, ListPlans, SetPlan};

use super::admin::AdminPort;
use super::arguments::{DataFormat, Plan, PlanCommand};
use super::output::{self, line, report, table, would};
use super::tenant::show_policy;

/// The limits that `plan list` shows.
const LISTED: [&str; 4] = ["produce.rate", "consume.rate", "partitions", "stored.bytes"];

pub(super) async fn run(arguments: Plan) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let format = arguments.output.output;
    match arguments.command {
        PlanCommand::List => list(&admin.all(ListPlans::default()).await?, format),
        PlanCommand::Describe { name } => show(&admin.call(GetPlan { name }).await?, format),
        PlanCommand::Set { name, based_on, limit, policy, dry_run } => {
            let changes = [&limit[..], &policy[..]].concat().join(", ");
            let (limits, policy) = (assignments(&limit)?, assignments(&policy)?);
            let request = SetPlan {
                name: name.clone(),
                based_on,
                limits,
                policy,
                dry_run: dry_run.then_some(true),
            };
            let set = admin.call(request).await?;
            if dry_run {
                let plans = admin.all(ListPlans::default()).await?;
                let action = match plans.iter().find(|plan| plan.name == name) {
                    Some(plan) => {
                        format!("change the plan {name} of {}", counted(plan.tenants, "tenant"))
                    }
                    None => format!("create the plan {name}"),
                };
                return would(format, format!("{action} with [{changes}]"));
            }
            show(&set, format)
        }
        PlanCommand::Delete { name, dry_run } => {
            let is_built_in = strandline_metadata::Plan::is_built_in(&name);
            admin.call(DeletePlan { name: name.clone(), dry_run: dry_run.then_some(true) }).await?;
            if dry_run {
                let tenants = admin.call(GetPlan { name: name.clone() }).await?.tenants;
                let action = if is_built_in { "reset" } else { "delete" };
                return would(
                    format,
                    format!("{action} the plan {name} of {}", counted(tenants, "tenant")),
                );
            }
            let text = format!("{} {name}", if is_built_in { "reset" } else { "deleted" });
            Ok(report(format, &json!({ "plan": name, "is_built_in": is_built_in }), text)?)
        }
    }
}

fn list(plans: &[types::Plan], format: DataFormat) -> Result<()> {
    if format == DataFormat::Json {
        return Ok(output::json(&json!(plans))?);
    }
    let row = |plan: &types::Plan| {
        let limit = |name| json!(plan.limits.get(name).map(|value| limit_text(name, *value)));
        [json!(plan.name), json!(plan.tenants)].into_iter().chain(LISTED.map(limit)).collect()
    };
    let columns = ["PLAN", "TENANTS", "PRODUCE RATE", "CONSUME RATE", "PARTITIONS", "STORED BYTES"];
    Ok(table(format, &columns, &plans.iter().map(row).collect::<Vec<_>>())?)
}

fn show(plan: &types::Plan, format: DataFormat) -> Result<()> {
    if format == DataFormat::Json {
        return Ok(output::json(&json!(plan))?);
    }
    line(format!("plan     {}\ntenants  {}", plan.name, plan.tenants))?;
    let row = |(name, value): (&String, &u64)| vec![json!(name), json!(limit_text(name, *value))];
    if !plan.limits.is_empty() {
        line("")?;
        table(format, &["LIMIT", "VALUE"], &plan.limits.iter().map(row).collect::<Vec<_>>())?;
    }
    show_policy(&plan.policy)
}
