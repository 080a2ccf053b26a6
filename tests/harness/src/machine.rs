//! Machines with systemd in a network of their own, on this one: `tests/machine/boot` says how. Needs root.

use std::collections::HashMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::cgroup::Cgroup;
use crate::command::Cmd;
use crate::process::Process;
use crate::{tools, workspace};

/// Where everything that is no machine runs: servers and clients.
pub const HUB: &str = "10.77.0.1";

/// The same over IPv6.
pub const HUB_V6: &str = "fd77::1";

/// Size of a machine's disk. The file behind it is sparse.
const DISK_BYTES: u64 = 4 << 30;

const BOOT_TIMEOUT: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(50);

/// A bridge in a network namespace, without a way out of this machine.
#[derive(Debug)]
pub struct Network {
    name: String,
}

/// A running machine; gone when dropped.
#[derive(Debug)]
pub struct Machine {
    process: Process,
    /// The process id of its systemd, seen from here.
    init: u32,
    address: String,
    namespace: String,
    disk: PathBuf,
    _cgroup: Cgroup,
}

impl Network {
    /// Makes the network; one for each process of the tests.
    ///
    /// # Errors
    /// When this process is not root.
    pub fn new() -> Result<Self> {
        let name = format!("strandline-{}", std::process::id());
        ip(&["netns", "add", &name])?;
        let network = Self { name };
        for command in [
            "link set lo up".to_owned(),
            // Otherwise it takes the address of one of its ports, which come and go.
            "link add bridge address 02:00:00:00:77:01 type bridge".to_owned(),
            format!("addr add {HUB}/24 dev bridge"),
            // Where AWS has the metadata of instances.
            "addr add 169.254.169.254/32 dev bridge".to_owned(),
            "link set bridge up".to_owned(),
        ] {
            network.ip(&command)?;
        }
        Ok(network)
    }

    fn ip(&self, command: &str) -> Result<()> {
        ip(&[&["-n", &self.name], &command.split(' ').collect::<Vec<_>>()[..]].concat())
    }

    /// Adds the address [`HUB_V6`].
    ///
    /// # Errors
    /// When the kernel has no IPv6.
    pub fn add_ipv6(&self) -> Result<()> {
        self.ip(&format!("addr add {HUB_V6}/64 dev bridge nodad"))
    }

    /// Sets the size of the largest packet on its loopback interface.
    ///
    /// # Errors
    /// When the kernel refuses.
    pub fn set_loopback_mtu(&self, bytes: u32) -> Result<()> {
        self.ip(&format!("link set lo mtu {bytes}"))
    }

    /// `program` at the address [`HUB`].
    #[must_use]
    pub fn command(&self, program: impl AsRef<OsStr>) -> Cmd {
        inside(&self.name, program)
    }

    /// Moves the calling thread to the address [`HUB`], and with it the threads and processes that
    /// it starts later.
    ///
    /// # Errors
    /// When this process is not root.
    #[cfg(target_os = "linux")]
    pub fn enter(&self) -> Result<()> {
        use std::os::fd::AsFd as _;

        use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

        let namespace = std::fs::File::open(format!("/run/netns/{}", self.name))?;
        Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
    }

    /// Its name, for [`inside`].
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Boots machine `number` of at most 200, with an empty disk. `dir` holds its files.
    ///
    /// # Errors
    /// When it is not up in time.
    pub fn boot(&self, dir: &Path, number: u8) -> Result<Machine> {
        let (name, host) = (format!("machine-{number}"), number + 10);
        let namespace = format!("{}-{number}", self.name);
        ip(&["netns", "add", &namespace])?;
        let port = format!("port{number}");
        self.ip(&format!("link add {port} type veth peer name host0 netns {namespace}"))?;
        self.ip(&format!("link set {port} master bridge up"))?;
        let address = format!("10.77.0.{host}");
        for command in [
            "link set lo up",
            &format!("addr add {address}/24 dev host0"),
            "link set host0 up",
            &format!("route add default via {HUB}"),
        ] {
            let words: Vec<&str> = command.split(' ').collect();
            ip(&[&["-n", &namespace], &words[..]].concat())?;
        }
        let image = dir.join(format!("{name}.disk"));
        std::fs::File::create(&image)?.set_len(DISK_BYTES)?;
        let disk = Cmd::new("losetup").args(["--find", "--show"]).arg(&image).output()?;
        let cgroup = Cgroup::create(&namespace)?;
        let command = Cmd::new("unshare")
            .env("CGROUPS", cgroup.dirs())
            .args(["--mount", "--propagation", "private", "--pid", "--fork"])
            .args(["--kill-child=KILL", "--mount-proc"])
            .arg(workspace::root().join("tests/machine/boot"))
            .arg(dir.join(&name))
            .args([&name, &namespace, disk.trim()]);
        let process = Process::start(&name, command)?;
        let disk = PathBuf::from(disk.trim());
        let mut machine = Machine { process, init: 0, address, namespace, disk, _cgroup: cgroup };
        machine.wait_until_up()?;
        Ok(machine)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        let _ = ip(&["netns", "delete", &self.name]);
    }
}

impl Machine {
    fn wait_until_up(&mut self) -> Result<()> {
        let deadline = Instant::now() + BOOT_TIMEOUT;
        loop {
            if let Some(init) = systemd_below(self.process.pid())? {
                self.init = init;
                let state = self.run("systemctl is-system-running").finish()?.stdout;
                if matches!(state.trim(), "running" | "degraded") {
                    return Ok(());
                }
            }
            let lines = self.process.lines();
            ensure!(!self.process.has_ended()?, "it ended: {}", lines.join("\n"));
            ensure!(Instant::now() < deadline, "systemd is not up: {}", lines.join("\n"));
            std::thread::sleep(STEP);
        }
    }

    /// Waits until the machine has switched itself off.
    ///
    /// # Errors
    /// When it does not in time.
    pub fn wait_until_off(&mut self, timeout: Duration) -> Result<()> {
        self.process.wait_end(timeout).map(drop)
    }

    /// A shell script as root. It stops at the first error.
    #[must_use]
    pub fn run(&self, script: &str) -> Cmd {
        Cmd::new("nsenter")
            .args(["--all", "--target", &self.init.to_string()])
            .args(["env", "--ignore-environment", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"])
            .arg("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .args(["sh", "-ec", &format!("cd /tmp\n{script}")])
    }

    /// Writes a file there, and the folder that it is in.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, path: &str, content: impl Into<Vec<u8>>) -> Result<()> {
        let script = format!("mkdir -p \"$(dirname {path})\"; cat >{path}");
        self.run(&script).input(content).output().map(drop)
    }

    /// Puts its network behind a firewall with these rules of nftables.
    ///
    /// # Errors
    /// When the rules are invalid.
    pub fn filter(&self, rules: &str) -> Result<()> {
        inside(&self.namespace, tools::nft()?).args(["--file", "-"]).input(rules).output().map(drop)
    }

    /// Its address, which the hub and all machines reach.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // Its process namespace ends with it, and so do its mounts.
        let _ = self.process.kill();
        let _ = Cmd::new("losetup").arg("--detach").arg(&self.disk).finish();
        let _ = ip(&["netns", "delete", &self.namespace]);
    }
}

/// `program` in the network called `network`.
pub(crate) fn inside(network: &str, program: impl AsRef<OsStr>) -> Cmd {
    Cmd::new("nsenter").arg(format!("--net=/run/netns/{network}")).arg(program)
}

fn ip(arguments: &[&str]) -> Result<()> {
    Cmd::new(tools::ip()?).args(arguments).output().map(drop)
}

/// The process id of the systemd that `ancestor` has started.
fn systemd_below(ancestor: u32) -> Result<Option<u32>> {
    let (mut parents, mut found) = (HashMap::new(), Vec::new());
    for entry in std::fs::read_dir("/proc")? {
        let entry = entry?;
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else {
            continue;
        };
        // A process may end at any time.
        let Ok(stat) = std::fs::read_to_string(entry.path().join("stat")) else {
            continue;
        };
        let (head, tail) = stat.rsplit_once(')').context("a malformed /proc/PID/stat")?;
        let parent = tail.split_whitespace().nth(1).and_then(|parent| parent.parse::<u32>().ok());
        parents.insert(pid, parent.unwrap_or(0));
        if head.ends_with("(systemd") {
            found.push(pid);
        }
    }
    let is_below = |pid: &u32| {
        let mut pid = *pid;
        while let Some(parent) = parents.get(&pid) {
            if *parent == ancestor {
                return true;
            }
            pid = *parent;
        }
        false
    };
    Ok(found.into_iter().find(is_below))
}
