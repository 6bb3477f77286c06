//! Finds out what the machine lacks, and tells Cargo when to look again.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

include!("probes.rs");

const MISSING: &str = "HEADCOUNT_TESTS_MISSING";

fn main() {
    println!("cargo::rerun-if-env-changed={MISSING}");
    let missing = env::var(MISSING).unwrap_or_else(|_| probe());
    println!("cargo::rustc-env=MISSING_NEEDS={missing}");
}

fn probe() -> String {
    let succeeds = |script: &str| {
        Command::new("sh").args(["-c", script]).output().is_ok_and(|it| it.status.success())
    };
    let missing = PROBES.iter().filter(|(_, script)| !succeeds(script)).map(|(name, _)| *name);
    // Installing or removing a program changes a folder of PATH. Cargo would build the tests again
    // each time if it had to watch a folder that does not exist.
    println!("cargo::rerun-if-env-changed=PATH");
    let path = env::var_os("PATH").unwrap_or_default();
    for folder in env::split_paths(&path).filter(|folder| is_worth_watching(folder)) {
        println!("cargo::rerun-if-changed={}", folder.display());
    }
    missing.collect::<Vec<_>>().join(" ")
}

/// Cargo watches all that is below a folder, which must not include the output of the build.
fn is_worth_watching(folder: &Path) -> bool {
    let output = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    folder.is_absolute() && folder.is_dir() && !output.starts_with(folder)
}
