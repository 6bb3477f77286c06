//! Where the programs are that tests start.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// Returns the root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("a crate in tests/")
}

/// Returns the path of the program that was built with the running test or benchmark.
pub fn built_program() -> PathBuf {
    // Older releases of Cargo set the variable only while they compile. They put tests into the
    // folder `deps` beside the program.
    env::var_os("CARGO_BIN_EXE_headcount").map(PathBuf::from).unwrap_or_else(|| {
        let test = env::current_exe().expect("the path of this program");
        test.parent().expect("a folder").with_file_name("headcount")
    })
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
