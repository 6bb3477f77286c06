//! Helpers for tests that use the `redis` crate, a client library that applications use too.

use std::time::Duration;

use redis::{Connection, FromRedisValue, RedisResult};

use crate::support::{Server, eventually, patience};

/// Connects to a node.
pub fn connect(server: &Server) -> Connection {
    connect_to(&format!("redis://{}", server.address()))
}

/// Connects to the server at a URL, and waits until it answers.
pub fn connect_to(url: &str) -> Connection {
    let client = redis::Client::open(url).expect("an address");
    let mut connection = client.get_connection_with_timeout(patience()).expect("a connection");
    // WAIT may block for some time.
    connection.set_read_timeout(Some(patience() + Duration::from_secs(10))).expect("a timeout");
    eventually("it has loaded", || {
        let answer: RedisResult<redis::Value> = try_ask(&mut connection, "PING");
        answer.err().and_then(|error| Some(error.code()? != "LOADING")).unwrap_or(true)
    });
    connection
}

/// Sends a command, whose words are separated by spaces.
pub fn try_ask<T: FromRedisValue>(connection: &mut Connection, command: &str) -> RedisResult<T> {
    let mut words = command.split(' ');
    let mut request = redis::cmd(words.next().expect("a name"));
    words.for_each(|word| {
        request.arg(word);
    });
    request.query(connection)
}

/// Like [`try_ask`], for a command that must succeed.
pub fn ask<T: FromRedisValue>(connection: &mut Connection, command: &str) -> T {
    try_ask(connection, command).unwrap_or_else(|error| panic!("{command}: {error}"))
}

/// Sends commands that must succeed, and ignores their replies.
pub fn tell(connection: &mut Connection, commands: &[&str]) {
    for command in commands {
        ask::<redis::Value>(connection, command);
    }
}

/// Returns the members of a set, sorted.
pub fn members(connection: &mut Connection, key: &str) -> Vec<String> {
    let mut members: Vec<String> = ask(connection, &format!("SMEMBERS {key}"));
    members.sort();
    members
}
