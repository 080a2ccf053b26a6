//! An erasure has to reach every cache that holds records, so each cache is named in one list.

use anyhow::Result;
use strandline_harness::workspace;

const LIST: &str = "broker/capabilities/erasure/src/caches.rs";

/// It holds nothing itself. The files that use it are listed instead.
const LIBRARY: &str = "broker/common/cache/";

const FOLDERS: [&str; 4] = ["broker/", "metadata/", "tiering/", "transport/"];

pub(crate) fn check() -> Result<Vec<String>> {
    let list = std::fs::read_to_string(workspace::root().join(LIST))?;
    let files = workspace::tracked_files()?;
    let sources = files.iter().filter_map(|path| path.to_str()).filter(|path| {
        path.ends_with(".rs")
            && path.contains("/src/")
            && !path.starts_with(LIBRARY)
            && FOLDERS.iter().any(|folder| path.starts_with(folder))
    });
    let mut complaints = Vec::new();
    for path in sources.filter(|path| !list.contains(&format!("`{path}`"))) {
        if std::fs::read_to_string(workspace::root().join(path))?.lines().any(declares_cache) {
            complaints.push(format!("{path} has a cache that {LIST} does not name"));
        }
    }
    Ok(complaints)
}

fn declares_cache(line: &str) -> bool {
    let mut words =
        line.split(|letter: char| !letter.is_alphanumeric()).skip_while(|it| *it != "struct");
    let is_built = line.contains("CacheBuilder::new") || line.contains("BoundedCache::new");
    is_built || words.nth(1).is_some_and(|name| name.ends_with("Cache"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_are_found_by_their_type_or_their_builder() {
        for line in [
            "pub(crate) struct TailCache {",
            "struct Cache<K>(K);",
            "CacheBuilder::new(9)",
            "BoundedCache::new(9)",
        ] {
            assert!(declares_cache(line), "{line}");
        }
        for line in ["struct Cached {", "struct CacheOptions {", "    cache: TailCache,"] {
            assert!(!declares_cache(line), "{line}");
        }
    }
}
