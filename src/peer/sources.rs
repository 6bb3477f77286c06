//! Keeps the sources of peers (see [`AddressBook`]) in `dir`. The last node of a rolling restart
//! needs them: the names of all its peers are out of date, and so is its own.
//!
//! The file has a line for each peer, with its id, its source and the address that it announces.
//! These are only hints, so the file is not synced, and invalid lines are ignored.

use super::shared::PeerContext;
use headcount_base::NodeId;
use headcount_config::Config;
use headcount_node::AddressBook;
use std::fs;
use std::path::PathBuf;

fn path(config: &Config) -> PathBuf {
    config.dir.join(format!("node-{}.peers", config.cluster_port))
}

/// Reads the file, if there is one.
pub(crate) fn load(shared: &PeerContext) {
    let text = fs::read_to_string(path(&shared.node.config())).unwrap_or_default();
    *shared.node.peer_addresses.lock() = parse(&text);
}

/// Changes the address book, and writes the file if that has changed a source.
pub(crate) fn update(shared: &PeerContext, change: impl FnOnce(&mut AddressBook)) {
    let (before, after) = {
        let mut book = shared.node.peer_addresses.lock();
        let before = to_text(&book);
        change(&mut book);
        (before, to_text(&book))
    };
    if before == after {
        return;
    }
    let path = path(&shared.node.config());
    let unfinished = path.with_extension("peers.new");
    if let Err(error) = fs::write(&unfinished, after).and_then(|()| fs::rename(&unfinished, &path))
        && shared.repeated_errors.borrow_mut().is_new("the file of peers", &error.to_string())
    {
        tracing::warn!(
            "Cannot write {}: {error}. After a restart, this node finds its peers by name only",
            path.display()
        );
    }
}

fn to_text(book: &AddressBook) -> String {
    let lines = book.sources().map(|(address, source)| {
        format!("{:08x} {} {}\n", source.node, source.socket, address.escape_debug())
    });
    lines.collect()
}

fn parse(text: &str) -> AddressBook {
    let mut book = AddressBook::default();
    for line in text.lines() {
        if let [node, socket, address] = line.splitn(3, ' ').collect::<Vec<_>>()[..]
            && let (Ok(node), Ok(socket)) = (u32::from_str_radix(node, 16), socket.parse())
        {
            book.restore(address, NodeId::new(node), socket);
        }
    }
    book
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::tests::engine;
    use headcount_base::{MonoMs, UnixMs};
    use headcount_replication::{Greeting, Now};
    use std::net::SocketAddr;

    const NAME: &str = "node-1:7000";

    fn greeting(node: NodeId) -> Greeting {
        engine(node, Now::new(UnixMs::new(1), MonoMs::ZERO)).greeting()
    }

    fn socket(host: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, host], 7000))
    }

    #[test]
    fn invalid_lines_are_ignored() {
        let valid = "00000001 [::1]:7000 a:7000\n";
        assert_eq!(to_text(&parse(&format!("\0\0\nx 10.0.0.1:1 b:1\n{valid}2 10.0"))), valid);
    }

    #[test]
    fn commands_go_to_a_source_only_while_its_peer_is_connected_there() {
        let mut book = AddressBook::default();
        book.note_source(
            &greeting(NodeId::new(1)),
            "[::ffff:10.0.0.1]:50000".parse().expect("an address"),
        );
        book.note_source(&greeting(NodeId::new(2)), socket(2));
        let state = |book: &AddressBook| {
            (book.connected_source(NAME), book.belongs_to_other("node-2:7000", socket(1)))
        };
        assert_eq!(state(&book), (None, false));
        book.note_reached(&greeting(NodeId::new(1)), "balancer:7000", socket(9), 4);
        assert_eq!(state(&book), (None, false));
        book.note_reached(&greeting(NodeId::new(1)), NAME, socket(1), 5);
        book.note_closed(4);
        assert_eq!(state(&book), (Some(socket(1)), true));
        book.note_closed(5);
        assert_eq!(state(&book), (None, false));
    }

    #[test]
    fn a_proxy_is_not_bypassed() {
        let mut book = AddressBook::default();
        book.note_reached(&greeting(NodeId::new(1)), NAME, socket(9), 1);
        book.note_source(&greeting(NodeId::new(1)), socket(1));
        book.note_source(
            &Greeting { address: socket(8).to_string(), ..greeting(NodeId::new(2)) },
            socket(2),
        );
        assert_eq!(to_text(&book), "");
    }
}
