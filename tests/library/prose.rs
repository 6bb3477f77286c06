//! Checks that comments fit into a line and use the names of the code, that links and paths of
//! pages lead somewhere, and that the manual stays short.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const COMMENT_WIDTH_MAX: usize = 100;

/// Earlier names for concepts that have a usual name in the field, such as "tombstone".
const REPLACED: &[&str] =
    &["whoever", "desk", "errand", "grave", "graves", "comeback", "vow", "vowed", "rule g"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the files below `folder` with an extension. Hidden folders and build output are skipped.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder").flatten() {
        let (path, name) = (entry.path(), entry.file_name());
        let name = name.to_string_lossy();
        let is_skipped = name.starts_with('.') || name.starts_with("target") || name == "data";
        if path.is_dir() && !is_skipped && name != "node_modules" {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|other| other == extension) {
            found.push(path);
        }
    }
    found
}

/// Calls `check` for each comment line of the Rust code, and fails with what it returns.
fn check_comments(check: impl Fn(&str) -> Option<String>) {
    let folders = ["src", "tests", "benches"].map(|folder| root().join(folder));
    let mut wrong = Vec::new();
    for file in folders.iter().flat_map(|folder| files(folder, "rs")) {
        let text = fs::read_to_string(&file).expect("a source file");
        let comments = text.lines().enumerate().filter(|(_, line)| is_comment(line));
        wrong.extend(comments.filter_map(|(at, line)| {
            Some(format!("{}:{}: {}", file.display(), at + 1, check(line)?))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with("//")
}

#[test]
fn comments_fit_into_a_line() {
    check_comments(|line| {
        let width = line.chars().count();
        (width > COMMENT_WIDTH_MAX).then(|| format!("{width} characters"))
    });
}

#[test]
fn comments_use_the_terms_of_the_field() {
    check_comments(|line| {
        let line = line.to_lowercase();
        let is_in = |word: &&&str| {
            let mut found = line.match_indices(**word);
            found.any(|(at, _)| {
                let (before, behind) = (&line[..at], &line[at + word.len()..]);
                !before.ends_with(char::is_alphanumeric)
                    && !behind.starts_with(char::is_alphanumeric)
            })
        };
        REPLACED.iter().find(is_in).map(|word| format!("\"{word}\""))
    });
}

/// The anchor that GitHub gives to a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().to_lowercase();
    let kept = kept.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

fn anchors(page: &str) -> BTreeSet<String> {
    let mut is_code = false;
    let headings = page.lines().filter(|line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code && line.starts_with('#')
    });
    headings.map(|line| anchor(line.trim_start_matches('#'))).collect()
}

/// Returns what the links of a page point to, without those to other sites.
fn targets(page: &str) -> impl Iterator<Item = &str> {
    let links = page.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    links
        .filter(|link| !link.contains("://") && !link.starts_with("mailto:") && !link.contains(' '))
}

/// Whether a file exists, and has the section if it is a page.
fn exists(file: &Path, section: &str) -> bool {
    let is_page = file.extension().is_some_and(|extension| extension == "md");
    file.exists()
        && (section.is_empty()
            || !is_page
            || anchors(&fs::read_to_string(file).unwrap_or_default()).contains(section))
}

#[test]
fn links_in_pages_lead_somewhere() {
    let mut dead = Vec::new();
    for page in files(root(), "md") {
        let text = fs::read_to_string(&page).expect("a page");
        for target in targets(&text) {
            let (path, fragment) = target.split_once('#').unwrap_or((target, ""));
            let file = match path {
                "" => page.clone(),
                _ => page.with_file_name("").join(path),
            };
            if !exists(&file, fragment) {
                dead.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert!(dead.is_empty(), "{}", dead.join("\n"));
}

/// Problems, errors, alerts and comments name pages and sections of the manual.
#[test]
fn paths_in_messages_and_comments_lead_to_their_sections() {
    let is_in_path = |it: char| it.is_ascii_alphanumeric() || "/.#-".contains(it);
    let folders = ["src", "tests", "benches", "packaging"].map(|folder| root().join(folder));
    let extensions = ["rs", "js", "html", "json", "yml", "yaml", "tpl", "txt", "cfg", "service"];
    let of_folder =
        |folder| extensions.into_iter().flat_map(move |extension| files(folder, extension));
    let (mut count, mut dead) = (0, Vec::new());
    for file in folders.iter().map(PathBuf::as_path).flat_map(of_folder) {
        let text = fs::read_to_string(&file).expect("a text");
        for word in text.split(|it| !is_in_path(it)).filter(|word| word.contains(".md")) {
            let path = word.rsplit("docs/").next().unwrap_or(word).trim_end_matches('.');
            if path.split_once('/').is_some_and(|(part, _)| root().join("docs").join(part).is_dir())
                && path.starts_with(char::is_alphabetic)
            {
                count += 1;
                let (page, section) = path.split_once('#').unwrap_or((path, ""));
                if !exists(&root().join("docs").join(page), section) {
                    dead.push(format!("{}: {path}", file.display()));
                }
            }
        }
    }
    assert!(count > 100 && dead.is_empty(), "of {count} paths:\n{}", dead.join("\n"));
}

/// A manual that grows beyond this is no longer read. Drop a topic before you add one.
#[test]
fn the_manual_has_at_most_90_000_words() {
    let others = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md"];
    let pages =
        files(&root().join("docs"), "md").into_iter().chain(others.map(|it| root().join(it)));
    let texts = pages.map(|page| fs::read_to_string(page).expect("a page"));
    let words: usize = texts.map(|text| text.split_whitespace().count()).sum();
    assert!(words <= 90_000, "{words} words");
}
