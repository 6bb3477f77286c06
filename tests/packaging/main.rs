//! The alerts, checked with `promtool`. Without that program the tests are skipped with a message.

mod alerts;

use std::process::Command;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Whether a program is installed. If it is not, the output says that the test is skipped.
fn is_installed(program: &str) -> bool {
    let is_installed = Command::new(program).arg("--help").output().is_ok();
    if !is_installed {
        println!("skipped: no {program} in PATH");
    }
    is_installed
}

/// Runs a command, and returns its standard output, or all its output if it has failed.
fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().expect("a program that starts");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    match output.status.success() {
        true => Ok(stdout),
        false => Err(stdout + &String::from_utf8_lossy(&output.stderr)),
    }
}
