//! The memory limits of the control groups around this process, such as that of its container.

use std::fs;
use std::path::{Path, PathBuf};

/// The names of files and counters in one version of control groups.
#[derive(Debug)]
struct Version {
    mount: &'static str,
    /// The files with limits, of which the lowest counts.
    limits: &'static [&'static str],
    usage: &'static str,
    /// The counters of `memory.stat` that add up to the page cache.
    page_cache: [&'static str; 2],
}

const V1: Version = Version {
    mount: "sys/fs/cgroup/memory",
    limits: &["memory.limit_in_bytes"],
    usage: "memory.usage_in_bytes",
    page_cache: ["total_active_file", "total_inactive_file"],
};

const V2: Version = Version {
    mount: "sys/fs/cgroup",
    // Above `memory.high`, the kernel slows a process down until it no longer responds in time.
    limits: &["memory.max", "memory.high"],
    usage: "memory.current",
    page_cache: ["active_file", "inactive_file"],
};

/// The counter of `memory.stat` with the lowest limit of a group and its parents, in version 1. A
/// container, such as one in a task of ECS, cannot see the directories of its parents.
const INHERITED_LIMIT: &str = "hierarchical_memory_limit";

/// Version 1 writes a number near 2^63 for a group without a limit.
const UNLIMITED: u64 = 1 << 62;

/// A control group with a memory limit.
#[derive(Debug)]
pub struct ControlGroup {
    dir: PathBuf,
    version: &'static Version,
    pub limit_bytes: u64,
}

impl ControlGroup {
    /// The group of this process and those above it, as far as they have a limit.
    pub fn of_this_process() -> Vec<Self> {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Vec<Self> {
        let mut groups = Vec::new();
        let membership = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
        for line in membership.lines() {
            let mut fields = line.splitn(3, ':').skip(1);
            let version = match fields.next() {
                Some("") => &V2,
                Some(names) if names.split(',').any(|name| name == "memory") => &V1,
                _ => continue,
            };
            let path = Path::new(fields.next().unwrap_or_default().trim_start_matches('/'));
            for dir in path.ancestors().map(|path| root.join(version.mount).join(path)) {
                let own = version.limits.iter().filter_map(|name| number(&dir.join(name)));
                let limit = own.chain(sum_of_counters(&dir, &[INHERITED_LIMIT])).min();
                let limit = limit.filter(|limit| *limit < UNLIMITED);
                groups.extend(limit.map(|limit_bytes| Self { dir, version, limit_bytes }));
            }
        }
        groups
    }

    /// Bytes that the group's processes can still get. The kernel takes the page cache back for them.
    pub fn available_bytes(&self) -> Option<u64> {
        let usage = number(&self.dir.join(self.version.usage))?;
        let page_cache = sum_of_counters(&self.dir, &self.version.page_cache)?;
        Some(self.limit_bytes.saturating_sub(usage.saturating_sub(page_cache)))
    }

    /// Whether less than a tenth of the limit is available, and less than 256 MiB.
    pub fn is_almost_full(&self) -> bool {
        self.available_bytes().is_some_and(|bytes| bytes < (self.limit_bytes / 10).min(256 << 20))
    }
}

/// `None` if the group in `dir` has none of these counters.
fn sum_of_counters(dir: &Path, names: &[&str]) -> Option<u64> {
    let counters = fs::read_to_string(dir.join("memory.stat")).ok()?;
    counters
        .lines()
        .filter_map(|line| line.split_once(' '))
        .filter(|(name, _)| names.contains(name))
        .filter_map(|(_, bytes)| bytes.parse().ok())
        .reduce(u64::saturating_add)
}

fn number(path: &Path) -> Option<u64> {
    fs::read_to_string(path).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit and the available bytes of each group on a machine with these files.
    fn groups(files: &[(&str, &str)]) -> Vec<(u64, Option<u64>)> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let groups = ControlGroup::below(root.path());
        groups.iter().map(|group| (group.limit_bytes, group.available_bytes())).collect()
    }

    #[test]
    fn the_limit_of_a_pod_counts_for_its_container() {
        let found = groups(&[
            ("proc/self/cgroup", "0::/pod/container\n"),
            ("sys/fs/cgroup/pod/container/memory.max", "max\n"),
            ("sys/fs/cgroup/pod/memory.max", "1000\n"),
            ("sys/fs/cgroup/pod/memory.current", "900\n"),
            ("sys/fs/cgroup/pod/memory.stat", "anon 600\nactive_file 100\ninactive_file 200\n"),
        ]);
        assert_eq!(found, [(1000, Some(400))]);
    }

    #[test]
    fn a_container_with_version_1_has_its_group_at_the_mount_point() {
        let mut files = [
            ("proc/self/cgroup", "5:cpu:/other\n4:memory:/docker/1\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "900\n"),
            ("sys/fs/cgroup/memory/memory.stat", "inactive_file 7\ntotal_inactive_file 50\n"),
        ];
        assert_eq!(groups(&files), [(1000, Some(150))]);
        files[1].1 = "9223372036854771712\n";
        assert_eq!(groups(&files), []);
        files[3].1 = "total_inactive_file 50\nhierarchical_memory_limit 2000\n";
        assert_eq!(groups(&files), [(2000, Some(1150))], "the limit of a hidden parent");
    }

    #[test]
    fn the_lower_of_the_two_limits_of_version_2_counts() {
        for (max, high) in [("max", "1000"), ("2000", "1000"), ("1000", "2000")] {
            let found = groups(&[
                ("proc/self/cgroup", "0::/service\n"),
                ("sys/fs/cgroup/service/memory.max", max),
                ("sys/fs/cgroup/service/memory.high", high),
            ]);
            assert_eq!(found, [(1000, None)]);
        }
    }
}
