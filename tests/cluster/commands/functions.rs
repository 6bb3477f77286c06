//! Function libraries are replicated to all nodes.

use redis::Connection;

use crate::clients::{ask, tell, try_ask};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

fn load(client: &mut Connection, library: &str, function: &str, reply: i64) {
    let code = format!(
        "#!lua name={library}\nredis.register_function('{function}', function() return {reply} end)"
    );
    let mut command = redis::cmd("FUNCTION");
    let loaded: String =
        command.arg("LOAD").arg("REPLACE").arg(code).query(client).expect("it is loaded");
    assert_eq!(loaded, library);
}

fn answers(client: &mut Connection, function: &str) -> Option<i64> {
    try_ask(client, &format!("FCALL {function} 0")).ok()
}

#[test]
fn a_library_is_on_all_nodes_and_the_later_one_wins() {
    let cluster = Cluster::start(2);
    let (mut first, mut second) = (cluster.connect(0), cluster.connect(1));
    load(&mut first, "lib", "f", 1);
    eventually("it is there", || answers(&mut second, "f") == Some(1));
    load(&mut second, "lib", "f", 2);
    eventually("it is another", || answers(&mut first, "f") == Some(2));

    cluster.between(&[0], &[1], Way::Reset);
    load(&mut second, "lib", "f", 3);
    std::thread::sleep(std::time::Duration::from_millis(20));
    load(&mut first, "lib", "f", 4);
    // Each side adds a library, and both libraries have a function of the same name. The first
    // library by name then provides it.
    load(&mut first, "b", "shared", 5);
    load(&mut second, "a", "shared", 6);
    cluster.heal();
    for client in [&mut first, &mut second] {
        eventually("the later one is there", || answers(client, "f") == Some(4));
        eventually("one of them has it", || answers(client, "shared") == Some(6));
    }
    tell(&mut first, &["FUNCTION DELETE a"]);
    eventually("the other one has it", || answers(&mut second, "shared") == Some(5));
    eventually("it is counted before it is called", || {
        ask::<String>(&mut second, "INFO memory").contains("number_of_libraries:2")
    });
    tell(&mut second, &["FUNCTION FLUSH"]);
    eventually("they are gone", || answers(&mut first, "f").is_none());
}
