//! `headcount check DIRECTORY` and `headcount repair`, which work on the files of a stopped node.

use headcount_disk::DirectoryLock;
use headcount_node::paths::is_present;
use std::error::Error;
use std::io::{self, Write};
use std::path::Path;

/// Checks the log in a directory, and the log of linearizable keys, which is a subdirectory or
/// `path` itself.
///
/// # Errors
/// Fails if the data is damaged or cannot be read.
pub fn check(path: &Path) -> Result<(), Box<dyn Error>> {
    path.metadata().map_err(|error| format!("Cannot check {}: {error}", path.display()))?;
    let inner = path.join(headcount_consensus::FOLDER);
    let mut is_sound = true;
    for folder in [path].into_iter().chain(is_present(&inner)?.then_some(&*inner)) {
        let (text, starts) = headcount_disk::check_directory(folder)?;
        is_sound &= starts;
        if folder == inner {
            writeln!(io::stdout(), "{}:", inner.display())?;
        }
        write!(io::stdout(), "{text}")?;
        if folder == inner || headcount_consensus::is_voters(folder) {
            let checked = headcount_consensus::check_log(folder);
            is_sound &= checked.is_ok();
            writeln!(io::stdout(), "{}", checked.unwrap_or_else(|error| error))?;
        }
    }
    if is_sound {
        Ok(())
    } else {
        let advice = "`headcount repair DIRECTORY NEW-DIRECTORY` copies what is intact";
        Err(format!("The data is damaged. {advice}").into())
    }
}

/// Copies the undamaged part of the logs in `from` to `into`. The directory is locked meanwhile,
/// because a voter must not be copied while it votes.
///
/// # Errors
/// Fails if a directory cannot be read, locked or created.
pub fn repair(from: &Path, into: &Path) -> Result<(), Box<dyn Error>> {
    from.read_dir()?;
    let inner = from.join(headcount_consensus::FOLDER);
    let has_inner = is_present(&inner)?;
    let is_voters = headcount_consensus::is_voters(from);
    let home = if is_voters { from.parent().unwrap_or(from) } else { from };
    let _lock = if is_voters || has_inner { DirectoryLock::take_if_unused(home)? } else { None };
    if is_voters {
        return Ok(writeln!(io::stdout(), "{}", headcount_consensus::repair_log(from, into)?)?);
    }
    write!(io::stdout(), "{}", headcount_disk::repair_directory(from, into)?)?;
    if has_inner {
        let text =
            headcount_consensus::repair_log(&inner, &into.join(headcount_consensus::FOLDER))?;
        writeln!(io::stdout(), "{text}")?;
    }
    Ok(())
}
