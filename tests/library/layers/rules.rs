//! The rules, as functions that take the files of `src` and return the violations.

use crate::layers::outline::Outline;
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// A crate whose parts have layers. Its parts are its folders, and the files beside them; its
/// `lib.rs` lies above all.
pub struct Inside {
    pub folder: &'static str,
    /// The parts, from the bottom up.
    pub layers: &'static [&'static [&'static str]],
}

/// A source file in `src`.
pub struct File {
    /// The path below `src`, with slashes: `command/set/edit.rs`.
    pub path: String,
    pub text: String,
    outline: OnceLock<Outline>,
}

impl File {
    pub fn new(path: String, text: String) -> File {
        File { path, text, outline: OnceLock::new() }
    }

    /// Parses the file when this is first called.
    pub fn outline(&self) -> &Outline {
        self.outline.get_or_init(|| {
            Outline::of(&self.text).unwrap_or_else(|error| {
                panic!("{}:{}: {error}", self.path, error.span().start().line)
            })
        })
    }
}

/// Paths that a pure crate must not name.
const IMPURE: &[&[&str]] = &[
    &["tokio"],
    &["socket2"],
    &["rand"],
    &["parking_lot"],
    &["crossbeam"],
    &["dashmap"],
    &["tracing"],
    &["std", "net"],
    &["std", "fs"],
    &["std", "io"],
    &["std", "env"],
    &["std", "process"],
    &["std", "thread"],
    &["std", "time", "Instant"],
    &["std", "time", "SystemTime"],
    &["std", "sync", "Mutex"],
    &["std", "sync", "RwLock"],
    &["std", "sync", "Condvar"],
    &["std", "sync", "mpsc"],
];

/// Beginnings of names and paths that Linux and macOS do not share, or that behave differently.
const SYSTEM_SPECIFIC: &str = r#"target_os target_vendor os::linux os::macos libc:: nix:: "/proc"
    "/proc/ "/sys/ "/dev/log "/dev/shm set_tcp_user_timeout set_tcp_notsent_lowat fallocate statvfs
    setrlimit prlimit pidfd set_parent_process_death_signal ClockId::Boottime ClockId::Monotonic
    Signal::POWER Signal::STKFLT fs::fsync fs::fdatasync raw_os_error()== raw_os_error(),"#;

/// Folders that exist to be used by their siblings.
const SHARED: &[&str] = &[
    "command/request",
    "command/shared",
    "command/table",
    "crdt/hll",
    "crdt/rank_tree",
    "server/link",
];

type Module = Vec<String>;

/// The modules in `src`, used to resolve imports.
struct Tree {
    modules: BTreeSet<Module>,
    /// The modules that have others in them.
    folders: BTreeSet<Module>,
}

/// Returns the imports that do not lead to a lower layer, and those from sibling folders.
pub fn wrong_imports(insides: &[Inside], files: &[File]) -> Vec<String> {
    let modules: BTreeSet<Module> = files.iter().map(|file| module_of(&file.path)).collect();
    let folders = modules.iter().map(|module| module[..module.len() - 1].to_vec()).collect();
    let tree = Tree { modules, folders };
    let mut wrong = Vec::new();
    for file in files {
        let own = module_of(&file.path);
        for import in &file.outline().imports {
            let Some(target) = tree.resolve(&own, import.depth, &import.path) else { continue };
            if let Some(why) = tree.objection(insides, &own, &target) {
                let path = import.path.join("::");
                wrong.push(format!("src/{}:{}: {path}: {why}", file.path, import.line));
            }
        }
    }
    wrong
}

/// Returns the parts of a folder that have no layer in it, and the layers that have no part.
pub fn unplaced_inside(inside: &Inside, files: &[File]) -> Vec<String> {
    let modules = files.iter().map(|file| module_of(&file.path));
    let parts: BTreeSet<String> = modules
        .filter(|module| module.first().is_some_and(|top| top == inside.folder))
        .filter_map(|module| module.into_iter().nth(1))
        .collect();
    let placed: BTreeSet<String> =
        inside.layers.iter().copied().flatten().map(|name| (*name).to_owned()).collect();
    parts.symmetric_difference(&placed).map(|part| format!("{}/{part}", inside.folder)).collect()
}

/// Returns the impure paths that pure crates name.
pub fn impurities(pure: &[&str], files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        let own = module_of(&file.path);
        if !pure.contains(&own[0].as_str()) {
            continue;
        }
        for import in &file.outline().imports {
            // An import of `std::time` as a whole includes its clocks.
            let is_impure = |impure: &[&str]| {
                let is_long_enough = import.path.len() >= impure.len().min(2);
                is_long_enough && import.path.iter().zip(impure).all(|(one, other)| one == other)
            };
            if IMPURE.iter().any(|impure| is_impure(impure)) {
                let path = import.path.join("::");
                wrong.push(format!("src/{}:{}: {path} in a pure crate", file.path, import.line));
            }
        }
    }
    wrong
}

/// Returns the files outside `allowed` that contain `unsafe` or lift the lint against it.
pub fn unsafe_code(allowed: &[&str], files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files.iter().filter(|file| !allowed.contains(&file.path.as_str())) {
        let mut words = file.outline().words.iter();
        let first = words.find(|word| word.text == "unsafe" || word.text == "unsafe_code");
        wrong.extend(first.map(|word| format!("src/{}:{}: unsafe", file.path, word.line)));
    }
    wrong
}

/// Returns the lines outside the folder `allowed` that depend on the operating system.
pub fn system_dependencies(allowed: &str, files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files.iter().filter(|file| !file.path.starts_with(allowed)) {
        let text = file.text.replace(" ==", "==");
        for (at, name) in SYSTEM_SPECIFIC.split_whitespace().flat_map(|it| text.match_indices(it)) {
            let before = text[..at].rsplit('\n').next().unwrap_or_default();
            if !before.ends_with(char::is_alphanumeric) && !before.trim().starts_with("//") {
                let (path, line) = (&file.path, text[..=at].lines().count());
                wrong.push(format!("src/{path}:{line}: {name} belongs in src/{allowed}"));
            }
        }
    }
    wrong
}

/// Returns the files with more than `max` lines.
pub fn long_files(max: usize, files: &[File]) -> Vec<String> {
    let lines = files.iter().map(|file| (&file.path, file.text.lines().count()));
    lines
        .filter(|(_, lines)| *lines > max)
        .map(|(path, lines)| format!("{path}: {lines} lines"))
        .collect()
}

/// Returns the functions with more than `max` lines.
pub fn long_functions(max: usize, files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files {
        for function in &file.outline().functions {
            if function.lines > max {
                let (path, line) = (&file.path, function.line);
                let (name, lines) = (&function.name, function.lines);
                wrong.push(format!("{path}:{line}: fn {name} has {lines} lines"));
            }
        }
    }
    wrong
}

/// Converts a path to a module: `command/set/edit.rs` is `command::set::edit`, and
/// `command/set/mod.rs` is `command::set`.
fn module_of(path: &str) -> Module {
    let path = path.strip_suffix(".rs").unwrap_or(path);
    let mut module: Module = path.split('/').map(str::to_owned).collect();
    module.pop_if(|last| last == "mod" || last == "lib");
    module
}

impl Inside {
    fn objection(&self, part: &str, target: Option<&String>) -> Option<String> {
        let Some(target) = target else {
            return Some(format!("names no part of {}", self.folder));
        };
        let rank = |part: &str| self.layers.iter().position(|layer| layer.contains(&part));
        let lower = rank(target) < rank(part);
        (!lower).then(|| format!("{target} does not lie below {part} in {}", self.folder))
    }
}

impl Tree {
    /// Returns the module of this crate that a path names or leads into, or `None` for paths of
    /// other crates.
    fn resolve(&self, own: &[String], depth: usize, path: &[String]) -> Option<Module> {
        let mut absolute: Module = match path.first()?.as_str() {
            "crate" => own[..1].to_vec(),
            // A path relative to an inline module stays in the file, unless enough `super` leave
            // it.
            "super" | "self" => own.to_vec(),
            _ => return None,
        };
        let is_relative = path[0] != "crate";
        let mut inner = if is_relative { depth } else { 0 };
        for name in &path[usize::from(!is_relative)..] {
            match name.as_str() {
                "self" => {}
                "super" if inner > 0 => inner -= 1,
                "super" => drop(absolute.pop()),
                name => absolute.push(name.to_owned()),
            }
        }
        while !absolute.is_empty() && !self.modules.contains(&absolute) {
            absolute.pop();
        }
        Some(absolute)
    }

    fn objection(&self, insides: &[Inside], own: &[String], target: &[String]) -> Option<String> {
        let top = own.first()?;
        let inside = insides.iter().find(|inside| inside.folder == top);
        if let (Some(inside), Some(part)) = (inside, own.get(1))
            && target.get(1) != Some(part)
        {
            return inside.objection(part, target.get(1));
        }
        let (mine, theirs) = (self.folder_of(own), self.folder_of(target));
        let common = mine.iter().zip(theirs).take_while(|(a, b)| a == b).count();
        let is_shared = SHARED.contains(&theirs.join("/").as_str());
        let apart = common < mine.len() && common < theirs.len() && !is_shared;
        apart.then(|| format!("{} is a sibling folder of {}", theirs.join("/"), mine.join("/")))
    }

    /// Returns the folder that contains the module, or the module itself if it is a folder.
    fn folder_of<'m>(&self, module: &'m [String]) -> &'m [String] {
        let has_children = self.folders.contains(module);
        if has_children { module } else { &module[..module.len().saturating_sub(1)] }
    }
}
