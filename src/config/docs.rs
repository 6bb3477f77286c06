//! Generates redis.conf.example, the directives in docs/reference/configuration.md and the flags of
//! `--help` from the table of directives.

use std::fmt::Write;

use super::Config;
use super::table::{Directive, Mutability, SECTIONS, WITHOUT_EFFECT};

const EXAMPLE_HEAD: &str = "\
# Headcount's configuration: every directive with its default.
#
# Start the server with this file: headcount /path/to/redis.conf
# The syntax is Redis's: a name and its arguments on a line, words with blanks in quotes.
# Each directive is a flag of the command line too: --port 7001 --save \"\"
# Sizes may have a unit: 1k is 1000 bytes, 1kb 1024; likewise m, mb, g, gb.
#
# Another file can be read at this place; * and ? stand for other characters, as in a shell:
# include /etc/headcount/*.conf
";

/// Returns the text of redis.conf.example, which lists every directive with its default.
pub fn example() -> String {
    let default = Config::default();
    let mut text = EXAMPLE_HEAD.to_owned();
    for section in SECTIONS {
        let _ = write!(text, "\n{:#<80}\n\n", format!("## {} ", section.title));
        let entries = section.directives.iter().map(|directive| example_entry(directive, &default));
        text.push_str(&entries.collect::<Vec<_>>().join("\n"));
    }
    text
}

fn example_entry(directive: &Directive, default: &Config) -> String {
    let mut text = String::new();
    for line in directive.about.lines() {
        let _ = writeln!(text, "# {line}");
    }
    let _ = writeln!(text, "# Values: {}. {}", directive.syntax(), when(directive));
    for line in directive.lines(default) {
        let _ = writeln!(text, "{line}");
    }
    text
}

fn when(directive: &Directive) -> &'static str {
    match directive.change {
        Mutability::AtStart => "Fixed at start.",
        Mutability::AtRunTime => "CONFIG SET changes it.",
        Mutability::Protected => "CONFIG SET changes it if enable-protected-configs lets it.",
    }
}

const WITHOUT_EFFECT_HEAD: &str = "\
Headcount accepts these directives of Redis and Valkey, so that existing configuration files work. CONFIG GET returns their values, but
they have no effect. The server does not start if a value asks for a safety that Headcount would not give, such as
`replica-serve-stale-data no` in a cluster.
";

/// Returns the sections of docs/reference/configuration.md that describe the directives.
pub fn reference() -> String {
    let default = Config::default();
    let mut text = String::new();
    for section in SECTIONS {
        let _ = writeln!(text, "\n## {}", section.title);
        for directive in section.directives {
            text.push_str(&reference_entry(directive, &default));
        }
    }
    text.push_str(&without_effect());
    text
}

fn without_effect() -> String {
    let mut text = format!("\n## {}\n\n{WITHOUT_EFFECT_HEAD}\n", WITHOUT_EFFECT.title);
    let ignored = WITHOUT_EFFECT.directives.iter().filter(|it| it.only_default.is_none());
    let _ = writeln!(text, "{}", Vec::from_iter(ignored.map(names)).join(", "));
    text.push_str("\nThe following directives accept only their default:\n\n");
    for directive in WITHOUT_EFFECT.directives {
        if let Some(reason) = directive.only_default {
            let lines = directive.lines(&Config::default()).join(", ");
            let _ = write!(text, "- `{lines}`");
            if !directive.aliases.is_empty() {
                let _ = write!(text, ", also called {}", aliases(directive));
            }
            let _ = writeln!(text, ": {reason}");
        }
    }
    text
}

fn names(directive: &Directive) -> String {
    match directive.aliases {
        [] => format!("`{}`", directive.name),
        _ => format!("`{}`, {}", directive.name, aliases(directive)),
    }
}

fn aliases(directive: &Directive) -> String {
    let quoted = directive.aliases.iter().map(|name| format!("`{name}`"));
    quoted.collect::<Vec<_>>().join(", ")
}

fn reference_entry(directive: &Directive, default: &Config) -> String {
    let Directive { name, about, .. } = directive;
    let lines = directive.lines(default);
    let values = lines.iter().map(|line| line.strip_prefix(name).unwrap_or(line).trim_start());
    let values: Vec<_> = values.map(|value| format!("`{value}`")).collect();
    let defaults = if values.is_empty() { "none".to_owned() } else { values.join(", ") };
    let mut text = format!("\n### {name}\n\n{about}\n\n");
    let _ = write!(text, "Values: `{}`. Default: {defaults}.", directive.syntax());
    if !directive.aliases.is_empty() {
        let _ = write!(text, " Also called {}.", aliases(directive));
    }
    if !matches!(directive.change, Mutability::AtRunTime) {
        let _ = write!(text, " {}", when(directive));
    }
    if let Some(reason) = directive.only_default {
        let _ = write!(text, " Other values are refused: {reason}");
    }
    text + "\n"
}

/// Returns the part of `--help` that lists the flags.
pub fn flags_help() -> String {
    let mut text = String::new();
    for section in SECTIONS {
        let _ = writeln!(text, "\n{}:", section.title);
        for directive in section.directives {
            let what = directive.about.lines().next().unwrap_or_default();
            let _ = writeln!(text, "  --{} {}\n        {what}", directive.name, directive.syntax());
        }
    }
    text
}
