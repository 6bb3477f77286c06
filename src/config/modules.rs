//! The directive `loadmodule`, and the settings of the modules of Redis 8 and Valkey. Modules
//! cannot be loaded, but configuration files that name them are accepted.

use super::kind::CustomSyntax;
use super::settings::Config;
use super::table;
use super::users::written;

const NAME: &str = "loadmodule";
/// Prefixes of the settings of modules: search, time series, Bloom and cuckoo filters and vector
/// sets of Redis, and the modules of Valkey.
const SETTINGS: &[&str] =
    &["search-", "ts-", "bf-", "cf-", "vset-", "search.", "bf.", "json.", "ldap."];

/// Whether a directive that Headcount lacks is a setting of a module.
pub(super) fn is_setting(name: &[u8]) -> bool {
    let name = String::from_utf8_lossy(name).to_ascii_lowercase();
    // `ts-port` is a misspelt `tls-port`, and no setting of time series.
    let is_misspelt = name
        .strip_prefix("ts-")
        .is_some_and(|rest| table::find(format!("tls-{rest}").as_bytes()).is_some());
    SETTINGS.iter().any(|start| name.starts_with(start)) && !is_misspelt
}

/// The directive `loadmodule`. Its lines are kept as written, so that CONFIG REWRITE preserves
/// them.
pub(super) const LOAD_MODULE: CustomSyntax = CustomSyntax {
    syntax: "path argument …",
    show: |config| loaded_modules(config).join(" "),
    lines: loaded_modules,
    set: |config, arguments| {
        if arguments.is_empty() {
            return Err("wrong number of arguments");
        }
        let words: Vec<String> = arguments.iter().map(|word| written(word)).collect();
        let lines = config.inert.values.entry(NAME).or_default();
        lines.extend_from_slice(words.join(" ").as_bytes());
        lines.push(b'\n');
        Ok(())
    },
    reset: |config| drop(config.inert.values.remove(NAME)),
};

/// Returns the modules named in the configuration, each with its arguments.
pub(super) fn loaded_modules(config: &Config) -> Vec<String> {
    let lines = config.inert.values.get(NAME).map(|lines| String::from_utf8_lossy(lines));
    lines.iter().flat_map(|lines| lines.lines()).map(str::to_owned).collect()
}
