//! Tells which build is measured, since an optimisation across crates changes the results.

use super::server::other_headcount;
use std::env;
use std::path::Path;

/// Returns the Cargo profile of the measured program. `HEADCOUNT_BENCH_PROFILE` names that of
/// `HEADCOUNT_BENCH_PROGRAM`, which is unknown otherwise.
fn measured_profile() -> Option<String> {
    match other_headcount() {
        Some(_) => env::var("HEADCOUNT_BENCH_PROFILE").ok(),
        None => Some(own_profile()),
    }
}

/// Returns the Cargo profile of the benchmark, and of the program that was built with it.
pub fn own_profile() -> String {
    let program = headcount_testkit::built_program();
    let folder = program.parent().and_then(Path::file_name);
    match &*folder.unwrap_or_default().to_string_lossy() {
        "debug" => "dev".to_owned(),
        // The profiles `release` and `bench` share this folder, and Cargo does not tell a program
        // which one it was built with. `cargo bench` uses the latter by default.
        "release" => env::var("HEADCOUNT_BENCH_PROFILE")
            .ok()
            .filter(|_| other_headcount().is_none())
            .unwrap_or("bench".to_owned()),
        other => other.to_owned(),
    }
}

/// Returns a sentence that names the profiles of the server and of the load generator.
pub fn describe() -> String {
    let own = own_profile();
    match measured_profile() {
        Some(measured) if measured == own => format!("Built with the profile `{own}`."),
        Some(measured) => {
            format!("Built with the profile `{measured}`, the load generator with `{own}`.")
        }
        None => "The profile of the build is unknown.".to_owned(),
    }
}
