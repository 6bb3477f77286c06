//! Function libraries are kept on disk.

use crate::durability::server::DurableServer;
use rustix::process::Signal;

const ONE: &str = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
const TWO: &str = "#!lua name=lib\nredis.register_function('f', function() return 2 end)";

#[test]
fn libraries_are_there_after_a_crash() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    durable.start();
    assert_eq!(durable.ask(&["FUNCTION", "LOAD", ONE]), "\"lib\"");
    for how in ["log", "snapshot"] {
        if how == "snapshot" {
            assert_eq!(durable.ask(&["SAVE"]), "OK");
        }
        durable.signal(Signal::KILL);
        durable.start();
        assert_eq!(durable.ask(&["FCALL", "f", "0"]), "(integer) 1", "{how}");
    }
    assert_eq!(durable.ask(&["FUNCTION", "LOAD", "REPLACE", TWO]), "\"lib\"");
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["FCALL", "f", "0"]), "(integer) 2");
    assert_eq!(durable.ask(&["FUNCTION", "DELETE", "lib"]), "OK");
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["FUNCTION", "LIST"]), "(empty array)");
}
