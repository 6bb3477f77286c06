//! Finds flags in which the shell has replaced a wildcard by the names of files. These names are
//! valid prefixes, so the server would start, and treat no key as it was asked to.

use super::error::CliError;
use headcount_config::{lines, table};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};

/// Checks the flags, given as lines of redis.conf, against the working directory. Returns a warning
/// for each list that names a file, which may be a coincidence.
///
/// # Errors
/// Fails if a list names all files, and there are several.
pub(super) fn check(flags: &str) -> Result<Vec<String>, CliError> {
    let mut warnings = Vec::new();
    for words in lines(flags.as_bytes()).filter_map(|line| line.words.ok()) {
        let [name, values @ ..] = words.as_slice() else { continue };
        let Some(name) = table::find(name).filter(|it| it.splits()).map(|it| it.name) else {
            continue;
        };
        let is_file = |value: &&Vec<u8>| fs::symlink_metadata(OsStr::from_bytes(value)).is_ok();
        let Some(file) = values.iter().find(is_file) else { continue };
        if names_all_files(values) {
            return Err(CliError::Usage(format!(
                "--{name} has the names of all files in this directory, which the shell puts in \
                 place of *. Write --{name} '*'. If these values are meant, repeat the flag for each"
            )));
        }
        warnings.push(format!(
            "--{name} has '{}', which is the name of a file. If the shell has put it in place of \
             a wildcard, use quotes",
            file.escape_ascii()
        ));
    }
    Ok(warnings)
}

/// Whether `*` stands for several files, and all of them are among the values.
fn names_all_files(values: &[Vec<u8>]) -> bool {
    let entries = fs::read_dir(".").into_iter().flatten().map_while(Result::ok);
    let names = entries.map(|entry| entry.file_name().into_vec());
    let visible = Vec::from_iter(names.filter(|it| !it.starts_with(b".")).take(values.len() + 1));
    visible.len() > 1 && visible.iter().all(|name| values.contains(name))
}
