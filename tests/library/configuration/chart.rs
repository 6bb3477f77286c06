//! Generates the list of directives by which the Helm chart checks and renders its `config`.

use headcount_config::table::{self, Directive, ValueKind, Visibility};

const HEAD: &str = "\
# Generated from the table of directives: UPDATE_EXPECT=1 cargo test --test library configuration
# templates/_config.tpl explains the kinds.
";

/// Directives of several words whose lines add up. Of the others, the last line wins.
const REPEATED: [&str; 8] = [
    "client-output-buffer-limit",
    "cluster-peer",
    "linearizable-prefix",
    "linearizable-voters",
    "local-prefix",
    "primary-prefix",
    "save",
    "sentinel-master-name",
];
/// Directives with a syntax of their own, in which a single number is a decimal one.
const DECIMAL: [&str; 2] = ["latency-tracking-info-percentiles", "maxmemory-clients"];

fn kind(directive: &Directive) -> &'static str {
    match &directive.kind {
        ValueKind::Inert { .. } => "inert",
        ValueKind::YesNo { .. } => "switch",
        ValueKind::Choice { names, .. } if names.contains(&"no") => "switch",
        // A file mode is octal, so YAML's value of its digits is not what they mean.
        ValueKind::Number { unit, .. } if unit.parse(b"10") == Ok(10) => "number",
        ValueKind::Number { .. } => "mode",
        ValueKind::Words(_) if directive.visibility == Visibility::FilesOnly => "lines",
        _ if DECIMAL.contains(&directive.name) => "number",
        _ if REPEATED.contains(&directive.name) => "list",
        _ => "string",
    }
}

pub fn directives() -> String {
    let lines = table::directives().flat_map(|directive| {
        directive.names().map(|name| format!("{name}: {}\n", kind(directive)))
    });
    let mut lines: Vec<String> = lines.collect();
    lines.sort_unstable();
    HEAD.to_owned() + &lines.concat()
}
