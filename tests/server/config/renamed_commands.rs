//! `rename-command`. Every scenario runs against Headcount and redis-server.

use crate::support::{CONFIG_FILE, Server, print};
use headcount_client::Client;
use std::fs;

const FILE: &str = "\
rename-command FLUSHALL \"\"
rename-command CONFIG b840fc02d524045429941cc15f59e41cb7be6c52
rename-command GET fetch
rename-command MULTI begin
rename-command exec Commit
rename-command ACL rights
rename-command XADD \"\"
";
const CONFIG: &str = "b840fc02d524045429941cc15f59e41cb7be6c52";

fn against_both(script: impl Fn(&Server, &mut Client)) {
    for server in Server::both_with_file(FILE) {
        script(&server, &mut server.connect());
    }
}

fn call(client: &mut Client, request: &str) -> String {
    let words: Vec<&str> = request.split(' ').collect();
    print::redis_cli(&client.call(&words).expect("a reply"))
}

#[test]
fn only_the_new_name_is_known() {
    against_both(|_, client| {
        assert_eq!(call(client, "SET a 1"), "OK");
        for request in ["FETCH a", "fetch a"] {
            assert_eq!(call(client, request), "\"1\"");
        }
        // Once a command is renamed, its old name is unknown.
        for gone in ["GET a", "FLUSHALL", "flushall", "CONFIG GET port", "XADD s * a 1"] {
            let error = call(client, gone);
            assert!(error.contains("ERR unknown command"), "{gone}: {error}");
        }
        assert!(call(client, &format!("{CONFIG} GET port")).contains("port"));
        assert!(call(client, "fetch").contains("wrong number of arguments for 'get' command"));
    });
}

#[test]
fn transactions_and_scripts_use_the_new_names() {
    against_both(|_, client| {
        assert_eq!(call(client, "BEGIN"), "OK");
        assert_eq!(call(client, "SET a 2"), "QUEUED");
        assert_eq!(call(client, "FETCH a"), "QUEUED");
        assert_eq!(call(client, "COMMIT"), "1) OK\n2) \"2\"");
        assert!(call(client, "MULTI").contains("unknown command"));
        assert_eq!(call(client, "EVAL return(redis.call('fetch','a')) 0"), "\"2\"");
        for gone in ["get", "flushall"] {
            let error = call(client, &format!("EVAL return(redis.call('{gone}','a')) 0"));
            assert!(error.contains("Unknown Redis command called from script"), "{error}");
        }
    });
}

#[test]
fn commands_are_described_by_their_new_names_and_allowed_by_their_own() {
    against_both(|_, client| {
        assert!(call(client, "COMMAND INFO fetch").contains("1) \"get\""));
        assert!(!call(client, "COMMAND INFO get").contains("\"get\""));
        assert_eq!(call(client, "COMMAND GETKEYS fetch a"), "1) \"a\"");
        let listed = call(client, "COMMAND LIST");
        assert!(listed.contains("\"get\"") && !listed.contains("\"flushall\""), "{listed}");
        assert_eq!(call(client, "RIGHTS SETUSER ann on nopass ~* +get +flushall"), "OK");
        assert!(call(client, "RIGHTS SETUSER ann +fetch").contains("Unknown command"));
        assert_eq!(call(client, "RIGHTS DRYRUN ann fetch a"), "OK");
        assert!(call(client, "RIGHTS DRYRUN ann get a").contains("Command 'get' not found"));
    });
}

#[test]
fn a_rewritten_file_renames_again() {
    against_both(|server, client| {
        assert_eq!(call(client, &format!("{CONFIG} REWRITE")), "OK");
        let written = fs::read_to_string(server.path(CONFIG_FILE)).expect("the file");
        assert!(written.starts_with(FILE), "{written}");
    });
}
