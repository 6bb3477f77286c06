//! Slips in flags, configuration files and ACL files are refused or reported.

use crate::support::{Kind, Launch, Server, eventually, print, program, show};
use headcount_client::Reply;
use headcount_needs::needs;
use std::fs;
use std::process::Command;
use tempfile::{NamedTempFile, TempDir};

/// Lets a shell expand the flags, and write all output to the file of [`Server::log`].
fn in_shell(flags: &str) -> Launch {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec >log 2>&1; exec \"$@\" {flags}"), "sh", &program()]);
    Launch::with_command(Kind::Headcount, shell)
}

fn launch() -> Launch {
    in_shell("")
}

#[track_caller]
fn assert_refused(launch: Launch, reason: &str) {
    let server = launch.spawn().expect("a program");
    eventually("it ends or serves", || server.has_ended() || server.log().contains("Ready to"));
    assert!(server.has_ended() && server.log().contains(reason), "{reason}: {}", server.log());
}

fn status(server: &Server) -> String {
    let arguments = ["status", "--port", &server.port.to_string()];
    let output = Command::new(program()).args(arguments).output().expect("a program");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn wildcards_that_the_shell_has_expanded_are_noticed() {
    let folder = TempDir::new().expect("a folder");
    for name in [".hidden", "node1", "rooms.txt"] {
        fs::write(folder.path().join(name), "").expect("a file");
    }
    let in_folder = |flags: &str| in_shell(flags).directory(folder.path());
    for name in ["primary-prefix", "linearizable-prefix", "events-prefix", "http-allow-origin"] {
        assert_refused(in_folder(&format!("--{name} *")), &format!("Write --{name} '*'"));
    }
    let server = in_folder("--events-prefix room* --events-prefix node1").start();
    let log = server.expect("a server").log();
    assert!(log.contains("--events-prefix has 'rooms.txt', which is the name of a file"), "{log}");
}

#[test]
fn a_directive_within_a_list_is_refused() {
    for (line, swallowed) in [
        ("events-prefix online history-prefix online", "history-prefix"),
        ("events-prefix online history-prefix=online", "history-prefix"),
        ("events-prefix online history_prefix online", "history-prefix"),
        ("primary-prefix lock: appendonly yes", "appendonly"),
        ("linearizable-prefix id: dir /data", "dir"),
        ("sentinel-master-name jobs timeout 30", "timeout"),
        ("oom-score-adj-values 0 200 800 -maxmemory 1gb", "maxmemory"),
    ] {
        let flags = launch().flags(format!("--{line}").split(' '));
        assert_refused(flags, &format!("write --{swallowed}."));
        assert_refused(launch().config(line), &format!("{swallowed} is a directive"));
    }
    let server = Server::headcount_with_file("events-prefix a user b port c \"maxmemory\" d");
    assert!(status(&server).ends_with("\nevents-prefix: a b c d maxmemory port user\n"));
}

#[test]
fn the_log_and_the_status_name_all_prefixes() {
    let flags = "--primary-prefix * --linearizable-prefix id: --events-prefix user {room}: \
        --history-prefix views";
    let others = ["--logfile", "log", "--appendonly", "yes"];
    let server = Server::headcount(&Vec::from_iter(flags.split(' ').chain(others)));
    for text in [server.log(), status(&server)] {
        for flag in flags.split("--").skip(1) {
            assert!(text.contains(&flag.trim().replacen(' ', ": ", 1)), "{flag}: {text}");
        }
        assert!(!text.contains("looks like"), "{text}");
    }
}

#[test]
fn doubtful_prefixes_are_reported() {
    let server = Server::headcount(&["--primary-prefix", "yes", "--logfile", "log"]);
    assert!(server.log().contains("primary-prefix has 'yes', which looks like a switch"));
    for prefix in ["No", "room:?", "room:[0-9]", "^room", "$PREFIX", "history-prefix"] {
        let reply = server.connect().call(&["CONFIG", "SET", "primary-prefix", prefix]);
        assert_eq!(show(&reply), "OK");
        let screen = status(&server);
        assert!(screen.contains(&format!("HINT      primary-prefix has '{prefix}'")), "{screen}");
    }
}

/// A server whose ACL file has only a disabled user at first.
struct WithAclFile {
    server: Server,
    file: NamedTempFile,
}

impl WithAclFile {
    fn start() -> WithAclFile {
        let file = NamedTempFile::new().expect("a file");
        fs::write(&file, "user app off").expect("a file");
        let path = file.path().to_str().expect("text");
        let server = Server::headcount(&["--aclfile", path, "--logfile", "log"]);
        WithAclFile { server, file }
    }

    /// Writes a user with these rules, and returns the reply to ACL LOAD.
    fn load(&self, rules: &str) -> String {
        fs::write(&self.file, format!("user app on nopass ~* {rules}\n")).expect("a file");
        show(&self.server.connect().call(&["ACL", "LOAD"]))
    }

    #[track_caller]
    fn assert_refuses(&self, rules: &str, reason: &str) {
        let reply = self.load(rules);
        assert!(reply.contains(reason), "{rules}: {reply}");
        assert_refused(launch().flags(["--aclfile"]).flags([self.file.path()]), reason);
    }
}

/// Redis 8.8 and Valkey 9.1 refuse these rules, too.
#[test]
fn misspelt_acl_rules_are_refused() {
    const UNKNOWN: &str = "Unknown command or category name in ACL";
    let acl = WithAclFile::start();
    let rules = "-dangerous -@dangerus -@flushall -flushal -flushall,flushdb +gett +@raed \
        -config|sett +config|gett -confg|set -config.set -commandlog|x -migrate|x (-flushal) \
        -json.set,flushall -cl.throtle -ts.rnage";
    for rule in rules.split(' ') {
        acl.assert_refuses(&format!("+@all {rule}"), UNKNOWN);
        assert_refused(launch().config(&format!("user app on +@all {rule}")), UNKNOWN);
        let reply = acl.server.connect().call(&["ACL", "SETUSER", "app", rule]);
        assert!(show(&reply).contains(UNKNOWN), "{rule}");
    }
    acl.assert_refuses("(+get ~a (+set ~b)", "Syntax error. Rule 4 of the user 'app' is invalid");
}

#[needs("redis-server")]
#[test]
fn acl_files_may_name_all_that_redis_has() {
    let (acl, redis) = (WithAclFile::start(), Server::redis(&[]));
    for (request, mark) in [(["COMMAND", "LIST"], ""), (["ACL", "CAT"], "@")] {
        let Ok(Reply::Array(names)) = redis.connect().call(&request) else { panic!("no names") };
        let rules = names.iter().map(print::text).map(|it| format!("+{mark}{it} -{mark}{it} "));
        assert_eq!(acl.load(&rules.collect::<String>()), "OK");
    }
    assert_eq!(acl.load("+VADD -commandlog -commandlog|reset +replconf|ack -ft.config|set"), "OK");
}

#[test]
fn invisible_characters_are_named() {
    let acl = WithAclFile::start();
    for (rules, reason) in [
        ("+@all\0", "a NUL byte"),
        (">secret\0 +@all", "a NUL byte"),
        ("+@all\u{a0}-flushall", "U+00A0"),
        ("+@all\n\u{feff}user bob", "U+FEFF"),
    ] {
        acl.assert_refuses(rules, reason);
    }
    assert_refused(launch().config("requirepass secret\0"), "a NUL byte");
    assert_refused(launch().config("maxmemory\u{a0}1gb"), "U+00A0");
}

#[test]
fn a_rule_that_cannot_be_saved_is_refused() {
    let server = Server::headcount(&[]);
    for rule in ["+select|0\0", "+select|0 +@all"] {
        let reply = server.connect().call(&["ACL", "SETUSER", "app", rule]);
        assert!(show(&reply).contains("Syntax error"), "{rule}");
    }
}
