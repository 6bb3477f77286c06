//! Compares generated files with their sources. With `UPDATE_EXPECT=1`, it writes them instead.

use std::fs;
use std::path::{Path, PathBuf};

const BEGIN: &str =
    "<!-- Generated: `UPDATE_EXPECT=1 cargo test --test library` writes this part. -->\n";
const END: &str = "\n<!-- End of the generated part. -->\n";

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

/// Checks a file that is generated as a whole.
#[track_caller]
pub fn check_file(name: &str, wanted: &str) {
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(path(name), wanted).expect("the file can be written");
    }
    let written = fs::read_to_string(path(name)).unwrap_or_default();
    assert!(written == wanted, "{name} differs from its source: run with UPDATE_EXPECT=1");
}

/// Checks the part of a page between its two markers. The rest of the page is written by hand.
#[track_caller]
pub fn check_part(page: &str, wanted: &str) {
    let text = fs::read_to_string(path(page)).expect("a page");
    let (head, rest) = text.split_once(BEGIN).expect("the marker before the generated part");
    let (_, tail) = rest.split_once(END).expect("the marker after the generated part");
    check_file(page, &format!("{head}{BEGIN}{wanted}{END}{tail}"));
}
