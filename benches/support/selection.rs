//! Selects rows of a table by the option `--only=TEXT,TEXT`, and reads other options.

use std::io;

/// Returns the value of `--only`, if the command line has it.
pub fn only() -> Option<String> {
    option("only")
}

fn option(name: &str) -> Option<String> {
    std::env::args().find_map(|word| word.strip_prefix(&format!("--{name}=")).map(str::to_owned))
}

/// Returns the value of the option `--NAME=NUMBER`, if the command line has it.
///
/// # Errors
/// Fails if the value is not a positive integer.
pub fn number(name: &str) -> io::Result<Option<usize>> {
    let invalid = || io::Error::other(format!("--{name} takes a positive integer"));
    option(name).map(|it| it.parse().ok().filter(|it| *it > 0).ok_or_else(invalid)).transpose()
}

/// Whether the row with this name is to be measured: it contains one of the texts of `--only`, or
/// there is no such option.
pub fn is_selected(name: &str) -> bool {
    only().is_none_or(|texts| texts.split(',').any(|text| name.contains(text)))
}

/// Checks that each text of `--only` selects one of the rows with these names.
///
/// # Errors
/// Fails with a list of the names otherwise.
pub fn check(names: &[String]) -> io::Result<()> {
    let Some(texts) = only() else { return Ok(()) };
    match texts.split(',').find(|text| !names.iter().any(|name| name.contains(text))) {
        Some(text) => Err(io::Error::other(format!(
            "no row has '{text}' in its name. The rows are: {}",
            names.join("; ")
        ))),
        None => Ok(()),
    }
}
