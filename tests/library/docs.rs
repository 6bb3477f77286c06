//! Checks that docs/reference/commands.md matches the command table. `UPDATE_EXPECT=1 cargo test
//! --test library docs` rewrites it.

use headcount_command::{registry, table::reference};
use std::fs;
use std::path::Path;

#[test]
fn commands_are_documented_from_the_table() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/commands.md");
    let wanted = reference::markdown();
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&path, &wanted).expect("docs/reference/commands.md is written");
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(
        written == wanted,
        "docs/reference/commands.md is not what the table says: run `UPDATE_EXPECT=1 cargo test --test library docs`"
    );
}

#[test]
fn every_command_is_in_the_reference() {
    let text = reference::markdown();
    let is_missing = |name: &String| !text.contains(&format!("\n### {name}\n"));
    let commands = registry::all().iter().filter(|entry| entry.command.subcommands.is_empty());
    let names = commands.map(|entry| entry.full_name.replace('|', " ").to_ascii_uppercase());
    let missing: Vec<String> = names.filter(is_missing).collect();
    assert!(missing.is_empty(), "{missing:?}");
}
