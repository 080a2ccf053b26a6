//! `cloud-init`: the Terraform module's user data in an emulated machine, which has its own kernel
//! for striping. `tests/machine/ec2.py` has the steps.

use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_harness::tools;

use super::deploy::packages::Packages;
use super::terraform::Module;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "cloud-init",
    about: "Debian 13 boots with the Terraform module's user data and four drives",
    when: When::Full,
    class: Class::Cpu,
    budget_seconds: 900,
    needs: &[Need::Root, Need::AwsProvider, Need::EmulatedMachine],
    inputs: &["packaging", "terraform"],
    run,
};

/// One broker that needs no bucket.
const INSTANCE: &str = r#"variables {
  brokers  = { a1 = "subnet-a" }
  settings = {
    "cluster.join"     = "file:///var/lib/strandline/join"
    "tier.url"         = "file:///var/lib/strandline/bucket"
    "journal.prealloc" = "16MiB"
    "metadata.reserve" = "16MiB"
  }
}
override_data {
  target = data.aws_ec2_instance_type.broker
  values = {
    supported_architectures = ["x86_64"]
    instance_disks          = [{ count = 4, size = 4, type = "ssd" }]
  }
}"#;

fn run(run: &mut Run) -> Result<()> {
    let package = Packages::build(&run.dir().join("packages"), false)?.debian;
    let module = Module::copy(run, &tools::real_aws_provider()?)?;
    let instance = module.render(&package, "http://10.0.2.2:8000/package", INSTANCE)?.pop();
    let user_data = run.dir().join("user-data");
    std::fs::write(&user_data, instance.context("there is no instance")?.script)?;
    let steps = tools::emulated_machine()?.args([&user_data, &package]).dir(run.dir());
    let outcome = steps.timeout(Duration::from_secs(1_800)).output().map(drop);
    run.check("first boot, reboot and wiped drives", outcome);
    Ok(())
}
