//! The reply that ONCE records is as durable as the effects of the command.

use crate::durability::server::DurableServer;
use rustix::process::Signal;

#[test]
fn a_retry_after_a_crash_is_answered_as_before() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    durable.start();
    assert_eq!(durable.ask(&["ONCE", "token", "INCR", "k"]), "(integer) 1");
    for how in ["log", "snapshot"] {
        if how == "snapshot" {
            assert_eq!(durable.ask(&["SAVE"]), "OK");
        }
        durable.signal(Signal::KILL);
        durable.start();
        assert_eq!(durable.ask(&["ONCE", "token", "INCR", "k"]), "(integer) 1", "{how}");
        assert_eq!(durable.ask(&["GET", "k"]), "\"1\"", "{how}");
    }
}
