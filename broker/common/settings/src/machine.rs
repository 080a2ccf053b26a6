//! The machine that derived defaults depend on.

use std::fs;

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
        let installed = fs::read_to_string("/proc/meminfo")
            .ok()
            .and_then(|text| installed_memory(&text))
            .unwrap_or(512 * MIB);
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

fn installed_memory(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find(|line| line.starts_with("MemTotal:"))?;
    let kib: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    kib.checked_mul(1024)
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
    fn meminfo_is_read_in_kib() {
        assert_eq!(installed_memory("MemFree: 1 kB\nMemTotal:  2048 kB\n"), Some(2 * MIB));
        assert_eq!(installed_memory(""), None);
        assert!(Machine::detect().memory_bytes > 0);
    }
}
