//! The memory usage of this process, as reported by the kernel.

/// Resident memory in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessMemory {
    /// All of it.
    pub resident: u64,
    /// Without files, such as the program itself.
    pub anonymous: u64,
}

impl ProcessMemory {
    /// The memory now; `None` where the system does not tell.
    pub fn read() -> Option<Self> {
        Self::parse(&std::fs::read_to_string("/proc/self/statm").ok()?)
    }

    /// Reads the numbers of pages in `statm`: all, resident, of files, and others.
    fn parse(statm: &str) -> Option<Self> {
        let mut pages = statm.split_whitespace().skip(1).map_while(|text| text.parse::<u64>().ok());
        let (resident, files) = (pages.next()?, pages.next()?);
        let bytes = |pages: u64| pages.saturating_mul(rustix::param::page_size() as u64);
        Some(Self { resident: bytes(resident), anonymous: bytes(resident.saturating_sub(files)) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_do_not_count_as_anonymous() {
        let page = rustix::param::page_size() as u64;
        let expected = ProcessMemory { resident: 50 * page, anonymous: 30 * page };
        assert_eq!(ProcessMemory::parse("900 50 20 4 0 90 0\n"), Some(expected));
        assert_eq!(ProcessMemory::parse(""), None);
    }
}
