//! Names the sections of docs/reference that have the replies and examples of our own commands.

/// Each section, with the commands that Redis lacks or that have further forms here.
const SECTIONS: &[(&str, &[&str])] = &[
    (
        "reference/backup-commands.md#linearizable-keys",
        &["linearizable.dump", "linearizable.restore", "linearizable.restored"],
    ),
    ("reference/backup-commands.md#many-keys", &["backup.load"]),
    ("reference/backup-commands.md#one-moment", &["backup.begin", "backup.next"]),
    ("reference/backup-commands.md#receipts-of-restores", &["backup.restored"]),
    ("reference/backup-commands.md#tokens", &["tokens.dump", "tokens.restore"]),
    (
        "reference/cluster-commands.md#cluster-cancelslotmigrations",
        &["cluster|cancelslotmigrations"],
    ),
    ("reference/cluster-commands.md#cluster-each", &["cluster|each"]),
    ("reference/cluster-commands.md#cluster-getslotmigrations", &["cluster|getslotmigrations"]),
    ("reference/cluster-commands.md#cluster-migrateslots", &["cluster|migrateslots"]),
    ("reference/cluster-commands.md#cluster-leave", &["cluster|leave"]),
    ("reference/cluster-commands.md#cluster-voter", &["cluster|voter"]),
    ("reference/counter-info.md#of-a-counter-or-field", &["counter.info"]),
    ("reference/history.md#tsget", &["ts.get"]),
    ("reference/history.md#tsrange-and-tsrevrange", &["ts.range", "ts.revrange"]),
    ("reference/increx.md#increx", &["increx"]),
    ("reference/limits.md#clthrottle", &["cl.throttle"]),
    ("reference/limits.md#limit", &["limit"]),
    ("reference/limits.md#mlimit", &["mlimit"]),
    (
        "reference/member-expiry.md#expiremember-and-its-variants",
        &["expiremember", "expirememberat", "pexpirememberat"],
    ),
    ("reference/member-expiry.md#fieldexpire", &["fieldexpire"]),
    ("reference/member-expiry.md#persist", &["persist"]),
    ("reference/member-expiry.md#saddex", &["saddex"]),
    (
        "reference/member-expiry.md#sexpire-and-its-variants",
        &["sexpire", "spexpire", "sexpireat", "spexpireat"],
    ),
    ("reference/member-expiry.md#spersist", &["spersist"]),
    (
        "reference/member-expiry.md#sttl-and-its-variants",
        &["sttl", "spttl", "sexpiretime", "spexpiretime"],
    ),
    ("reference/member-expiry.md#ttl-pttl-and-fieldttl", &["ttl", "pttl", "fieldttl"]),
    ("reference/once.md#once", &["once"]),
    ("reference/other-commands.md#debug-stall", &["debug"]),
    ("reference/other-commands.md#delifeq", &["delifeq"]),
    ("reference/other-commands.md#guest", &["guest"]),
    ("reference/other-commands.md#lmovem", &["lmovem"]),
    ("reference/other-commands.md#restore-with-merge", &["restore"]),
    ("reference/other-commands.md#script-show", &["script|show"]),
    ("reference/other-commands.md#sunioncard-and-sdiffcard", &["sunioncard", "sdiffcard"]),
    ("reference/synced.md#synced", &["synced"]),
];

/// Returns the link from commands.md to the replies and examples of a command, if it has some.
pub(super) fn examples(full_name: &str) -> Option<&'static str> {
    let (section, _) = SECTIONS.iter().find(|(_, names)| names.contains(&full_name))?;
    section.strip_prefix("reference/")
}
