//! Options of `headcount status`.

use super::error::CliError;
use super::login::Login;
use super::usage;
use super::walk::{Walked, walk};

/// Options of `headcount status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusOptions {
    pub login: Login,
    /// Whether the status is shown again every second.
    pub watch: bool,
    pub json: bool,
}

/// Parses the options.
///
/// # Errors
/// Fails if an option is unknown or invalid, lacks its value, or contradicts another one.
pub fn parse(arguments: &[&[u8]]) -> Result<StatusOptions, CliError> {
    let wrong = |problem: &str| usage::wrong(problem, usage::STATUS);
    match walk(arguments, &[b"--watch", b"--json"], |_, _| Ok(false)) {
        Ok(Walked { login, file: None, switches }) => {
            let is_on = |switch: &[u8]| switches.contains(&switch);
            Ok(StatusOptions { login, watch: is_on(b"--watch"), json: is_on(b"--json") })
        }
        Ok(Walked { file: Some(word), .. }) => {
            Err(wrong(&format!("unexpected argument '{}'", word.display())))
        }
        Err(problem) => Err(wrong(&problem)),
    }
}
