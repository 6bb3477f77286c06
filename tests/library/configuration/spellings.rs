//! Each directive, as people, shells and templates write it: it is read as it was meant, or refused
//! with its name.

use headcount_config::table::{self, Directive, Mutability, ValueKind, Visibility};
use headcount_config::{Config, Permission, RewriteScope, quote};
use headcount_tools::cli::{self, Invocation};
use std::ffi::OsString;

/// What other directives need.
const BEFORE: &str = "cluster-port 1\ntls-cluster yes\n";

fn read(text: &str, flags: &[&str]) -> Result<Config, String> {
    let arguments = ["-"].iter().chain(flags).map(OsString::from);
    match cli::parse(arguments, format!("{BEFORE}{text}").as_bytes()) {
        Ok(Invocation::Serve(config, _)) => Ok(*config),
        Ok(other) => panic!("not a server: {other:?}"),
        Err(error) => Err(error.to_string()),
    }
}

fn file(directive: &Directive, arguments: &str) -> Result<Config, String> {
    read(&format!("{} {arguments}", directive.name), &[])
}

fn flag(directive: &Directive, values: &[&str]) -> Result<Config, String> {
    read("", &[&[format!("--{}", directive.name).as_str()], values].concat())
}

fn config_set(directive: &Directive, value: &str) -> Result<Config, String> {
    let mut config = read("", &[])?;
    config.enable.protected_configs = Permission::Yes;
    let mut config = config.set(&[(directive.name, value)], true).map_err(|it| it.to_string())?;
    config.enable.protected_configs = Permission::No;
    Ok(config)
}

/// Returns valid arguments, of which a list has several.
fn sample(directive: &Directive) -> Vec<String> {
    let default = String::from_utf8(directive.show(&Config::default())).expect("text");
    let text = match (&directive.kind, directive.name) {
        (_, "replicaof") => "no one",
        (_, "bind" | "http-bind") => "10.0.0.1 ::1",
        (_, "cluster-peer" | "linearizable-voters") => "a:1 b:2",
        (_, "http-allow-origin") => "https://a.org http://b.org:81",
        (_, name) if name.ends_with("-prefix") => "a: b:",
        (_, "loadmodule") => "a.so b",
        (_, "rename-command") => "get fetch",
        (_, "save") => "60 1 5 9",
        (_, "sentinel-master-name" | "tls-expected-peer-name") => "jobs shop",
        (_, "shutdown-on-sigint" | "shutdown-on-sigterm") => "nosave now",
        (_, "user") => "ann on",
        (ValueKind::Words(_), name) if default.is_empty() => panic!("{name} needs a sample"),
        (ValueKind::Words(_) | ValueKind::Inert { is_list: true, .. }, _) => &default,
        _ => return vec![default],
    };
    text.split(' ').map(str::to_owned).collect()
}

/// Calls `check` with each directive, valid arguments, and the configuration that they give.
fn for_each_directive(check: impl Fn(&Directive, &[&str], &Config)) {
    for directive in table::directives() {
        let sample = sample(directive);
        let words: Vec<&str> = sample.iter().map(String::as_str).collect();
        check(directive, &words, &flag(directive, &words).expect(directive.name));
    }
}

fn quoted(words: &[&str], separator: &str) -> String {
    words.iter().map(|word| quote(word.as_bytes())).collect::<Vec<_>>().join(separator)
}

#[track_caller]
fn assert_refused(directive: &Directive, result: Result<Config, String>) {
    let error = result.map(|config| directive.lines(&config)).expect_err(directive.name);
    assert!(error.contains(directive.name), "{error}");
}

/// Returns the results of one value as a flag in both forms, in a file, and by CONFIG SET.
fn everywhere(directive: &Directive, value: &str) -> Vec<Result<Config, String>> {
    let mut results = vec![
        flag(directive, &[value]),
        read("", &[&format!("--{}={value}", directive.name)]),
        file(directive, &quote(value.as_bytes())),
    ];
    results.extend((directive.change != Mutability::AtStart).then(|| config_set(directive, value)));
    results
}

fn is_list(directive: &Directive) -> bool {
    directive.takes_words() && directive.visibility != Visibility::FilesOnly
}

#[test]
fn blanks_between_the_words_of_a_line_mean_nothing() {
    for_each_directive(|directive, words, meant| {
        for blank in [" ", "  ", "\t", " \r"] {
            let line = format!("{blank}{}{blank}", quoted(words, blank));
            assert!(file(directive, &line).as_ref() == Ok(meant), "{} {line}", directive.name);
        }
    });
}

#[test]
fn blanks_in_a_value_are_ignored_refused_or_reported() {
    for_each_directive(|directive, words, meant| {
        if directive.visibility == Visibility::FilesOnly {
            return;
        }
        let name = directive.name;
        for result in everywhere(directive, &words.join(" ")) {
            assert!(result.as_ref() == Ok(meant), "{name}: {:?}", result.err());
        }
        for (before, between, after) in [("", " ", " "), (" ", "  ", ""), ("", "\t", "\r\n")] {
            let value = format!("{before}{}{after}", words.join(between));
            for result in everywhere(directive, &value) {
                match result {
                    Ok(config) if config == *meant => {}
                    _ if is_list(directive) => panic!("{name} {value:?} is not read as meant"),
                    Ok(config) => {
                        let warning = format!("{name} begins or ends with a blank");
                        assert!(config.warnings().concat().contains(&warning), "{name} {value:?}");
                    }
                    refused => assert_refused(directive, refused),
                }
            }
        }
    });
}

#[test]
fn comments_after_arguments_are_refused() {
    for_each_directive(|directive, words, _| {
        // Redis passes all words to the module.
        if directive.name == "loadmodule" {
            return;
        }
        assert_refused(directive, file(directive, &format!("{} # why", quoted(words, " "))));
        assert_refused(directive, flag(directive, &[words, &["#", "why"]].concat()));
        if is_list(directive) {
            for comment in ["# why", "#why", "; why", "// why"] {
                let value = format!("{} {comment}", words.join(" "));
                assert_refused(directive, file(directive, &value));
                everywhere(directive, &value)
                    .into_iter()
                    .for_each(|it| assert_refused(directive, it));
            }
        }
    });
}

#[test]
fn lists_refuse_commas_and_empty_words() {
    for_each_directive(|directive, words, _| {
        if !is_list(directive) {
            return;
        }
        for value in [words.join(","), words.join(", "), words.join(" , "), " ".to_owned()] {
            everywhere(directive, &value).into_iter().for_each(|it| assert_refused(directive, it));
        }
        for at in 1..=words.len() {
            let words = [&words[..at], &[""], &words[at..]].concat();
            assert_refused(directive, flag(directive, &words));
            assert_refused(directive, file(directive, &quoted(&words, " ")));
        }
    });
}

#[test]
fn missing_and_surplus_arguments_are_refused() {
    for_each_directive(|directive, words, _| {
        if directive.name != "save" {
            assert_refused(directive, flag(directive, &["--port", "7001"]));
        }
        if !matches!(directive.kind, ValueKind::Words(_) | ValueKind::Inert { is_list: true, .. }) {
            assert_refused(directive, flag(directive, &[]));
            assert_refused(directive, flag(directive, &[words, words].concat()));
            assert_refused(directive, file(directive, &quoted(&[words, words].concat(), " ")));
        }
    });
    for name in ["cluster-peer", "http-allow-origin", "http-bind", "linearizable-prefix"] {
        let directive = table::find(name.as_bytes()).expect(name);
        assert_refused(directive, flag(directive, &[]));
    }
}

#[test]
fn a_flag_without_its_value_gets_the_error_of_redis() {
    for (name, words, expected) in [
        ("port", &["--loglevel", "verbose"][..], "wrong number of arguments"),
        ("replicaof", &["--host", "x"], "Invalid master port"),
        ("shutdown-on-sigint", &[], "must be one of the following"),
        ("shutdown-on-sigterm", &[], "must be one of the following"),
    ] {
        let error = flag(table::find(name.as_bytes()).expect(name), words).expect_err(name);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn numbers_refuse_other_notations_and_overflow() {
    let is_number = |directive: &&Directive| matches!(directive.kind, ValueKind::Number { .. });
    for directive in table::directives().filter(is_number) {
        for value in
            ["", "1s", "1,000", "2e+09", "1.5", "1Gi", "18446744073709551617", "17179869185gb"]
        {
            everywhere(directive, value).into_iter().for_each(|it| assert_refused(directive, it));
        }
    }
}

#[test]
fn a_prefix_that_looks_like_a_mistake_needs_quotes() {
    let prefix = table::find(b"linearizable-prefix").expect("a directive");
    for word in ["#", "#a", "a#", "a,b", "a;", "[a:", "=", "-port", "${A}", "a.conf", "a*b", "a\\"]
    {
        assert_refused(prefix, file(prefix, word));
        assert_refused(prefix, flag(prefix, &["a:", word]));
        let config = file(prefix, &quoted(&["a:", word], " ")).expect(word);
        assert_eq!(config.linearizable.prefixes, [b"a:", word.as_bytes()]);
        let rewritten = headcount_config::rewrite(b"", &config, RewriteScope::Changed);
        assert!(read(&String::from_utf8_lossy(&rewritten), &[]) == Ok(config), "{word}");
    }
    assert_eq!(flag(prefix, &["#"]).expect("it stands alone").linearizable.prefixes, [b"#"]);
    everywhere(prefix, "a:*").into_iter().for_each(|it| assert_refused(prefix, it));
}

/// Prefixes cannot change after the first start, and earlier releases have accepted these.
#[test]
fn a_prefix_that_looks_like_a_pattern_or_a_list_needs_an_escape() {
    let prefix = table::find(b"linearizable-prefix").expect("a directive");
    for (word, escaped) in
        [("a:*", r#""a:\x2a""#), ("a,", r#""a\x2c""#), ("a:,b:", r#""a:\x2cb:""#)]
    {
        let error = file(prefix, &quoted(&[word], " ")).expect_err(word);
        assert!(error.contains(escaped), "{error}");
        let config = file(prefix, escaped).expect(escaped);
        assert_eq!(config.linearizable.prefixes, [word.as_bytes()]);
        let rewritten = headcount_config::rewrite(b"", &config, RewriteScope::Changed);
        assert!(read(&String::from_utf8_lossy(&rewritten), &[]) == Ok(config), "{word}");
    }
}

#[test]
fn values_of_redis_may_begin_with_a_number_sign() {
    let hash = "0".repeat(64);
    let text = format!("requirepass #a\nrename-command get #b\nuser ann on #{hash}\nmasterauth #");
    assert_eq!(read(&text, &[]).expect("Redis reads it").requirepass, Some(b"#a".to_vec()));
}

#[test]
fn origins_are_neither_dropped_nor_kept_in_a_form_that_browsers_never_send() {
    let origin = table::find(b"http-allow-origin").expect("a directive");
    let allowed = |result: Result<Config, String>| result.expect("valid").http.allow_origin;
    assert_eq!(
        allowed(flag(origin, &["HTTPS://a.org:443/", "http://[::1]"])),
        ["https://a.org", "http://[::1]"]
    );
    for value in ["https://*.a.org", "https://a.org:x", "https://a.org?b"] {
        assert_refused(origin, flag(origin, &[value]));
    }
    assert_refused(origin, flag(origin, &["http://a", "--http-allow-origin", "http://b"]));
    assert_refused(origin, file(origin, "http://a\nhttp-allow-origin http://b"));
    let overridden = read("http-allow-origin *", &["--http-allow-origin", "http://b"]);
    assert_eq!(allowed(overridden), ["http://b"]);
}

#[test]
fn a_directory_with_a_mistyped_name_is_not_created() {
    for name in ["dir", "backup-dir"] {
        let directive = table::find(name.as_bytes()).expect(name);
        for value in ["data ", " data", "data\r", "~/data", "$DATA", "--daemonize", "'data'"] {
            assert_refused(directive, flag(directive, &[value]));
        }
    }
    let folder = tempfile::Builder::new().suffix(" ").tempdir().expect("a folder");
    let config = read("", &["--dir", folder.path().to_str().expect("text")]).expect("it exists");
    assert_eq!(config.dir, folder.path());
}

#[test]
fn misspelt_names_are_neither_comments_nor_settings_of_modules() {
    for name in ["--#port", "--ts-port"] {
        let error = read("", &[name, "7001"]).expect_err(name);
        assert!(error.contains("Bad directive"), "{error}");
    }
}
