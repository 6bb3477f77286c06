//! Usage lines of all subcommands, for `help` and for error messages about arguments.

use super::error::CliError;

pub const SERVE: &str = "headcount [/path/to/redis.conf] [--directive value …] [-]";
pub const SERVE_STDIN: &str = "headcount - < redis.conf";
pub const STATUS: &str = "headcount status [--watch] [--json] [SERVER]";
pub const PING: &str = "headcount ping [SERVER]";
pub const IMPORT: &str = "headcount import DUMP.rdb [--keep-existing] [KEYS] [SERVER]";
pub const DUMP: &str = "headcount dump [SERVER] > FILE";
pub const RESTORE: &str = "headcount restore [FILE] [--new | --lost] [--group GROUP]… [SERVER]";
/// The second line is the way back.
pub const FOLLOW: &str = "\
headcount follow redis://HOST:PORT [--again] [--dir DIRECTORY] [--memory SIZE] [SOURCE] [KEYS] [SERVER]
       headcount follow --back redis://HOST:PORT [SOURCE] [KEYS] [SERVER]";
pub const COMPARE: &str =
    "headcount compare redis://HOST:PORT [--sample NUMBER] [SOURCE] [KEYS] [SERVER]";
pub const EXPORT: &str = "headcount export [--field-deadlines] [SERVER] > dump.rdb";
pub const REBALANCE: &str =
    "headcount rebalance [--weight GROUP=NUMBER]… [--drain GROUP]… [--dry-run] [SERVER]";
pub const SCALE: &str = "\
headcount scale prepare --from NODES --to NODES [--timeout SECONDS] [SERVER]
       headcount scale finish --to NODES --among PATTERN [--timeout SECONDS] [SERVER]";
pub const CHECK: &str = "headcount check DIRECTORY | FILE";
pub const REPAIR: &str = "headcount repair DIRECTORY NEW-DIRECTORY";
pub const SUBCOMMAND: &str = "headcount SUBCOMMAND [OPTION]…";
pub const HELP: &str = "headcount help [SUBCOMMAND] | --help | --version";

/// Explains the placeholder SOURCE.
const SOURCE: &str = "\
SOURCE: [--source-cacert FILE] [--source-cacertdir DIRECTORY] [--source-cert FILE --source-key FILE]
        [--source-sni NAME] [--source-insecure]  (TLS to Redis, with an address that begins with rediss://)
";

/// Explains the placeholder KEYS.
const KEYS: &str = "\
KEYS:   [--pattern PATTERN] [--prefix PREFIX] [--db-map FROM:TO]…
        (copies the keys that match, puts the prefix before their names, and writes database FROM to TO)
";

/// Explains the placeholder SERVER. Its default is 127.0.0.1:6379.
const SERVER: &str = "\
SERVER: [--host HOST] [--port PORT | --socket PATH] [--user NAME] [--pass PASSWORD]
        (-h, -p, -s and -a as in redis-cli; the variable REDISCLI_AUTH may hold the password)
        [--tls [--cacert FILE] [--cacertdir DIRECTORY] [--cert FILE --key FILE] [--sni NAME] [--insecure]]
";

/// Formats usage lines as `Usage: …`.
pub fn usage(calls: &[&str]) -> String {
    let mut text = format!("Usage: {}\n", calls.join("\n       "));
    for (placeholder, explanation) in [("[SOURCE]", SOURCE), ("[KEYS]", KEYS), ("[SERVER]", SERVER)]
    {
        if calls.iter().any(|call| call.contains(placeholder)) {
            text.push_str(explanation);
        }
    }
    text
}

/// Creates the error for invalid arguments of a subcommand, followed by its usage.
pub fn wrong(problem: &str, call: &str) -> CliError {
    CliError::Usage(format!("{problem}\n{}", usage(&[call]).trim_end()))
}
