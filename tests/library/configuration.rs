//! The configuration as users see it. Expected texts and values are those of redis-server 7.0.15,
//! or of 7.2 where the two differ. Comments explain all exceptions.

mod any;
mod chart;
mod judged;
mod spellings;

use crate::generated;
use any::{any_config, any_line};
use headcount_config::table::{self, Directive, Mutability, SECTIONS, ValueKind, Visibility};
use headcount_config::{Config, LogLevel, Permission, RewriteScope, SetError, lines};
use proptest::prelude::*;

/// A glob matcher that is sufficient for the patterns below, which end with their only `*`.
fn starts_with(pattern: &[u8], name: &[u8]) -> bool {
    let prefix = pattern.strip_suffix(b"*").expect("these tests end patterns with *");
    name.to_ascii_lowercase().starts_with(&prefix.to_ascii_lowercase())
}

fn get(config: &Config, names: &[&str]) -> Vec<(String, String)> {
    let patterns: Vec<&[u8]> = names.iter().map(|name| name.as_bytes()).collect();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let found = config.get(&patterns, starts_with);
    found.iter().map(|(name, value)| (text(name), text(value))).collect()
}

fn value(config: &Config, name: &str) -> String {
    let [(_, value)] = &get(config, &[name])[..] else { panic!("no directive {name}") };
    value.clone()
}

/// Parses a configuration file that must be valid.
fn parse(text: &[u8]) -> Config {
    let mut config = Config::default();
    for line in lines(text) {
        let words = line.words.expect("quotes");
        let (name, arguments) = words.split_first().expect("a name");
        let applied = config.apply(name, arguments);
        assert_eq!(applied, Ok(()), "{}", String::from_utf8_lossy(line.text));
    }
    config
}

fn set_error(config: &Config, pairs: &[(&str, &str)]) -> String {
    config.set(pairs, true).expect_err("must be refused").to_string()
}

#[test]
fn directive_names_are_unique_lower_case_and_sorted() {
    for section in SECTIONS {
        let names = section.directives.iter().map(|directive| directive.name);
        assert!(names.is_sorted(), "the names of {} are not in order", section.title);
    }
    let mut names: Vec<_> = table::directives().flat_map(Directive::names).collect();
    assert!(names.iter().all(|name| *name == name.to_ascii_lowercase()));
    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
}

#[test]
fn defaults_equal_those_of_redis() {
    // The reply of CONFIG GET in a redis-server that uses its stock redis.conf, for directives with
    // the same meaning.
    let redis = [
        ("active-expire-effort", "1"),
        ("always-show-logo", "no"),
        ("appendfsync", "everysec"),
        ("bind", "127.0.0.1 -::1"),
        ("client-query-buffer-limit", "1073741824"),
        ("daemonize", "no"),
        ("databases", "16"),
        ("dbfilename", "dump.rdb"),
        ("enable-debug-command", "no"),
        ("enable-protected-configs", "no"),
        ("hz", "10"),
        ("latency-monitor-threshold", "0"),
        ("lazyfree-lazy-user-del", "no"),
        ("logfile", ""),
        ("loglevel", "notice"),
        ("maxclients", "10000"),
        ("maxmemory", "0"),
        ("maxmemory-policy", "noeviction"),
        ("maxmemory-samples", "5"),
        ("port", "6379"),
        ("proto-max-bulk-len", "536870912"),
        ("protected-mode", "yes"),
        ("requirepass", ""),
        ("set-max-intset-entries", "512"),
        ("set-max-listpack-entries", "128"),
        ("set-max-listpack-value", "64"),
        ("slowlog-log-slower-than", "10000"),
        ("slowlog-max-len", "128"),
        ("supervised", "no"),
        ("tcp-backlog", "511"),
        ("tcp-keepalive", "300"),
        ("timeout", "0"),
        ("unixsocket", ""),
        ("unixsocketperm", "0"),
    ];
    for (name, default) in redis {
        assert_eq!(value(&Config::default(), name), default, "{name}");
    }
    // These defaults differ from Redis: a log is kept, so snapshots are not needed, and the output
    // of normal clients is limited.
    assert_eq!(value(&Config::default(), "appendonly"), "yes");
    assert_eq!(value(&Config::default(), "dir"), "./data");
    assert_eq!(value(&Config::default(), "save"), "");
    assert_eq!(
        value(&Config::default(), "client-output-buffer-limit"),
        "normal 1073741824 268435456 60 slave 268435456 67108864 60 pubsub 33554432 8388608 60"
    );
}

/// `save` lines in a file add up, CONFIG SET replaces all save points, and `""` clears those given
/// before.
#[test]
fn several_save_lines_in_a_file_add_up() {
    let config = parse(b"save 900 1\nsave 300 10 60 10000");
    assert_eq!(value(&config, "save"), "900 1 300 10 60 10000");
    let changed = config.set(&[("save", "7 1")], true).expect("a value");
    assert_eq!(value(&changed, "save"), "7 1");
    assert_eq!(value(&parse(b"save 900 1\nsave \"\"\nsave 5 1"), "save"), "5 1");
    let kept = headcount_config::rewrite(
        b"save 900 1\nsave 5 5\nport 6379",
        &config,
        RewriteScope::Changed,
    );
    assert_eq!(parse(&kept), config, "{}", String::from_utf8_lossy(&kept));
}

#[test]
fn one_quoted_argument_may_contain_several_words() {
    let config = parse(b"shutdown-on-sigterm \"nosave now\"\nsave \"60 1\"\n");
    assert_eq!(value(&config, "shutdown-on-sigterm"), "nosave now");
    assert_eq!(value(&config, "save"), "60 1");
}

#[test]
fn config_get_returns_each_directive_once_under_the_requested_name() {
    let config = Config::default();
    let names = |patterns: &[&str]| -> Vec<String> {
        get(&config, patterns).into_iter().map(|(name, _)| name).collect()
    };
    assert_eq!(names(&["SAVE", "sav*"]), ["SAVE"]);
    assert_eq!(
        names(&["SLOW*", "slowlog-max-len"]),
        ["slowlog-log-slower-than", "slowlog-max-len"]
    );
    assert_eq!(names(&["nonsense", "nonsense*"]), [""; 0]);
    assert_eq!(names(&["slave-p*", "REPLICA-priority"]), ["slave-priority", "REPLICA-priority"]);
    let shown =
        table::directives().filter(|directive| directive.visibility == Visibility::ByPattern);
    assert_eq!(names(&["*"]).len(), shown.flat_map(Directive::names).count());
}

#[test]
fn config_set_changes_all_or_nothing() {
    let config = Config::default();
    let changed = config.set(&[("MaxClients", "20"), ("loglevel", "DEBUG")], true);
    let changed = changed.expect("both are fine");
    assert_eq!((changed.maxclients, value(&changed, "loglevel")), (20, "debug".to_owned()));
    let mut expected = Config { maxclients: 20, ..config };
    expected.log.level = LogLevel::Debug;
    assert_eq!(changed, expected);
    assert_eq!(
        set_error(&Config::default(), &[("maxclients", "20"), ("timeout", "abc"), ("hz", "1")]),
        "ERR CONFIG SET failed (possibly related to argument 'timeout') - \
         argument couldn't be parsed into an integer"
    );
}

#[test]
fn config_set_accepts_the_values_that_redis_accepts() {
    for (name, given, shown) in [
        ("hz", "0", "1"),
        ("hz", "1000", "500"),
        ("maxmemory", "1B", "1"),
        ("maxmemory-policy", "allkeys-lfu", "allkeys-lfu"),
        ("maxmemory-policy", "VOLATILE-LFU", "volatile-lfu"),
        ("lfu-log-factor", "0", "0"),
        ("lfu-decay-time", "5", "5"),
        ("maxmemory", "2kb", "2048"),
        ("maxmemory", "9223372036854775808", "9223372036854775808"),
        ("client-query-buffer-limit", "1mb", "1048576"),
        ("slowlog-log-slower-than", "-1", "-1"),
        ("lazyfree-lazy-expire", "YES", "yes"),
        ("requirepass", "a b", "a b"),
        ("bind", "", ""),
        ("bind", "10.0.0.1 -::1", "10.0.0.1 -::1"),
        ("save", "", ""),
        ("save", "3600 1 60 10000", "3600 1 60 10000"),
        ("no-appendfsync-on-rewrite", "yes", "yes"),
        (
            "client-output-buffer-limit",
            "normal 1kb 2k 3 pubsub 1 2 3",
            "normal 1024 2000 3 slave 268435456 67108864 60 pubsub 1 2 3",
        ),
        (
            "client-output-buffer-limit",
            "REPLICA 0 0 0 normal 0 0 0 normal 1 1 1",
            "normal 1 1 1 slave 0 0 0 pubsub 33554432 8388608 60",
        ),
    ] {
        let config = Config::default().set(&[(name, given)], true).expect(name);
        assert_eq!(value(&config, name), shown, "{name} {given}");
    }
}

#[test]
fn config_set_refuses_values_with_the_errors_of_redis() {
    let integer = "argument couldn't be parsed into an integer";
    let memory = "argument must be a memory value";
    for (name, given, reason) in [
        ("maxclients", "0", "argument must be between 1 and 4294967295 inclusive"),
        ("maxclients", "-1", "argument must be between 1 and 4294967295 inclusive"),
        ("maxclients", "4294967296", "argument must be between 1 and 4294967295 inclusive"),
        ("maxclients", "99999999999999999999999", integer),
        ("maxclients", "100kb", integer),
        ("maxclients", "", integer),
        ("port", "99999", "argument must be between 0 and 65535 inclusive"),
        ("timeout", "-1", "argument must be between 0 and 2147483647 inclusive"),
        ("timeout", "+5", integer),
        ("active-expire-effort", "11", "argument must be between 1 and 10 inclusive"),
        ("maxmemory-samples", "0", "argument must be between 1 and 2147483647 inclusive"),
        (
            "slowlog-log-slower-than",
            "-2",
            "argument must be between -1 and 9223372036854775807 inclusive",
        ),
        (
            "proto-max-bulk-len",
            "1",
            "argument must be between 1048576 and 9223372036854775807 inclusive",
        ),
        ("maxmemory", "10zz", memory),
        ("maxmemory", "-5", memory),
        ("maxmemory", "1.5gb", memory),
        ("protected-mode", "maybe", "argument must be 'yes' or 'no'"),
        ("lazyfree-lazy-expire", "1", "argument must be 'yes' or 'no'"),
        // Redis 7.2 has the log level "nothing"; Redis 7.0 does not.
        (
            "loglevel",
            "hey",
            "argument(s) must be one of the following: debug, verbose, notice, warning, nothing",
        ),
        ("bind", "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17", "Too many bind addresses specified."),
        ("save", "10 20 30", "Invalid save parameters"),
        ("save", "10 a", "Invalid save parameters"),
        ("save", "0 20", "Invalid save parameters"),
        ("save", "10 -1", "Invalid save parameters"),
        (
            "client-output-buffer-limit",
            "normal 1 2",
            "Wrong number of arguments in buffer limit configuration.",
        ),
        (
            "client-output-buffer-limit",
            "master 1 2 3",
            "Invalid client class specified in buffer limit configuration.",
        ),
        (
            "client-output-buffer-limit",
            "normal 1kb 2k -3",
            "Error in hard, soft or soft_seconds setting in buffer limit configuration.",
        ),
        ("tcp-backlog", "3", "can't set immutable config"),
        ("daemonize", "yes", "can't set immutable config"),
    ] {
        assert_eq!(
            set_error(&Config::default(), &[(name, given)]),
            format!("ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}"),
            "{name} {given}"
        );
    }
}

#[test]
fn what_is_fixed_at_start_can_be_set_to_its_present_value() {
    let mut config = Config::default();
    for (name, value) in [
        ("cluster-port", "16379"),
        ("cluster-peer", "a:1"),
        ("cluster-peer", "b:2"),
        ("cluster-announce", "c:3"),
        ("cluster-node-id", "7"),
        ("linearizable-prefix", "quota:"),
    ] {
        config.apply(name, &[value]).expect(name);
    }
    let fixed = |directive: &&Directive| {
        directive.change == Mutability::AtStart && directive.visibility != Visibility::FilesOnly
    };
    for directive in table::directives().filter(fixed) {
        let pair = (directive.name.as_bytes(), &directive.show(&config)[..]);
        assert_eq!(config.set(&[pair], false).as_ref(), Ok(&config), "{}", directive.name);
    }
}

#[test]
fn config_set_checks_every_name_before_any_value() {
    let config = Config::default();
    assert_eq!(
        set_error(&config, &[("timeout", "abc"), ("foo", "1"), ("tcp-backlog", "3")]),
        "ERR Unknown option or number of arguments for CONFIG SET - 'foo'"
    );
    assert_eq!(
        set_error(&config, &[("tcp-backlog", "3"), ("foo", "1")]),
        "ERR CONFIG SET failed (possibly related to argument 'tcp-backlog') - \
         can't set immutable config"
    );
    assert_eq!(
        set_error(&config, &[("maxclients", "abc"), ("MaxClients", "1")]),
        "ERR CONFIG SET failed (possibly related to argument 'MaxClients') - duplicate parameter"
    );
    assert_eq!(
        set_error(&config, &[("include", "foo")]),
        "ERR Unknown option or number of arguments for CONFIG SET - 'include'"
    );
}

#[test]
fn protected_directives_need_permission() {
    let with = |permission: &str| {
        let mut config = Config::default();
        config.apply("enable-protected-configs", &[permission]).expect("a permission");
        config
    };
    let set = |permission: &str, client_is_local| {
        with(permission)
            .set(&[("dir", "/tmp")], client_is_local)
            .map(|config| value(&config, "dir"))
    };
    let refused = Err(SetError::Failed {
        name: "dir".to_owned(),
        reason: "can't set protected config".to_owned(),
    });
    assert_eq!(set("no", true), refused);
    assert_eq!(set("local", false), refused);
    assert_eq!(set("local", true), Ok("/tmp".to_owned()));
    assert_eq!(set("yes", false), Ok("/tmp".to_owned()));
    assert_eq!(
        set_error(&with("yes"), &[("dbfilename", "a/b")]),
        "ERR CONFIG SET failed (possibly related to argument 'dbfilename') - \
         dbfilename can't be a path, just a filename"
    );
}

#[test]
fn directives_accept_both_ends_of_their_range_and_nothing_beyond() {
    for directive in table::directives() {
        let ValueKind::Number { unit, range, .. } = &directive.kind else { continue };
        for (end, beyond) in [(range.start(), range.start() - 1), (range.end(), range.end() + 1)] {
            let mut config = Config::default();
            let set = config.apply(directive.name, &[unit.show(*end)]);
            assert_eq!(set, Ok(()), "{} {end}", directive.name);
            if directive.name != "hz" {
                assert_eq!(directive.show(&config), unit.show(*end).into_bytes());
            }
            let set = config.apply(directive.name, &[unit.show(beyond)]);
            assert!(set.is_err(), "{} {beyond}", directive.name);
        }
    }
}

#[test]
fn the_example_file_contains_the_defaults() {
    assert_eq!(parse(headcount_config::example().as_bytes()), Config::default());
    for directive in table::directives() {
        for line in directive.lines(&Config::default()) {
            assert_eq!(parse(line.as_bytes()), Config::default(), "{line}");
        }
    }
}

/// `UPDATE_EXPECT=1 cargo test --test library configuration` writes the generated files anew.
#[test]
fn generated_files_are_up_to_date() {
    generated::check_file("redis.conf.example", &headcount_config::example());
    generated::check_file("packaging/helm/headcount/directives.yaml", &chart::directives());
    generated::check_part("docs/reference/configuration.md", &headcount_config::reference());
}

/// The expected text is what redis-server 7.0.15 writes after the same changes, without directives
/// that Headcount does not have or that Redis always writes.
#[test]
fn rewrite_keeps_comments_and_the_order_of_lines() {
    let old = "port 7390\n# comment\n\n\nmaxclients 50\nloglevel notice\n  timeout 10\ntimeout 5\n  # tail\n\
        maxmemory 100mb\nnonsense 1\nbind 127.0.0.1\nhz 20\n";
    let mut config = parse(old.replace("nonsense 1\n", "").as_bytes());
    let changes = [
        ("maxclients", "60"),
        ("loglevel", "debug"),
        ("maxmemory", "3000000"),
        ("requirepass", "a \"b"),
    ];
    config = config.set(&changes, true).expect("all are fine");
    let expected = "port 7390\n# comment\n\nmaxclients 60\nloglevel debug\ntimeout 5\n\n# tail\n\
        maxmemory 3000000\n# ??? nonsense 1\nbind 127.0.0.1\nhz 20\n\n# Generated by CONFIG REWRITE\n\
        requirepass \"a \\\"b\"\n";
    let rewritten = headcount_config::rewrite(old.as_bytes(), &config, RewriteScope::Changed);
    assert_eq!(String::from_utf8_lossy(&rewritten), expected);

    let config = config.set(&[("slowlog-max-len", "99"), ("hz", "10")], true).expect("fine");
    let expected = expected.replace("hz 20", "hz 10") + "slowlog-max-len 99\n";
    let rewritten = headcount_config::rewrite(&rewritten, &config, RewriteScope::Changed);
    assert_eq!(String::from_utf8_lossy(&rewritten), expected, "one signature is enough");
}

#[test]
fn rewrite_keeps_includes_and_settings_of_modules() {
    let old = b"include /etc/more.conf\nsearch-timeout 500\nport 1\n";
    assert_eq!(
        headcount_config::rewrite(old, &parse(b"port 2"), RewriteScope::Changed),
        b"include /etc/more.conf\nsearch-timeout 500\nport 2\n"
    );
}

proptest! {
    #[test]
    fn a_rewritten_file_has_the_same_configuration(
        old in proptest::collection::vec(any_line(), 0..20),
        config in any_config(),
    ) {
        let rewritten = headcount_config::rewrite(&old.join(&b'\n'), &config, RewriteScope::Changed);
        prop_assert_eq!(&parse(&rewritten), &config);
        let again = headcount_config::rewrite(&rewritten, &config, RewriteScope::Changed);
        prop_assert_eq!(again, rewritten, "a second rewrite changes nothing");
    }

    #[test]
    fn config_set_accepts_the_values_that_config_get_returns(mut config in any_config()) {
        // No node runs with these directives unless it has keys on a primary.
        let rules = config.one_address.rules;
        let needed: &[u8] = match rules.min_replicas_to_write > 0 {
            true => b"primary-prefix q:\ncluster-port 7000",
            false => b"",
        };
        let mut settable = parse(needed);
        config.cluster_port = config.cluster_port.max(settable.cluster_port);
        if config.one_address.levels.primary.is_empty() {
            config.one_address.levels.primary = settable.one_address.levels.primary.clone();
        }
        // Nor does one run with a directive that would give no safety.
        while let Err(SetError::Failed { name, .. }) = config.set::<&str>(&[], false) {
            let directive = table::find(name.as_bytes()).expect("a directive");
            directive.set(&mut config, &[&directive.show(&Config::default())]).expect("its default");
        }
        let open = |mut config: Config| {
            config.enable.protected_configs = Permission::Yes;
            config
        };
        for directive in table::directives().filter(|directive| directive.visibility != Visibility::FilesOnly) {
            let shown = directive.show(&config);
            match directive.change {
                Mutability::AtStart if directive.takes_words() => {
                    let words: Vec<_> = shown.split(|byte| *byte == b' ').collect();
                    directive.set(&mut settable, &words).expect(directive.name);
                }
                Mutability::AtStart => directive.set(&mut settable, &[&shown]).expect(directive.name),
                Mutability::AtRunTime | Mutability::Protected => {
                    let pair = (directive.name.as_bytes(), shown.as_slice());
                    settable = open(settable).set(&[pair], false).expect(directive.name);
                }
            }
        }
        settable.enable.protected_configs = config.enable.protected_configs;
        settable.users.lines.clone_from(&config.users.lines);
        settable.renamed_commands.clone_from(&config.renamed_commands);
        settable.inert.values.extend(config.inert.values.get_key_value("loadmodule").map(|(name, it)| (*name, it.clone())));
        // CONFIG REWRITE does not preserve whether save points were configured or apply by default.
        prop_assert_eq!(settable.save_points(), config.save_points());
        settable.save.clone_from(&config.save);
        prop_assert_eq!(settable, config);
    }
}
