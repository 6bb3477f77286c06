//! The connections of one transcript, and what they answer to its steps.

use std::collections::HashMap;
use std::io;
use std::time::{Duration, Instant};

use headcount_client::{Client, Reply};

use super::file::{Rules, Step};
use super::matching;
use crate::support::{Server, patience, print, show};

/// The hash tag that puts all keys of a transcript into one slot. Replies are shown without it.
pub const TAG: &str = "{transcript}";

/// Connections by their names and the ports of their servers.
#[derive(Default)]
pub struct Connections(HashMap<(String, u16), Client>);

impl Connections {
    /// Returns the reply to a step, whose command is sent as `words`.
    pub fn answer(
        &mut self,
        server: &Server,
        step: &Step,
        words: &[Vec<u8>],
        rules: &Rules,
    ) -> String {
        let start = Instant::now();
        loop {
            let actual = self.perform(server, step, words, rules).replace(TAG, "");
            let late = start.elapsed() > patience();
            if !rules.until || late || matching::fits(&step.expected, &actual, rules) {
                return actual;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Returns a connection. A new one uses RESP3 if its name starts with 3.
    pub fn get(&mut self, server: &Server, name: &str) -> &mut Client {
        self.0.entry((name.to_owned(), server.port)).or_insert_with(|| {
            let mut client = server.connect();
            if name.starts_with('3') {
                client.hello3().expect("HELLO 3");
            }
            client
        })
    }

    fn perform(
        &mut self,
        server: &Server,
        step: &Step,
        words: &[Vec<u8>],
        rules: &Rules,
    ) -> String {
        let client = self.get(server, &step.connection);
        if step.expected == "(no reply)" {
            client.send(&[words]).expect("a command to send");
            return step.expected.clone();
        }
        let reply = match step.command.as_str() {
            "(next)" => client.take_push().map_or_else(|| client.receive(), Ok),
            _ => exchange(client, words, rules.push),
        };
        if reply.is_err() {
            self.0.remove(&(step.connection.clone(), server.port));
        }
        show(&reply.map(|reply| if rules.unordered { sorted(reply) } else { reply }))
    }
}

fn exchange(client: &mut Client, words: &[Vec<u8>], push: bool) -> io::Result<Reply> {
    if push {
        client.send(&[words])?;
        return client.receive();
    }
    client.call(words)
}

/// Sorts every list of strings in a reply, and leaves other lists as they are.
fn sorted(reply: Reply) -> Reply {
    match reply {
        Reply::Array(items) => Reply::Array(sorted_items(items)),
        Reply::Set(items) => Reply::Set(sorted_items(items)),
        other => other,
    }
}

fn sorted_items(items: Vec<Reply>) -> Vec<Reply> {
    let mut items: Vec<_> = items.into_iter().map(sorted).collect();
    if items.iter().all(|item| matches!(item, Reply::Bulk(_) | Reply::Simple(_))) {
        items.sort_by_key(print::redis_cli);
    }
    items
}
