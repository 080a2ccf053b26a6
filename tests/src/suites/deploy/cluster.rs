//! Three machines with a bucket: how they are made, and what a cluster of them has to do.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use strandline_harness::machine::{HUB, Machine, Network};
use strandline_harness::minio::Minio;
use strandline_harness::process::Process;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

use super::packages::Packages;
use crate::suites::terraform::{Instance, Module};

const BUCKET: &str = "strandline";
const MACHINES: u8 = 3;

/// Longest wait for something that takes moments.
pub(in crate::suites) const TIMEOUT: Duration = Duration::from_secs(60);

/// The network with everything that the machines need from outside: the bucket, and a server with the package.
pub(in crate::suites) struct Site {
    // First, because what follows runs in it.
    minio: Minio,
    _files: Process,
    network: Network,
    dir: PathBuf,
    package: PathBuf,
}

impl Site {
    pub(in crate::suites) fn open(dir: &Path, packages: &Packages) -> Result<Self> {
        let network = Network::new()?;
        let objects = dir.join("objects");
        // To MinIO a folder is a bucket.
        std::fs::create_dir_all(objects.join(BUCKET))?;
        let minio = Minio::start_in(&objects, &network)?;
        let package = packages.debian.clone();
        let files = package.parent().context("the package is in a folder")?;
        let python = tools::python()?;
        let command =
            network.command(python).args(["-u", "-m", "http.server", "8000", "--bind", HUB]);
        let server = Process::start("the file server", command.arg("--directory").arg(files))?;
        server.wait_for("its start", TIMEOUT, |line| line.starts_with("Serving").then_some(()))?;
        Ok(Self { minio, _files: server, network, dir: dir.to_owned(), package })
    }

    pub(in crate::suites) fn network(&self) -> &Network {
        &self.network
    }

    pub(in crate::suites) fn package(&self) -> &Path {
        &self.package
    }

    /// The address of the package for the machines.
    pub(in crate::suites) fn package_url(&self) -> String {
        let name = self.package.file_name().unwrap_or_default().to_string_lossy();
        format!("http://{HUB}:8000/{name}")
    }

    /// The beginning of locations of one cluster; [`parameters`](Self::parameters) follow them.
    pub(in crate::suites) fn store(&self, cluster: &str) -> String {
        format!("s3://{BUCKET}/{cluster}/")
    }

    pub(in crate::suites) fn parameters(&self) -> String {
        format!("?endpoint={}&region=us-east-1", self.minio.endpoint())
    }

    /// A line of settings whose location, if it has one, is of this bucket.
    pub(in crate::suites) fn complete(&self, line: &str) -> String {
        match line.trim_end().strip_suffix('"') {
            Some(rest) if rest.contains("\"s3://") => format!("{rest}{}\"", self.parameters()),
            _ => line.to_owned(),
        }
    }

    /// Boots three machines at once, the first one with the number `first`, and sets them up.
    pub(in crate::suites) fn boot(
        &self,
        first: u8,
        set_up: impl Fn(&Machine) -> Result<()> + Sync,
    ) -> Result<Vec<Machine>> {
        let boot = |number| self.boot_one(number, &set_up);
        std::thread::scope(|scope| {
            let booting: Vec<_> =
                (first..first + MACHINES).map(|number| scope.spawn(move || boot(number))).collect();
            let machines = booting.into_iter().map(|machine| {
                machine.join().map_err(|_| anyhow::anyhow!("the setup panicked"))?
            });
            machines.collect()
        })
    }

    fn boot_one(&self, number: u8, set_up: impl Fn(&Machine) -> Result<()>) -> Result<Machine> {
        let machine = self.network.boot(&self.dir, number)?;
        let credentials = Minio::credentials().map(|(name, value)| format!("{name}={value}\n"));
        machine.write("/etc/default/strandline", credentials.concat())?;
        let done = set_up(&machine);
        let log = || {
            let journal = "journalctl --no-pager --lines 60 --unit 'strandline*'";
            machine.run(&format!("systemctl --failed --no-pager; {journal}")).output()
        };
        done.with_context(|| format!("machine {number}: {}", log().unwrap_or_default()))?;
        Ok(machine)
    }

    /// Mounts the disk of a machine where the broker has its data.
    pub(in crate::suites) fn mount_disk(&self, machine: &Machine) -> Result<()> {
        let script = "disk=$(echo /dev/disk/by-id/*); mkfs.ext4 -q \"$disk\"
            mkdir -p /var/lib/strandline; mount \"$disk\" /var/lib/strandline";
        machine.run(script).output().map(drop)
    }

    /// The instances that `module` makes for this site, with more `settings` and `variables`.
    pub(super) fn render(
        &self,
        module: &Module,
        cluster: &str,
        mut settings: Value,
        variables: &str,
    ) -> Result<Vec<Instance>> {
        let (store, end) = (self.store(cluster), self.parameters());
        settings["cluster.join"] = format!("{store}cluster{end}").into();
        settings["tier.url"] = format!("{store}tier{end}").into();
        let run = format!("variables {{\nsettings = {settings}\n{variables}\n}}");
        module.render(&self.package, &self.package_url(), &run)
    }

    /// Boots a machine for each script, from the number `first` on, and runs it as cloud-init does.
    pub(super) fn run_scripts(&self, first: u8, scripts: &[Instance]) -> Result<Vec<Machine>> {
        ensure!(scripts.len() == usize::from(MACHINES), "{} scripts", scripts.len());
        let next = std::sync::atomic::AtomicUsize::new(0);
        let machines = self.boot(first, |machine| {
            let script = &scripts[next.fetch_add(1, std::sync::atomic::Ordering::Relaxed)];
            run_script(machine, script)
        })?;
        let status = machines[0].run("strandline cluster status").output()?;
        ensure!(status.matches(" up ").count() == 3, "three brokers are up: {status}");
        Ok(machines)
    }
}

/// Runs a script as cloud-init does at the first boot.
fn run_script(machine: &Machine, instance: &Instance) -> Result<()> {
    machine.filter(&instance.firewall)?;
    machine.write("/tmp/user-data", instance.script.as_str())?;
    machine.run("chmod +x user-data; ./user-data").output().map(drop)
}

/// Every partition of `topic` has three replicas, all in sync.
pub(in crate::suites) fn check_replicas(machine: &Machine, topic: &str) -> Result<()> {
    wait_until("three replicas in sync", TIMEOUT, || {
        let shown = machine.run(&format!("strandline topic describe {topic}")).output()?;
        let rows: Vec<&str> = shown.lines().filter(|line| line.contains('[')).collect();
        let complete = |row: &&str| row.matches(", ").count() == 4;
        Ok(!rows.is_empty() && rows.iter().all(complete))
    })
}

/// A newer package restarts the broker, and the others serve clients meanwhile.
pub(in crate::suites) fn upgrade(
    site: &Site,
    machines: &[Machine],
    packages: &Packages,
) -> Result<()> {
    let process = "systemctl show --property MainPID strandline";
    let before = machines[0].run(process).output()?;
    machines[0].write("/tmp/next.deb", std::fs::read(packages.next(&site.dir)?)?)?;
    machines[0].run("apt-get install --yes ./next.deb").output()?;
    ensure!(machines[0].run(process).output()? != before, "the broker was not restarted");
    write_and_read(&machines[0], "upgraded")?;
    check_replicas(&machines[1], "orders")
}

/// An orderly stop, during which the others go on, and a start with the same data.
pub(in crate::suites) fn stop_and_start(machines: &[Machine]) -> Result<()> {
    machines[1].run("systemctl stop strandline").output()?;
    let result = machines[1].run("systemctl show --property Result strandline").output()?;
    ensure!(result.trim() == "Result=success", "{result}");
    write_and_read(&machines[0], "with-two")?;
    machines[1].run("systemctl start strandline").output()?;
    write_and_read(&machines[1], "with-three")?;
    check_replicas(&machines[1], "orders")
}

/// A broker that Terraform has marked gives its partitions to another one, leaves the cluster and ends its machine.
pub(in crate::suites) fn replace(
    site: &Site,
    first: u8,
    machines: &mut Vec<Machine>,
    script: &Instance,
    topic: &str,
) -> Result<()> {
    machines.push(site.boot_one(first + MACHINES, |machine| run_script(machine, script))?);
    let mut leaving = machines.remove(0);
    let mark = "sed -n 's/^ExecStart=.* //p' /etc/systemd/system/strandline-leave.service";
    leaving.run(&format!("echo 127.0.0.1 $({mark}) >>/etc/hosts")).output()?;
    // A start would be merged with a run of the timer, which may not have seen the mark.
    leaving.run("systemctl restart --no-block strandline-leave.service").output()?;
    leaving.wait_until_off(2 * TIMEOUT).with_context(|| {
        let journal =
            leaving.run("journalctl --lines 60 --unit 'strandline*'; systemctl list-jobs");
        journal.finish().map_or_else(|error| error.to_string(), |shown| shown.all())
    })?;
    let status = machines[0].run("strandline cluster status").output()?;
    ensure!(status.matches(" up ").count() == machines.len(), "{status}");
    ensure!(!status.contains(leaving.address()), "{status}");
    check_replicas(&machines[0], topic)
}

/// Clients reach the schema registry, and a broker does not reach the admin port of another.
pub(in crate::suites) fn firewall(site: &Site, machines: &[Machine]) -> Result<()> {
    let (get, host) = ("--fail --silent --noproxy * --connect-timeout 2", machines[0].address());
    let registry = site.network.command("curl").args(get.split(' '));
    ensure!(registry.arg(format!("{host}:8081/subjects")).output()? == "[]");
    let admin = machines[1].run(&format!("set -f; curl {get} {host}:9644/healthz")).finish()?;
    ensure!(!admin.is_success(), "nothing is filtered");
    Ok(())
}

/// Writes a record and reads it again.
fn write_and_read(machine: &Machine, record: &str) -> Result<()> {
    let script = format!("echo {record} | strandline produce orders; strandline consume orders");
    let read = machine.run(&script).output()?;
    ensure!(read.lines().any(|line| line == record), "read: {read}");
    Ok(())
}

/// A segment reaches the bucket, and its records can still be read.
pub(in crate::suites) fn tiering(site: &Site, machines: &[Machine]) -> Result<()> {
    let create =
        "strandline topic create history --set segment.bytes=1048576 --set tier.seal.max.age=1s";
    machines[0].run(create).output()?;
    check_replicas(&machines[1], "history")?;
    let write = "seq 1 300000 | strandline produce history";
    machines[2].run(write).output()?;
    wait_until("a segment is in the bucket", TIMEOUT, || {
        let objects = site.minio.objects(BUCKET)?;
        Ok(objects.iter().any(|key| key.starts_with("terraform/") && key.ends_with(".segment")))
    })?;
    let read = machines[1].run("strandline consume history | wc -l").output()?;
    ensure!(read.trim() == "300000", "{} records", read.trim());
    Ok(())
}
