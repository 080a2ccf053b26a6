//! The memory of the whole machine and of the container, as reported by the kernel.

use strandline_settings::ControlGroup;

/// Bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MachineMemory {
    total: u64,
    /// What programs can get without swapping.
    available: u64,
}

impl MachineMemory {
    /// The memory of the machine, and of each control group that limits this process.
    pub(crate) fn read() -> impl Iterator<Item = Self> {
        let meminfo = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
        let groups = ControlGroup::of_this_process().into_iter().filter_map(|group| {
            Some(Self { total: group.limit_bytes, available: group.available_bytes()? })
        });
        groups.chain(Self::parse(&meminfo))
    }

    fn parse(meminfo: &str) -> Option<Self> {
        let bytes = |name: &str| {
            let value = meminfo.lines().find_map(|line| line.strip_prefix(name))?;
            value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
        };
        Some(Self { total: bytes("MemTotal:")?, available: bytes("MemAvailable:")? })
    }

    /// How large a cache that has `cached` bytes may be, so that a fifth of the memory stays available. Unlike the page
    /// cache, the kernel cannot take it back by itself.
    pub(crate) fn spares(self, cached: u64) -> u64 {
        (cached + self.available).saturating_sub(self.total / 5)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_gives_way_to_other_programs() {
        let with = |kib: u64| {
            MachineMemory::parse(&format!(
                "MemTotal: 1000 kB\nMemFree: 1 kB\nMemAvailable: {kib} kB\n"
            ))
        };
        assert_eq!(with(500).unwrap().spares(100 << 10), 400 << 10);
        assert_eq!(with(150).unwrap().spares(100 << 10), 50 << 10);
        assert_eq!(with(10).unwrap().spares(100 << 10), 0);
        assert_eq!(MachineMemory::parse(""), None);
    }
}
