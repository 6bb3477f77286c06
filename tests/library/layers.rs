//! Enforces the layers of ARCHITECTURE.md, and the limits that keep files small and `unsafe` rare.

mod imports;
mod rules;
mod snippets;
mod source;

use rules::{File, Inside, Layer};
use std::fs;
use std::path::Path;

/// The layers from the bottom up. A file imports only from lower layers, and within its own layer
/// never from a sibling folder. ARCHITECTURE.md has the same table from the top down.
const LAYERS: &[Layer] = &[
    Layer { folders: &["base"], pure: true },
    Layer { folders: &["crdt", "config", "resp", "rdb", "paxos"], pure: true },
    Layer { folders: &["acl"], pure: true },
    Layer { folders: &["metrics", "log", "script"], pure: false },
    Layer { folders: &["store"], pure: false },
    Layer { folders: &["replication"], pure: false },
    Layer { folders: &["net", "client"], pure: false },
    Layer { folders: &["node"], pure: false },
    Layer { folders: &["command"], pure: false },
    Layer { folders: &["peer", "disk", "consensus", "http"], pure: false },
    Layer { folders: &["server", "cli"], pure: false },
    Layer { folders: &["remote"], pure: false },
    Layer { folders: &["import", "backup", "rebalance", "status"], pure: false },
    Layer { folders: &["migrate", "scale"], pure: false },
    Layer { folders: &["main"], pure: false },
];

/// The folders that have layers of their own, in which the same holds. ARCHITECTURE.md draws each
/// of them from the top down.
const INSIDES: &[Inside] = &[
    Inside {
        folder: "store",
        layers: &[
            &["key", "locks"],
            &["forms", "watchers"],
            &["table"],
            &["scope"],
            &["access", "changes"],
        ],
    },
    Inside {
        folder: "replication",
        layers: &[
            &["caller", "progress", "settings"],
            &["wire"],
            &["groups"],
            &["service", "status"],
            &["garbage", "merging", "outbound"],
            &["anti_entropy", "identity"],
            &["members", "peers"],
            &["versions"],
            &["rejoin"],
            &["journal"],
            &["engine"],
        ],
    },
];

/// The files that may contain `unsafe`: the counting allocator, and smaller boxes.
const UNSAFE: &[&str] = &["base/slim.rs", "metrics/memory.rs"];

const FILE_LINES_MAX: usize = 500;
const FUNCTION_LINES_MAX: usize = 60;

#[test]
fn files_import_from_lower_layers_only() {
    holds(&rules::wrong_imports(LAYERS, INSIDES, &files("src")));
}

#[test]
fn every_folder_has_its_layer() {
    holds(&rules::unplaced(LAYERS, &files("src")));
    for inside in INSIDES {
        holds(&rules::unplaced_inside(inside, &files("src")));
    }
}

#[test]
fn pure_layers_know_no_clock_and_no_world() {
    holds(&rules::impurities(LAYERS, &files("src")));
}

/// The engine's lock is held while the store is drained, and simulators run both.
#[test]
fn the_store_and_replication_read_no_clock_and_do_not_sleep() {
    let is_checked = |path: &str| {
        (path.starts_with("store/") || path.starts_with("replication/"))
            && path != "store/locks/overrun.rs"
    };
    for file in files("src").iter().filter(|file| is_checked(&file.path)) {
        let code = file.text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        let found = ["Instant", "SystemTime", "sleep("].map(|word| code.contains(word));
        assert_eq!(found, [false; 3], "src/{}", file.path);
    }
}

#[test]
fn unsafe_code_stands_where_it_is_allowed() {
    holds(&rules::unsafe_code(UNSAFE, &files("src")));
}

#[test]
fn files_are_short() {
    for folder in ["src", "tests", "benches"] {
        holds(&rules::long_files(FILE_LINES_MAX, &files(folder)));
    }
}

#[test]
fn functions_are_short() {
    holds(&rules::long_functions(FUNCTION_LINES_MAX, &files("src")));
}

#[test]
fn architecture_md_has_the_same_table() {
    let written = documented_layers(&architecture());
    let wanted: Vec<_> = LAYERS
        .iter()
        .rev()
        .map(|layer| (layer.folders.iter().map(|name| (*name).to_owned()).collect(), layer.pure))
        .collect();
    assert_eq!(written, wanted, "the table under `## Layers`, top down: | `folders` | pure | …");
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

/// Returns the rows of the table under `## Layers`: the folders in backticks in the first cell, and
/// whether the second cell says that the layer is pure.
fn documented_layers(text: &str) -> Vec<(Vec<String>, bool)> {
    let section = text.split("\n## ").find(|section| section.starts_with("Layers\n"));
    let rows = section.unwrap_or_default().lines().filter(|line| line.starts_with("| `"));
    let row = |line: &str| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let names = cells[1].split('`').skip(1).step_by(2).map(str::to_owned);
        (names.collect(), cells[2] == "pure")
    };
    rows.map(row).collect()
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
                found.push(File { path: below.to_string_lossy().replace('\\', "/"), text });
            }
        }
    }
    assert!(!found.is_empty(), "no files in {folder}");
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}
