//! Where the programs are that tests start.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// Returns the root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("a crate in tests/")
}

/// Returns the path of the program that was built with the running test or benchmark.
pub fn built_program() -> PathBuf {
    env::var_os("CARGO_BIN_EXE_headcount")
        .expect("a test or benchmark that Cargo has started")
        .into()
}

/// Returns the path of the program under test: [`built_program`], or `HEADCOUNT_TESTS_PROGRAM`
/// (absolute, or relative to the repository) for tests that need an optimised build.
pub fn program() -> String {
    let named = env::var_os("HEADCOUNT_TESTS_PROGRAM").map(|path| repository().join(path));
    named.unwrap_or_else(built_program).display().to_string()
}

/// Returns the path of the library that gives a process a clock of its own, if it is installed.
pub fn faketime() -> Option<PathBuf> {
    let folders = fs::read_dir("/usr/lib").ok()?.filter_map(|entry| Some(entry.ok()?.path()));
    let mut paths = folders.map(|folder| folder.join("faketime/libfaketimeMT.so.1"));
    paths.find(|path| path.exists())
}
