//! Brings the machine into the same state before every run (`performance.md`, section 0).

use std::fs::{self, File, OpenOptions};
use std::io::{Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use strandline_harness::machine::Network;
use strandline_harness::wait::wait_until;

/// The settings of the kernel that are changed now, with their former values, oldest first.
static CHANGED: Mutex<Vec<(PathBuf, String)>> = Mutex::new(Vec::new());

/// A setting of the kernel that is changed until this is dropped, or a signal ends the process.
#[derive(Debug)]
pub(crate) struct KernelSetting {
    path: PathBuf,
}

impl KernelSetting {
    /// # Errors
    /// If it cannot be set.
    pub(crate) fn set(name: &str, value: &str) -> Result<Self> {
        let (path, mut changed) = (Path::new("/proc/sys").join(name), changed());
        let former = fs::read_to_string(&path)?;
        fs::write(&path, value).with_context(|| format!("set {name} to {value}"))?;
        changed.push((path.clone(), former));
        Ok(Self { path })
    }

    /// Restores all settings. None can be changed again while the result exists.
    pub(crate) fn restore_all() -> impl Sized {
        let mut changed = changed();
        changed.drain(..).rev().for_each(restore);
        changed
    }
}

impl Drop for KernelSetting {
    fn drop(&mut self) {
        let mut changed = changed();
        if let Some(at) = changed.iter().rposition(|(path, _)| *path == self.path) {
            restore(changed.remove(at));
        }
    }
}

fn changed() -> MutexGuard<'static, Vec<(PathBuf, String)>> {
    CHANGED.lock().unwrap_or_else(PoisonError::into_inner)
}

fn restore((path, former): (PathBuf, String)) {
    if let Err(error) = fs::write(&path, former.trim()) {
        eprintln!("cannot set {} back to {}: {error}", path.display(), former.trim());
    }
}

/// The bytes that all processes and the kernel have written to the device of `dir`. `None` without one, as on tmpfs.
pub(crate) fn device_written_bytes(dir: &Path) -> Option<u64> {
    let device = dir.metadata().ok()?.dev();
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    let stat = fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
    Some(stat.split_whitespace().nth(6)?.parse::<u64>().ok()? * 512)
}

/// Runs `work`, and the threads and processes that it starts, in a network whose loopback interface has the MTU of
/// Ethernet. The usual 65,536 bytes would hide what QUIC pays for each packet.
///
/// # Errors
/// If this process is not root, or `work` fails.
pub(crate) fn with_ethernet_mtu<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    let (former, network) = (File::open("/proc/thread-self/ns/net")?, Network::new()?);
    network.set_loopback_mtu(1_500)?;
    network.enter()?;
    // Without its name, the network ends with its last process, even after a signal.
    drop(network);
    let done = work();
    move_into_link_name_space(former.as_fd(), Some(LinkNameSpaceType::Network))?;
    done
}

/// Fills memory with clean pages of a file without blocks, as on a machine that has run for a while. Without it, the
/// host of a virtual machine backs memory at the first write, ten times slower than later ones, and takes free memory
/// back after seconds. The file stays in `dir`: removing it would free the memory.
///
/// # Errors
/// If the file cannot be made or read.
pub(crate) fn prefault(dir: &Path) -> Result<()> {
    fill_memory(&dir.join("prefault"), rustix::system::sysinfo().totalram)
}

/// The same for the memory that is free now. If `dir` outlives the turns, only the first one has to fill all memory.
///
/// # Errors
/// If the file cannot be made or read.
pub(crate) fn prefault_free(dir: &Path) -> Result<()> {
    // Always a new file: pages that are read twice would be evicted later than Kafka's.
    let (_, path) = tempfile::NamedTempFile::new_in(dir)?.keep()?;
    fill_memory(&path, rustix::system::sysinfo().freeram)
}

fn fill_memory(path: &Path, bytes: u64) -> Result<()> {
    File::create(path)?.set_len(bytes)?;
    let mut file = File::open(path)?;
    let mut block = vec![0_u8; 1 << 20];
    while file.read(&mut block)? > 0 {}
    Ok(())
}

/// Writes dirty pages back and drops the page cache, so that reads come from the device.
///
/// # Errors
/// If the kernel refuses.
pub(crate) fn drop_page_cache() -> Result<()> {
    rustix::fs::sync();
    OpenOptions::new()
        .write(true)
        .open("/proc/sys/vm/drop_caches")
        .and_then(|mut file| file.write_all(b"3"))
        .context("drop the page cache")
}

/// Waits until the brokers have written their new journal files, which would delay every flush.
pub(crate) fn wait_until_disk_is_quiet(dir: &Path) -> Result<()> {
    const WINDOW: Duration = Duration::from_secs(2);
    const BYTES_MAX: u64 = 4 << 20;
    rustix::fs::sync();
    let written = || device_written_bytes(dir).unwrap_or(0);
    wait_until("the disk is quiet", Duration::from_secs(300), || {
        let before = written();
        std::thread::sleep(WINDOW);
        Ok(written() - before <= BYTES_MAX)
    })
}
