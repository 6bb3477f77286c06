//! Enforces the layers of ARCHITECTURE.md, and the limits that keep files small and `unsafe` rare.

mod engine;
mod outline;
mod rules;
mod snippets;

use rules::{File, Inside};
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// The crates that have only state and functions: no tokio, I/O, clock, randomness or locks.
const PURE: &[&str] = &["base", "config", "resp", "rdb", "crdt", "paxos", "acl"];

/// The crates whose parts have layers, from the bottom up. A file imports only from lower layers.
/// ARCHITECTURE.md draws each of them from the top down.
const INSIDES: &[Inside] = &[
    Inside {
        folder: "store",
        layers: &[
            &["allocator", "key", "locks"],
            &["forms", "watchers"],
            &["table"],
            &["scope"],
            &["access", "changes"],
            &["tests"],
        ],
    },
    Inside {
        folder: "replication",
        layers: &[
            &["caller", "class", "progress", "settings"],
            &["timeline"],
            &["slot_map"],
            &["wire"],
            &["groups"],
            &["roster"],
            &["recorder", "service", "status"],
            &["forwarding", "quorum", "ticks"],
            &["merging", "outbound", "tombstones"],
            &["anti_entropy", "identity"],
            &["members", "peers"],
            &["versions"],
            &["absence", "admission", "folding"],
            &["journal"],
            &["batch_logs"],
            &["effects"],
            &["facts"],
            &["catching_up", "garbage", "leadership", "membership", "synced"],
            &["engine"],
        ],
    },
    Inside {
        folder: "tools",
        layers: &[
            &["cli", "data_directory"],
            &["remote"],
            &["backup", "transfer"],
            &["compare", "dump", "export", "import", "leave", "rebalance", "restore", "status"],
            &["follow", "scale"],
            &["container", "demo"],
        ],
    },
];

/// The files that may contain `unsafe`: smaller boxes, the mapped redo file, Lua's stack, the
/// counting allocator, and the system calls of macOS.
const UNSAFE: &[&str] =
    &["base/slim.rs", "log/mapped.rs", "script/stack.rs", "store/allocator.rs", "system/macos.rs"];

/// The tests share these files, so that each is parsed once.
static SOURCES: LazyLock<Vec<File>> = LazyLock::new(|| files("src"));

const FILE_LINES_MAX: usize = 500;
const FUNCTION_LINES_MAX: usize = 60;

#[test]
fn files_import_from_lower_layers_only() {
    holds(&rules::wrong_imports(INSIDES, &SOURCES));
}

#[test]
fn every_folder_has_its_layer() {
    for inside in INSIDES {
        holds(&rules::unplaced_inside(inside, &SOURCES));
    }
}

#[test]
fn pure_crates_know_no_clock_and_no_world() {
    holds(&rules::impurities(PURE, &SOURCES));
}

/// The engine's lock is held while the store is drained, and simulators run both.
#[test]
fn the_store_and_replication_read_no_clock_and_do_not_sleep() {
    let is_checked = |path: &str| {
        (path.starts_with("store/") || path.starts_with("replication/"))
            && path != "store/locks/overrun.rs"
    };
    for file in SOURCES.iter().filter(|file| is_checked(&file.path)) {
        let code = file.text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        let found = ["Instant", "SystemTime", "sleep("].map(|word| code.contains(word));
        assert_eq!(found, [false; 3], "src/{}", file.path);
    }
}

#[test]
fn layouts_know_nothing_of_writes_and_merges() {
    let names = ["Collection", "CollectionDelta", "Compact", "Write", "Tombstones", "merge"];
    holds(&uses_of(&names, "crdt/collection/layout/"));
}

#[test]
fn commands_know_no_layout() {
    for folder in ["store/access/", "command/"] {
        holds(&uses_of(&["Packed", "Chunked", "LongList", "MemberTable"], folder));
    }
}

#[test]
fn unsafe_code_stands_where_it_is_allowed() {
    holds(&rules::unsafe_code(UNSAFE, &SOURCES));
}

/// `.ci/soak macos` finds all that does not compile there, but takes minutes.
#[test]
fn only_one_crate_depends_on_the_system() {
    holds(&rules::system_dependencies("system/", &SOURCES));
}

/// With `cfg!` the compiler and Clippy see both branches, so a debug build checks the code of a
/// release too.
#[test]
fn no_code_is_compiled_only_with_or_without_debug_assertions() {
    for file in SOURCES.iter() {
        let rest = file.text.replace("cfg!(debug_assertions)", "");
        assert!(
            !rest.contains("debug_assertions"),
            "src/{}: use cfg!(debug_assertions)",
            file.path
        );
    }
}

#[test]
fn files_are_short() {
    for folder in ["src", "tests", "benches"] {
        holds(&rules::long_files(FILE_LINES_MAX, &files(folder)));
    }
}

/// A file that several crates include is compiled for each, and hides its dead code from all.
#[test]
fn shared_code_is_in_a_crate_and_not_included_by_its_path() {
    for folder in ["src", "tests", "benches"] {
        for File { path, text, .. } in files(folder) {
            let includes = text.lines().any(|line| line.trim_start().starts_with("#[path"));
            assert!(!includes, "{folder}/{path}: move the module to a crate such as tests/testkit");
        }
    }
}

#[test]
fn functions_are_short() {
    holds(&rules::long_functions(FUNCTION_LINES_MAX, &SOURCES));
}

#[test]
fn the_code_map_has_every_crate_after_those_that_it_uses() {
    let text = architecture();
    let section = text.split("\n## ").find(|section| section.starts_with("Code map\n"));
    let rows = section.unwrap_or_default().lines().filter_map(|line| line.strip_prefix("| `"));
    let mut earlier = Vec::new();
    for (name, rest) in rows.filter_map(|row| row.split_once('`')) {
        assert_eq!(rest.starts_with(" (pure)"), PURE.contains(&name), "is {name} pure?");
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/{name}/Cargo.toml"));
        let manifest = fs::read_to_string(path).expect("a crate");
        for line in manifest.lines().filter_map(|line| line.strip_prefix("headcount-")) {
            let used = line.split(['.', ' ']).next().unwrap_or_default();
            assert!(earlier.contains(&used), "{name} uses {used}");
        }
        earlier.push(name);
    }
    for name in SOURCES.iter().filter_map(|file| file.path.strip_suffix("/lib.rs")) {
        assert!(earlier.contains(&name), "the code map lacks {name}");
    }
}

#[test]
fn architecture_md_draws_the_layers_inside_folders() {
    let text = architecture();
    for Inside { folder, layers } in INSIDES {
        let wanted: Vec<Vec<&str>> = layers.iter().rev().map(|layer| layer.to_vec()).collect();
        let heading = format!("### Inside `src/{folder}`");
        assert_eq!(drawn_layers(&text, &heading), wanted, "{heading}, top down: name, name │ …");
    }
}

fn architecture() -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("ARCHITECTURE.md");
    fs::read_to_string(path).expect("ARCHITECTURE.md")
}

/// Returns the names to the left of `│` in each line of the first code block under a heading. Lines
/// without a name continue the one above.
fn drawn_layers<'t>(text: &'t str, heading: &str) -> Vec<Vec<&'t str>> {
    let section = text.split_once(heading).map_or("", |(_, section)| section);
    let block = section.split("```").nth(1).unwrap_or_default();
    let rows = block.lines().filter_map(|line| line.split_once('│'));
    let names = rows.map(|(names, _)| names.split(',').map(str::trim).collect::<Vec<_>>());
    names.filter(|names| *names != [""]).collect()
}

/// Returns the places where the code in a folder of `src` has one of the names, apart from its
/// tests.
fn uses_of(names: &[&str], folder: &str) -> Vec<String> {
    assert!(SOURCES.iter().any(|file| file.path.starts_with(folder)), "no files in {folder}");
    let mut found = Vec::new();
    for file in SOURCES.iter().filter(|file| file.path.starts_with(folder)) {
        let code = file.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let last_line = code.lines().count();
        for word in file.outline().words.iter().take_while(|word| word.line <= last_line) {
            if names.contains(&word.text.as_str()) {
                found.push(format!("src/{}:{}: {}", file.path, word.line, word.text));
            }
        }
    }
    found
}

fn holds(wrong: &[String]) {
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n"));
}

/// Returns the Rust files below a folder of the package.
fn files(folder: &str) -> Vec<File> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let mut found = Vec::new();
    let mut folders = vec![root.clone()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder of the package") {
            let path = entry.expect("its entries").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let below = path.strip_prefix(&root).expect("a path below the folder");
                let text = fs::read_to_string(&path).expect("source text");
                found.push(File::new(below.to_string_lossy().replace('\\', "/"), text));
            }
        }
    }
    assert!(!found.is_empty(), "no files in {folder}");
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}
