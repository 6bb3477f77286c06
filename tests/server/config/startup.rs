//! Parsing of the command line and of the configuration files that it names. Error texts are those
//! of redis-server 7.0.15, except for the name of the server.

use std::ffi::OsString;
use std::fs;
use std::path::Path;

use headcount_config::{BackgroundSettings, Config};
use headcount_tools::cli::{self, CliError, Invocation, Login, ServerAddress};
use tempfile::TempDir;

fn parse_with_stdin(arguments: &[&str], stdin: &str) -> Result<Invocation, CliError> {
    cli::parse(arguments.iter().map(OsString::from), stdin.as_bytes())
}

fn parse(arguments: &[&str]) -> Result<Invocation, CliError> {
    parse_with_stdin(arguments, "")
}

fn served(invocation: Result<Invocation, CliError>) -> Config {
    match invocation {
        Ok(Invocation::Serve(config, _)) => *config,
        other => panic!("not a server: {other:?}"),
    }
}

/// Creates a folder with these files.
fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = TempDir::new().expect("a folder");
    for (name, text) in files {
        let text = text.replace("DIR", &folder.path().display().to_string());
        fs::write(folder.path().join(name), text).expect("a file");
    }
    folder
}

fn path(folder: &TempDir, name: &str) -> String {
    folder.path().join(name).display().to_string()
}

/// Returns the error text for a configuration file, without its first two lines.
fn refusal(text: &str) -> String {
    let folder = folder(&[("a.conf", text)]);
    let error = parse(&[&path(&folder, "a.conf")]).expect_err("must be refused").to_string();
    let head =
        format!("\n*** FATAL CONFIG FILE ERROR (Headcount {}) ***\n", env!("CARGO_PKG_VERSION"));
    let error = error.strip_prefix(&head).expect("Redis's headline");
    error.strip_prefix("Reading the configuration file, ").expect("the place").to_owned()
}

#[test]
fn the_error_for_a_bad_line_has_its_number_and_the_reason() {
    let range = "argument must be between 0 and 65535 inclusive";
    for (text, expected) in [
        (
            "# x\n  foo bar  \n",
            "at line 2\n>>> 'foo bar'\nBad directive or wrong number of arguments".to_owned(),
        ),
        ("port 99999\n\n", format!("at line 1\n>>> 'port 99999'\n{range}")),
        ("\"port\" 99999", format!("at line 1\n>>> '\"port\" 99999'\n{range}")),
        (
            "port 1\nmaxclients 1 2",
            "at line 2\n>>> 'maxclients 1 2'\nwrong number of arguments".to_owned(),
        ),
        ("port", "at line 1\n>>> 'port'\nwrong number of arguments".to_owned()),
        (
            "dir \"a\"b",
            "at line 1\n>>> 'dir \"a\"b'\nUnbalanced quotes in configuration line".to_owned(),
        ),
        (
            // Redis shows the password in this message.
            "requirepass \"a\"b",
            "at line 1\n>>> 'requirepass (redacted)'\nUnbalanced quotes in configuration line"
                .to_owned(),
        ),
        (
            "unixsocketperm 999",
            "at line 1\n>>> 'unixsocketperm 999'\nargument couldn't be parsed as an octal number"
                .to_owned(),
        ),
        (
            "unixsocketperm 1000",
            "at line 1\n>>> 'unixsocketperm 1000'\nargument must be between 0 and 777 inclusive"
                .to_owned(),
        ),
        (
            "include",
            "at line 1\n>>> 'include'\nBad directive or wrong number of arguments".to_owned(),
        ),
        ("\"\"", "at line 1\n>>> '\"\"'\nBad directive or wrong number of arguments".to_owned()),
        ("save 60", "at line 1\n>>> 'save 60'\nInvalid save parameters".to_owned()),
    ] {
        assert_eq!(refusal(text), expected, "{text}");
    }
}

#[test]
fn a_misspelt_directive_gets_a_suggestion() {
    for (name, meant) in [
        ("maxmemroy", "maxmemory"),
        ("max_clients", "maxclients"),
        ("Append-Only", "appendonly"),
        ("slaveoff", "slaveof"),
        ("prot", "port"),
    ] {
        let expected = format!(
            "at line 2\n>>> '{name} x'\nBad directive or wrong number of arguments (did you mean '{meant}'?)"
        );
        assert_eq!(refusal(&format!("hz 1\n{name} x")), expected);
    }
}

/// Otherwise `headcount redis.conf --import-mode no` could not override the file.
#[test]
fn unsupported_values_are_refused_only_after_all_sources_are_read() {
    let text = "hz 1\nrdma-port 6380\nimport-mode yes\nport 0";
    let folder = folder(&[("a.conf", text)]);
    let file = path(&folder, "a.conf");
    let error = parse(&[&file, "--import-mode", "no"]).expect_err("RDMA is left").to_string();
    assert!(
        error.contains("Reading the configuration file, at line 2\n>>> 'rdma-port 6380'\nRDMA"),
        "{error}"
    );
    served(parse(&[&file, "--import-mode", "no", "--rdma-port", "0"]));
    let error =
        parse(&[&file, "--rdma-port", "0"]).expect_err("the import mode is left").to_string();
    assert!(error.contains("at line 3\n>>> 'import-mode yes'\nkeys always expire"), "{error}");
}

#[test]
fn a_peer_needs_a_cluster_port() {
    let reason = "cluster-peer needs a cluster-port: without one this node would stay alone";
    let expected = format!("at line 2\n>>> 'cluster-peer 127.0.0.1:9212'\n{reason}");
    assert_eq!(refusal("port 9201\ncluster-peer 127.0.0.1:9212\n"), expected);
    served(parse(&["--cluster-peer", "127.0.0.1:9212", "--cluster-port", "9211"]));
    let reason = "cluster-enabled needs a cluster-port, at which the other nodes reach this one";
    assert_eq!(
        refusal("cluster-enabled yes"),
        format!("at line 1\n>>> 'cluster-enabled yes'\n{reason}")
    );
}

#[test]
fn only_commands_can_be_renamed() {
    let missing = "No such command in rename-command";
    for (text, place) in [
        ("rename-command FLUSHAL \"\"", "at line 1\n>>> 'rename-command FLUSHAL \"\"'"),
        ("rename-command get a\nrename-command get b", "at line 2\n>>> 'rename-command get b'"),
    ] {
        assert_eq!(refusal(text), format!("{place}\n{missing}"));
    }
    let taken = "at line 1\n>>> 'rename-command get SET'\nTarget command name already exists";
    assert_eq!(refusal("rename-command get SET"), taken);
    // Redis has these commands and Headcount does not, so there is nothing to rename.
    served(parse(&["--rename-command", "XADD", "", "--rename-command", "MODULE", "x"]));
}

#[test]
fn the_error_for_a_bad_flag_names_the_flag() {
    let error = parse(&["--bind", "127.0.0.1", "--port", "abc"]).expect_err("must be refused");
    let expected = "Reading the command line\n>>> 'port \"abc\"'\n\
        argument couldn't be parsed into an integer";
    assert!(error.to_string().ends_with(expected), "{error}");
}

#[test]
fn the_error_for_a_missing_file_names_the_file() {
    let folder = folder(&[("a.conf", "port 1\ninclude DIR/none.conf\n")]);
    let missing = path(&folder, "none.conf");
    let reason = format!("can't open config file '{missing}': No such file or directory");
    let error = parse(&[&missing]).expect_err("must be refused").to_string();
    assert!(error.starts_with(&format!("Fatal error, {reason}")), "{error}");
    let error = parse(&[&path(&folder, "a.conf")]).expect_err("must be refused").to_string();
    assert!(error.contains("at line 2\n") && error.contains(&reason), "{error}");
}

#[test]
fn flags_override_standard_input_and_that_overrides_the_file() {
    let folder = folder(&[("a.conf", "port 1\ntimeout 1\nhz 1\nmaxclients 9")]);
    let file = path(&folder, "a.conf");
    let arguments = [file.as_str(), "--hz", "3", "--MaxClients", "8", "--maxclients", "7", "-"];
    let config = served(parse_with_stdin(&arguments, "timeout 2\nhz 2\n"));
    let background = BackgroundSettings { hz: 3, ..BackgroundSettings::default() };
    let expected = Config { port: 1, timeout_s: 2, background, maxclients: 7, ..Config::default() };
    assert_eq!(config, expected);
}

#[test]
fn parsing_returns_the_absolute_path_of_the_file() {
    let Ok(Invocation::Serve(config, None)) = parse(&[]) else { panic!("no file was named") };
    assert_eq!(*config, Config::default());
    let folder = folder(&[("a.conf", "")]);
    let Ok(Invocation::Serve(_, path)) = parse(&[&path(&folder, "a.conf")]) else {
        panic!("a file was named");
    };
    assert_eq!(path.as_deref(), Some(folder.path().join("a.conf").as_path()));
    assert!(path.is_some_and(|path: std::path::PathBuf| Path::is_absolute(&path)));
}

#[test]
fn an_included_file_is_read_in_place_of_its_include_line() {
    let folder = folder(&[
        ("a.conf", "port 1\ninclude \"DIR/b.conf\"\nhz 3\n"),
        ("b.conf", "port 2\nhz 2\nINCLUDE DIR/c*.conf\ninclude DIR/none*.conf\n"),
        ("c2.conf", "timeout 2\n"),
        ("c1.conf", "timeout 1\nmaxclients 1\n"),
    ]);
    let config = served(parse(&[&path(&folder, "a.conf")]));
    let background = BackgroundSettings { hz: 3, ..BackgroundSettings::default() };
    let expected = Config { port: 2, background, timeout_s: 2, maxclients: 1, ..Config::default() };
    assert_eq!(config, expected);
}

/// Redis expands wildcards by glob(3), and the results must be equal.
#[test]
fn include_expands_wildcards() {
    let folder = folder(&[
        ("a.conf", ""),
        ("b1.conf", "timeout 1"),
        ("b2.conf", "hz 2"),
        ("b3.conf.bak", "hz 3"),
        (".b4.conf", "hz 4"),
    ]);
    for name in ["x y", "z"] {
        fs::create_dir(folder.path().join(name)).expect("a folder");
        fs::write(folder.path().join(name).join("c.conf"), "maxclients 7").expect("a file");
    }
    for (pattern, timeout_s, hz, maxclients) in [
        ("*.conf", 1, 2, 10_000),
        ("b?.conf", 1, 2, 10_000),
        ("b[2-9].conf", 0, 2, 10_000),
        ("*/c.conf", 0, 10, 7),
        ("x y/*", 0, 10, 7),
        ("none/*.conf", 0, 10, 10_000),
    ] {
        let include = format!("\"{}\"", path(&folder, pattern));
        let config = served(parse_with_stdin(&["-"], &format!("include {include}")));
        let background = BackgroundSettings { hz, ..BackgroundSettings::default() };
        let expected = Config { timeout_s, background, maxclients, ..Config::default() };
        assert_eq!(config, expected, "{pattern}");
    }
}

#[test]
fn the_error_for_a_bad_line_names_the_included_file() {
    let folder = folder(&[("a.conf", "include DIR/b.conf"), ("b.conf", "\nport x")]);
    let error = parse(&[&path(&folder, "a.conf")]).expect_err("must be refused").to_string();
    let place = format!("the included file '{}', at line 2\n", path(&folder, "b.conf"));
    assert!(error.contains(&place), "{error}");
}

#[test]
fn a_file_that_includes_itself_is_refused() {
    let folder = folder(&[("a.conf", "include DIR/a.conf\ninclude DIR/a.conf\n")]);
    let error = parse(&[&path(&folder, "a.conf")]).expect_err("must be refused").to_string();
    assert!(error.ends_with("includes are nested more than 16 deep"), "{error}");
}

#[test]
fn subcommands_and_their_help_are_parsed() {
    for flag in ["--help", "-h"] {
        assert_eq!(parse(&[flag]).expect(flag), Invocation::Help(cli::help()));
    }
    let Invocation::Help(usage) = parse(&["ping", "--help"]).expect("help") else {
        panic!("no help");
    };
    assert!(
        usage.starts_with("Check that ") && usage.contains("\nUsage: headcount ping "),
        "{usage}"
    );
    for flag in ["--version", "-v"] {
        assert_eq!(parse(&[flag, "x"]).expect(flag), Invocation::Version);
    }
    let target = ServerAddress::Tcp { host: "127.0.0.1".to_owned(), port: 7001 };
    let login = Login { target, user: None, password: None, tls: None };
    assert_eq!(parse(&["ping", "--port", "7001"]).expect("ping"), Invocation::Ping(login));
    let error = parse(&["ping", "--what", "1"]).expect_err("must be refused").to_string();
    assert!(error.starts_with("unknown option '--what'\nUsage: headcount ping"), "{error}");
}

#[test]
fn subcommands_refuse_what_would_make_them_do_something_else() {
    for (arguments, problem) in [
        (&["repair", "data", "--force"][..], "unknown option '--force'"),
        (&["compare", "redis://old", "--sample", "0"], "--sample takes a number"),
    ] {
        let error = parse(arguments).expect_err(problem).to_string();
        assert!(error.starts_with(problem), "{error}");
    }
}

#[test]
fn help_lists_every_flag() {
    let help = cli::help();
    for directive in headcount_config::table::SECTIONS.iter().flat_map(|it| it.directives) {
        assert!(help.contains(&format!("\n  --{} ", directive.name)), "{}", directive.name);
    }
}
