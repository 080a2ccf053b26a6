//! Every file of a table begins with the number of the commit that it was written for. A file that is
//! unused when that commit has been made stays unused, so it can be deleted without asking a clock.

const DIGITS: usize = 10;

/// `rest` must be unique.
pub fn file_name(commit: i64, rest: &str) -> String {
    format!("{commit:0DIGITS$}-{rest}")
}

/// `None` for a file that somebody else has written.
pub fn commit_of_file(name: &str) -> Option<i64> {
    name.split_once('-').filter(|(number, _)| number.len() == DIGITS)?.0.parse().ok()
}

/// The folder with the copies of an external catalog's metadata files.
pub const STATES_FOLDER: &str = "states";

/// The URL of the copy for a commit, given that of the directory of a table's rows.
pub fn state_copy(directory: &str, commit: i64) -> String {
    format!("{directory}/{STATES_FOLDER}/{}", file_name(commit, "rows.metadata.json"))
}
