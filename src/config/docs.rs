//! Generates redis.conf.example, docs/reference/configuration.md and the flags of `--help` from the
//! table of directives.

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

const REFERENCE_HEAD: &str = "\
# Configuration

Headcount is started and configured as Redis is:

```sh
headcount                                  # the defaults
headcount /etc/headcount.conf              # a file
headcount /etc/headcount.conf --port 7001  # a file, then flags
headcount --port 7001 --bind 127.0.0.1 ::1 --save \"\"
headcount - < headcount.conf               # standard input
```

Every directive is also a flag: `--name value value …` up to the next `--`, or `--name=value`. The file is read first, then
standard input, then the flags. The last value applies, also for `bind` and `http-bind`, unless a directive says that it may be repeated.
If a directive or its value is invalid, the server exits
with code 1, and the message has the line and the reason. A valid value that Headcount does not support is refused
only after everything has been read, so a flag can override it.

A file has one directive per line: its name in any case, then its arguments. Lines that begin with `#` are comments;
a comment after the arguments is refused, so a value that begins with `#` needs quotes unless it is the only argument.
The words of a list are separated by any blanks, also within quotes, and never by commas.
Put arguments that contain spaces in quotes. `\"…\"` supports the escapes `\\n \\r \\t \\a \\b \\xHH`, and `'…'`
only `\\'`. Sizes may have a unit: `1k` is 1000 bytes, `1kb` 1024; likewise `m`, `mb`, `g`, `gb`.

`include path` inserts another file, up to 16 files deep. The path may contain the wildcards `*`, `?` and `[a-z]`;
matching files are read in the order of their names, and a pattern may match none.

At run time, `CONFIG GET pattern …` shows values, and `CONFIG SET name value …` changes one or more directives, all or
none of them. `CONFIG REWRITE` writes the changes to the file, and keeps its comments and the order of its lines. It does
not change included files. So put `include` lines first, and do not set directives there that you change by CONFIG SET.

`redis.conf.example`, in the root of the repository, has every directive with its default.

## Mistakes in lists

Almost any word is a valid prefix. So the log at start and `headcount status` name the prefixes in effect, and the server
looks for these mistakes:

| example | result | if it is no mistake |
|---|---|---|
| `--primary-prefix *` without quotes, which the shell replaces by the names of all files | refused | repeat the flag for each value |
| `--events-prefix room*`, or any other value of a list in a flag that names a file | a warning | |
| `--events-prefix online history-prefix online`: a directive within a list | refused | repeat the flag; in a file, use quotes |
| the prefix `room:*` or `a:,b:` | refused | |
| a prefix such as `yes`, `room:?`, `$PREFIX` or `timeout` | a warning, and the hint `prefix-doubtful` | |
";

const WITHOUT_EFFECT_HEAD: &str = "\
So that existing configuration files work, Headcount accepts these directives of Redis and Valkey. CONFIG GET returns their
values, but they have no effect. A value that asks for a safety which the node would not give stops the start: in a cluster,
`replica-serve-stale-data no` does, for example. With their defaults:
";

/// Returns the text of docs/reference/configuration.md, which describes every directive.
pub fn reference() -> String {
    let default = Config::default();
    let mut text = REFERENCE_HEAD.to_owned();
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
    for directive in WITHOUT_EFFECT.directives {
        let lines = directive.lines(&Config::default()).join(", ");
        let _ = write!(text, "- `{lines}`");
        if !directive.aliases.is_empty() {
            let _ = write!(text, ", also called {}", aliases(directive));
        }
        if let Some(reason) = directive.only_default {
            let _ = write!(text, ". Other values are refused: {reason}");
        }
        text.push('\n');
    }
    text
}

fn aliases(directive: &Directive) -> String {
    let quoted = directive.aliases.iter().map(|name| format!("`{name}`"));
    quoted.collect::<Vec<_>>().join(", ")
}

fn reference_entry(directive: &Directive, default: &Config) -> String {
    let mut text = format!("\n### {}\n\n{}\n\n", directive.name, directive.about);
    let _ = writeln!(text, "- Values: `{}`", directive.syntax());
    let defaults: Vec<_> =
        directive.lines(default).iter().map(|line| format!("`{line}`")).collect();
    let defaults = if defaults.is_empty() { "none".to_owned() } else { defaults.join(", ") };
    let _ = writeln!(text, "- Default: {defaults}");
    if let Some(reason) = directive.only_default {
        let _ = writeln!(text, "- Other values are refused: {reason}");
    }
    if !directive.aliases.is_empty() {
        let _ = writeln!(text, "- Also called: {}", aliases(directive));
    }
    let _ = writeln!(text, "- {}", when(directive));
    text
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
