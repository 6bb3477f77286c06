//! CLUSTER EACH changes all nodes, and names those that it has not changed.

use super::{assert_error, call, last};
use crate::groups::start;

#[test]
fn one_command_changes_the_settings_and_users_of_all_nodes() {
    let mut cluster = start(&["main", "main", "b"]);
    let [admin, second, third] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    super::await_online(&cluster);
    assert_eq!(call(admin, "CLUSTER EACH CONFIG SET slowlog-log-slower-than 0"), "OK");
    assert_eq!(call(admin, "CLUSTER EACH ACL SETUSER ann on >sesame +cluster"), "OK");
    assert_eq!(call(admin, "CLUSTER EACH CONFIG SET masterauth sesame"), "OK");
    for client in [&mut *admin, second, third] {
        let log = call(client, "SLOWLOG GET");
        assert!(log.contains("CONFIG") && !log.contains("sesame"), "{log}");
    }
    assert_error(&last(third, &["AUTH ann sesame", "CLUSTER EACH ACL DELUSER ann"]), "NOPERM");
    assert_error(&call(admin, "CLUSTER EACH SHUTDOWN NOSAVE"), "ERR CLUSTER EACH runs only");
    assert_eq!(call(admin, "CLUSTER EACH CONFIG SET hz x"), call(admin, "CONFIG SET hz x"));

    cluster.kill(2);
    assert_eq!(call(admin, "CLUSTER EACH ACL DELUSER ann"), "(integer) 1");
    let partly = call(admin, "CLUSTER EACH CONFIG SET hz 9");
    assert_error(&partly, "ERR the command has succeeded on 2 of 3 nodes");
    assert!(partly.contains("node 00000003: "), "{partly}");
    assert_eq!(call(second, "ACL GETUSER ann"), "(nil)");
}
