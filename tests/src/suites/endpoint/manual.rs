//! A provider follows `endpoint.md` and `tenants.md` on three brokers, and then has some bad days.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::wait::wait_until;

use super::TIMEOUT;
use super::customer::Customer;
use super::service::{PASSWORD, Service};
use crate::suite::Run;
use crate::suites::tenants::eventually;

pub(super) fn run(run: &mut Run, dir: &Path) -> Result<()> {
    let service = &mut Service::start(dir)?;
    run.check("tenants.md after endpoint.md", tenants_page(service));
    let customer = &Customer::create(service)?;
    run.check("the tenant's file is enough for commands", customer.commands(service));
    run.check("and for Java, the registry and the catalog", customer.applications(service));
    run.check("the console shows a customer the public address", customer.console(service));
    run.check("an inspection takes --admin", inspection(service));
    run.check("a full tenant fails only its own check", full_tenant(service, customer));
    run.check("a lost password is replaced", lost_password(service, customer));
    run.check("a broker without a route gets no work", missing_route(service, customer));
    run.check("the proxy shows a lost majority", lost_majority(service));
    Ok(())
}

fn fails(command: Cmd, cause: &str) -> Result<()> {
    let finished = command.finish()?;
    let printed = finished.all();
    ensure!(!finished.is_success() && printed.contains(cause), "expected `{cause}`: {printed}");
    Ok(())
}

fn tenants_page(service: &Service) -> Result<()> {
    let mut printed = String::new();
    for block in service.blocks("tenants.md", "## Create a tenant", "## Rare cases")? {
        printed += &service.shell(&block).output().context(block)?;
    }
    ensure!(printed.lines().any(|line| line == "hello"), "the record is not read: {printed}");
    Ok(())
}

fn inspection(service: &Service) -> Result<()> {
    service.shell("grep -v strandline.admin admin.properties > login").output()?;
    let options =
        format!("--command-config login --admin {}", service.console().replace("https://", ""));
    service.run(&format!("topic describe bolt/orders {options}"))?;
    for noun in ["topic", "group", "user", "acl", "quota"] {
        service.run(&format!("{noun} list --tenant bolt {options}"))?;
    }
    Ok(())
}

fn full_tenant(service: &Service, customer: &Customer) -> Result<()> {
    let finding = "has reached its limit `stored.bytes`";
    customer.command(service, "topic create full").output()?;
    service.run("tenant alter bolt --limit stored.bytes=1")?;
    eventually(|| {
        fails(customer.command(service, "produce full").input("more\n"), "stored.bytes")?;
        fails(customer.command(service, "status --check"), finding)?;
        for words in ["status --check", "tenant describe bolt"] {
            let printed = service.run(words)?;
            ensure!(printed.contains(finding), "{words}: {printed}");
        }
        Ok(())
    })?;
    service.run("tenant alter bolt --limit stored.bytes=plan").map(drop)
}

fn lost_password(service: &mut Service, customer: &Customer) -> Result<()> {
    let init = "strandline cluster init --config broker-1.toml --add-scram 'SCRAM-SHA-512=[name=admin,password=x]'";
    fails(service.shell(init), "cluster set-password")?;
    service.kill(1)?;
    fails(service.shell(init), "cluster set-password")?;
    let set = |id: u8| format!("strandline cluster set-password admin --config broker-{id}.toml");
    service.shell(&set(3)).input("forgotten").output()?;
    service.start_broker(1)?;
    eventually(|| fails(service.shell("strandline tenant list"), "401"))?;
    service.shell(&set(1)).input(PASSWORD).output()?;
    service.wait_until_healthy()?;
    customer.reads_its_record(service)
}

fn missing_route(service: &mut Service, customer: &Customer) -> Result<()> {
    fails(service.shell("strandline cluster add 3 --hold"), "has not joined yet")?;
    service.add_fourth(|service, release| {
        let check = || service.shell("strandline status --check --check-routes");
        fails(service.shell(release), "does not lead to broker 4")?;
        fails(check(), "does not lead to broker 4")?;
        service.run("status --check")?;
        customer.command(service, "group list").output()?;
        fails(service.shell("strandline cluster add 4"), "is held")?;
        service.run("topic create spread --partitions 12")?;
        service
            .shell("for p in {0..11}; do echo x | strandline produce spread --partition $p; done")
            .output()?;
        service.route(&[1, 2, 3, 3])?;
        eventually(|| fails(check(), "another broker answers"))?;
        let held = service.status_of(4)?;
        ensure!(held["partitions"] == 0 && held["groups"] == 0, "{held}");
        Ok(())
    })?;
    wait_until("the released broker has partitions and groups", TIMEOUT, || {
        let released = service.status_of(4)?;
        Ok(released["partitions"] != 0 && released["groups"] == 25)
    })
}

fn lost_majority(service: &mut Service) -> Result<()> {
    (2..=4).try_for_each(|id| service.kill(id))?;
    // Until it has noticed, HAProxy uses the last broker in any case.
    wait_until("HAProxy has no ready broker", TIMEOUT, || service.has_no_ready_broker())?;
    eventually(|| fails(service.shell("strandline status --check --output json"), "no_majority"))?;
    service.curl("/console/login", &[]).map(drop)
}
