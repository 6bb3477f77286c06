//! Applies the rules to small made-up source trees, with violations that they must find and code
//! that they must accept.

use crate::layers::rules::{self, File, Inside};

const PURE: &[&str] = &["low"];

const INSIDES: &[Inside] =
    &[Inside { folder: "high", layers: &[&["shared"], &["left"], &["right"]] }];

/// Returns a tree of the usual files and one with the given text.
fn tree(path: &str, text: &str) -> Vec<File> {
    let usual = [
        "main.rs",
        "low/lib.rs",
        "low/part.rs",
        "high/lib.rs",
        "high/shared.rs",
        "high/left/mod.rs",
        "high/left/one.rs",
        "high/right/mod.rs",
        "high/right/two.rs",
    ];
    let file = |path: &str, text: &str| File::new(path.to_owned(), text.to_owned());
    let others = usual.into_iter().filter(|other| *other != path);
    others.map(|other| file(other, "")).chain([file(path, text)]).collect()
}

fn wrong_imports(path: &str, text: &str) -> Vec<String> {
    rules::wrong_imports(&[], &tree(path, text))
}

#[test]
fn imports_from_sibling_folders_are_found() {
    let cases = [
        ("high/left/one.rs", "use crate::right::Thing;"),
        ("high/left/one.rs", "fn f() -> crate::right::two::Thing { todo!() }"),
        ("high/left/one.rs", "use crate::{shared::Fine, right};"),
        ("high/left/one.rs", "use crate::{\n shared::{self, Fine},\n right::{Thing as Other},\n};"),
        ("high/left/one.rs", "use crate::right::two::*;"),
        ("high/left/one.rs", "use super::super::right::two::Thing;"),
        ("high/left/one.rs", "mod tests { use super::super::super::right::Thing; }"),
        ("high/left/one.rs", "pub(crate) use crate::right;"),
        ("high/left/one.rs", "macro_rules! m { () => { $crate::right::f() } }"),
        ("high/left/one.rs", "macro_rules! m { () => { use $crate::{right::A, shared}; } }"),
        ("high/left/one.rs", "fn f() { assert!(a < crate::right::size::<u8>()) }"),
        ("high/left/one.rs", "#[derive(crate::right::Trait)] struct A;"),
        ("high/left/one.rs", "const A: char = '\\''; use crate::right::A; const B: char = '\"';"),
        ("high/left/one.rs", "fn f<'a>(a: &'a str) {} use crate::right::A; fn g<'a>(a: &'a u8) {}"),
        ("high/left/mod.rs", "use super::right::Thing;"),
    ];
    for (path, text) in cases {
        let wrong = wrong_imports(path, text);
        let [one] = &wrong[..] else { panic!("{path}: {text}: {wrong:?}") };
        assert!(one.starts_with(&format!("src/{path}:")), "{one}");
    }
}

#[test]
fn imports_from_below_and_of_ones_own_pass() {
    let cases = [
        ("high/shared.rs", "use headcount_low::{self, part::Thing}; use std::fmt;"),
        ("high/left/one.rs", "use super::Other; use crate::shared::Thing; use headcount_low;"),
        ("high/left/one.rs", "use super::super::shared::Thing;"),
        ("high/left/one.rs", "pub(in crate::right) fn f() {}"),
        ("high/left/one.rs", "mod tests { use super::*; use super::super::Other; }"),
        ("high/lib.rs", "use left::one; pub use self::right::two::Thing;"),
        ("main.rs", "use headcount_high::{left, right};"),
        ("high/left/one.rs", "// use crate::right::Thing;\n/* /* */ use crate::right; */"),
        ("high/left/one.rs", "const A: &str = \"use crate::right::Thing;\";"),
        ("high/left/one.rs", "const A: &str = r#\"\"use crate::right::Thing;\"#;"),
        ("high/left/one.rs", "const A: &[u8] = b\"\\\"use crate::right::Thing;\";"),
    ];
    for (path, text) in cases {
        assert_eq!(wrong_imports(path, text), [""; 0], "{path}: {text}");
    }
}

#[test]
fn a_folder_can_have_layers_of_its_own() {
    let wrong = |path, text| rules::wrong_imports(INSIDES, &tree(path, text)).len();
    assert_eq!(wrong("high/right/two.rs", "use crate::{left::one, shared};"), 0);
    assert_eq!(wrong("high/right/two.rs", "use super::Other; use headcount_low::Thing;"), 0);
    assert_eq!(wrong("high/lib.rs", "pub use left::one; pub use self::right::two::Thing;"), 0);
    assert_eq!(wrong("high/left/one.rs", "use crate::right::Thing;"), 1);
    assert_eq!(wrong("high/shared.rs", "use super::left::Thing;"), 1);
    // What the folder exports may come from any of its parts.
    assert_eq!(wrong("high/left/one.rs", "use crate::Thing;"), 1);
    let parts = rules::unplaced_inside(&INSIDES[0], &tree("high/new.rs", ""));
    assert_eq!(parts, ["high/new"]);
}

#[test]
fn a_line_is_told() {
    let wrong =
        wrong_imports("high/left/one.rs", "\n/* \n */ const A: &str = \"\n\";\nuse crate::right;");
    assert_eq!(
        wrong,
        ["src/high/left/one.rs:5: crate::right: high/right is a sibling folder of high/left"]
    );
}

#[test]
fn impurities_are_found_in_pure_crates_only() {
    let impure = [
        "use std::time::Instant;",
        "use std::time::{Duration, SystemTime};",
        "use std::{fmt, time::{self, Duration}};",
        "use ::std::fs::File;",
        "use tokio;",
        "fn f() { std::thread::sleep(x) }",
        "use rand::Rng as _;",
        "use std::sync::{Arc, Mutex};",
        "use parking_lot::RwLock;",
    ];
    for text in impure {
        assert_eq!(rules::impurities(PURE, &tree("low/part.rs", text)).len(), 1, "{text}");
        assert_eq!(rules::impurities(PURE, &tree("high/shared.rs", text)), [""; 0], "{text}");
    }
    let pure = [
        "use std::time::Duration;",
        "use std::sync::atomic::AtomicU64; use std::sync::OnceLock;",
        "use std::collections::BTreeMap;",
        "// std::fs::read",
    ];
    for text in pure {
        assert_eq!(rules::impurities(PURE, &tree("low/part.rs", text)), [""; 0], "{text}");
    }
}

#[test]
fn unsafe_is_found_where_it_is_not_allowed() {
    for text in ["fn f() { unsafe { g() } }", "#![allow(unsafe_code)]"] {
        let files = tree("low/part.rs", text);
        assert_eq!(rules::unsafe_code(&["high/lib.rs"], &files), ["src/low/part.rs:1: unsafe"]);
        assert_eq!(rules::unsafe_code(&["low/part.rs"], &files), [""; 0]);
    }
    assert_eq!(
        rules::unsafe_code(&[], &tree("low/part.rs", "// unsafe\nconst A: &str = \"unsafe\";")),
        [""; 0]
    );
}

#[test]
fn what_depends_on_the_system_is_found_outside_its_crate() {
    let found = |path, text| rules::system_dependencies("low/", &tree(path, text)).len();
    for text in
        ["nix::unistd::daemon()", r#"read("/proc/meminfo")"#, "e.raw_os_error() == Some(97)"]
    {
        assert_eq!((found("high/lib.rs", text), found("low/part.rs", text)), (1, 0), "{text}");
    }
    assert_eq!(found("high/lib.rs", "use std::os::unix::fs;\n// Linux has fallocate."), 0);
}

#[test]
fn what_is_too_long_is_found() {
    let text = "trait T {\n    fn declared(&self) -> [u8; 4];\n}\n\nfn long(a: [u8; 2]) {\n    if a {\n\
                    b('}')\n    }\n}\n\nfn short() {}\n";
    let files = tree("low/part.rs", text);
    assert_eq!(rules::long_functions(4, &files), ["low/part.rs:5: fn long has 5 lines"]);
    assert_eq!(rules::long_functions(5, &files), [""; 0]);
    let within_macro = tree("low/part.rs", &format!("macro_rules! m {{ () => {{ {text} }} }}"));
    assert_eq!(rules::long_functions(4, &within_macro), rules::long_functions(4, &files));
    assert_eq!(rules::long_files(10, &files), ["low/part.rs: 11 lines"]);
    assert_eq!(rules::long_files(11, &files), [""; 0]);
}
