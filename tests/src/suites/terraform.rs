//! The Terraform module, checked against the arguments of the AWS provider and applied with mocked resources.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde_json::Value;
use strandline_harness::command::Cmd;
use strandline_harness::machine::HUB;
use strandline_harness::{tools, workspace};

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "terraform",
    about: "the Terraform module with the real AWS provider: tests, and an upgrade on a mock of AWS",
    when: When::Full,
    class: Class::Cpu,
    budget_seconds: 600,
    needs: &[Need::Root, Need::Git, Need::MockAws],
    inputs: &["terraform"],
    run: with_real_provider,
};

/// The security group of the clients and of Prometheus, which run at the hub.
const OF_HUB: &str = "sg-hub";

/// What the module makes of an instance.
pub(super) struct Instance {
    /// Its user data.
    pub(super) script: String,
    /// Its security group, for nftables.
    pub(super) firewall: String,
}

/// A copy of the module, and where its provider comes from.
pub(super) struct Module {
    dir: PathBuf,
    config: PathBuf,
}

impl Module {
    pub(super) fn copy(run: &Run, mirror: &Path) -> Result<Self> {
        let (dir, config) = (run.dir().join("terraform"), run.dir().join("terraform.rc"));
        let sources = workspace::root().join("terraform");
        Cmd::new("cp").arg("--recursive").args([&sources, &dir]).output()?;
        let mirror = format!("filesystem_mirror {{\n path = \"{}\"\n }}", mirror.display());
        std::fs::write(&config, format!("provider_installation {{\n {mirror}\n}}\n"))?;
        Ok(Self { dir, config })
    }

    /// Terraform in a folder of the module. It has no network, so no provider can reach AWS or the
    /// instance metadata, even if a test lacks its mock.
    fn terraform(&self, folder: &str) -> Result<Cmd> {
        let command = Cmd::new("unshare").arg("--net").arg(tools::terraform()?);
        let command = command.env("TF_CLI_CONFIG_FILE", &self.config);
        Ok(command.env("CHECKPOINT_DISABLE", "1").dir(&self.dir.join(folder)))
    }

    fn validate_and_test(&self, run: &mut Run) -> Result<()> {
        let validate = |folder| -> Result<()> {
            self.terraform(folder)?.args(["init", "-input=false"]).output()?;
            self.terraform(folder)?.arg("validate").output().map(drop)
        };
        for folder in ["", "examples/small", "examples/large"] {
            run.check(format_args!("terraform validate {folder}"), validate(folder));
        }
        run.check("terraform test", self.terraform("")?.arg("test").output().map(drop));
        // The checks above can fail.
        let file = self.dir.join("wrong.tf");
        std::fs::write(&file, "resource \"aws_s3_bucket\" \"wrong\" {\n  colour = 1\n}\n")?;
        let found = self.terraform("")?.arg("validate").finish()?.all().contains("colour");
        run.check("an unknown argument", found.then_some(()).context("it was accepted"));
        Ok(std::fs::remove_file(file)?)
    }

    /// The instances that install `package` from `url`. `run` is the body of a test's block `run`.
    pub(super) fn render(&self, package: &Path, url: &str, run: &str) -> Result<Vec<Instance>> {
        let tests = std::fs::read_to_string(self.dir.join("tests/module.tftest.hcl"))?;
        let mocks = tests.split("variables {").next().context("mocks come first")?;
        let sum = Cmd::new("sha256sum").arg(package).output()?;
        let sum = sum.split(' ').next().unwrap_or_default();
        let test = format!(
            r#"{mocks}variables {{
  name     = "test"
  brokers  = {{ a1 = "subnet-a", b1 = "subnet-b", c1 = "subnet-c" }}
  package  = {{ url = "{url}", sha256 = "{sum}" }}
  key_name = "tests"
  client_security_groups     = {{ tests = "{OF_HUB}" }}
  monitoring_security_groups = {{ tests = "{OF_HUB}" }}
  ssh_security_groups        = {{ tests = "{OF_HUB}" }}
}}
run "render" {{
{run}
}}
"#
        );
        std::fs::write(self.dir.join("tests/render.tftest.hcl"), test)?;
        self.terraform("")?.args(["init", "-input=false"]).output()?;
        let test = ["test", "-json", "-verbose", "-filter=tests/render.tftest.hcl"];
        instances(&self.terraform("")?.args(test).output()?)
    }
}

fn with_real_provider(run: &mut Run) -> Result<()> {
    Module::copy(run, &tools::real_aws_provider()?)?.validate_and_test(run)?;
    let steps = tools::mock_aws()?.dir(run.dir()).timeout(Duration::from_secs(1_800));
    run.check("the released module is upgraded on a mock of AWS", steps.output().map(drop));
    Ok(())
}

/// Checks the module with a stand-in for the provider.
pub(super) fn check(run: &mut Run) -> Result<Module> {
    let mirror = run.dir().join("mirror");
    let module = Module::copy(run, &mirror)?;
    tools::aws_provider(&mirror, &resources(&module.dir)?)?;
    let format = module.terraform("")?.args(["fmt", "-check", "-diff", "-recursive"]);
    run.check("terraform fmt", format.output().map(drop));
    module.validate_and_test(run)?;
    Ok(module)
}

/// The AWS resources and data sources in the files of `module`.
fn resources(module: &Path) -> Result<Vec<String>> {
    let files = Cmd::new("grep").args(["-rhE", "--include=*.tf", "^(resource|data) \"aws_"]);
    let lines = files.arg(module).output()?;
    let name = |line: &str| {
        let name = line.split('"').nth(1)?;
        Some(if line.starts_with("data") { format!("data.{name}") } else { name.to_owned() })
    };
    let names: BTreeSet<String> = lines.lines().filter_map(name).collect();
    Ok(names.into_iter().collect())
}

/// The instances in the output of `terraform test`.
fn instances(lines: &str) -> Result<Vec<Instance>> {
    let lines = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let state = lines.into_iter().find(|line| line["type"] == "test_state");
    let state = state.context("terraform shows no state")?;
    let resources = state["test_state"]["root_module"]["resources"].as_array();
    let of_type = |kind: &str| {
        let found = resources.into_iter().flatten().filter(|item| item["type"] == kind);
        found.map(|item| &item["values"]).collect::<Vec<_>>()
    };
    let group = of_type("aws_security_group").first().map(|group| &group["id"]);
    let rules = of_type("aws_vpc_security_group_ingress_rule");
    let firewall = firewall(&rules, group.context("there is no security group")?)?;
    let scripts = of_type("aws_instance").into_iter().filter_map(|it| it["user_data"].as_str());
    let instance = |script: &str| Instance { script: script.into(), firewall: firewall.clone() };
    Ok(scripts.map(instance).collect())
}

/// As in AWS, members of the group have no access to each other without a rule.
fn firewall(rules: &[&Value], group: &Value) -> Result<String> {
    let mut text = "table inet group {\nchain input {\n\
        type filter hook input priority 0; policy drop;\n\
        iif lo accept\nct state established,related accept\n"
        .to_owned();
    for rule in rules {
        let source = match &rule["referenced_security_group_id"] {
            id if id == group => format!("!= {HUB}"),
            id if id == OF_HUB => HUB.to_owned(),
            _ => bail!("a rule has an unknown source: {rule}"),
        };
        let protocol = rule["ip_protocol"].as_str().context("a rule has no protocol")?;
        let (from, to) = (&rule["from_port"], &rule["to_port"]);
        writeln!(
            text,
            "ip saddr {source} {protocol} dport >= {from} {protocol} dport <= {to} accept"
        )?;
    }
    Ok(text + "}\n}\n")
}
