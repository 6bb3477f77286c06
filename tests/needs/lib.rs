//! Makes a test show as ignored where the machine lacks something that the test needs.
//!
//! Rust decides at compile time whether a test is ignored, so `build.rs` probes the machine, and
//! does so again when PATH or one of its folders changes. `probes.rs` has the names of all needs.
//!
//! If `HEADCOUNT_TESTS_MISSING` is set, it replaces the probes: it lists the missing needs, with
//! spaces between them. All other tests run, and fail if something is missing. CI sets it.
//!
//! The needs `release…` are always probed. They are about the released program whose absolute path
//! is in `HEADCOUNT_TESTS_RELEASE`.

use proc_macro::{TokenStream, TokenTree};

include!("probes.rs");

/// Ignores a test unless the machine has all of these: `#[needs("helm", "curl")]`.
#[proc_macro_attribute]
pub fn needs(names: TokenStream, test: TokenStream) -> TokenStream {
    // Attributes are expanded from the top, so an earlier `#[test]` would not see `#[ignore]`.
    let is_test =
        |token| matches!(token, TokenTree::Group(it) if it.stream().to_string() == "test");
    assert!(test.clone().into_iter().any(is_test), "#[needs] has to come before #[test]");
    let missing = missing_among(&names).join(" and ");
    match missing.is_empty() {
        true => test,
        false => {
            code(&format!("#[ignore = \"needs {missing}\"]")).into_iter().chain(test).collect()
        }
    }
}

/// Whether the machine has all of these: `has!("redis-server")`.
#[proc_macro]
pub fn has(names: TokenStream) -> TokenStream {
    code(&missing_among(&names).is_empty().to_string())
}

fn missing_among(names: &TokenStream) -> Vec<&'static str> {
    let known = |name: &str| {
        let found = PROBES.iter().find(|(known, _)| *known == name.trim().trim_matches('"'));
        found.unwrap_or_else(|| panic!("{name} is not in tests/needs/probes.rs")).0
    };
    let is_missing = |name: &&str| env!("MISSING_NEEDS").split(' ').any(|it| it == *name);
    names.to_string().split(',').map(known).filter(is_missing).collect()
}

fn code(text: &str) -> TokenStream {
    text.parse().expect("valid Rust")
}
