//! Builds the Lua interpreter from the sources in the crate `lua-src`, with the edits of
//! `fixes.rs`. `README.md` in this folder explains the choice.

mod fixes;

use fixes::{Edit, FIXES};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The argument with which this script runs itself to compile the original sources.
const COMPILE_ORIGINAL: &str = "--compile-original";

fn main() -> ExitCode {
    let Err(error) = run() else { return ExitCode::SUCCESS };
    eprintln!("cannot build Lua: {error}");
    ExitCode::FAILURE
}

fn run() -> Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("OUT_DIR is not set")?);
    let (original, fixed) = (out.join("original"), out.join("fixed"));
    if env::args().any(|argument| argument == COMPILE_ORIGINAL) {
        let mut build = lua_src::Build::new();
        build.out_dir(original).opt_level("0").debug(false).try_build(lua_src::Lua51)?;
        return Ok(());
    }
    println!("cargo:rerun-if-changed=interpreter/build.rs");
    create_empty(&original)?;
    create_empty(&fixed)?;
    for entry in fs::read_dir(find_sources(&original)?)? {
        let entry = entry?;
        // `fs::copy` would keep the mode of a read-only registry.
        fs::write(fixed.join(entry.file_name()), fs::read(entry.path())?)?;
    }
    for (file, edit) in FIXES.iter().copied().flatten() {
        let path = fixed.join(file);
        let edited = apply(edit, fs::read_to_string(&path)?)
            .map_err(|why| format!("a fix in fixes.rs does not apply to {file}: {why}"))?;
        fs::write(path, edited)?;
    }
    compile(&fixed)?;
    // mlua's functions, which use Lua, come later on the linker's command line, where the linker
    // would no longer look for what they need. So it has to take all of Lua at once.
    println!("cargo:rustc-link-search=native={}", out.display());
    println!("cargo:rustc-link-lib=static:+whole-archive=headcount_lua");
    Ok(())
}

fn create_empty(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    Ok(fs::create_dir(folder)?)
}

/// Returns the folder with the sources of Lua 5.1, wherever Cargo has put `lua-src`.
///
/// That crate compiles its sources but does not say where they are. So a child process lets it
/// compile them into `original` with `-MD`, which makes the C compiler record the path of each.
fn find_sources(original: &Path) -> Result<PathBuf> {
    // The crate `cc` adds this variable to `CFLAGS`, which therefore still apply.
    let variable = format!("CFLAGS_{}", env::var("TARGET")?);
    let flags = format!("{} -MD", env::var(&variable).unwrap_or_default());
    let mut child = Command::new(env::current_exe()?);
    if !child.arg(COMPILE_ORIGINAL).env(variable, flags).status()?.success() {
        return Err("the crate lua-src cannot compile its sources".into());
    }
    let rule = sorted_files(&original.join("lib"), "d")?.into_iter().next();
    let rule = fs::read_to_string(rule.ok_or("the C compiler ignores the option -MD")?)?;
    // The rule is `OBJECT: SOURCE HEADERS` in the syntax of make, which escapes some characters.
    let rule = rule.replace("\\\n", " ").replace("\\ ", "\0").replace("\\#", "#");
    let source = rule.split_ascii_whitespace().find(|path| path.ends_with(".c"));
    let source = source.ok_or("the output of the C compiler's option -MD names no source file")?;
    let mut folder = PathBuf::from(source.replace('\0', " ").replace("$$", "$"));
    folder.pop();
    Ok(folder)
}

fn sorted_files(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        files.push(entry?.path());
    }
    files.retain(|path| path.extension().is_some_and(|found| found == extension));
    files.sort();
    Ok(files)
}

fn apply(edit: &Edit, mut source: String) -> Result<String> {
    let start = |anchor: &str| match source.match_indices(anchor).collect::<Vec<_>>()[..] {
        [(at, _)] => Ok(at),
        ref found => Err(format!("{anchor:?} occurs {} times instead of once", found.len())),
    };
    let end = |anchor: &str| start(anchor).map(|at| at + anchor.len());
    let (range, new) = match *edit {
        Edit::Before(anchor, new) => (start(anchor)?..start(anchor)?, new),
        Edit::After(anchor, new) => (end(anchor)?..end(anchor)?, new),
        Edit::Replace(old, new) => (start(old)?..end(old)?, new),
        Edit::ReplaceSpan { first, last, new } => (start(first)?..end(last)?, new),
    };
    if range.start > range.end {
        return Err("the end of a span comes before its start".into());
    }
    source.replace_range(range, new);
    Ok(source)
}

/// Compiles all files as one unit, so that the compiler can inline across them.
fn compile(sources: &Path) -> Result<()> {
    // `stdio.h` declares `getline`, which Lua later defines as a macro.
    let mut unit = String::from("#include <stdio.h>\n");
    for path in sorted_files(sources, "c")? {
        unit += &format!("#include {:?}\n", path.file_name().unwrap_or_default());
    }
    let unit_path = sources.join("unit.c");
    fs::write(&unit_path, unit)?;
    let mut build = cc::Build::new();
    // Unoptimised, Lua would make tests of scripts slow.
    if env::var("OPT_LEVEL")? == "0" {
        build.opt_level(1);
    }
    if env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some() {
        build.define("LUA_USE_APICHECK", None);
    }
    // `luaall_c` tells Lua that it is one unit, and makes its internal functions static.
    build.define("luaall_c", None).define("LUA_USE_POSIX", None);
    // No other library replaces Lua's functions, so calls to them may be inlined too.
    build.flag_if_supported("-fno-semantic-interposition");
    // On arm64, a fused multiplication would give `a % b` other results than on x86-64.
    build.flag_if_supported("-ffp-contract=off");
    build.file(unit_path).warnings(false).cargo_metadata(false);
    Ok(build.try_compile("headcount_lua")?)
}
