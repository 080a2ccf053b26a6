//! The machine that derived defaults depend on.

use super::control_group::ControlGroup;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// The part of the machine that this process may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Machine {
    /// Bytes of memory: the smallest limit of the surrounding control groups, else the installed
    /// memory.
    pub memory_bytes: u64,
    /// CPUs that the scheduler grants, at least one.
    pub cpus: usize,
}

impl Machine {
    /// Detects this machine; 512 MiB and one CPU if unknown.
    pub fn detect() -> Self {
        let installed = installed_memory().unwrap_or(512 * MIB);
        let groups = ControlGroup::of_this_process();
        let limit = groups.iter().map(|group| group.limit_bytes).min().unwrap_or(u64::MAX);
        let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get);
        Self { memory_bytes: installed.min(limit), cpus }
    }

    /// The default of `memory`: a quarter, at least 128 MiB, at most 8 GiB.
    pub fn default_memory(&self) -> u64 {
        (self.memory_bytes / 4).clamp(128 * MIB, 8 * GIB)
    }
}

impl Default for Machine {
    /// A fixed machine for tests and documentation: 8 GiB and four CPUs.
    fn default() -> Self {
        Self { memory_bytes: 8 * GIB, cpus: 4 }
    }
}

/// Linux and macOS both have these values.
fn installed_memory() -> Option<u64> {
    #[expect(unsafe_code, reason = "sysconf has no safe interface")]
    // SAFETY: it only reads a value of the system.
    let value = |name| u64::try_from(unsafe { libc::sysconf(name) }).ok();
    value(libc::_SC_PHYS_PAGES)?.checked_mul(value(libc::_SC_PAGESIZE)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_default_is_a_quarter_within_bounds() {
        let memory = |memory_bytes| Machine { memory_bytes, cpus: 1 }.default_memory();
        assert_eq!(memory(4 * GIB), GIB);
        assert_eq!(memory(256 * MIB), 128 * MIB);
        assert_eq!(memory(512 * GIB), 8 * GIB);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_installed_memory_is_what_the_kernel_reports() {
        let meminfo = std::fs::read_to_string("/proc/meminfo").unwrap();
        let kib: u64 = meminfo.split_whitespace().nth(1).unwrap().parse().unwrap();
        assert_eq!(installed_memory(), Some(kib << 10));
    }
}
