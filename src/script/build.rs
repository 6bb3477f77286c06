//! Builds the Lua interpreter that runs scripts: see `lua/README.md`.

use std::env;
use std::error::Error;
use std::fs;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=lua");
    println!("cargo:rerun-if-changed=build.rs");
    let mut build = cc::Build::new();
    for entry in fs::read_dir("lua")? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "c") {
            build.file(path);
        }
    }
    // Unoptimised, Lua would make tests of scripts slow.
    if env::var("OPT_LEVEL")? == "0" {
        build.opt_level(1);
    }
    if env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some() {
        build.define("LUA_USE_APICHECK", None);
    }
    build.include("lua").define("LUA_USE_POSIX", None).warnings(false);
    build.cargo_metadata(false).try_compile("headcount_lua")?;
    // mlua's functions, which use Lua, come later on the linker's command line, where the linker
    // would no longer look for what they need. So it has to take all of Lua at once.
    println!("cargo:rustc-link-search=native={}", env::var("OUT_DIR")?);
    println!("cargo:rustc-link-lib=static:+whole-archive=headcount_lua");
    Ok(())
}
