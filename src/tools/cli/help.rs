//! The help of the subcommands: what each one does, its options, and examples.

use super::error::CliError;
use super::usage;
use std::fmt::Write as _;

/// Column at which the explanation of an option begins.
const EXPLANATION_COLUMN: usize = 26;
/// Maximum length of a line of explanation.
const LINE_WIDTH: usize = 100;

/// Each option or argument as it is typed, and what it does.
type Options = &'static [(&'static str, &'static str)];

/// The help of one subcommand.
struct Subcommand {
    name: &'static str,
    usage: &'static str,
    /// One sentence for the list of all subcommands.
    summary: &'static str,
    /// The options, except those for which a placeholder such as SERVER stands.
    options: Options,
    /// What else a user has to know, such as the exit codes. It may be empty.
    notes: &'static str,
    examples: &'static [&'static str],
}

const SUBCOMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "status",
        usage: usage::STATUS,
        summary: "Show the whole cluster: its problems and what to do, its groups, nodes and moves.",
        options: &[
            ("--watch", "Show it again every second, until you press Ctrl-C."),
            ("--json", "Print one line of JSON instead; with --watch, one every second."),
        ],
        notes: "Any one node can be asked, by a user who may run INFO. The exit code is 0 only if \
                all is well.",
        examples: &[
            "headcount status --port 7001",
            "headcount status --host node1.example.com --tls --cacert ca.crt --watch",
        ],
    },
    Subcommand {
        name: "ping",
        usage: usage::PING,
        summary: "Check that a running server serves clients and can write to its disk.",
        options: &[],
        notes: "The exit code is 0 if it does, 3 while it loads its data, and otherwise 1.",
        examples: &["headcount ping --port 7001"],
    },
    Subcommand {
        name: "import",
        usage: usage::IMPORT,
        summary: "Copy an RDB or append-only file of Redis or Valkey to a running server.",
        options: &[
            ("DUMP.rdb", "The RDB file, the append-only file, or Redis's appendonlydir."),
            (
                "--keep-existing",
                "Skip keys that the server has already, instead of replacing them.",
            ),
        ],
        notes: "",
        examples: &[
            "headcount import dump.rdb --port 7001",
            "headcount import dump.rdb --pattern 'page:*' --prefix old: --db-map 0:3",
        ],
    },
    Subcommand {
        name: "follow",
        usage: usage::FOLLOW,
        summary: "Copy the data of a running Redis or Valkey, and then its changes; with --back, the reverse.",
        options: &[
            REDIS_ADDRESS,
            (
                "--again",
                "Copy everything again. This replaces what clients of Headcount have written to \
                 these keys.",
            ),
            (
                "--dir DIRECTORY",
                "Where follow keeps its own copy of the data. The default is headcount/follow in \
                 $XDG_STATE_HOME or ~/.local/state.",
            ),
            ("--memory SIZE", "Refuse to copy more than this, such as 4gb."),
            ("--back", "Copy Headcount's data and changes to Redis instead."),
        ],
        notes: "It runs until it is stopped. Started again, it continues where it was. The exit \
                code is 1 if writes were left out.",
        examples: &[
            "headcount follow redis://old.example.com:6379 --port 7001",
            "headcount follow --back redis://old.example.com:6379 --port 7001",
        ],
    },
    Subcommand {
        name: "compare",
        usage: usage::COMPARE,
        summary: "List the keys that differ between a running Redis or Valkey and Headcount.",
        options: &[
            REDIS_ADDRESS,
            ("--sample NUMBER", "Compare so many random keys instead of all."),
        ],
        notes: "The exit code is 1 if keys differ.",
        examples: &["headcount compare redis://old.example.com:6379 --sample 10000 --port 7001"],
    },
    Subcommand {
        name: "export",
        usage: usage::EXPORT,
        summary: "Write all keys as an RDB file, which Redis and Valkey load.",
        options: &[(
            "--field-deadlines",
            "Include the expiry times of hash fields. Only Redis 7.4 and later load such a file.",
        )],
        notes: "",
        examples: &["headcount export --port 7001 > dump.rdb"],
    },
    Subcommand {
        name: "dump",
        usage: usage::DUMP,
        summary: "Write a backup of all keys.",
        options: &[],
        notes: "Any one node gives the keys of the whole cluster.",
        examples: &["headcount dump --port 7001 > counts.hcb"],
    },
    Subcommand {
        name: "restore",
        usage: usage::RESTORE,
        summary: "Merge a backup into the data of a running server; with --new, replace its keys.",
        options: &[
            ("FILE", "The backup. Without it, or with -, standard input is read."),
            ("--new", "Overwrite existing keys with those of the backup, instead of merging."),
            (
                "--lost",
                "Merge as into nodes that have started empty since the backup, although the cluster does not know that. On nodes that have had the keys, it undoes deletions and can count twice.",
            ),
            ("--group GROUP", "Restore only the keys of this group. May be repeated."),
        ],
        notes: "",
        examples: &[
            "headcount restore counts.hcb --port 7001",
            "headcount restore counts.hcb --group b --port 7001",
        ],
    },
    Subcommand {
        name: "rebalance",
        usage: usage::REBALANCE,
        summary: "Spread the keys of a cluster over its groups of nodes.",
        options: &[
            (
                "--weight GROUP=NUMBER",
                "Give the group this many shares of the key slots. Other groups have one share.",
            ),
            ("--drain GROUP", "Move all keys out of the group, so that it can be switched off."),
            ("--dry-run", "Only show what would move."),
        ],
        notes: "It returns when all keys have moved. If it is interrupted, they keep moving.",
        examples: &[
            "headcount rebalance --port 7001",
            "headcount rebalance --weight b=2 --drain c --dry-run --port 7001",
        ],
    },
    Subcommand {
        name: "scale",
        usage: usage::SCALE,
        summary: "Fit a cluster to the nodes that an orchestrator such as Kubernetes runs.",
        options: &[
            ("prepare", "Before nodes stop: drain the groups that go away."),
            ("finish", "Afterwards: remove the nodes that have ended, and give new groups slots."),
            ("--from NODES", "The nodes that run now: GROUP=HOST:CLUSTER-PORT, with commas."),
            ("--to NODES", "The nodes that are to run."),
            ("--among PATTERN", "Remove only members whose address matches."),
            (
                "--timeout SECONDS",
                "Give up after this time, except during a move. The default is 600.",
            ),
        ],
        notes: "Each node is named by its cluster-announce, and asked at that host on the same \
                client port, so --host and --socket are refused.",
        examples: &[
            "headcount scale prepare --from main=db0:7379,b=db1:7379 --to main=db0:7379",
            "headcount scale finish --to main=db0:7379 --among 'db*'",
        ],
    },
    Subcommand {
        name: "check",
        usage: usage::CHECK,
        summary: "Check the files in a data directory, or a backup.",
        options: &[("DIRECTORY", "The `dir` of a node."), ("FILE", "A backup.")],
        notes: "It changes nothing. The exit code is 1 if the data is damaged.",
        examples: &["headcount check /var/lib/headcount", "headcount check counts.hcb"],
    },
    Subcommand {
        name: "repair",
        usage: usage::REPAIR,
        summary: "Copy what is intact in a data directory to a new one.",
        options: &[
            ("DIRECTORY", "The damaged `dir` of a node that is not running. It stays as it is."),
            ("NEW-DIRECTORY", "The directory to create. Start the node with it afterwards."),
        ],
        notes: "",
        examples: &["headcount repair /var/lib/headcount /var/lib/headcount-repaired"],
    },
];

const REDIS_ADDRESS: (&str, &str) = (
    "redis://HOST:PORT",
    "The Redis or Valkey. With a login: redis://USER:PASSWORD@HOST:PORT. With TLS: rediss://.",
);

/// The placeholders of usage lines, each with a heading and the options for which it stands.
const PLACEHOLDERS: [(&str, &str, Options); 3] = [
    ("[SOURCE]", "SOURCE, for TLS to Redis", SOURCE),
    ("[KEYS]", "KEYS, to choose and rename keys", KEYS),
    ("[SERVER]", "SERVER, to reach Headcount", SERVER),
];

const SOURCE: Options = &[
    ("--source-cacert FILE", "The authority of Redis's certificate, if the system lacks it."),
    ("--source-cacertdir DIRECTORY", "A directory of such authorities."),
    ("--source-cert FILE", "A client certificate, if Redis asks for one."),
    ("--source-key FILE", "The private key of that certificate."),
    ("--source-sni NAME", "The name in Redis's certificate, if it is not the host."),
    ("--source-insecure", "Do not verify Redis's certificate."),
];

const KEYS: Options = &[
    ("--pattern PATTERN", "Take only the keys that match, as in SCAN."),
    ("--prefix PREFIX", "In Headcount, the names of the keys begin with this prefix."),
    ("--db-map FROM:TO", "Database FROM of Redis is database TO of Headcount. It may be repeated."),
];

const SERVER: Options = &[
    ("-h, --host HOST", "The host. The default is 127.0.0.1."),
    ("-p, --port PORT", "The client port. The default is 6379."),
    ("-s, --socket PATH", "A Unix socket, instead of host and port."),
    ("--user NAME", "The user to log in as."),
    (
        "-a, --pass PASSWORD",
        "The password. The variable REDISCLI_AUTH keeps it out of process lists.",
    ),
    ("--tls", "Connect by TLS."),
    ("--cacert FILE", "The authority of the server's certificate, if the system lacks it."),
    ("--cacertdir DIRECTORY", "A directory of such authorities."),
    ("--cert FILE", "A client certificate, if the server asks for one."),
    ("--key FILE", "The private key of that certificate."),
    ("--sni NAME", "The name in the server's certificate, if it is not the host."),
    ("--insecure", "Do not verify the server's certificate."),
];

/// Returns the help of a subcommand, or `None` if there is no such subcommand.
pub fn of(name: &[u8]) -> Option<String> {
    let subcommand = SUBCOMMANDS.iter().find(|it| it.name.as_bytes() == name)?;
    let Subcommand { usage, summary, options, notes, examples, .. } = subcommand;
    let about = wrap(&format!("{summary} {notes}"), LINE_WIDTH).join("\n");
    let mut text = format!("Usage: {usage}\n\n{about}\n{}", table("Options", options));
    for (placeholder, heading, options) in PLACEHOLDERS {
        if usage.contains(placeholder) {
            text += &table(heading, options);
        }
    }
    let heading = if examples.len() == 1 { "Example" } else { "Examples" };
    Some(format!("{text}\n{heading}:\n  {}\n", examples.join("\n  ")))
}

/// Creates the error for `headcount help` with something else than one subcommand.
pub fn unknown(words: &[&[u8]]) -> CliError {
    let names: Vec<&str> = SUBCOMMANDS.iter().map(|subcommand| subcommand.name).collect();
    CliError::Usage(format!(
        "There is no subcommand '{}'. The subcommands are {}",
        words.join(&b' ').escape_ascii(),
        names.join(", ")
    ))
}

/// Returns the usage of the server, and the list of all subcommands.
pub fn overview() -> String {
    let mut text =
        usage::usage(&[usage::SERVE, usage::SERVE_STDIN, usage::SUBCOMMAND, usage::HELP]);
    text.push_str("\nSubcommands:\n");
    for Subcommand { name, summary, .. } in SUBCOMMANDS {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {name:10} {summary}");
    }
    text + "\n`headcount help SUBCOMMAND` explains its options, and shows examples.\n"
}

/// Formats options under a heading. Without options, the text is empty.
fn table(heading: &str, options: Options) -> String {
    if options.is_empty() {
        return String::new();
    }
    let new_line = format!("\n{}", " ".repeat(EXPLANATION_COLUMN));
    let mut text = format!("\n{heading}:\n");
    for (option, explanation) in options {
        let option = format!("  {option}");
        let gap = match EXPLANATION_COLUMN.saturating_sub(option.len()) {
            0 | 1 => new_line.clone(),
            spaces => " ".repeat(spaces),
        };
        let explanation = wrap(explanation, LINE_WIDTH - EXPLANATION_COLUMN).join(&new_line);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{option}{gap}{explanation}");
    }
    text
}

/// Breaks a text at spaces into lines of at most `width` characters. A longer word stays whole.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Invocation, parse};
    use std::collections::BTreeSet;

    fn parsed(arguments: &str) -> Result<Invocation, CliError> {
        parse(arguments.split(' ').map(Into::into), std::io::empty())
    }

    fn long_options(text: &str) -> BTreeSet<&str> {
        let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '-');
        words.filter(|word| word.starts_with("--")).collect()
    }

    #[test]
    fn every_option_is_explained() {
        for Subcommand { name, usage, .. } in SUBCOMMANDS {
            let help = of(name.as_bytes()).expect(name);
            let rows = help.lines().filter_map(|line| line.strip_prefix("  -"));
            let rows: Vec<String> =
                rows.map(|row| format!("-{}", row.split("  ").next().unwrap_or(row))).collect();
            let (usage, rows) = (usage::usage(&[usage]), rows.join(" "));
            assert_eq!(long_options(&rows), long_options(&usage), "{name}");
        }
    }

    #[test]
    fn every_example_is_accepted() {
        for Subcommand { name, examples, .. } in SUBCOMMANDS {
            assert!(!examples.is_empty(), "{name} has no example");
            for example in *examples {
                let command = example.split(" > ").next().unwrap_or(example);
                let arguments = command.strip_prefix("headcount ").expect(example);
                assert!(arguments.starts_with(name), "{example}");
                parsed(arguments).expect(example);
            }
        }
    }

    #[test]
    fn there_are_two_ways_to_ask() {
        for Subcommand { name, .. } in SUBCOMMANDS {
            let help = Invocation::Help(of(name.as_bytes()).expect(name));
            assert_eq!(parsed(&format!("help {name}")).expect(name), help);
            assert_eq!(parsed(&format!("{name} --port 1 --help")).expect(name), help);
            assert_eq!(parsed(&format!("{name} -h")).expect(name), help);
        }
        assert!(matches!(parsed("ping -h db"), Ok(Invocation::Ping(_))), "-h names a host");
        let error = parsed("help pong").expect_err("no such subcommand").to_string();
        assert!(
            error.starts_with("There is no subcommand 'pong'. The subcommands are "),
            "{error}"
        );
    }
}
